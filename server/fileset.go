package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

var errShifted = failure(http.StatusConflict, "the log was rotated or replaced, which has changed its positions and record IDs; read it again")

// fileSet is the files of a log that the server only reads, oldest first.
type fileSet struct {
	files     []*logFile
	last      *logFile
	copied    bool   // queries need a temporary copy, because the log is not just the lines of one file
	version   uint32 // changes with any file that is not expected to grow
	partition int    // in cursors and record IDs; a rotation shifts the offsets, so it also changes this
	warnings  []string
	before    uint64 // the records before the last file, once they are copied
}

// newFileSet returns the log that files form, if any. path is that of its current file.
func newFileSet(name, path string, files []*logFile) (*fileSet, error) {
	s := &fileSet{}
	for _, f := range files {
		if f.isLog || f.empty && f.path == path {
			s.files = append(s.files, f)
		} else if !f.empty {
			s.warnings = append(s.warnings, filepath.Base(f.path)+" is left out, because it is not a JSON log or cannot be read")
		}
	}
	if !slices.ContainsFunc(s.files, func(f *logFile) bool { return f.isLog }) {
		return nil, cmp.Or(files[len(files)-1].err, noLog(name))
	}
	// Some programs number their files upward.
	if rotated := s.files[:len(s.files)-1]; !slices.ContainsFunc(rotated, func(f *logFile) bool { return f.began.IsZero() }) {
		slices.SortStableFunc(rotated, func(a, b *logFile) int { return a.began.Compare(b.began) })
	}
	s.last = s.files[len(s.files)-1]
	s.version = crc32.ChecksumIEEE([]byte(strings.Join(s.warnings, ""))) // so that an open log gets new warnings
	var numbering uint32                                                 // changes with anything that shifts offsets
	for i, f := range s.files {
		if f == s.last && f.format.Compression == "" {
			continue
		}
		numbering = crc32.ChecksumIEEE(fmt.Append(nil, s.version, f.head))
		s.version = crc32.ChecksumIEEE(fmt.Append(nil, s.version, f.head, f.info.Size(), f.info.ModTime().UnixNano()))
		// Until a program reopens its log, it appends to the newest rotated file, which shifts nothing.
		if growing := s.last.empty && i == len(s.files)-2 && f.format.Compression == ""; !growing {
			numbering = s.version
		}
	}
	if s.copied = len(s.files) > 1 || s.last.path != path || !s.last.format.Plain(); s.copied {
		s.partition = 1 + int((numbering^s.last.head)%(topic.MaxPartitions-1))
	}
	return s, nil
}

// read passes the decompressed bytes of f from a position to use.
func (f *logFile) read(from int64, use func(io.Reader) error) error {
	file, err := os.Open(f.path)
	if errors.Is(err, fs.ErrNotExist) { // as when it has just been compressed
		return errShifted
	} else if err != nil {
		return err
	}
	defer file.Close() // read-only
	if info, err := file.Stat(); err != nil || !os.SameFile(info, f.info) || info.Size() < f.info.Size() {
		return cmp.Or[error](err, errShifted)
	}
	return use(compress.NewReader(io.NewSectionReader(file, from, f.info.Size()-from)))
}

// countFiles returns the number of records in files. It reads what has not been counted yet, and
// subtracts the size of that from budget. It fails if the budget is too small.
func countFiles(ctx context.Context, files []*logFile, budget *int64) (total uint64, err error) {
	for _, f := range files {
		known := *cmp.Or(f.counted.Load(), new([2]int64))
		if size, from := f.info.Size(), max(known[0]-1, 0); known[0] < size {
			if size-from > *budget {
				return 0, errors.New("not counted yet")
			}
			// Reading from the last counted byte finds the last counted line again, even if that was unfinished.
			*budget, known = *budget-(size-from), [2]int64{size, max(known[1]-1, 0)}
			if err := f.read(from, func(r io.Reader) error {
				source, _ := query.FromReader(f.path, r, &query.Options{Framing: query.Framing(f.format.Kind)}) // the framing is valid
				_, err := source.Run(ctx, nil, func(*query.Record) error { known[1]++; return nil })
				return err
			}); err != nil && !errors.Is(err, query.ErrMalformed) && !errors.Is(err, query.ErrSkipped) { // a query reports those
				return 0, err
			}
			f.counted.Store(new(known))
		}
		total += uint64(known[1])
	}
	return total, nil
}

// spool is the pin of a log whose source is a temporary copy. A lock in catalog.copying guards it.
type spool struct {
	*catalog
	*os.File
	log        *openLog
	last       *logFile // as far as it is copied
	bytes      int64    // as counted in catalog.spooled
	appendable bool
}

// openCopy joins the files of l in a temporary one, and decodes that if it is not JSON lines.
func (c *catalog) openCopy(l *openLog) (err error) {
	dir, err := os.MkdirTemp("", "jlq-")
	if err != nil {
		return err
	}
	s := &spool{catalog: c, log: l, last: l.set.last}
	if s.File, err = os.Create(filepath.Join(dir, filepath.Base(l.name))); err != nil {
		return errors.Join(err, os.Remove(dir))
	}
	l.pin, l.copy = s, s.Name()
	for _, f := range l.set.files {
		if end := make([]byte, min(s.bytes, 4<<10)); s.bytes > 0 { // the previous file ends with exactly one newline
			_, err = s.ReadAt(end, s.bytes-int64(len(end)))
			blank := int64(len(end) - len(bytes.TrimRight(end, " \t\r\n")))
			err = cmp.Or(err, s.Truncate(s.bytes-blank), s.reserve(-blank), s.copy(strings.NewReader("\n")))
		}
		if f == s.last && err == nil {
			source, _ := query.FromReader(l.name, io.NewSectionReader(s, 0, s.bytes), nil) // only options can be invalid
			l.set.before, err = source.Count(c.life, nil)
		}
		if err = cmp.Or(err, f.read(0, s.copy)); errors.Is(err, query.ErrMalformed) {
			l.set.warnings, err = append(l.set.warnings, fmt.Sprintf("%s: %v; skipping the rest", filepath.Base(f.path), err)), nil
		} else if err != nil {
			return err
		}
	}
	if err := s.dropUnfinished(); err != nil {
		return err
	}
	if l.source, err = query.Open(l.copy, nil); err == nil && l.source.Streamed() {
		defer l.source.Close() // read-only
		if err = s.reserve(s.bytes); err == nil {
			l.source, err = l.source.Spool(c.life, nil)
		}
	} else {
		s.appendable = s.last.format.Plain()
	}
	if err == nil {
		private.Of(&query.Query{}).SetPartition(l.source, l.set.partition)
	}
	return err
}

// dropUnfinished removes a last record that its writer has not finished. Decoding would give
// it an offset, and a reader that continues after that offset would never see the whole record.
func (s *spool) dropUnfinished() error {
	format := s.last.format
	if format.Compression != "" || format.Kind != frame.CRI && format.Kind != frame.Prefixed {
		return nil
	}
	end := make([]byte, min(s.bytes, jsonl.DefaultMaxBytes))
	if _, err := s.ReadAt(end, s.bytes-int64(len(end))); err != nil {
		return err
	}
	keep := bytes.LastIndexByte(end, '\n') + 1
	for format.Kind == frame.CRI && keep > 0 {
		start := bytes.LastIndexByte(end[:keep-1], '\n') + 1
		if words := bytes.SplitN(end[start:keep], []byte(" "), 4); len(words) < 3 || !bytes.HasPrefix(words[2], []byte("P")) {
			break // the line ends a record
		}
		keep = start
	}
	dropped := int64(len(end) - keep)
	if dropped == 0 || keep == 0 {
		return nil
	}
	s.log.set.warnings = append(s.log.set.warnings, "did not read the last line of "+filepath.Base(s.last.path)+", because its record is unfinished")
	return cmp.Or(s.Truncate(s.bytes-dropped), s.reserve(-dropped))
}

// reserve counts n more bytes of temporary files, and makes room for them.
func (s *spool) reserve(n int64) error {
	for s.bytes += n; s.spooled.Add(n) > s.opts.maxSpoolBytes; n = 0 {
		if !s.closeIdle(true) {
			return failure(http.StatusInsufficientStorage, "%s does not fit in the 4 GiB for temporary copies; serve one of its files, or use the command line", s.log.name)
		}
	}
	return context.Cause(s.life)
}

func (s *spool) copy(r io.Reader) (err error) {
	for n := int64(0); err == nil; err = cmp.Or(s.reserve(n), err) {
		n, err = io.CopyN(io.NewOffsetWriter(s.File, s.bytes), r, 1<<20)
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// check copies the lines that were added to the last file.
func (s *spool) check(_ os.FileInfo, now *fileSet) error {
	from, same := s.last.info.Size(), now.version == s.log.set.version && now.last.continues(s.last)
	if !same || from < now.last.info.Size() && (!s.appendable || now.last.read(from, s.copy) != nil) {
		return partition.ErrReplaced
	}
	s.last = now.last
	return nil
}

func (s *spool) Close() error {
	s.spooled.Add(-s.bytes)
	return errors.Join(s.File.Close(), os.RemoveAll(filepath.Dir(s.Name())))
}

// followCopy reads the rotated files from the copy, and then follows the last file across rotations.
func (l *openLog) followCopy(ctx context.Context, q query.Query, limit uint64, emit func(*query.Record) error) (err error) {
	set, before, stored, sent := l.set, l.set.before, q, query.Stats{}
	from := q.Spans[set.partition].From
	if stored.Follow, stored.Spans = false, map[int]reader.Span{set.partition: {From: from, To: before}}; from < before {
		sent, err = l.source.Run(ctx, &stored, emit)
	}
	if limit > 0 {
		q.Take = query.First(limit - sent.Results)
	}
	if err = cmp.Or(err, set.last.read(0, func(io.Reader) error { return nil })); err != nil { // it may have been rotated meanwhile
		return err
	}
	live, err := query.Open(set.last.path, nil)
	if err != nil {
		return err
	}
	defer live.Close() // read-only
	next := from - min(from, before)
	q.Spans, q.Range = nil, query.Range{From: query.Bound{Kind: query.AtOffset, N: next}}
	_, err = live.Run(ctx, &q, func(rec *query.Record) error {
		if rec.ID.Offset < next { // it was rotated
			before += next
		}
		own := *rec
		next, own.ID = rec.ID.Offset+1, topic.ID{Partition: set.partition, Offset: before + rec.ID.Offset}
		return emit(&own)
	})
	return err
}
