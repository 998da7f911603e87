package reader

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
)

// watermark returns the bounds of a log that is read through its index: a partition, or
// any log that this process writes.
func (l *Log) watermark() (start, next uint64, err error) {
	if err := l.alive(); err != nil {
		return 0, 0, err
	}
	if l.live != nil {
		return l.layout.Load().start, l.live.Next(), nil
	}
	if l.remote != nil {
		return l.remoteBounds(l.ctx)
	}
	for t := (attempts{}); t.another(l, 4); {
		ly := l.layout.Load()
		next, more, err := l.lastSegmentEnd(ly)
		if err != nil || !more {
			return ly.start, next, err
		}
		if err := l.alive(); err != nil {
			return 0, 0, err
		}
		if _, err := l.refresh(); err != nil {
			return 0, 0, err
		}
	}
	return 0, 0, l.errFilesChanging()
}

// lastSegmentEnd returns the end offset of the last segment of ly. more reports that ly is stale,
// because a segment was added or the last one was removed.
func (l *Log) lastSegmentEnd(ly *layout) (next uint64, more bool, err error) {
	if ly.missing != nil {
		if _, err := l.store.Stat(l.store.Pair(ly.missing.Base)); err == nil {
			return 0, true, nil // the segment was restored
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
		// A sealed segment whose index is missing also appears empty.
		pairs, err := l.store.Pairs()
		if err != nil || len(pairs) > 0 && pairs[len(pairs)-1].Base > s.Base {
			return next, err == nil, err
		}
	}
	if n == 0 && len(ly.slots) > 1 {
		// A failed roll may or may not have removed its new segment.
		if more, err := l.unlinked(s); more || err != nil {
			return next, more, err
		}
		if more, err := l.endsWithLeftover(ly); more || err != nil {
			return next, more, err
		}
	}
	// Check for a trim. A sole segment is not checked: an editor may be saving it, and
	// a trim would have left a later one.
	if len(ly.slots) > 1 {
		if more, err := l.unlinked(ly.slots[0]); more || err != nil {
			return next, more, err
		}
	}
	if n > 0 {
		more, err = l.hasSuccessor(s, next)
	}
	return next, more, err
}

// hasSuccessor reports whether a segment follows s. The writer publishes all of a
// segment before it creates the next, so that one starts at next. It may be missing,
// compressed or trimmed while later ones exist, so partition.json is read too, if it has
// changed.
func (l *Log) hasSuccessor(s *slot, next uint64) (bool, error) {
	_, err := l.store.StatActive(l.store.Pair(next))
	if !errors.Is(err, fs.ErrNotExist) {
		return err == nil, err
	}
	info, err := l.opts.FS.Stat(l.metaPath)
	if err != nil {
		return false, ignoreMissing(err)
	}
	if old := l.metaSeen.Load(); old != nil && old.Same(info) && old.ModTime.Equal(info.ModTime) {
		return false, nil
	}
	meta, known, err := l.readMeta()
	if err != nil || known && max(meta.Synced.Base, meta.Start) > s.Base {
		return err == nil, err
	}
	seen := info // the copy keeps info on the stack in the other paths
	l.metaSeen.Store(&seen)
	return false, nil
}

// unlinked reports whether the segment's directory entry no longer exists.
func (l *Log) unlinked(s *slot) (bool, error) {
	_, err := l.store.Lstat(s.Pair)
	return errors.Is(err, fs.ErrNotExist), ignoreMissing(err)
}

// danglingLink reports whether the segment is a symbolic link to a missing file, for
// example in cold storage that is not mounted.
func (l *Log) danglingLink(s *slot) (bool, error) {
	info, err := l.store.Lstat(s.Pair)
	if err != nil || info.Mode.Type() != fs.ModeSymlink {
		return false, ignoreMissing(err)
	}
	_, err = l.store.Stat(s.Pair)
	return errors.Is(err, fs.ErrNotExist), ignoreMissing(err)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// indexed reports whether the index determines the end of the log. It is false only for
// a plain file that this process does not write.
func (l *Log) indexed() bool { return !l.place.Bare || l.live != nil }

// Bounds returns the first retained offset and the offset of the next append.
// Invalid entries at the end of the index are not counted. In a plain file, Bounds
// counts the lines that the index does not cover; ctx cancels that.
func (l *Log) Bounds(ctx context.Context) (start, next uint64, err error) {
	if l.remote != nil {
		return l.remoteBounds(ctx)
	}
	if l.indexed() {
		if start, next, err = l.watermark(); err == nil {
			next, err = l.validEnd(next)
		}
		return start, next, err
	}
	seg, size, err := l.openPlain()
	if err != nil {
		return 0, 0, err
	}
	defer seg.release()
	next, err = l.countTo(ctx, seg, size, l.opts.WholeLines)
	return 0, next, err
}

// openPlain returns the source of a plain file and its current size. The caller releases
// the source.
func (l *Log) openPlain() (*openSegment, int64, error) {
	if !l.place.Bare {
		return nil, 0, fmt.Errorf("%s: cannot read a partition by byte range; use offsets", l.place.Path)
	}
	if err := l.alive(); err != nil {
		return nil, 0, err
	}
	seg, err := l.acquireFresh(l.layout.Load().last())
	if err != nil {
		return nil, 0, err
	}
	size, err := seg.size()
	if err != nil {
		seg.release()
		return nil, 0, err
	}
	return seg, size, nil
}
