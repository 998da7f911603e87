package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// spool keeps a decoded copy of a log in a temporary file while requests read it. A log needs one if it is compressed,
// has several files or is not plain JSON lines. The log's lock in catalog.copying guards the spool.
type spool struct {
	*catalog
	*os.File
	log        *openLog
	last       *discover.File // the log's newest file, with the size up to which it has been copied
	bytes      int64          // the temporary disk space that this copy counts against the server's limit
	appendable bool           // new lines of the newest file can be added to the copy without decoding
}

// openCopy joins the files of l in a temporary one, and decodes that if it is not JSON lines.
func (c *catalog) openCopy(l *openLog) (err error) {
	dir, err := os.MkdirTemp("", "jlq-")
	if err != nil {
		return err
	}
	s := &spool{catalog: c, log: l, last: l.set.last}
	s.File, err = os.Create(filepath.Join(dir, filepath.Base(l.name)))
	if err != nil {
		return errors.Join(err, os.Remove(dir))
	}
	l.pin, l.copy = s, s.Name()
	for _, f := range l.set.files {
		if err := s.endLine(); err != nil {
			return err
		}
		var countErr error
		if f == s.last {
			source, _ := query.FromReader(l.name, io.NewSectionReader(s, 0, s.bytes), nil) // only options can be invalid
			l.set.recordsBeforeLast, countErr = source.Count(c.life, nil)
			if countErr != nil && !errors.Is(countErr, query.ErrMalformed) {
				return countErr
			}
		}
		copyErr := f.Read(0, s.copy) // the last file is copied even if an earlier one is malformed
		if copyErr != nil && !undecodable(copyErr) {
			return copyErr
		}
		if err := cmp.Or(countErr, copyErr); err != nil {
			l.set.warnings = append(l.set.warnings, warningEvent(notice.InputIncomplete, "%s: %v; skipping the rest", filepath.Base(f.Path), err))
		}
	}
	if err := s.dropUnfinished(); err != nil {
		return err
	}
	l.source, err = query.Open(l.copy, nil)
	if err == nil && l.source.Streamed() {
		defer l.source.Close() // read-only
		if err = s.reserve(s.bytes); err == nil {
			l.source, err = l.source.Spool(c.life, func(e query.Event) {
				if e.Kind == query.Warning { // no request decodes the copy again
					l.set.warnings = append(l.set.warnings, e)
				}
			})
		}
	} else {
		s.appendable = s.last.Format.Plain()
	}
	if err == nil {
		private.Of(l.source).SetPartition(l.set.partition)
	}
	return err
}

// endLine makes a copy that is not empty end with exactly one newline, so that the next file
// starts on a line of its own.
func (s *spool) endLine() error {
	if s.bytes == 0 {
		return nil
	}
	end := make([]byte, min(s.bytes, 4<<10))
	if _, err := s.ReadAt(end, s.bytes-int64(len(end))); err != nil {
		return err
	}
	blank := len(end) - len(bytes.TrimRight(end, " \t\r\n"))
	if err := s.shorten(int64(blank)); err != nil {
		return err
	}
	return s.copy(strings.NewReader("\n"))
}

// shorten removes the last n bytes of the copy, and stops counting them against the limit on space.
func (s *spool) shorten(n int64) error {
	if err := s.Truncate(s.bytes - n); err != nil {
		return err
	}
	return s.reserve(-n)
}

// dropUnfinished removes a last record that its writer has not finished. Decoding would give
// it an offset, and a reader that continues after that offset would never see the whole record.
func (s *spool) dropUnfinished() error {
	format := s.last.Format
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
	s.log.set.warnings = append(s.log.set.warnings,
		warningEvent(notice.LineUnfinished, "did not read the last line of %s, because its record is unfinished", filepath.Base(s.last.Path)))
	return s.shorten(dropped)
}

// reserve counts n more bytes of temporary files, and makes room for them.
func (s *spool) reserve(n int64) error {
	s.bytes += n
	for total := s.spooled.Add(n); total > s.opts.maxSpoolBytes; total = s.spooled.Load() {
		if !s.closeIdle(true) {
			return failure(http.StatusInsufficientStorage, "%s does not fit in the 4 GiB for temporary copies; serve one of its files, or use the command line", s.log.name)
		}
	}
	return context.Cause(s.life)
}

// copy appends r in blocks of 1 MiB, so that it stops soon after the space has run out.
func (s *spool) copy(r io.Reader) error {
	for {
		n, err := io.CopyN(io.NewOffsetWriter(s.File, s.bytes), r, 1<<20)
		err = cmp.Or(s.reserve(n), err)
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// check copies the lines that were added to the last file.
func (s *spool) check(_ os.FileInfo, now *fileSet) error {
	if now.version != s.log.set.version || !now.last.Continues(s.last) {
		return partition.ErrReplaced
	}
	if from := s.last.Info.Size(); from < now.last.Info.Size() {
		if !s.appendable || now.last.Read(from, s.copy) != nil {
			return partition.ErrReplaced // a new copy includes the lines, or reports the error
		}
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
	set := l.set
	from, before := q.Spans[set.partition].From, set.recordsBeforeLast
	var sent query.Stats
	if from < before {
		stored := q
		stored.Follow = false
		stored.Spans = map[int]reader.Span{set.partition: {From: from, To: before}}
		sent, err = l.source.Run(ctx, &stored, emit)
		if err != nil {
			return err
		}
	}
	if limit > 0 {
		q.Take = query.First(limit - sent.Results)
	}
	if err := set.last.Read(0, func(io.Reader) error { return nil }); err != nil { // it may have been rotated meanwhile
		return err
	}
	live, err := query.Open(set.last.Path, nil)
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
		next = rec.ID.Offset + 1
		own := *rec
		own.ID = topic.ID{Partition: set.partition, Offset: before + rec.ID.Offset}
		return emit(&own)
	})
	return err
}
