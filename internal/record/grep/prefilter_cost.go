package grep

import (
	"cmp"
	"slices"

	"example.com/jlq/internal/record/rare"
)

// The best clause, and the best bytes of each literal, depend on the data. A prefilter therefore samples the start of
// its first block. It samples again after a fixed amount of work, so a choice that has become slow is soon replaced.

const (
	sampleBytes    = 32 << 10
	scansPerSample = 2000 // the work between two samples, as a number of scans of the sample
)

// These are the relative costs of the steps of a search.
const (
	perByte         = 1    // scanning one byte for a literal with vector instructions
	perScalarByte   = 4    // scanning one byte without vector instructions
	perHit          = 400  // comparing a literal at one position
	perComparedByte = 15   // each byte that agrees in that comparison
	perDFAStart     = 1000 // running the DFA around one occurrence
	perDFAByte      = 30   // one DFA transition
	perSetLine      = 3000 // searching one line for a set of literals
	perGram         = 16   // reading one gram in a gramFilter
	perFoldByte     = 6    // folding the case of one byte
	perDecodedByte  = 60   // decoding and matching one byte
	perDecodedLine  = 3000 // deciding whether to decode one line
)

// engineCosts holds the costs of the engine, which is the DFA or the literal set that decides whether a line matches. A
// prefilter uses them to judge whether it saves time.
type engineCosts struct {
	perByte       int // the cost of each byte if the engine searches the whole block
	perOccurrence int // the cost of checking one occurrence that the prefilter has found
}

func (m *Matcher) engineCosts() engineCosts {
	if m.set == nil || m.set.filters == nil {
		return engineCosts{perDFAByte, perDFAStart}
	}
	costs := engineCosts{perOccurrence: perSetLine}
	for _, filter := range m.set.filters {
		costs.perByte += perByte + perGram/filter.stride
	}
	if m.set.folder != nil {
		costs.perByte += perFoldByte
	}
	return costs
}

// choose selects the clauses to search for. It selects none if the engine alone is faster on sample.
func (f *prefilter) choose(sample []byte) {
	var counts [256]int
	for _, c := range sample {
		counts[c]++
	}
	tried := make([]clauseSearch, len(f.clauses))
	for i := range tried {
		tried[i] = f.try(&f.clauses[i], sample, &counts)
	}
	slices.SortStableFunc(tried, func(a, b clauseSearch) int { return cmp.Compare(a.cost, b.cost) })
	f.budget = scansPerSample * int64(len(sample))
	f.chosen = f.chosen[:0]
	if tried[0].cost > f.engine.perByte*len(sample) {
		return
	}
	for i, c := range tried {
		if i == 0 || !c.common && !tried[0].proves {
			f.chosen = append(f.chosen, c)
		}
	}
}

// try prepares the search for a clause, and runs it on sample to find its cost. counts has the number of each byte in
// sample.
func (f *prefilter) try(required *clause, sample []byte, counts *[256]int) clauseSearch {
	c := clauseSearch{clause: required}
	for _, t := range c.literals {
		c.searches = append(c.searches, literalSearch{literal: t, probes: t.chooseProbes(sample, counts)})
		if rare.Vectorized() {
			c.cost += perByte * len(sample)
		} else {
			c.cost += perScalarByte * len(sample)
		}
	}
	f.start(&c, sample)
	var start, end, inLines int
	for at := f.next(&c, 0); at < len(sample); at = f.next(&c, at) {
		if at >= end {
			start, end = lineAround(sample, end, at)
			inLines += end - start
		}
		if c.proves {
			at = end
		} else {
			c.cost += f.engine.perOccurrence
			at++
		}
	}
	c.cost += int(f.spent)
	c.common = inLines > len(sample)/2 || f.gaveUp()
	return c
}

// chooseProbes selects the bytes of t to scan for. The first is the rarest in sample. The bytes of a log are far from
// independent, so each further one is chosen not for its rarity, but to reject the most positions that pass the earlier
// ones. counts has the number of each byte in sample.
func (t literal) chooseProbes(sample []byte, counts *[256]int) (chosen rare.Probes) {
	probes, frequency := make([]rare.Probe, len(t)), make([]int, len(t))
	for i := range t {
		probes[i] = t.probe(i)
		for c, n := range counts {
			if probes[i].Passes(byte(c)) {
				frequency[i] += 16*n + 15 - rare.Rank(byte(c))/4 // The rank breaks ties.
			}
		}
	}
	slices.SortStableFunc(probes, func(a, b rare.Probe) int { return frequency[a.At] - frequency[b.At] })

	places := make([]int, 0, 128) // some of the positions at which the probes so far pass
	for n := range min(len(chosen), len(t)) {
		best, fewest := 0, len(places)
		for i, p := range probes {
			passed := 0
			for _, at := range places {
				passed += int(bit(p.Passes(sample[at+p.At])))
			}
			if passed < fewest {
				best, fewest = i, passed
			}
		}
		for i := n; i < len(chosen); i++ {
			chosen[i] = probes[best]
		}
		probes = slices.Delete(probes, best, best+1)

		places = places[:0]
		end := len(sample) - len(t) + 1
		for at := chosen.Find(sample, 0, end); at < end && len(places) < cap(places); at = chosen.Find(sample, at+1, end) {
			places = append(places, at)
		}
	}
	return chosen
}
