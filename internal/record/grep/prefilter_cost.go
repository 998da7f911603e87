package grep

import (
	"slices"

	"example.com/jlq/internal/record/rare"
)

// The best literals, and the best byte of each, depend on the data. A search
// therefore samples the start of its first block, and resamples periodically.

const (
	sampleBytes   = 32 << 10
	resampleBytes = 32 << 20 // bytes
	perByte       = 1        // relative cost of scanning one byte with IndexByte
	perHit        = 800      // of checking one occurrence of that byte
	perLine       = 3000     // of running the DFA on one candidate line
	perDFAByte    = 25       // of one DFA transition
	perByteIndex  = 10       // of scanning one byte with Index
	pairGain      = 10       // occurrences of a byte for each one that a second byte confirms
	perGram       = 16       // of reading one gram in a gramFilter
	perFoldByte   = 6        // of folding one byte
)

// choose selects the cheapest set of literals for a sample of block. It selects
// none if a search without the prefilter is cheaper.
func (s *search) choose(block []byte) {
	sample := block[:min(len(block), sampleBytes)]
	var seen [256]int
	for _, c := range sample {
		seen[c]++
	}
	best := perDFAByte * len(sample) // without the prefilter
	if set := s.m.set; set != nil && set.filters != nil {
		best = 0
		for _, filter := range set.filters {
			best += perGram * len(sample) / filter.stride
		}
		if set.folder != nil {
			best += perFoldByte * len(sample)
		}
	}
	s.literals = s.literals[:0]
	for i, set := range s.m.required {
		literals := slices.Clone(set)
		cost := 0
		for j := range literals {
			cost += literals[j].anchor(&seen, len(sample))
		}
		if !s.m.whole {
			s.prefilter.begin(literals, sample)
			for at := 0; at < len(sample); cost += perLine {
				hit, _ := s.prefilter.from(at)
				if hit >= len(sample) {
					break
				}
				at = lineEnd(sample, hit)
			}
		}
		if cost < best || s.m.whole && s.m.set == nil && i == 0 {
			best, s.literals = cost, literals
		}
	}
	s.chosen = true
	s.common = rare.Tally{}
}

// anchor selects the rarest byte of the literal, given the byte counts of a
// sample of size bytes. It returns the estimated cost of the search.
func (t *literal) anchor(seen *[256]int, size int) (cost int) {
	best := -1
	for i := range len(t.text) {
		c := t.text[i]
		n := 16*seen[c] + 15 - rare.Rank(c)/4 // the rank breaks ties
		if t.fold && c >= 'a' && c <= 'z' {
			n += 16 * seen[c-'a'+'A']
		}
		if t.anchors(i) && (best < 0 || n < best) {
			best, t.at = n, i
		}
	}
	// The farthest byte is the most independent. One that is no anchor may vary in length.
	first, last := t.at, t.at
	for first > 0 && t.anchors(first-1) {
		first--
	}
	for last+1 < len(t.text) && t.anchors(last+1) {
		last++
	}
	t.partner = first
	if last-t.at > t.at-first {
		t.partner = last
	}
	if first < last && rare.Paired() {
		best /= pairGain
	}
	cost = perByte*size + perHit*best/16
	if !t.fold && cost > perByteIndex*size {
		cost, t.at = perByteIndex*size, -1
	}
	return cost
}
