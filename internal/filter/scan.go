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
	f.scan(block, checked, nil, yield)
}

func (f *Filter) scan(block []byte, checked bool, notes *Notes, yield func(start, end int, err error) bool) {
	next := prefilter{required: f.required, block: block, escape: -1}
	for i := range next.at {
		next.at[i] = -1
	}
	var tally rare.Tally
	usePrefilter := f.required != nil
	for at := 0; at < len(block); {
		start, hit := at, at
		// The prefilter costs more than it saves if most lines pass it.
		if usePrefilter = usePrefilter && !tally.Most(); usePrefilter {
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
			if notes != nil {
				notes.position = start
			}
			if ok = f.root.op == opTrue; !ok {
				ok, err = f.decide(line, next.backslash(start) >= end, notes)
			}
		}
		if (ok || err != nil) && !yield(start, end, err) {
			return
		}
		at = end + 1
	}
}

// prefilter finds the next required literal or backslash in a block. It caches
// the next occurrence of each, so that it scans the block once per literal.
type prefilter struct {
	required []literal
	block    []byte
	at       [maxLiterals]int // next occurrence of each literal
	escape   int              // the next backslash
}

// from returns the first occurrence at or after at, or the length of the block.
// at must not decrease between calls.
func (f *prefilter) from(at int) int {
	nearest := f.backslash(at)
	for i := range f.required {
		if f.at[i] < at {
			f.at[i] = f.required[i].next(f.block, at)
		}
		nearest = min(nearest, f.at[i])
	}
	return nearest
}

// backslash is like from, but finds only backslashes.
func (f *prefilter) backslash(at int) int {
	if f.escape < at {
		f.escape = orEnd(bytes.IndexByte(f.block[at:], '\\'), at, f.block)
	}
	return f.escape
}

// orEnd converts the result i of a search in block[at:] to a position in block.
// No match gives len(block).
func orEnd(i, at int, block []byte) int {
	if i < 0 {
		return len(block)
	}
	return at + i
}
