package group

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// setEnd sets the offset before which an iteration stops in the partition: the one that end selects, or the current end of
// the log if that comes first. It returns errBlocked if the partition was just released. The caller does not hold s.mu.
func (s *stream) setEnd(ctx context.Context, end To) error {
	until, final, err := s.findEnd(ctx, end)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err != nil && s.stopped:
		return errBlocked
	case err != nil:
		return err
	case final:
		s.tail.rotating = false
		s.m.rotating.Store(false)
	}
	s.end, s.until, s.final = end, until, final
	return nil
}

// findEnd returns the offset before which an iteration stops. final is false if that is merely the current end of the
// log, so that the iteration goes on in the next file if a plain file was rotated.
func (s *stream) findEnd(ctx context.Context, end To) (until uint64, final bool, err error) {
	log := s.claim.log
	_, next, err := log.Bounds(ctx)
	if err != nil {
		return 0, false, err
	}
	if end.kind == toOffset || end.kind == toLast {
		// These refer to the newest file, so an older one is read to its end.
		if older, err := s.hasNewerFile(); err != nil {
			return 0, false, err
		} else if older {
			end = ToEnd()
		}
	}
	s.mu.Lock()
	s.finishAcked()
	frontier, unread, acked := s.window.frontier(), s.window.next, slices.Clone(s.cursor.acked)
	s.mu.Unlock()

	switch end.kind {
	case toEnd:
		until = noEnd
	case toOffset:
		until, final = end.offset, true
	case toTime:
		until, err = s.firstNotEarlier(ctx, end.times, unread, next, acked)
		final = until < next
	default:
		until, err = end.resolve(ctx, log, frontier)
		final = end.kind != toBy || until < next
	}
	if lost, ok := errors.AsType[*partition.CorruptError](log.CheckEnd()); ok {
		// The log has lost its last records. Extend the iteration over them, so that reading them reports the
		// damage.
		next += max(lost.Records, 1)
	}
	return min(until, next), final, err
}

// hasNewerFile reports whether the partition is a plain file that another program has rotated.
func (s *stream) hasNewerFile() (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.claim
	if c.file == nil || c.rotated || s.stopped {
		return c.rotated, nil
	}
	next, err := c.walker.Peek()
	return next != nil && next.Rotated, err
}

// firstNotEarlier returns the offset of the first unconsumed record whose time is times.Since or later, or an offset at
// or beyond next, the end of the log. The records before the offset unread are consumed, and so are those in acked.
// It warns if an older record follows the result.
func (s *stream) firstNotEarlier(ctx context.Context, times reader.TimeRange, unread, next uint64, acked ranges) (uint64, error) {
	g := s.m.g
	var disorder *reader.Notice // held back, because it names a record that may be consumed
	log := private.Of(g.forSearch(s.claim.log)).WithNotices(reader.MismatchDefault, func(n *reader.Notice) {
		if n.Code == notice.TimeUnordered {
			disorder = n
		} else {
			g.warn(n)
		}
	})
	times.Until = time.Time{}
	log = skipindex.WithTimes(log)
	first, err := log.OffsetSince(ctx, times)
	if err != nil || first >= unread && !acked.has(first) {
		if disorder != nil {
			g.warn(disorder)
		}
		return first, err
	}
	// That record is consumed. If the times are out of order, earlier records can still follow it.
	spans, err := log.Between(ctx, &times)
	for _, span := range spans {
		first := acked.skip(max(span.From, unread))
		if first >= span.To {
			continue
		}
		if span.To < next {
			g.warn(notice.Newf(notice.TimeUnordered, s.claim.path,
				"the log is not in time order: offset %d is the first unconsumed record at or after the end time, but offset %d is older", first, span.To))
		}
		return first, nil
	}
	return noEnd, err
}
