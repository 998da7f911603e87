package workload

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/seekable"
)

// ErrStillCached reports that the records of a run with [Bench].Cold stayed in the page cache.
var ErrStillCached = errors.New("eviction from the page cache had no effect")

// cold returns the trials unchanged unless b.Cold is set. Otherwise each first evicts the files of the ranges from the page
// cache, and fails if their records stay there.
func (b *Bench) cold(ranges []Range, trials ...trial) []trial {
	if !b.Cold {
		return trials
	}
	var records, others []string
	for _, r := range ranges {
		pairs := private.Of(r.Log).Files()
		for i, pair := range pairs {
			if pair.Base >= r.To || i+1 < len(pairs) && pairs[i+1].Base <= r.From {
				continue
			}
			records = append(records, pair.Records)
			others = append(others, pair.Index)
			if !private.Of(r.Log).Local().Plain {
				records = append(records, pair.Compressed())
				others = append(others, pair.Checksums())
			}
		}
	}
	for i, run := range trials {
		trials[i] = func() (time.Duration, error) {
			if err := evictAll(records, others); err != nil {
				return 0, err
			}
			seekable.EmptyCache()
			return run()
		}
	}
	return trials
}

// evictAll evicts those of the files that exist, and checks that the files of records have left the page cache.
func evictAll(records, others []string) error {
	for _, file := range others {
		if err := Evict(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	var cached, total int64
	for _, file := range records {
		stayed, size, err := evictAndProbe(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		cached += stayed
		total += size
	}
	// A few pages may stay cached, such as those that a live writer is filling.
	if cached > total/10 {
		return fmt.Errorf("%w: about %d%% of the records stayed in memory", ErrStillCached, 100*cached/total)
	}
	return nil
}
