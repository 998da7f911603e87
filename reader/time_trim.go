package reader

import (
	"cmp"
	"context"
	"math"
	"time"

	"example.com/jlq/internal/storage/store"
)

// TrimOffset returns the offset below which every record is certainly older than r.Since. Use it to delete by time.
// Unlike [Log.OffsetSince], it tests every readable record before the result, so the log may be in any order.
//
// A record whose time is missing or doubtful counts as older if the last append to its segment was before r.Since. On a
// cluster, the time at which the record was stored counts instead, and in a bucket that of the upload. It also counts as
// older if a later record is older, unless one of its own fields has a time between r.Since and now. TrimOffset stops at
// any other such record, and raises a [Notice].
//
// The errors are those of [Log.OffsetAt]. Records that do not match their checksum count as damaged, unless OnMismatch
// is set.
func (l *Log) TrimOffset(ctx context.Context, r TimeRange) (uint64, error) {
	l = (*privateLog)(l).WithNotices(cmp.Or(l.opts.OnMismatch, MismatchFail), nil)
	start, next, err := l.Bounds(ctx)
	if err != nil {
		return 0, err
	}
	r.Until = time.Time{}
	offset, err := l.searchOffsets(ctx, &r, start, next).Expired(func(from uint64) (uint64, error) {
		return l.storedBefore(ctx, from, r.Since)
	})
	if err == nil && offset == next {
		err = l.skipEnd(l.opts.quietSkip())
	}
	if err != nil {
		return 0, err
	}
	return offset, nil
}

// storedBefore returns the offset up to which the records from the offset from on were certainly stored before t. The
// result may lie below from, or beyond the end of the log.
func (l *Log) storedBefore(ctx context.Context, from uint64, t time.Time) (uint64, error) {
	switch remote := (*privateLog)(l).Remote().(type) {
	case store.Archive:
		extents, err := remote.Extents(ctx)
		for _, e := range extents {
			if e.To > from && (e.Time.IsZero() || !e.Time.Before(t)) {
				return e.From, err
			}
		}
		return math.MaxUint64, err
	case store.Log:
		return remote.Since(ctx, t)
	}
	info := l.Info()
	for i, s := range info.Segments {
		passed := i+1 < len(info.Segments) && info.Segments[i+1].Base <= from
		if !passed && (s.LastAppend.IsZero() || !s.LastAppend.Before(t)) {
			return s.Base, info.Err
		}
	}
	return math.MaxUint64, info.Err
}
