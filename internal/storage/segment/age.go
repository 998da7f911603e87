package segment

import (
	"errors"
	"io/fs"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

// LastAppend returns the time from which the age of a segment counts. records is the result of
// [Set.Stat], and idx that of [Set.StatIndex], or zero if the index is missing.
//
// That time is the modification time of the records file, unless the index and the checksum file are both older. A
// writer changes those two after each append, so in that case something other than an append has touched the records
// file, and the newer of the two counts. One older file is not enough, because it may have been rebuilt while the clock
// was wrong. The times of later segments are not used either: a clock that was set back for one of them would expire
// all the segments before it.
func (s Set) LastAppend(p Pair, records, idx vfs.Info) (time.Time, error) {
	n := index.Count(idx.Size)
	if s.Local.Plain || n == 0 || !idx.ModTime.Before(records.ModTime) {
		return records.ModTime, nil
	}
	sums, err := s.FS.Stat(p.Checksums())
	if err != nil || !sums.ModTime.Before(records.ModTime) {
		return records.ModTime, ignoreMissing(err)
	}
	// If the index does not cover all records, its time is not that of the last append. That happens if the log was
	// copied while it was being written.
	if covers, err := s.IndexCovers(p, n, records.Size); !covers {
		return records.ModTime, err
	}
	if sums.ModTime.After(idx.ModTime) {
		return sums.ModTime, nil
	}
	return idx.ModTime, nil
}

// IndexCovers reports whether the first n records of a segment's index end at position size.
// A missing or damaged index is not an error.
func (s Set) IndexCovers(p Pair, n uint64, size int64) (bool, error) {
	f, _, err := s.OpenIndex(p)
	if err != nil {
		return false, ignoreMissing(err)
	}
	defer f.Close() // The file was only read, so the error does not matter.
	end, err := index.Entry(f, n)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return false, failed
	}
	return err == nil && end == size, nil
}
