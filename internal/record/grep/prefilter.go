package grep

import "example.com/jlq/internal/record/rare"

// prefilter finds the lines of a block that may match a pattern. The pattern requires some clauses, each of which is a
// choice among a few literals. The prefilter scans the block for the clause that is cheapest to find, and looks for the
// others only in the lines that have it.
type prefilter struct {
	*requirement
	engine engineCosts

	chosen []clauseSearch // the clauses that are worth a search, cheapest first; may be empty
	budget int64          // the work that may still be done before the clauses are chosen again
	block  []byte
	spent  int64 // the cost of comparing literals in block
}

// clauseSearch is the search for one clause, tuned to a sample of the data.
type clauseSearch struct {
	*clause
	searches []literalSearch
	cost     int  // the cost of searching the sample for the clause and of checking each occurrence
	common   bool // most of the sample is in lines that have the clause
}

// literalSearch is the search for one literal.
type literalSearch struct {
	literal
	probes rare.Probes // tests for a few of the literal's bytes, chosen to pass seldom elsewhere
	next   int         // the literal's next occurrence in the block; stale once the search has passed it
}

// begin starts the search of a block. If it returns false, the caller must examine every line instead.
func (f *prefilter) begin(block []byte) bool {
	if len(f.clauses) == 0 {
		return false
	}
	f.budget -= perByte*int64(len(block)) + f.spent
	f.spent = 0
	if f.budget < 0 {
		f.choose(block[:min(len(block), sampleBytes)])
	}
	if len(f.chosen) == 0 {
		return false
	}
	for _, text := range f.exceptions {
		if rare.Index(block, text, 0, 0) < len(block) {
			return false
		}
	}
	f.start(&f.chosen[0], block)
	return true
}

// start prepares for calls of next with c.
func (f *prefilter) start(c *clauseSearch, block []byte) {
	f.block, f.spent = block, 0
	for i := range c.searches {
		c.searches[i].next = -1
	}
}

// gaveUp reports whether the block is so unlike the sample that its search has cost more than a DFA would. The search
// then finds nothing more, so the caller must discard the last result and examine every line from there.
func (f *prefilter) gaveUp() bool { return f.spent > perDFAByte*int64(max(len(f.block), sampleBytes)) }

// next returns the first occurrence of c at or after position at, or the length of the block. at must not decrease
// between calls.
func (f *prefilter) next(c *clauseSearch, at int) int {
	first := len(f.block)
	for i := range c.searches {
		s := &c.searches[i]
		if s.next < at {
			s.next = f.index(s, f.block, at)
		}
		first = min(first, s.next)
	}
	return first
}

// index returns the first occurrence of a literal in data at or after position at, or len(data).
func (f *prefilter) index(s *literalSearch, data []byte, at int) int {
	for end := len(data) - len(s.literal) + 1; ; at++ {
		at = s.probes.Find(data, at, end)
		if at >= end || f.gaveUp() {
			return len(data)
		}
		n := s.commonPrefix(data[at:])
		f.spent += perHit + perComparedByte*int64(n)
		if n == len(s.literal) {
			return at
		}
	}
}

// nextLine returns the range of the first line at or after position at that has all the chosen clauses. If there is
// none, both results are the length of the block.
func (f *prefilter) nextLine(at int) (start, end int) {
	for {
		hit := f.next(&f.chosen[0], at)
		if hit == len(f.block) {
			return hit, hit
		}
		start, end = lineAround(f.block, at, hit)
		if f.hasAll(f.chosen[1:], f.block[start:end]) {
			return start, end
		}
		at = end
	}
}

// hasAll reports whether line has a literal of each clause.
func (f *prefilter) hasAll(clauses []clauseSearch, line []byte) bool {
	for _, c := range clauses {
		found := false
		for i := range c.searches {
			found = found || f.index(&c.searches[i], line, 0) < len(line)
		}
		if !found {
			return false
		}
	}
	return true
}
