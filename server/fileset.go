package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"path/filepath"

	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

var errShifted = &apiError{
	status: http.StatusConflict, Reason: position.Replaced.String(),
	Message: "the log was rotated or replaced, which has changed its positions and record IDs; read it again",
}

// fileSet is the files of a read-only log, such as a file and its rotated predecessors.
type fileSet struct {
	files  []*discover.File // oldest first
	last   *discover.File   // the newest of files
	copied bool             // queries read a temporary copy, because the log is not one file of plain JSON lines
	// version is a checksum of the warnings field and of the first line, size and modification time of each file. It
	// leaves out the last file unless that is compressed, so appends do not change it.
	version uint32
	// partition is the partition number in the log's cursors and record IDs. Offsets count from the oldest file, so
	// they can shift when another program rotates the files. This number then changes too, which makes earlier cursors
	// invalid.
	partition         int
	warnings          []query.Event
	recordsBeforeLast uint64 // the number of records before the last file; set when the temporary copy is made
}

// newFileSet returns the set of a log's files, if any of them has records.
func newFileSet(log *discover.Log) (*fileSet, error) {
	s := &fileSet{files: log.Files}
	for _, doubt := range log.Doubts {
		s.warnings = append(s.warnings, warningEvent(doubt.Code, "%w", errors.Unwrap(doubt.Err))) // without the path
	}
	var unreadable error
	for _, f := range log.Others {
		unreadable = f.Err
		s.warnings = append(s.warnings, warningEvent(f.OmissionCode(), "%s is left out, because it is not a JSON log or cannot be read", filepath.Base(f.Path)))
	}
	if !log.HasRecords() {
		return nil, cmp.Or(unreadable, noLog(log.Name))
	}
	s.last = s.files[len(s.files)-1]
	for _, e := range s.warnings { // so that an open log gets new warnings
		s.version = crc32.Update(s.version, crc32.IEEETable, []byte(e.Err.Error()))
	}
	var numbering uint32 // changes with anything that shifts offsets
	for i, f := range s.files {
		if f == s.last && f.Format.Compression == "" {
			continue
		}
		numbering = crc32.ChecksumIEEE(fmt.Append(nil, s.version, f.Head))
		s.version = crc32.ChecksumIEEE(fmt.Append(nil, s.version, f.Head, f.Info.Size(), f.Info.ModTime().UnixNano()))
		// Until a program reopens its log, it appends to the newest rotated file, which shifts nothing.
		growing := s.last.Empty && i == len(s.files)-2 && f.Format.Compression == ""
		if !growing {
			numbering = s.version
		}
	}
	s.copied = len(s.files) > 1 || s.last.Path != log.Path || !s.last.Format.Plain()
	if s.copied {
		s.partition = 1 + int((numbering^s.last.Head)%(topic.MaxPartitions-1))
	}
	return s, nil
}

// countFiles returns the number of records in files. It reads what has not been counted yet, and
// subtracts the size of that from budget. It fails if the budget is too small.
func countFiles(ctx context.Context, files []*discover.File, budget *int64) (total uint64, err error) {
	for _, f := range files {
		known := *cmp.Or(f.Counted.Load(), &discover.Count{})
		if size := f.Info.Size(); known.Size < size {
			// Reading from the last counted byte finds the last counted line again, even if that was unfinished.
			from := max(known.Size-1, 0)
			if size-from > *budget {
				return 0, errors.New("not counted yet")
			}
			*budget -= size - from
			known = discover.Count{Size: size, Records: max(known.Records-1, 0)}
			err := f.Read(from, func(r io.Reader) error {
				source, _ := query.FromReader(f.Path, r, &query.Options{Framing: query.Framing(f.Format.Kind)}) // the framing is valid
				_, err := source.Run(ctx, nil, func(*query.Record) error { known.Records++; return nil })
				return err
			})
			if err != nil && !undecodable(err) && !errors.Is(err, query.ErrSkipped) { // a query reports those
				return 0, err
			}
			f.Counted.Store(new(known))
		}
		total += uint64(known.Records)
	}
	return total, nil
}
