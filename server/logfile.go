package server

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/otlp"
	"example.com/jlq/internal/storage/store"
)

// logFile is what the start of a file shows about it.
type logFile struct {
	path         string
	info         fs.FileInfo
	stamp        store.Stamp
	err          error
	isLog, empty bool
	format       frame.Format
	head         uint32    // the checksum of the first line
	began        time.Time // the first time in it, if any
	counted      *atomic.Pointer[recordCount]
}

// recordCount is the number of records in the first size bytes of a file.
type recordCount struct{ size, records int64 }

// continues reports whether f is old, with at most some lines added.
func (f *logFile) continues(old *logFile) bool {
	if old.err != nil || !os.SameFile(old.info, f.info) {
		return false
	}
	switch old.stamp.Compare(f.stamp) {
	case store.Grown:
		return f.format.Plain() && (f.head == old.head || old.empty)
	case store.Replaced: // a rotation renames every archive, and counting them again would take long
		return f.path != old.path && f.info.Size() == old.info.Size() && f.info.ModTime().Equal(old.info.ModTime()) && f.head == old.head
	}
	return f.head == old.head
}

// examine decides by its first records whether a file is a log, unless it is among known and has
// not changed. In doubt, it is not. named means that it has the name of a log.
func examine(path string, named bool, known []*logFile, opts *Options) *logFile {
	f := &logFile{path: path, counted: new(atomic.Pointer[recordCount])}
	// The stamp comes first, so that it shows any change after the examination.
	if f.stamp, f.err = store.StampOf(path); f.err != nil {
		return f
	}
	if f.info, f.err = os.Lstat(path); f.err != nil || !f.info.Mode().IsRegular() {
		return f
	}
	unchanged := func(old *logFile) bool { return old.err == nil && old.stamp.Compare(f.stamp) == store.Unchanged }
	if i := slices.IndexFunc(known, unchanged); i >= 0 {
		*f = *known[i]
		f.path = path
		return f
	}
	if isSecret(f.info, opts) {
		return f
	}
	file, err := openSame(path, f.info)
	if err != nil {
		f.err = err
		return f
	}
	defer file.Close() // read-only
	if f.format, f.err = frame.Detect(file, f.info.Size()); f.err != nil {
		return f
	}
	f.judge(file, named)
	if i := slices.IndexFunc(known, f.continues); i >= 0 { // the format and head are known only now
		f.counted = known[i].counted
	}
	return f
}

// judge sets the fields of f that depend on its first records.
func (f *logFile) judge(file io.Reader, named bool) {
	const maxBytes, maxLines, maxObjects = 1 << 20, 2000, 16
	text := frame.NewReader(compress.NewReader(file), frame.Options{Stored: true})
	sample := bufio.NewScanner(io.LimitReader(text, maxBytes))
	sample.Buffer(nil, 2*maxBytes)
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
			f.head, begins = crc32.ChecksumIEEE(line), line[0] == '{'
		}
		mayBeCut := len(line) >= maxBytes/2 // by the end of the sample
		if line[0] != '{' || !jsonl.Complete(line) && !mayBeCut {
			continue
		}
		objects++
		at, hasTime := jsonl.Time(line, "")
		if hasTime {
			timed++
			f.began = cmp.Or(f.began, at)
		}
		entry := jsonl.Detect(line)
		envelope, _ := frame.Examine(line, nil, otlp.IsBatch)
		isMessage := entry.Message != nil && (hasTime || entry.Level != 0)
		secret := hasSecretKey(line)
		loneSecret = objects == 1 && secret && entry.Level == 0
		if envelope != frame.Auto || named && hasTime || isMessage {
			events++
		} else if secret {
			secrets++
		}
		f.isLog = named && begins && secrets == 0
	}
	mostlyEvents, mostlyTimed := events*2 > objects, timed*2 > objects
	switch kind := text.Format().Kind; {
	case loneSecret:
		f.isLog = false
	case kind == frame.Values || kind == frame.Array || objects == 1 && !named: // as in most configuration files
		f.isLog = mostlyEvents && (named || timed > 0 && (objects > 1 || kind == frame.Lines))
	case kind == frame.CRI, named && events >= 3 && mostlyEvents: // a log can begin with a stack trace
		f.isLog = true
	case objects*2 >= lines && (named || begins): // a script or a note can quote some records
		f.isLog = f.isLog || mostlyEvents || secrets == 0 && mostlyTimed
	}
	f.empty = lines == 0 && sample.Err() == nil
	if !errors.Is(sample.Err(), frame.ErrMalformed) { // the records before damage still count
		f.err = sample.Err()
	}
}

// hasSecretKey reports whether a key of an object ends like the name of a credential.
func hasSecretKey(object []byte) bool {
	lower := strings.NewReplacer("_", "", "-", "").Replace(strings.ToLower(string(jsonl.AppendCompact(nil, object))))
	endings := []string{"apikey", "privatekey", "accesskey", "secretkey", "secret", "password", "passwordhash", "token", "auth", "auths"}
	return slices.ContainsFunc(endings, func(ending string) bool { return strings.Contains(lower, ending+`":`) })
}
