package partition

import (
	"context"
	"errors"
	"fmt"
	"math"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
)

// This file finds and locks the segments that an erasure changes.

// affectedSegment is a segment that holds a listed record, unless a missing segment follows it.
type affectedSegment struct {
	segment.Pair
	next uint64 // the base of the next segment that exists
	size int64  // the bytes of its records, for progress reports
}

// retainedPairs returns the segments that are not trimmed, and the offset at which the log starts.
func (t *target) retainedPairs() (pairs []segment.Pair, start uint64, err error) {
	// A trim saves the start before it removes files, so this order never takes a trimmed segment for a missing one.
	pairs, err = t.segments().Pairs()
	if err != nil {
		return nil, 0, err
	}
	meta, err := t.readMeta()
	if meta != nil {
		start = meta.Start
	}
	return segment.Retained(pairs, start), start, err
}

// affectedBy returns the segments that list changes.
func (t *target) affectedBy(list *erasure.List) (affected []affectedSegment, err error) {
	pairs, _, err := t.retainedPairs()
	for i, pair := range pairs {
		s := affectedSegment{Pair: pair, next: math.MaxUint64}
		if i+1 < len(pairs) {
			s.next = pairs[i+1].Base
		}
		if list.Changes(s.Base, s.next) {
			info, _ := t.segments().Stat(pair) // the rewrite reports any error
			s.size = info.Size
			affected = append(affected, s)
		}
	}
	return affected, err
}

// mayRewrite returns an error if this process cannot store the list of erasures, or change a segment that wanted concerns.
func (t *target) mayRewrite(wanted *erasure.List) error {
	if wanted == nil {
		return nil
	}
	affected, err := t.affectedBy(wanted)
	if err != nil {
		return err
	}
	for _, s := range affected {
		if err := t.segments().MayRewrite(s.Pair); err != nil {
			return fmt.Errorf("cannot erase in segment %d: %w", s.Base, err)
		}
	}
	return vfs.CheckRemove(t.opts.FS, t.loc.Join(filename.Erasures).Path())
}

// tryErasures returns the damage that would keep wanted from being applied, so that it is not listed in vain.
// Otherwise it reports whether the segments still hold any of the bytes.
func (t *target) tryErasures(ctx context.Context, wanted *erasure.List) (changes bool, err error) {
	pairs, start, err := t.retainedPairs()
	if err != nil {
		return false, err
	}
	if len(pairs) == 0 && wanted.End() > start || len(pairs) > 0 && wanted.Changes(start, pairs[0].Base) {
		return false, t.missingSegment(start)
	}
	affected, err := t.affectedBy(wanted)
	if err != nil {
		return false, err
	}
	for _, s := range affected {
		err := t.rewrite(ctx, s.Pair, func(int64) {}, func(r *segment.Rewrite) error {
			differs, err := wanted.Try(r)
			changes = changes || differs
			if end := s.Base + index.Count(r.Segment.IdxInfo.Size); err == nil && wanted.Changes(end, s.next) {
				return t.missingSegment(end)
			}
			return err
		})
		if err != nil {
			return false, err
		}
	}
	return changes, nil
}

// rewrite waits for the lock of a sealed segment, and then calls do. It does nothing if the segment is trimmed.
func (t *target) rewrite(ctx context.Context, pair segment.Pair, progress func(done int64), do func(*segment.Rewrite) error) error {
	check := func() error {
		_, err := retained(t, pair)
		return err
	}
	err := t.whileLocked(func() error {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		r, err := t.segments().LockRewrite(pair)
		if err != nil {
			return err
		}
		r.Check = check
		r.Step = func(done int64) error {
			progress(done)
			return context.Cause(ctx)
		}
		return errors.Join(do(r), r.Close())
	})
	// A concurrent trim removes the segment's files one by one, which causes various errors.
	if err == nil || check() == errTrimmed {
		return nil
	}
	if _, damaged := errors.AsType[*CorruptError](err); damaged && !errors.Is(err, segment.ErrNoIndex) {
		return fmt.Errorf("cannot erase in segment %d: %w; first %s", pair.Base, err, segment.LossAdvice(t.local.Path))
	} else if vfs.IsDiskFull(err) {
		return fmt.Errorf("cannot erase in segment %d: %w; free enough space for a copy of its file, and repeat the erasure", pair.Base, err)
	}
	return fmt.Errorf("cannot erase in segment %d: %w", pair.Base, err)
}
