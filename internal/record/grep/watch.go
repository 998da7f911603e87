package grep

import (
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

// Watch decides which doubts about the patterns of a search deserve a warning. A doubt is a sign that a pattern was
// meant differently. It deserves a warning if it is certain, or if a record matches only the corrected pattern. Some
// doubts are cleared by any record that matches the pattern as written, so their warnings must wait for the end of the
// search. A Watch is safe for concurrent use.
type Watch struct {
	doubts   []*Doubt
	searches []doubtSearch // one for each doubt; nil if the caller finds the evidence itself
	matcher  *Matcher      // the user's patterns; nil if searches is

	matched, missed atomic.Uint32 // each is a DoubtSet
	reported        atomic.Uint32 // has a bit for each kind of slip that Due has returned
	endless         atomic.Bool
}

// doubtSearch finds the evidence about one doubt in lines. Both matchers are nil for a certain doubt, which needs no
// evidence.
type doubtSearch struct {
	written *Matcher // the pattern as written; nil if a match does not clear the doubt
	meant   *Matcher // the corrected pattern
}

// NewWatch returns a Watch for up to [MaxDoubts] doubts, whose evidence the caller finds.
func NewWatch(doubts []*Doubt) *Watch {
	w := &Watch{doubts: doubts}
	for i, d := range doubts {
		if d.Certain() {
			w.missed.Or(1 << i)
		}
	}
	return w
}

// Watch returns a Watch for the patterns of m, whose evidence [Watch.Examine] finds.
func (m *Matcher) Watch(dialect Dialect) *Watch {
	// One doubt is reserved for all further pasted texts.
	const maxSingle = MaxDoubts - 1
	var doubts []*Doubt
	var pasted []string // the corrections of the pasted texts that have no doubt of their own
	for i := 0; i < len(m.patterns) && !m.opts.Fixed; i++ {
		switch d := Suspect(m.patterns[i], dialect); {
		case d == nil:
		case len(doubts) < maxSingle:
			doubts = append(doubts, d)
		case d.slip == pastedText:
			pasted = append(pasted, d.Meant)
		}
	}
	searches := make([]doubtSearch, len(doubts))
	for i, d := range doubts {
		if !d.Certain() {
			searches[i].meant = m.with(d.Meant)
		}
		if d.clearable {
			searches[i].written = m.with(d.pattern)
		}
	}
	if pasted != nil { // These share one doubt, which no match clears: a match of one says nothing about the others.
		doubts = append(doubts, &Doubt{slip: pastedText})
		searches = append(searches, doubtSearch{meant: m.with(pasted...)})
	}
	w := NewWatch(doubts)
	w.searches, w.matcher = searches, m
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
		if s.meant != nil {
			needs = append(needs, Words(s.meant.patterns, s.meant.opts))
		}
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
		if matched&bit != 0 || w.doubts[i].Certain() {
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

// Due returns the doubts that deserve a warning now. It returns only one of each kind, even in several calls. ended says
// that there are no more records. A match does not clear a doubt about \< or \>, but reduces it to a remark.
func (w *Watch) Due(ended bool) (due []*Doubt) {
	matched, missed := w.matched.Load(), w.missed.Load()
	for i := 0; (matched|missed)>>i != 0; i++ {
		d := w.doubts[i]
		warns := (missed&^matched)>>i&1 != 0 && (ended || w.endless.Load() || !d.clearable)
		if matched>>i&1 != 0 && (d.detail == `\<` || d.detail == `\>`) {
			d, warns = new(*d), true
			d.slip = angleBracket
		}
		if kind := uint32(1) << d.slip; warns && w.reported.Or(kind)&kind == 0 {
			due = append(due, d)
		}
	}
	return due
}
