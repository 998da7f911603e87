package partition

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
)

// lossInterval is the longest time for which a signing writer relies on its last listing of the
// segments. It lists them earlier if the next signature would allow one to be trimmed.
const lossInterval = time.Minute

// lossWatch detects signed records that were trimmed or removed although the signed policy still keeps them. It runs
// before each signature, because the policy might no longer keep the lost records once newer ones are signed, which
// would hide the loss. The loss is recorded in the same checkpoint as the new records, so a crash discards both or
// neither. A lossWatch is guarded by signing.mu.
type lossWatch struct {
	*target
	meta     *metaWriter
	listed   time.Time // when the segments were last listed
	boundary uint64    // the end offset of the oldest segment that the policy kept at that time
}

// observe looks for unauthorized trims and missing segments, and adds them to the next checkpoint
// of s. It does nothing if the log has no signed policy.
func (w *lossWatch) observe(s *merkle.Signer) error {
	if s.Policy() == nil {
		return nil
	}
	start := w.meta.current().Start
	// Reread partition.json, in case another program has raised the start. With Options.Shared, the writer has just
	// reread it.
	if !w.opts.Shared {
		stored, err := w.readMeta()
		if _, corrupt := errors.AsType[*segment.CorruptError](err); err != nil && !corrupt {
			return err
		}
		if stored != nil {
			start = max(start, stored.Start)
		}
	}
	if err := s.ObserveStart(start); err != nil {
		return err
	}
	released, next := s.MayTrim()
	if next < w.boundary && time.Since(w.listed) < lossInterval {
		return nil
	}
	pairs, err := w.segments().Pairs()
	if err != nil {
		return err
	}
	from, to, err := w.missing(pairs, max(start, released))
	if err != nil {
		return err
	}
	changed, err := s.ObserveAway(from, to)
	if err != nil {
		return err
	}
	if changed && from < to {
		w.warn(fmt.Sprintf("signed records are missing between offsets %d and %d, so retention stops before them; "+
			"move their segments back, or drop them with 'jlq trim --before %d --signing-key FILE'", from, to-1, to))
	}
	_, next = s.MayTrim()
	w.listed = time.Now()
	w.boundary = s.Next()
	if i := slices.IndexFunc(pairs, func(pair segment.Pair) bool { return pair.Base > next }); i >= 0 {
		w.boundary = pairs[i].Base
	}
	return nil
}

// missing returns the smallest range [from, to) that contains every offset whose segment is absent. It ignores offsets
// below the argument covered. Both results are 0 if no segment is absent. pairs lists the segments that exist.
func (w *lossWatch) missing(pairs []segment.Pair, covered uint64) (from, to uint64, err error) {
	set := w.segments()
	pairs = segment.Retained(pairs, covered)
	absent := func(base uint64) (bool, error) {
		info, _, err := set.StatStored(set.Pair(base))
		return info.Size == 0, ignoreMissing(err)
	}
	for i, pair := range pairs {
		if covered < pair.Base {
			// The listing has a gap here. Confirm it, because a listing can overlook a segment that is being compressed.
			if gone, err := absent(covered); err != nil {
				return 0, 0, err
			} else if gone {
				if to == 0 {
					from = covered
				}
				to = pair.Base
			}
		}
		if gone, err := absent(pair.Base); err != nil {
			return 0, 0, err
		} else if gone {
			continue // an empty records file counts as absent, whatever its index lists
		}
		idx, err := set.StatIndex(pair)
		if ignoreMissing(err) != nil {
			return 0, 0, err
		}
		if n := index.Count(idx.Size); n > 0 {
			covered = max(covered, pair.Base+n)
		} else if i+1 < len(pairs) { // without an index, assume that the segment reaches the next one
			covered = pairs[i+1].Base
		}
	}
	return from, to, nil
}
