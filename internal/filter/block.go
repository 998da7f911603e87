package filter

import (
	"bytes"

	"example.com/jlq/internal/jsonl"
	"example.com/jlq/internal/rare"
)

// Scan finds the matching lines in a block of whole lines. It calls yield with the
// bounds of each, excluding the newline, until yield returns false. It also calls
// yield, with an error, for each line that is not JSON. If checked is set, the lines
// are trusted as in [Filter.MatchChecked], and those that lack a required literal are
// skipped without being read.
func (f *Filter) Scan(block []byte, checked bool, yield func(start, end int, err error) bool) {
	next := finder{needs: f.needs, block: block, escape: -1}
	for i := range next.at {
		next.at[i] = -1
	}
	var tally rare.Tally
	prefilter := f.needs != nil
	for at := 0; at < len(block); {
		start, hit := at, at
		// The prefilter costs more than it saves if most lines pass it.
		if prefilter = prefilter && !tally.Most(); prefilter {
			if hit = next.from(at); checked {
				if hit >= len(block) {
					return
				}
				start += bytes.LastIndexByte(block[at:hit], '\n') + 1
			}
		}
		end := orEnd(bytes.IndexByte(block[start:], '\n'), start, block)
		line := jsonl.SkipBOM(block[start:end:end])
		var ok bool
		var err error
		if !checked {
			err = jsonl.CheckStrict(line, -1)
		}
		if hit > end {
			tally.Add(end+1-at, 0)
		} else if tally.Add(start-at, end+1-start); err == nil {
			ok, err = f.decide(line, next.backslash(start) >= end)
		}
		if (ok || err != nil) && !yield(start, end, err) {
			return
		}
		at = end + 1
	}
}

// finder looks for the next place where any of some needs is met, or of a
// backslash. It remembers where each is next, so that a rare one is not looked
// for again and again.
type finder struct {
	needs  []need
	block  []byte
	at     [maxNeeds]int // of each need: its next place
	escape int           // the next backslash
}

// from returns the first place from at on, or the end of the block. It is asked
// in order.
func (f *finder) from(at int) int {
	nearest := f.backslash(at)
	for i := range f.needs {
		if f.at[i] < at {
			f.at[i] = f.needs[i].next(f.block, at)
		}
		nearest = min(nearest, f.at[i])
	}
	return nearest
}

// backslash returns the first one from at on, or the end of the block.
func (f *finder) backslash(at int) int {
	if f.escape < at {
		f.escape = orEnd(bytes.IndexByte(f.block[at:], '\\'), at, f.block)
	}
	return f.escape
}

// orEnd is the place i behind at, or the end of the block where i is none.
func orEnd(i, at int, block []byte) int {
	if i < 0 {
		return len(block)
	}
	return at + i
}
