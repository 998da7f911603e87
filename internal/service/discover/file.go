package discover

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/otlp"
	"example.com/jlq/internal/storage/listed"
	"example.com/jlq/internal/storage/store"
)

// File describes a file that may be a log, as judged from its first records.
type File struct {
	Path         string
	Info         fs.FileInfo // may be nil in a search that is not followed
	Err          error
	IsLog, Empty bool
	Format       frame.Format
	Head         uint32 // the checksum of the first line
	// Counted is a cache for the caller's count of the records; later Files for the same growing file share it.
	Counted *atomic.Pointer[Count]

	size       int64
	stamp      store.Stamp
	began      time.Time // the first timestamp in the file; zero if there is none
	sums       []uint32  // the checksums of the file's first JSON objects, by which copies are recognized
	alone      bool      // the listing of its directory has shown the file to be [listed.Entries.Alone]
	unfinished bool      // the file has only the start of its first line so far
	plausible  bool      // the file starts like JSON lines, even if IsLog is false
}

// Count is the number of records in the first Size bytes of a file.
type Count struct{ Size, Records int64 }

// Continues reports whether f is old, with at most some lines added.
func (f *File) Continues(old *File) bool {
	if old.Err != nil || !os.SameFile(old.Info, f.Info) {
		return false
	}
	switch old.stamp.Compare(f.stamp) {
	case store.Grown:
		return f.Format.Plain() && (f.Head == old.Head || old.Empty)
	case store.Replaced: // a rotation renames every archive, and counting them again would take long
		return f.Path != old.Path && f.Info.Size() == old.Info.Size() && f.Info.ModTime().Equal(old.Info.ModTime()) && f.Head == old.Head
	}
	return f.Head == old.Head
}

// Examine decides by its first records whether a file is a log, unless it is among known and has
// not changed. In doubt, it is not. named means that it has the name of a log.
func Examine(path string, named bool, known []*File, opts Options) *File {
	f := &File{Path: path, Counted: new(atomic.Pointer[Count])}
	// The stamp comes first, so that it shows any change after the examination.
	f.stamp, f.Err = store.StampOf(path)
	if f.Err != nil {
		return f
	}
	f.Info, f.Err = os.Lstat(path)
	if f.Err != nil || !f.Info.Mode().IsRegular() {
		return f
	}
	unchanged := func(old *File) bool { return old.Err == nil && old.stamp.Compare(f.stamp) == store.Unchanged }
	if i := slices.IndexFunc(known, unchanged); i >= 0 {
		*f = *known[i]
		f.Path = path
		return f
	}
	if IsSecret(f.Info, opts.Secrets) {
		return f
	}
	file, err := openSame(path, f.Info)
	if err != nil {
		f.Err = err
		return f
	}
	defer file.Close() // read-only
	f.Format, f.Err = frame.Detect(file, f.Info.Size())
	if f.Err != nil {
		return f
	}
	f.size = f.Info.Size()
	f.judgeInputs(file, named, opts)
	if i := slices.IndexFunc(known, f.Continues); i >= 0 { // the format and head are known only now
		f.Counted = known[i].Counted
	}
	return f
}

// examineOnce is like [Examine] for a search that does not come back to the file, which must be [listed.Entries.Alone]. If the
// file is a log or is empty, opts.files keeps it open. The result is nil for the command's own output.
func examineOnce(path string, named bool, opts Options) *File {
	f, isOutput := &File{Path: path}, false
	err := opts.files.Open(path, func(opened *listed.File, head []byte, content io.ReaderAt) bool {
		isOutput = opts.output.IsListed(opened)
		f.Format, f.size = opened.Format(), opened.Info.Size
		f.IsLog = named && f.Format.Plain() && beginsWithEvents(head)
		if !f.IsLog && !isOutput {
			f.judgeInputs(content, named, opts)
		}
		return !isOutput && (f.IsLog || f.Empty)
	})
	switch {
	case errors.Is(err, vfs.ErrLink), errors.Is(err, vfs.ErrNotRegular):
		return &File{Path: path, Err: ErrShifted}
	case err != nil:
		return &File{Path: path, Err: err}
	case isOutput:
		opts.output.Report(path)
		return nil
	}
	return f
}

// maxObjects is the number of records by which a file is judged.
const maxObjects = 16

// beginsWithEvents reports whether head starts with so many timed objects that they are most of a file's sample. A file
// with the name of a log is then one, whatever follows them.
func beginsWithEvents(head []byte) bool {
	for range maxObjects/2 + 1 {
		line, rest, ended := bytes.Cut(head, []byte("\n"))
		if !ended || !bytes.HasPrefix(line, []byte("{")) || !jsonl.Complete(line) {
			return false
		}
		if _, timed := jsonl.Time(line, jsonl.TimeField{}); !timed {
			return false
		}
		head = rest
	}
	return true
}

// judgeInputs judges the file in its detected format and, unless it is a log then, in that of opts.
func (f *File) judgeInputs(file io.ReaderAt, named bool, opts Options) {
	data := opts.datasets && (named || jsonName(f.Path))
	f.judge(file, frame.Auto, named, data)
	if !f.IsLog && opts.input != frame.Auto {
		f.judge(file, opts.input, named, data)
	}
}

// sampleBuffer is the memory in which the first records of a file are read, unless they are long.
type sampleBuffer struct {
	frame frame.Buffer
	lines [8 << 10]byte
}

var sampleBuffers = sync.Pool{New: func() any { return new(sampleBuffer) }}

// judge sets the fields of f that depend on its first records. With data, they need not be events.
func (f *File) judge(file io.ReaderAt, input frame.Kind, named, data bool) {
	const maxBytes, maxLines = 1 << 20, 2000
	buf := sampleBuffers.Get().(*sampleBuffer)
	defer sampleBuffers.Put(buf)
	var raw io.Reader = io.NewSectionReader(file, 0, math.MaxInt64)
	opts := frame.Options{Kind: input, Stored: true, Batches: new(otlp.Reader), Buffer: &buf.frame}
	if f.Format.Plain() && f.size > 0 {
		opts.Kind = cmp.Or(input, frame.Lines) // The format is known, and need not be detected again.
	} else {
		raw = compress.NewReader(raw)
	}
	text := frame.NewReader(raw, opts)
	sample := bufio.NewScanner(io.LimitReader(text, maxBytes))
	sample.Buffer(buf.lines[:], 2*maxBytes)
	var lines, objects, timed, events, secrets int
	begins := false     // with an object
	loneSecret := false // the only object has a credential, as a saved session does
	for lines < maxLines && objects < maxObjects && sample.Scan() {
		line := bytes.TrimSpace(jsonl.SkipBOM(sample.Bytes()))
		if len(line) == 0 {
			continue
		}
		lines++
		if lines == 1 {
			f.Head, begins = crc32.ChecksumIEEE(line), line[0] == '{'
		}
		mayBeCut := len(line) >= maxBytes/2 // by the end of the sample
		if line[0] != '{' || !jsonl.Complete(line) && !mayBeCut {
			continue
		}
		f.sums = append(f.sums[:objects], crc32.ChecksumIEEE(line))
		objects++
		at, hasTime := jsonl.Time(line, jsonl.TimeField{})
		if hasTime {
			timed++
			f.began = cmp.Or(f.began, at)
		}
		loneSecret = objects == 1 && jsonl.Detect(line).Level == 0 && hasSecretKey(line)
		if named && hasTime || isEvent(line, hasTime) {
			events++
		} else if hasSecretKey(line) {
			secrets++
		}
		f.IsLog = named && begins && secrets == 0
	}
	mostlyEvents, mostlyTimed := events*2 > objects, timed*2 > objects
	kind := text.Format().Kind
	switch {
	case loneSecret:
		f.IsLog = false
	case data && begins && secrets == 0 && objects > 1 && (kind == frame.Lines || input != frame.Auto && input != frame.Logfmt):
		f.IsLog = true
	case kind == frame.Values || kind == frame.Array || objects == 1 && !named: // as in most configuration files
		f.IsLog = mostlyEvents && (named || timed > 0 && (objects > 1 || kind == frame.Lines))
	case kind == frame.CRI, named && events >= 3 && mostlyEvents: // a log can begin with a stack trace
		f.IsLog = true
	case objects*2 >= lines && (named || begins): // a script or a note can quote some records
		f.IsLog = f.IsLog || mostlyEvents || secrets == 0 && mostlyTimed
	}
	f.unfinished = lines == 1 && begins && objects == 0 && !endsLine(file, f.size)
	f.plausible = f.plausible || begins && input == frame.Auto && kind != frame.Array && (objects > 1 || objects == 0 && data && kind == frame.Lines)
	f.Empty = lines == 0 && sample.Err() == nil
	if !errors.Is(sample.Err(), frame.ErrMalformed) { // the records before damage still count
		f.Err = sample.Err()
	}
}

// isEvent reports whether an object is a log record in any file: it has a message with a time or a level, or it is an
// envelope such as Docker's.
func isEvent(object []byte, hasTime bool) bool {
	if entry := jsonl.Detect(object); entry.Message != nil && (hasTime || entry.Level != 0) {
		return true
	}
	envelope, _ := frame.Examine(object, nil, otlp.IsBatch)
	return envelope != frame.Auto
}

// endsLine reports whether the first size bytes of a file end in a newline.
func endsLine(file io.ReaderAt, size int64) bool {
	var last [1]byte
	_, err := file.ReadAt(last[:], size-1)
	return err == nil && last[0] == '\n'
}

// keySeparators removes the characters that may separate the words of a key.
var keySeparators = strings.NewReplacer("_", "", "-", "")

// hasSecretKey reports whether a key of an object ends like the name of a credential.
func hasSecretKey(object []byte) bool {
	lower := keySeparators.Replace(strings.ToLower(string(jsonl.AppendCompact(nil, object))))
	endings := []string{"apikey", "privatekey", "accesskey", "secretkey", "secret", "password", "passwordhash", "token", "auth", "auths"}
	return slices.ContainsFunc(endings, func(ending string) bool { return strings.Contains(lower, ending+`":`) })
}

// Read passes the decompressed bytes of f from a position to use.
func (f *File) Read(from int64, use func(io.Reader) error) error {
	file, err := openSame(f.Path, f.Info)
	if errors.Is(err, fs.ErrNotExist) { // as when it has just been compressed
		return ErrShifted
	} else if err != nil {
		return err
	}
	defer file.Close() // read-only
	if info, err := file.Stat(); err != nil || info.Size() < f.Info.Size() {
		return cmp.Or(err, ErrShifted)
	}
	return use(compress.NewReader(io.NewSectionReader(file, from, f.Info.Size()-from)))
}

// OpenIn adds the file that f describes to files, for one query. It returns nil if the file has an index, cannot be
// opened, or has been replaced or rewritten. The caller then opens the log by its path, which reports any error.
func (f *File) OpenIn(files *listed.Files) *listed.File {
	same := func(opened *listed.File, _ []byte, _ io.ReaderAt) bool {
		return f.stamp.Compare(opened.Info.Stamp()) != store.Replaced
	}
	if !f.alone || files.Open(f.Path, same) != nil {
		return nil
	}
	return files.Get(f.Path)
}

// openSame opens the file that Lstat has described. It returns ErrShifted if a link or another
// file has taken its name.
func openSame(path string, described fs.FileInfo) (*os.File, error) {
	file, err := store.OpenFile(path)
	if errors.Is(err, store.ErrLink) {
		return nil, ErrShifted
	} else if err != nil {
		return nil, err
	}
	if info, err := file.Stat(); err != nil || !os.SameFile(info, described) {
		_ = file.Close() // read-only
		return nil, cmp.Or(err, ErrShifted)
	}
	return file, nil
}

// IsSecret reports whether a file is at one of the paths in secrets.
func IsSecret(info fs.FileInfo, secrets []string) bool {
	return slices.ContainsFunc(secrets, func(secret string) bool {
		other, err := os.Stat(secret)
		return err == nil && os.SameFile(info, other)
	})
}
