package reader

import (
	"example.com/jlq/index"
	"example.com/jlq/internal/storage/segment"
)

// A deferred roll leaves its empty files if it cannot remove them, and the previous
// segment then grows past their base offset. Such files are not a segment.

// withoutLeftovers omits the segments of unfinished or failed rolls. Those can only
// follow the segment that partition.json names.
func (l *fileSource) withoutLeftovers(pairs []segment.Pair, meta segment.Meta, known bool) ([]segment.Pair, error) {
	n := len(pairs)
	if l.live != nil {
		active := max(l.live.Base(), l.rolled)
		for n > 0 && pairs[n-1].Base > active {
			n--
		}
		return pairs[:n], nil
	}
	for n > 0 && known && pairs[n-1].Base > meta.Synced.Base {
		n--
	}
	if !known {
		n = max(n-1, 0)
	}
	kept := pairs[:n:n]
	for _, pair := range pairs[n:] {
		if len(kept) > 0 {
			over, err := l.overlaps(kept[len(kept)-1], pair)
			if err != nil {
				return nil, err
			}
			if over {
				continue
			}
		}
		kept = append(kept, pair)
	}
	return kept, nil
}

// overlaps reports whether the base of pair lies within the previous segment. A
// non-empty pair would then be another program's, so the overlapping record must
// pass validation.
func (l *fileSource) overlaps(before, pair segment.Pair) (bool, error) {
	info, err := l.store.Stat(pair)
	if err != nil {
		return false, ignoreMissing(err)
	}
	empty := info.Size == 0
	info, err = l.store.StatIndex(before)
	if err != nil {
		return false, ignoreMissing(err)
	}
	within := before.Base+index.Count(info.Size) > pair.Base
	if !within || empty {
		return within, nil
	}
	return l.hasRecord(before, pair.Base-before.Base)
}

// hasRecord reports whether record k of a segment passes validation.
func (l *fileSource) hasRecord(pair segment.Pair, k uint64) (bool, error) {
	h, err := l.store.Open(pair)
	if err != nil {
		return false, ignoreMissing(err)
	}
	defer h.Close() // it was only read
	if h.Idx == nil {
		return false, nil
	}
	s, err := l.newResync(l.ctx, &openSegment{Handle: h, counts: new(segmentCounts)}, l.opts.limit(0), false)
	if err != nil {
		return false, err
	}
	start, end, err := rawSpan(s.entries, k)
	if err != nil {
		return false, ignoreEOF(err)
	}
	return s.isRecord(start, end)
}

// endsWithLeftover reports whether the empty last segment of ly starts inside the previous
// segment.
func (l *segmentSource) endsWithLeftover(ly *layout) (bool, error) {
	last := len(ly.slots) - 1
	if last < 1 || ly.known && ly.slots[last].Base <= ly.synced.Base {
		return false, nil
	}
	return l.overlaps(ly.slots[last-1].Pair, ly.slots[last].Pair)
}
