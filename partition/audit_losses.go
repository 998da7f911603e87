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

// lossInterval is how long a writer relies on a listing of the segments, unless a signature
// releases one earlier.
const lossInterval = time.Minute

// lossWatch records the loss of signed records before a signature can bring it within the policy.
// If a crash discards the event, it discards that signature too. signing.mu guards it.
type lossWatch struct {
	*target
	meta     *metaWriter
	listed   time.Time
	boundary uint64 // the end of the oldest segment that the policy kept at that time
}

// observe adds what it finds to the next checkpoint of s.
func (w *lossWatch) observe(s *merkle.Signer) error {
	if s.Policy() == nil {
		return nil
	}
	start := w.meta.current().Start
	if !w.opts.Shared { // a shared writer has just read the file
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
	if changed, err := s.ObserveAway(from, to); err != nil {
		return err
	} else if changed && from < to {
		w.warn(fmt.Sprintf("signed records are missing between offsets %d and %d, so retention stops before them; "+
			"move their segments back, or drop them with 'jlq trim --before %d --signing-key FILE'", from, to-1, to))
	}
	_, next = s.MayTrim()
	w.listed, w.boundary = time.Now(), s.Next()
	if i := slices.IndexFunc(pairs, func(pair segment.Pair) bool { return pair.Base > next }); i >= 0 {
		w.boundary = pairs[i].Base
	}
	return nil
}

// missing returns the smallest range that has all offsets from covered on that lack a segment.
func (w *lossWatch) missing(pairs []segment.Pair, covered uint64) (from, to uint64, err error) {
	set := w.segments()
	pairs = segment.Retained(pairs, covered)
	absent := func(base uint64) (bool, error) {
		info, _, err := set.StatStored(set.Pair(base))
		return info.Size == 0, ignoreMissing(err)
	}
	for i, pair := range pairs {
		if covered < pair.Base {
			// A listing can overlook a segment that is being compressed.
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
			continue // an empty file covers nothing, whatever its index lists
		}
		idx, err := set.StatIndex(pair)
		if ignoreMissing(err) != nil {
			return 0, 0, err
		}
		if n := index.Count(idx.Size); n > 0 {
			covered = max(covered, pair.Base+n)
		} else if i+1 < len(pairs) { // its length is unknown
			covered = pairs[i+1].Base
		}
	}
	return from, to, nil
}
