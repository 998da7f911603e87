package grep

import (
	"math/bits"
	"sync/atomic"

	"example.com/jlq/internal/record/words"
)

// DoubtSet has one bit for each doubt of a [Watch], by its index.
type DoubtSet uint8

// MaxDoubts is the number of doubts that a [Watch] can follow.
const MaxDoubts = 8

// Evidence is what some records show about the doubts of a [Watch].
type Evidence struct {
	Matched DoubtSet // a record matches the pattern as it is written
	Missed  DoubtSet // a record matches only what may have been meant
}

// Add adds other to e.
func (e *Evidence) Add(other Evidence) {
	e.Matched |= other.Matched
	e.Missed |= other.Missed
}

// Watch warns of a pattern that matches nothing, but would match as literal text. Any match clears the doubt about its
// pattern, so the warning must wait for the end of the search. A Watch is safe for concurrent use.
type Watch struct {
	doubts   []*Doubt
	searches []doubtSearch // one for each doubt; nil if the caller finds the evidence itself
	matcher  *Matcher      // the user's patterns; nil if searches is

	matched, missed atomic.Uint32 // each is a DoubtSet
	reported        atomic.Bool   // Due has returned a doubt
	endless         atomic.Bool
}

// doubtSearch finds the evidence about one doubt in lines.
type doubtSearch struct {
	written *Matcher // the pattern as written; nil if a match does not clear the doubt
	meant   *Matcher // the corrected pattern
}

// NewWatch returns a Watch for up to [MaxDoubts] doubts, whose evidence the caller finds.
func NewWatch(doubts []*Doubt) *Watch { return &Watch{doubts: doubts} }

// Watch returns a Watch for the patterns of m, whose evidence [Watch.Examine] finds.
func (m *Matcher) Watch() *Watch {
	const maxSingle = MaxDoubts - 1 // One doubt is reserved for all further patterns.
	w := &Watch{matcher: m}
	var further []string // the corrections of the patterns that have no doubt of their own
	for i := 0; i < len(m.patterns) && !m.opts.Fixed; i++ {
		switch d := Suspect(m.patterns[i]); {
		case d == nil:
		case len(w.doubts) < maxSingle:
			w.doubts = append(w.doubts, d)
			w.searches = append(w.searches, doubtSearch{written: m.with(d.pattern), meant: m.with(d.Meant)})
		default:
			further = append(further, d.Meant)
		}
	}
	if further != nil { // These share one doubt, which no match clears: a match of one says nothing about the others.
		w.doubts = append(w.doubts, &Doubt{})
		w.searches = append(w.searches, doubtSearch{meant: m.with(further...)})
	}
	return w
}

// with returns a Matcher for other patterns. It has the options of m, except that it is never inverted.
func (m *Matcher) with(patterns ...string) *Matcher {
	opts := m.opts
	opts.Invert = false
	other, err := Compile(patterns, &opts)
	if err != nil {
		other, _ = Compile(nil, nil) // A correction that is invalid has no evidence. An empty list always compiles.
	}
	return other
}

// OrMissed takes need, the words that a selected line has, and widens it to the lines that match only a corrected
// pattern. A search index must not skip those lines, because they cause a warning.
func (w *Watch) OrMissed(need *words.Need) *words.Need {
	needs := []*words.Need{need}
	for _, s := range w.searches {
		needs = append(needs, Words(s.meant.patterns, s.meant.opts))
	}
	return words.Any(needs...)
}

// Examine returns the evidence in a block of lines. selected says that the search has selected a line of this block. If
// it has not, Examine can skip the search for the patterns as written. A line that only a corrected pattern matches
// counts only if wanted returns true for it. Once such a line has been observed for a doubt, Examine looks for another
// only if again is set.
func (w *Watch) Examine(block []byte, selected, again bool, wanted func(line []byte) bool) (found Evidence) {
	matched, missed := DoubtSet(w.matched.Load()), DoubtSet(w.missed.Load())
	for i, s := range w.searches {
		bit := DoubtSet(1) << i
		if matched&bit != 0 {
			continue
		}
		if s.written != nil && (selected || w.matcher.opts.Invert) && s.written.selectsAny(block) {
			found.Matched |= bit
			continue
		}
		if missed&bit != 0 && !again {
			continue
		}
		if s.misses(w.matcher, block, wanted) {
			found.Missed |= bit
		}
	}
	return found
}

// misses reports whether block has a wanted line that m does not match, but would if the doubt were corrected.
func (s doubtSearch) misses(m *Matcher, block []byte, wanted func(line []byte) bool) bool {
	for start, end := range s.meant.Runs(block) {
		if line := withoutNewline(block[start:end]); m.Selects(line) == m.opts.Invert && wanted(line) {
			return true
		}
	}
	return false
}

// AfterMatch returns the evidence for a line that the search has selected, if the caller cannot pass that line to
// Examine. The line is presumed to match every pattern.
func (w *Watch) AfterMatch() (found Evidence) {
	for i, s := range w.searches {
		if s.written != nil {
			found.Matched |= 1 << i
		}
	}
	return found
}

// Observe adds evidence to w.
func (w *Watch) Observe(e Evidence) {
	w.matched.Or(uint32(e.Matched))
	w.missed.Or(uint32(e.Missed))
}

// Endless says that the search may never end, so that no warning can wait for the end.
func (w *Watch) Endless() { w.endless.Store(true) }

// Due returns the first doubt that deserves a warning now, or nil. Once it has returned one, it returns no other. ended
// says that there are no more records.
func (w *Watch) Due(ended bool) *Doubt {
	unmatched := w.missed.Load() &^ w.matched.Load()
	if unmatched == 0 || !ended && !w.endless.Load() || w.reported.Swap(true) {
		return nil
	}
	return w.doubts[bits.TrailingZeros32(unmatched)]
}
