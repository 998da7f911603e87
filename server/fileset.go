package server

import (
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

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

var errShifted = &apiError{
	status: http.StatusConflict, Reason: position.Replaced.String(),
	Message: "the log was rotated or replaced, which has changed its positions and record IDs; read it again",
}

// fileSet is the files of a log that the server only reads, oldest first.
type fileSet struct {
	files     []*logFile
	last      *logFile
	copied    bool   // queries need a temporary copy, because the log is not just the lines of one file
	version   uint32 // changes with any file that is not expected to grow
	partition int    // in cursors and record IDs; a rotation shifts the offsets, so it also changes this
	warnings  []query.Event
	before    uint64 // the records before the last file, once they are copied
}

// newFileSet returns the log that files form, if any. path is that of its current file.
func newFileSet(name, path string, files []*logFile, warnings []query.Event) (*fileSet, error) {
	s := &fileSet{warnings: warnings}
	for _, f := range files {
		if f.isLog || f.empty && f.path == path {
			s.files = append(s.files, f)
		} else if !f.empty {
			s.warnings = append(s.warnings, warningEvent(notice.InputIncomplete, "%s is left out, because it is not a JSON log or cannot be read", filepath.Base(f.path)))
		}
	}
	if !slices.ContainsFunc(s.files, func(f *logFile) bool { return f.isLog }) {
		return nil, cmp.Or(files[len(files)-1].err, noLog(name))
	}
	// Some programs number their files upward.
	rotated := s.files[:len(s.files)-1]
	if !slices.ContainsFunc(rotated, func(f *logFile) bool { return f.began.IsZero() }) {
		slices.SortStableFunc(rotated, func(a, b *logFile) int { return a.began.Compare(b.began) })
	}
	s.last = s.files[len(s.files)-1]
	for _, e := range s.warnings { // so that an open log gets new warnings
		s.version = crc32.Update(s.version, crc32.IEEETable, []byte(e.Err.Error()))
	}
	var numbering uint32 // changes with anything that shifts offsets
	for i, f := range s.files {
		if f == s.last && f.format.Compression == "" {
			continue
		}
		numbering = crc32.ChecksumIEEE(fmt.Append(nil, s.version, f.head))
		s.version = crc32.ChecksumIEEE(fmt.Append(nil, s.version, f.head, f.info.Size(), f.info.ModTime().UnixNano()))
		// Until a program reopens its log, it appends to the newest rotated file, which shifts nothing.
		growing := s.last.empty && i == len(s.files)-2 && f.format.Compression == ""
		if !growing {
			numbering = s.version
		}
	}
	s.copied = len(s.files) > 1 || s.last.path != path || !s.last.format.Plain()
	if s.copied {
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
		known := *cmp.Or(f.counted.Load(), &recordCount{})
		if size := f.info.Size(); known.size < size {
			// Reading from the last counted byte finds the last counted line again, even if that was unfinished.
			from := max(known.size-1, 0)
			if size-from > *budget {
				return 0, errors.New("not counted yet")
			}
			*budget -= size - from
			known = recordCount{size: size, records: max(known.records-1, 0)}
			err := f.read(from, func(r io.Reader) error {
				source, _ := query.FromReader(f.path, r, &query.Options{Framing: query.Framing(f.format.Kind)}) // the framing is valid
				_, err := source.Run(ctx, nil, func(*query.Record) error { known.records++; return nil })
				return err
			})
			if err != nil && !errors.Is(err, query.ErrMalformed) && !errors.Is(err, query.ErrSkipped) { // a query reports those
				return 0, err
			}
			f.counted.Store(new(known))
		}
		total += uint64(known.records)
	}
	return total, nil
}
