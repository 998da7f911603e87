// Package foreign recognizes files that must not be modified as JSON lines.
//
// Content alone cannot decide, because a log that does not validate its records can look like any
// text format. But a jlq writer makes the index durable before it appends, and never stores a NUL
// byte. A file with an index that fits it is therefore accepted, unless it has both the signature
// of another format and NUL bytes.
//
// Earlier releases indexed any file, so there are two exceptions. Validated appends and
// repairs refuse indexed JSON that is not one value per line, and a repair refuses
// indexed text whose last line it would cut.
//
// The package only reads, so it adds no state that a crash could leave.
package foreign

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"unicode/utf8"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
)

// sampleBytes is the size of one read.
const sampleBytes = 64 << 10

// ErrFormat matches every [*Error].
var ErrFormat = errors.New("not a JSON-lines file")

// misencoded is the value of Format.Binary for text in an encoding that jlq does not convert.
const misencoded = "an unsupported text"

// Error names the format of a refused file.
type Error struct {
	Path   string
	Format frame.Format // the detected format; for text without JSON, Format.Plain is true
}

func (e *Error) Error() string {
	what := e.Format.String()
	if e.Format.Plain() {
		what = "text without JSON records, such as CSV"
	}
	if e.Format.Binary == misencoded {
		return fmt.Sprintf("%s: %v: %s", e.Path, ErrFormat, charset.Advice)
	}
	return fmt.Sprintf("%s: %v: it is %s", e.Path, ErrFormat, what)
}

func (e *Error) Unwrap() error { return ErrFormat }

// Use is what the caller will do with a file. Each Use refuses the formats of the previous one, and more.
type Use int

// The comment on each Use lists the formats that it is the first to refuse.
const (
	AppendText  Use = iota // compression, other encodings than UTF-8, and known binary formats
	Verify                 // JSON that is not one value per line, unless it has an index
	AppendLines            // one array on one line, and other binary data
	ReadLines              // prefixed JSON
	AppendJSON             // text without JSON unless it is named like a log; indexed JSON that is not one value per line
	Truncate               // several values after the last newline; text without JSON or a final newline
)

// LinesName reports whether the extension of path denotes JSON lines.
func LinesName(path string) bool {
	return slices.Contains([]string{filename.RecordsExt, ".ndjson", filename.LegacyRecordsExt}, filepath.Ext(path))
}

// Check returns an [*Error] if the regular file at path has a format that use refuses.
// indexPath need not exist. Check reads at most a few MiB and the last two lines.
func Check(ctx context.Context, fsys vfs.FS, path, indexPath string, use Use) error {
	r, info, err := vfs.OpenRegular(fsys, path)
	if err != nil {
		return err
	}
	defer r.Close() // it was only read
	idx, _, err := vfs.OpenRegular(fsys, indexPath)
	if err == nil {
		defer idx.Close()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return CheckOpen(ctx, path, r, info.Size, idx, use)
}

// CheckOpen is like [Check] for an open file of size bytes. idx is nil if there is no index.
func CheckOpen(ctx context.Context, path string, r io.ReaderAt, size int64, idx io.ReaderAt, use Use) error {
	f := &file{ctx: ctx, r: r, size: size}
	format, err := frame.Detect(r, f.size)
	if err != nil {
		return err
	}
	if format.Plain() && f.startsMisencoded() {
		format.Binary = misencoded
	}
	encoded := format.Compression != "" || format.Encoding != "" || format.Binary != ""
	if encoded && bytes.IndexByte(f.sample(0), 0) >= 0 {
		return &Error{path, format}
	}
	if use == AppendText {
		return f.err
	}

	// Any text can be indexed, so an index does not prove that an unterminated last line is a torn
	// record that may be cut.
	if idx != nil && use == Truncate && f.endsInText() {
		return &Error{path, format}
	}

	text := false
	if idx != nil && !format.Plain() && f.fits(idx) {
		notLines := !encoded && format.Kind != frame.Prefixed && format.Kind != frame.CRI
		if use < AppendJSON || !notLines || f.resemblesLog() {
			format = frame.Format{}
		}
	} else if idx == nil && format.Plain() && use > Verify { // with an index, odd content could be damage from a power loss
		switch head := bytes.Clone(jsonl.SkipBOM(f.sample(0))); {
		case !LinesName(path) && format.Maybe == frame.Array, filepath.Ext(path) == ".json" && f.size <= sampleBytes && oneArray(head):
			format.Kind = frame.Array
		case nulDelimited(head):
			format.Binary = "NUL-delimited JSON"
		case bytes.IndexByte(head, '\n') < 0 && f.severalValues(0), indented(head) && !hasRecord(head):
			format.Kind = frame.Values
		case beginsJSON(head), hasRecord(head), hasRecord(f.sample(max(0, f.size-sampleBytes))):
		case format.Maybe == frame.Prefixed:
			format.Kind = frame.Prefixed
		case bytes.IndexByte(head, 0) < 0:
			// JSON lines may be appended to a text log, but its unterminated last line
			// must not be cut as a torn record.
			isLog := LinesName(path) || filepath.Ext(path) == ".log"
			text = use >= AppendJSON && !isLog || use == Truncate && string(f.sample(size-1)) != "\n"
		case bytes.ContainsAny(head, "\x01\x02\x03\x04\x05\x06"), !utf8.Valid(head):
			// NUL bytes alone are not enough, because a crash can leave them in a log.
			format.Binary = "an unknown binary"
		}
	}
	if use < ReadLines && (format.Kind == frame.Prefixed || format.Kind == frame.CRI) {
		format.Kind = frame.Lines
	}
	if format.Plain() && !text && use == Truncate && f.severalValues(f.lineStart(size)) {
		format.Kind = frame.Values
	}
	if f.err == nil && (!format.Plain() || text) {
		return &Error{path, format}
	}
	return f.err
}

// Closed reports whether the bytes [start, end) of r begin with an object or array whose brackets
// close. Those of a partly written record do not. Closed uses bounded memory.
func Closed(ctx context.Context, r io.ReaderAt, start, end int64) (bool, error) {
	f := &file{ctx: ctx, r: r, size: end}
	closed := f.valueEnd(start) > 0
	return closed, f.err
}

// file reads parts of the file that is being checked. It keeps the first error in err,
// and later reads return nothing.
type file struct {
	ctx  context.Context
	r    io.ReaderAt
	size int64
	buf  []byte
	err  error
}

// sample returns up to sampleBytes bytes from position. They are valid until the next read.
func (f *file) sample(position int64) []byte { return f.read(position, sampleBytes) }

func (f *file) read(position, length int64) []byte {
	if f.err == nil {
		f.err = context.Cause(f.ctx)
	}
	n := int(min(length, f.size-position))
	if f.err != nil || n == 0 {
		return nil
	}
	f.buf = slices.Grow(f.buf[:0], n)[:n]
	// The caller's own scan reports a file that has shrunk.
	n, err := f.r.ReadAt(f.buf, position)
	if err != nil && err != io.EOF {
		f.err, n = err, 0
	}
	return f.buf[:n]
}

// startsMisencoded reports whether the first line is in an encoding that jlq does not convert. A writer would otherwise
// take its NUL bytes for the damage of a crash. Most files need only a short read.
func (f *file) startsMisencoded() bool {
	if bytes.Count(f.read(0, 4), []byte{0}) < 2 {
		return false
	}
	line, _, _ := bytes.Cut(f.sample(0), []byte("\n"))
	return charset.Misencoded(line)
}

// fits reports whether the index may belong to f, which it does if it says correctly where the first line
// ends. It also accepts what a crash can leave: an entry or a line that is missing or filled with zeros.
func (f *file) fits(idx io.ReaderAt) bool {
	var entry [8]byte
	_, err := idx.ReadAt(entry[:], int64(len(entry)))
	if err != nil && err != io.EOF {
		f.err = err
	}
	end := binary.BigEndian.Uint64(entry[:])
	if err != nil || end == 0 || end > uint64(f.size) {
		return true
	}
	length := int64(min(end, sampleBytes))
	line := f.read(int64(end)-length, length)
	return bytes.IndexByte(line, '\n') == len(line)-1 || bytes.IndexByte(line, 0) >= 0
}

// lineStart returns the position after the last newline before end, or 0 if there is none.
// It returns -1 if it meets a NUL byte first, because a hole can be too large to read.
func (f *file) lineStart(end int64) int64 {
	for step := int64(1); end > 0 && f.err == nil; step = min(end, sampleBytes) {
		end -= step
		data := f.read(end, step)
		i := bytes.LastIndexByte(data, '\n')
		if bytes.IndexByte(data[i+1:], 0) >= 0 {
			return -1
		}
		if i >= 0 {
			return end + int64(i) + 1
		}
	}
	return 0
}

// resemblesLog reports whether f looks as if jlq wrote it. It must have NUL bytes, as a crash can
// leave, or a record on its last complete line that is followed at most by the start of another.
func (f *file) resemblesLog() bool {
	tail := f.lineStart(f.size)
	if tail < 0 || bytes.IndexByte(f.sample(0), 0) >= 0 {
		return true
	}
	if tail == 0 || tail < f.size && opens(f.read(tail, 1)) < 0 {
		return false
	}
	start := f.lineStart(tail - 1)
	return start < 0 || opens(f.read(start, 1)) == 0 && f.valueEnd(start) == tail-1
}

// endsInText reports whether f has no JSON record at either end, and a last line without a newline.
// It returns false if it finds NUL bytes, because those suggest a crash.
func (f *file) endsInText() bool {
	if tail := f.lineStart(f.size); tail < 0 || tail == f.size {
		return false
	}
	head := jsonl.SkipBOM(f.sample(0))
	if bytes.IndexByte(head, 0) >= 0 || beginsJSON(head) || hasRecord(head) {
		return false
	}
	return !hasRecord(f.sample(max(0, f.size-sampleBytes))) && f.err == nil
}

// severalValues reports whether the line at start holds several JSON values, or only the closing bracket of
// an indented one. A partly written record does neither. The result is false if start is negative.
func (f *file) severalValues(start int64) bool {
	if start < 0 {
		return false
	}
	if last := string(f.read(start, 2)); last == "}" || last == "]" {
		return true
	}
	end := f.valueEnd(start)
	return end > 0 && opens(f.sample(end)) >= 0
}

// valueEnd returns the end of the object or array at position, or 0 if there is none.
func (f *file) valueEnd(position int64) int64 {
	i := opens(f.sample(position))
	if i < 0 {
		return 0
	}
	var brackets jsonl.Brackets
	for position += int64(i); position < f.size && f.err == nil; position += sampleBytes {
		for i, c := range f.sample(position) {
			brackets.Step(c)
			if brackets.Closed() {
				return position + int64(i) + 1
			}
		}
	}
	return 0
}

// opens returns the position of the { or [ with which data begins after any separators,
// or -1 if there is none.
func opens(data []byte) int {
	rest := bytes.TrimLeft(jsonl.SkipBOM(data), " \t\r\x1e,")
	if len(rest) == 0 || rest[0] != '{' && rest[0] != '[' {
		return -1
	}
	return len(data) - len(rest)
}

func oneArray(data []byte) bool {
	data = bytes.TrimSpace(data)
	return jsonl.Complete(data) && data[0] == '['
}

// nulDelimited recognizes records that end in a NUL byte, as in GELF.
func nulDelimited(data []byte) bool {
	first, _, found := bytes.Cut(data, []byte("\x00{"))
	return found && bytes.IndexByte(data, '\n') < 0 && jsonl.Complete(first)
}

// indented reports whether data begins like an indented object, which may be invalid, as in JSON5.
func indented(data []byte) bool {
	first, rest, _ := bytes.Cut(data, []byte("\n"))
	return string(bytes.TrimSpace(first)) == "{" && bytes.IndexAny(rest, " \t") == 0
}

// beginsJSON reports whether the first line, if any, is a value or the start of one.
func beginsJSON(data []byte) bool {
	line, _, _ := bytes.Cut(bytes.TrimSpace(data), []byte("\n"))
	line = bytes.TrimSpace(line)
	n, _ := jsonl.FirstValue(line)
	return n == len(line) || line[0] == '{'
}

// hasRecord reports whether any line of data looks like a record, after skipping the NUL bytes that
// a crash can leave before it.
func hasRecord(data []byte) bool {
	for line := range bytes.SplitSeq(data, []byte("\n")) {
		if line = bytes.TrimLeft(line, "\x00"); bytes.HasPrefix(line, []byte(`{"`)) || jsonl.Complete(line) {
			return true
		}
	}
	return false
}
