package filter

import (
	"bytes"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/rare"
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
	next := prefilter{required: f.required, block: block}
	for i := range next.at {
		next.at[i], next.escape[i] = -1, -1
	}
	var tally rare.Tally
	s := lineScanners.Get().(*lineScanner)
	defer lineScanners.Put(s)
	usePrefilter := f.required != nil
	for at := 0; at < len(block); {
		start, hit := at, at
		// The prefilter costs more than it saves if most lines pass it.
		if usePrefilter = usePrefilter && !tally.Most(); usePrefilter {
			if hit = next.from(at); checked {
				if hit >= len(block) {
					return
				}
				start = rare.LineStart(block, at, hit)
			}
		}
		var end int
		s.start(!checked)
		switch {
		case f.levelFirst && !usePrefilter:
			start, end = s.skipLevels(f, block, start, checked)
		case !checked:
			end = start + s.structure.ScanLine(block[start:])
		default:
			end = rare.OrEnd(bytes.IndexByte(block[start:], '\n'), start, block)
		}
		line := jsonl.SkipBOM(block[start:end:end])
		if s.scanned && len(line) < end-start { // the scan stopped at the byte order mark
			s.start(true)
			s.structure.Scan(line)
		}
		var ok bool
		var err error
		if !checked {
			err = s.structure.Err(line)
		}
		if hit > end {
			tally.Add(end+1-at, 0)
		} else {
			tally.Add(start-at, end+1-start)
			if notes != nil {
				notes.position = start
			}
			if err == nil && f.OnlyValidates() {
				ok = true
			} else if err == nil {
				ok, err = f.decide(line, s, notes)
			}
		}
		if (ok || err != nil) && !yield(start, end, err) {
			return
		}
		at = end + 1
	}
}

// prefilter finds the next required literal in a block. It caches the next occurrence
// of each, so that it scans the block once per literal.
type prefilter struct {
	required []literal
	block    []byte
	at       [maxLiterals]int // the position in block of the next occurrence of each literal
	escape   [maxLiterals]int // the position of the next JSON escape that could hide an occurrence of each literal
}

// from returns the first occurrence at or after at, or the length of the block.
// at must not decrease between calls.
func (f *prefilter) from(at int) int {
	nearest := len(f.block)
	for i := range f.required {
		if f.at[i] < at {
			f.at[i] = f.required[i].next(f.block, at)
		}
		if f.escape[i] < at {
			f.escape[i] = f.required[i].indexEscape(f.block, at)
		}
		nearest = min(nearest, f.at[i], f.escape[i])
	}
	return nearest
}
