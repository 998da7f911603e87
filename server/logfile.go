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
)

// logFile is what the start of a file shows about it.
type logFile struct {
	path         string
	info         fs.FileInfo
	err          error
	isLog, empty bool
	format       frame.Format
	head         uint32                    // the checksum of the first line
	began        time.Time                 // the first time in it, if any
	counted      *atomic.Pointer[[2]int64] // a size, and the number of records up to it
}

// continues reports whether f is old, with at most some lines added.
func (f *logFile) continues(old *logFile) bool {
	return old.err == nil && os.SameFile(old.info, f.info) && (f.info.Size() == old.info.Size() && f.info.ModTime().Equal(old.info.ModTime()) ||
		f.info.Size() > old.info.Size() && f.format.Plain() && (f.head == old.head || old.empty))
}

// examine decides by its first records whether a file is a log, unless it is among known and has
// not changed. In doubt, it is not. named means that it has the name of a log.
func examine(path string, named bool, known []*logFile, opts *Options) *logFile {
	f := &logFile{path: path, counted: new(atomic.Pointer[[2]int64])}
	if f.info, f.err = os.Lstat(path); f.err != nil || !f.info.Mode().IsRegular() {
		return f
	} else if i := slices.IndexFunc(known, f.continues); i >= 0 && known[i].info.Size() == f.info.Size() {
		*f = *known[i]
		f.path = path
		return f
	} else if isSecret(f.info, opts) {
		return f
	}
	file, err := os.Open(path)
	if err == nil {
		defer file.Close() // read-only
		f.format, err = frame.Detect(file, f.info.Size())
	}
	if f.err = err; err != nil {
		return f
	}
	text := frame.NewReader(compress.NewReader(file), frame.Options{Stored: true})
	sample := bufio.NewScanner(io.LimitReader(text, 1<<20))
	sample.Buffer(nil, 2<<20)
	var lines, objects, timed, events, secrets int
	begins := false // with an object
	for lines < 2000 && objects < 16 && sample.Scan() {
		line := bytes.TrimSpace(jsonl.SkipBOM(sample.Bytes()))
		if lines += min(len(line), 1); lines == 1 && len(line) > 0 {
			f.head, begins = crc32.ChecksumIEEE(line), line[0] == '{'
		}
		if len(line) == 0 || line[0] != '{' || !jsonl.Complete(line) && len(line) < 1<<19 { // the sample can cut a long line
			continue
		}
		at, hasTime := jsonl.Time(line, "")
		if objects++; hasTime {
			timed, f.began = timed+1, cmp.Or(f.began, at)
		}
		entry, lower := jsonl.Detect(line), strings.ToLower(string(line))
		if envelope, _ := frame.Examine(line, nil); envelope != frame.Auto || named && hasTime || entry.Message != nil && (hasTime || entry.Level != 0) {
			events++
		} else if slices.ContainsFunc(strings.Fields("_key apikey privatekey secret password token auth auths"), func(key string) bool { return strings.Contains(lower, key+`":`) }) {
			secrets++
		}
		f.isLog = named && begins && secrets == 0
	}
	switch kind := text.Format().Kind; {
	case kind == frame.Values || kind == frame.Array || objects == 1 && !named: // as in most configuration files
		f.isLog = events*2 > objects && (named || timed > 0 && (objects > 1 || kind == frame.Lines))
	case kind == frame.CRI, named && events >= 3 && events*2 > objects: // a log can begin with a stack trace
		f.isLog = true
	case objects*2 >= lines && (named || begins): // a script or a note can quote some records
		f.isLog = f.isLog || events*2 > objects || secrets == 0 && timed*2 > objects
	}
	if f.empty = lines == 0 && sample.Err() == nil; !errors.Is(sample.Err(), frame.ErrMalformed) { // the records before damage still count
		f.err = sample.Err()
	}
	if i := slices.IndexFunc(known, f.continues); i >= 0 {
		f.counted = known[i].counted
	}
	return f
}
