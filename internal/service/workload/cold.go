package workload

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/seekable"
)

// ErrStillCached reports that a run with [Bench].Cold did not read its records from the disk.
var ErrStillCached = errors.New("eviction from the page cache had no effect")

// cold returns the trials unchanged unless b.Cold is set. Otherwise each first evicts the files of the ranges from the page
// cache, and fails unless the process then reads at least the given number of bytes from the disk, and more than none.
//
// Counting those bytes is the only check that every user may make. The kernel tells which pages of a file are cached only
// to those who may write it.
func (b *Bench) cold(ranges []Range, least int64, trials ...trial) []trial {
	if !b.Cold {
		return trials
	}
	var files []string
	for _, r := range ranges {
		pairs := private.Of(r.Log).Files()
		for i, pair := range pairs {
			if pair.Base >= r.To || i+1 < len(pairs) && pairs[i+1].Base <= r.From {
				continue
			}
			files = append(files, pair.Records, pair.Index)
			if !private.Of(r.Log).Local().Plain {
				files = append(files, pair.Compressed(), pair.Checksums())
			}
		}
	}
	for i, run := range trials {
		trials[i] = func() (time.Duration, error) {
			for _, file := range files {
				if err := Evict(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
					return 0, err
				}
			}
			seekable.EmptyCache()
			before := vfs.DiskBytesRead()
			took, err := run()
			if read := vfs.DiskBytesRead() - before; err == nil && read < max(least, 1) {
				return 0, fmt.Errorf("%w: a round read only %d bytes from the disk", ErrStillCached, read)
			}
			return took, err
		}
	}
	return trials
}
