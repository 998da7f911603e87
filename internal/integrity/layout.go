package integrity

import (
	"cmp"
	"errors"
	"math"
	"path/filepath"
	"slices"
	"sync/atomic"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/segment"
)

// layout describes a log according to partition.json and the directory listing.
type layout struct {
	*Log

	// keepsInvalid is set if a repair keeps a line that Verify rejects as long as there is no partition.json.
	keepsInvalid atomic.Bool

	meta    *segment.Meta // nil if partition.json is missing or damaged
	badMeta error         // what is wrong with partition.json, or nil

	erasures erasures // the list of erasures, which is read on first use

	files      []segment.Files // the directory listing
	pairs      []segment.Pair  // retained segments that have a records file
	unfinished []segment.Files // empty segments of a roll that is running or was interrupted
	orphans    []orphan
	bytes      int64 // total size of the records in pairs
}

// orphan is an index whose records file is missing.
type orphan struct{ base, records uint64 }

// readLayout reads partition.json and then lists the segments. After an error the
// layout holds what was read so far.
func (l *Log) readLayout() (*layout, error) {
	ly := &layout{Log: l}
	if l.Local.Plain {
		ly.pairs = []segment.Pair{l.Pair(0)}
	} else if err := ly.readPartition(); err != nil {
		return ly, err
	}
	for _, pair := range ly.pairs {
		info, err := l.Stat(pair)
		if err != nil {
			return ly, err
		}
		ly.bytes += info.Size
	}
	return ly, nil
}

func (ly *layout) readPartition() error {
	var start uint64
	meta, ok, err := segment.ReadMeta(ly.FS, ly.Local.Path)
	if corrupt, is := errors.AsType[*segment.CorruptError](err); is {
		ly.badMeta = corrupt.Err
	} else if err != nil {
		return err
	} else if ok {
		ly.meta, start = &meta, meta.Start
	}
	ly.files, err = ly.List()
	if err != nil {
		return err
	}
	if ly.meta != nil && meta.WrongStart(ly.files) {
		start = 0
	}
	for i, f := range ly.files {
		if ly.meta == nil && i > 0 || ly.meta != nil && f.Base > meta.Synced.Base {
			if used, err := segment.HasContent(ly.FS, f); err != nil {
				return err
			} else if !used {
				ly.unfinished = append(ly.unfinished, f)
				continue
			}
		}
		if f.HasRecords {
			ly.pairs = append(ly.pairs, f.Pair)
		} else if n, err := ly.OrphanRecords(f, start); err != nil {
			return err
		} else if n > 0 {
			ly.orphans = append(ly.orphans, orphan{f.Base, n})
		}
	}
	ly.pairs = segment.Retained(ly.pairs, start)
	return nil
}

// has reports whether the segment at base has a records file.
func (ly *layout) has(base uint64) bool {
	_, ok := slices.BinarySearchFunc(ly.pairs, base, func(p segment.Pair, base uint64) int { return cmp.Compare(p.Base, base) })
	return ok
}

// limit returns the length of the longest line that is validated.
func (ly *layout) limit() int {
	if ly.meta == nil {
		return ly.MaxLine
	}
	return max(ly.MaxLine, int(min(ly.meta.Batch-1, math.MaxInt)))
}

// synced returns the durable watermark if it is in the segment at base, or else 0.
func (ly *layout) synced(base uint64) int64 {
	if ly.meta == nil || ly.meta.Synced.Base != base {
		return 0
	}
	return ly.meta.Synced.Position
}

func (ly *layout) syncsAlways() bool { return ly.meta != nil && ly.meta.Sync == segment.SyncAlwaysName }

func (l *Log) metaPath() string { return filepath.Join(l.Local.Path, filename.Partition) }

func (l *Log) missingError(base uint64) error {
	return &segment.SegmentAwayError{Path: l.Pair(base).Records, Base: base}
}
