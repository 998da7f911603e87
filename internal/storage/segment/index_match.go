package segment

import (
	"fmt"

	"example.com/jlq/index"
)

// fit compares the lines up to a place that the index vouches for with the
// entries up to it. Both are sorted, so that a line or an entry too many is
// one difference and does not shift all that follow.
type indexMatch struct {
	entries *index.Cursor
	last    uint64 // number of the last entry to compare
	number  uint64 // of entry
	entry   uint64
	ended   bool

	seen, matched uint64 // entries below the last line, and those of them that are line ends
	first         Line   // the first line at odds with its entry
	offset        uint64 // its number
	differs       bool
	unordered     bool // an entry is not above the one before: it is the index that is wrong
}

// next takes the next entry.
func (f *indexMatch) next() error {
	if f.number >= f.last {
		f.ended = true
		return nil
	}
	entry, err := f.entries.At(f.number + 1)
	f.unordered = f.unordered || err == nil && entry <= f.entry
	f.number, f.entry = f.number+1, entry
	return err
}

// line takes in line number n, counted from 1 as its entry is.
func (f *indexMatch) line(n uint64, l *Line) error {
	for !f.ended && f.entry < uint64(l.End) {
		if err := f.next(); err != nil {
			return err
		}
		f.seen++
	}
	fits := !f.ended && f.entry == uint64(l.End)
	if fits {
		f.matched++
	}
	if !f.differs && !(fits && f.number == n) {
		f.differs, f.offset = true, n-1
		f.first = Line{Start: l.Start, End: l.End}
	}
	return nil
}

// prove holds a line against the entry that vouches for the number of records
// up to it. Where the lines are more or fewer, and the index is that of these
// lines otherwise, newlines were lost or added below the promise: the entries
// are all that is left to tell which record is which.
func (s *surveyor) checkCount(l *Line) error {
	if l.End > s.countAt.pos {
		return nil
	}
	f := &s.match
	if f.entries == nil {
		f.entries, f.last, f.number, f.entry = index.NewCursor(s.idx), s.countAt.n, s.anchor.n, uint64(s.anchor.pos)
	}
	if err := f.line(s.end.n, l); err != nil {
		return err
	}
	// The entry of the proof itself is a line end in any case.
	if l.End < s.countAt.pos || s.end.n == s.countAt.n || f.unordered || 2*(f.matched-1) < f.seen-1 {
		return nil
	}
	return &CorruptError{
		Path: s.pair.Records, Offset: s.pair.Base + f.offset, Position: f.first.Start, End: f.first.End,
		Err: fmt.Errorf("the index has %s up to position %d, but the file has %s", Plural(s.countAt.n, "record"), s.countAt.pos, Plural(s.end.n, "line")),
	}
}
