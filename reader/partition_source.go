package reader

import (
	"context"
	"errors"
	"io/fs"
	"sync/atomic"
)

// partitionSource reads a log through its indexes: a partition, or any log that this process writes.
type partitionSource struct {
	fileSource

	// hasRead is set by the first call of Get on this Log. Each copy of a Log that shares its files has its own flag.
	// The first Get compares the record's checksum even if an earlier read has done so, so that a request for one
	// record notices an edit at once.
	hasRead atomic.Bool
}

func (l *partitionSource) view(base Log) *Log {
	v := new(partitionSource)
	return v.init(base, l.fileSet, v)
}

// externalPartition returns the source of l, and whether it is a partition that this process does not write.
// Only the end of such a log is inferred from files, which a crash may have left inconsistent.
func (l *Log) externalPartition() (*partitionSource, bool) {
	s, ok := l.source.(*partitionSource)
	return s, ok && l.live == nil
}

func (l *partitionSource) bounds(context.Context) (start, next uint64, err error) {
	if start, next, err = l.watermark(); err == nil {
		next, err = l.validEnd(next)
	}
	return start, next, err
}

func (l *partitionSource) watermark() (start, next uint64, err error) {
	if err := l.alive(); err != nil {
		return 0, 0, err
	}
	if l.live != nil {
		return l.layout.Load().start, l.live.Next(), nil
	}
	for t := (attempts{}); t.another(l.layout.Load(), 4); {
		ly := l.layout.Load()
		next, more, err := l.lastSegmentEnd(ly)
		if l.missingEnd != nil && isMissingSegment(err) {
			l.missingEnd(err)
			err = nil
		}
		if err != nil || !more {
			return ly.start, next, err
		}
		if err := l.alive(); err != nil {
			return 0, 0, err
		}
		if _, err := l.reload(nil); err != nil {
			return 0, 0, err
		}
	}
	return 0, 0, l.errFilesChanging()
}

// lastSegmentEnd returns the offset at which the last segment of ly ends. more reports that ly is outdated,
// because a segment was added or removed. The caller must then reread the list of segments and try again.
func (l *partitionSource) lastSegmentEnd(ly *layout) (next uint64, more bool, err error) {
	if ly.missing != nil {
		if _, err := l.store.Stat(l.store.Pair(ly.missing.Base)); err == nil {
			return 0, true, nil // The segment was restored.
		}
		return ly.missing.Base, false, ly.missing
	}
	s := ly.last()
	if s == nil {
		_, err = l.store.Stat(l.store.Pair(ly.start))
		return ly.start, err == nil, ignoreMissing(err)
	}
	seg, err := l.acquireFresh(s)
	if errors.Is(err, fs.ErrNotExist) {
		dangling, err := l.danglingLink(s)
		if err == nil && dangling {
			err = l.missingSegment(s.Base)
		}
		return s.Base, err == nil, err
	}
	if err != nil {
		return 0, false, err
	}
	defer seg.release()
	n, err := seg.recount()
	if err != nil {
		return 0, false, err
	}
	next = s.Base + n
	if seg.Idx == nil {
		// Without an index, s looks empty even if it is sealed, so search the directory for a later segment.
		pairs, err := l.store.Pairs()
		if err != nil || len(pairs) > 0 && pairs[len(pairs)-1].Base > s.Base {
			return next, err == nil, err
		}
	}
	if n == 0 && len(ly.slots) > 1 {
		// The empty last segment may belong to a failed roll, which has either removed it or left it behind.
		if more, err := l.unlinked(s); more || err != nil {
			return next, more, err
		}
		if more, err := l.endsWithLeftover(ly); more || err != nil {
			return next, more, err
		}
	}
	// If the first segment is gone, a trim has outdated ly. A sole segment is not checked, because it may be absent
	// only while an editor saves it. If it was trimmed, the checks below find its successor.
	if len(ly.slots) > 1 {
		if more, err := l.unlinked(ly.slots[0]); more || err != nil {
			return next, more, err
		}
	}
	if n > 0 {
		// Check for a roll. The writer indexes all of a segment before it rolls, so a new segment would be named after
		// offset next.
		if _, err := l.store.StatActive(l.store.Pair(next)); !errors.Is(err, fs.ErrNotExist) {
			return next, err == nil, err
		}
	}
	if n > 0 || len(ly.slots) > 1 {
		more, err = l.metaAhead(ly)
	}
	return next, more, err
}

// metaAhead reports whether partition.json names a later segment or a later start offset than ly, the cached list of
// segments. Looking for segment files would miss such a change if the next segment is missing, compressed or trimmed,
// or if a trim was killed before it deleted a segment. partition.json is read only if it has changed.
func (l *partitionSource) metaAhead(ly *layout) (bool, error) {
	info, err := l.opts.FS.Stat(l.metaPath)
	if err != nil {
		return false, ignoreMissing(err)
	}
	if old := l.metaSeen.Load(); old != nil && old.Same(info) && old.ModTime.Equal(info.ModTime) {
		return false, nil
	}
	meta, known, err := l.readMeta()
	if err != nil || known && (meta.Synced.Base > ly.last().Base || meta.Start > ly.start) {
		return err == nil, err
	}
	seen := info // With this copy, the returns above need not allocate info on the heap.
	l.metaSeen.Store(&seen)
	return false, nil
}

// unlinked reports whether the segment's directory entry no longer exists.
func (l *partitionSource) unlinked(s *slot) (bool, error) {
	_, err := l.store.Lstat(s.Pair)
	return errors.Is(err, fs.ErrNotExist), ignoreMissing(err)
}
