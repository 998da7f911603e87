package segment

import (
	"fmt"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/human"
)

// indexMatch compares the ends of a file's lines with its index entries, up to entry number last. It merges
// the two sorted sequences, so an extra line or entry counts as one difference and does not shift the rest.
type indexMatch struct {
	entries *index.Cursor
	last    uint64 // number of the last entry to compare
	number  uint64 // the number of the current entry, whose value is entry
	entry   uint64
	ended   bool

	seen, matched uint64 // the number of entries that were read, and of those that are line ends
	first         Line   // the first line that differs from its entry
	offset        uint64 // the number of that line within the segment
	differs       bool
	unordered     bool // the entries do not increase, so the index is wrong
}

// next reads the next entry.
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

// line compares the position at which l ends with the index, whose entry n should hold that position.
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

// checkCount is called for each line l of a scan, and compares its end with the index. When the scan reaches the index
// entry s.countAt, the file must have as many lines up to there as the index lists. If it does not, although at least
// half of the entries are line ends, the index belongs to this file, and newlines were lost or added in durable
// records. checkCount reports that as corruption, because a rebuilt index would give the records other offsets.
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
	// Subtract 1 to leave out the entry at countAt. It was chosen for being a line end, so its match proves nothing.
	if l.End < s.countAt.pos || s.end.n == s.countAt.n || f.unordered || 2*(f.matched-1) < f.seen-1 {
		return nil
	}
	return &CorruptError{
		Path: s.pair.Records, Offset: s.pair.Base + f.offset, Position: f.first.Start, End: f.first.End,
		Err: fmt.Errorf("the index has %s up to position %d, but the file has %s", human.Count(s.countAt.n, "record"), s.countAt.pos, human.Count(s.end.n, "line")),
	}
}
