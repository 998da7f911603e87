package grep

import "iter"

// visible returns text without the byte order marks and color codes that the patterns ignore. The result is valid until
// the next call.
func (s *search) visible(text []byte) []byte {
	if s.m.ignoresBOM && hasBOM(text) {
		s.unmarked = appendWithoutBOMs(s.unmarked[:0], text)
		text = s.unmarked
	}
	if s.m.ignoresColors {
		if plain := DropColors(s.plain, text); len(plain) < len(text) {
			s.plain, text = plain, plain
		}
	}
	return text
}

// storedLines converts ranges of whole lines in visible to the same lines in stored.
func storedLines(runs iter.Seq2[int, int], visible, stored []byte, yield func(start, end int) bool) {
	inVisible, inStored := 0, 0
	convert := func(at int) int {
		for inVisible < at {
			inVisible, inStored = lineEnd(visible, inVisible), lineEnd(stored, inStored)
		}
		return inStored
	}
	for start, end := range runs {
		if !yield(convert(start), convert(end)) {
			return
		}
	}
}
