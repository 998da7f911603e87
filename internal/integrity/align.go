package integrity

// confirmations is the number of consecutive line ends that a hypothesis must predict before it is accepted.
const confirmations = 16

// aligner compares the line ends of a segment with its index entries, in order. At
// a mismatch it forms a hypothesis for each way in which one edit can cause it, and
// follows them all until one is confirmed. One edit is therefore one mismatch,
// however many lines it moved.
//
// Line ends are numbered like entries: 0 is the start of the file, and n+1 is the
// end of line n.
type aligner struct {
	newCursor func() entryFunc // returns another reader of the index, so that each hypothesis has its own buffer
	entry     entryFunc
	count     uint64 // the number of entries in the index
	size      int64  // the size of the records file in bytes

	next  uint64 // the number of the entry that should match the next line end
	shift int64  // the bytes by which earlier edits have moved the current lines

	open       *mismatch // the mismatch that is not explained yet, or nil
	hypotheses []hypothesis
	abandoned  bool // no hypothesis holds, so the entries are no longer compared
}

// entryFunc returns the position that entry i of an index holds. It returns no error, so the code that creates one must
// record a failed read.
type entryFunc func(i uint64) uint64

// point is a place in the comparison of lines and index: the number of a line end, the number of the entry that it is
// compared with, and the positions [start, end) of that line.
type point struct {
	line, entry uint64
	start, end  int64
}

// mismatch is a range in which the line ends of a segment and its index entries disagree.
type mismatch struct {
	point        // the first line end that does not match
	value uint64 // the position that the entry for that line end holds
	zeros bool   // all the entries that do not match are zero

	explained bool  // lines and entries agree again, so the following fields are set
	to        point // the first line end that matches again
	lines     int64 // the number of lines added between the two points; negative if lines were removed
	bytes     int64 // the number of bytes added between them; negative if bytes were removed

	// unindexed counts the lines beyond the end of the index that were read while the mismatch was still unexplained.
	unindexed      uint64
	unindexedStart int64 // the position of the first of them
}

// hypothesis is one possible explanation of a mismatch between lines and index entries. It assumes
// that, from some line on, each line ends at its entry plus shift bytes.
type hypothesis struct {
	entry   entryFunc
	next    uint64 // the number of the entry that should match the next line end
	shift   int64
	inPlace bool // only entries are wrong, so lines and entries pair one to one and no entry is skipped
	// nonzero is set if inPlace is set and at least one of the wrong entries is not zero.
	nonzero bool

	run  uint64 // the number of consecutive matches up to the current line
	from point  // the first of those matches

	unindexed      uint64 // the number of lines that were read after the hypothesis had used all entries
	unindexedStart int64  // the position of the first of them
}

// remaining returns the number of entries that no line has matched yet. It returns 0 if that is unknown, because a
// mismatch is not explained.
func (a *aligner) remaining() uint64 {
	if a.open != nil || a.abandoned {
		return 0
	}
	return a.count - a.next
}

// line compares the next line, [start, end), with the index. n is the number of its end. If this line settles a
// mismatch, whether explained or not, line returns that mismatch. unindexed reports that the index ends before the line.
func (a *aligner) line(n uint64, start, end int64) (m *mismatch, unindexed bool) {
	switch {
	case a.abandoned:
		return nil, false
	case a.open != nil:
		if n == a.open.line+1 {
			a.assume(end-int64(a.open.value), false) // a line was inserted
		}
	case a.next == a.count:
		return nil, true
	case a.entry(a.next) == uint64(end-a.shift):
		a.next++
		return nil, false
	default:
		a.open = &mismatch{point: point{n, a.next, start, end}, value: a.entry(a.next)}
		// If several hypotheses hold, the first one wins.
		a.hypotheses = a.hypotheses[:0]
		a.assume(a.shift, true)                           // only entries are wrong
		a.assume(a.size-int64(a.entry(a.count-1)), false) // no later edit changed the size
		a.assume(a.shift, false)                          // lines were split or joined
		a.assume(end-int64(a.open.value), false)          // a line changed its length
		if a.next+1 < a.count {
			a.assume(end-int64(a.entry(a.next+1)), false) // a line was deleted
		}
	}
	exhausted, confirmed := true, false
	for i := range a.hypotheses {
		h := &a.hypotheses[i]
		a.test(h, n, start, end)
		exhausted = exhausted && h.unindexed > 0
		confirmed = confirmed || h.run >= confirmations
	}
	switch {
	case exhausted:
		return a.finish(), false
	case confirmed:
		// If all lines have the same length, a wrong hypothesis can match by chance, and begin to do so a line or two
		// before the right one. Half of the confirmations therefore suffice for one that comes earlier in the list.
		return a.accept(func(h *hypothesis) bool { return h.run >= confirmations/2 }), false
	}
	return nil, false
}

// assume adds the hypothesis that the lines after the open mismatch have moved by shift bytes.
func (a *aligner) assume(shift int64, inPlace bool) {
	a.hypotheses = append(a.hypotheses, hypothesis{entry: a.newCursor(), next: a.next, shift: shift, inPlace: inPlace})
}

// test compares line end n with what h predicts.
func (a *aligner) test(h *hypothesis, n uint64, start, end int64) {
	var value uint64
	for ; h.next < a.count; h.next++ {
		value = h.entry(h.next)
		if at := int64(value) + h.shift; h.inPlace || value < 1<<62 && end <= at && at <= a.size {
			break
		}
		h.run = 0 // this entry matches no line
	}
	switch {
	case h.next == a.count:
		h.unindexed++
		if h.unindexed == 1 {
			h.unindexedStart = start
		}
	case value == uint64(end-h.shift):
		h.run++
		if h.run == 1 {
			h.from = point{n, h.next, start, end}
		}
		h.next++
	case h.inPlace:
		h.run, h.nonzero = 0, h.nonzero || value != 0
		h.next++
	default:
		h.run = 0
	}
}

// finish settles the open mismatch when there are no more lines or entries to confirm a hypothesis, and returns it. It
// returns nil if none is open.
func (a *aligner) finish() *mismatch {
	m := a.open
	if m == nil {
		return nil
	}
	// A hypothesis always matches the line end that it was derived from, so a single match proves little. It is accepted
	// only if it pairs the last line with the last entry, and either no line has moved or that line directly follows a
	// deleted one.
	usesAllEntries := func(h *hypothesis) bool {
		return h.next == a.count && (h.run > 1 || h.run == 1 && h.unindexed == 0 &&
			(h.shift == a.shift || h.from.line == m.line && h.from.entry == m.entry+1 && m.value == uint64(m.start-h.shift)))
	}
	if a.accept(usesAllEntries) == nil && a.accept(func(h *hypothesis) bool { return h.run > 1 }) == nil {
		m.zeros = !a.hypotheses[0].nonzero
		a.open, a.abandoned = nil, true
	}
	return m
}

// accept explains the open mismatch with the first hypothesis that holds, and returns the mismatch. It returns nil if
// none holds.
func (a *aligner) accept(holds func(*hypothesis) bool) *mismatch {
	for i := range a.hypotheses {
		h, m := &a.hypotheses[i], a.open
		if !holds(h) {
			continue
		}
		m.explained, m.to, m.zeros = true, h.from, h.inPlace && !h.nonzero
		m.lines, m.bytes = int64(m.to.line-m.to.entry)-int64(m.line-m.entry), h.shift-a.shift
		m.unindexed, m.unindexedStart = h.unindexed, h.unindexedStart
		a.open, a.next, a.shift = nil, h.next, h.shift
		return m
	}
	return nil
}
