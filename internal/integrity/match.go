package integrity

import (
	"slices"

	"example.com/jlq/internal/storage/checksum"
)

// This file pairs the lines of an edited segment with the records that it had. The evidence is the old index, which
// gives the length of each record, and the old checksums. Intact checksum blocks divide the segment into regions, and
// the lengths then decide within each region.
//
// For example, a region had records of 10, 20, 20 and 30 bytes, and now has lines of 10, 20 and 30 bytes. One record of
// 20 bytes was deleted, which is a change. The lengths do not show which of the two it was, so both are in doubt.

const (
	pageLines = 1024 // the number of lines in one page of a lineTable
	maxPages  = 256  // the number of pages that a lineTable holds in memory

	window  = 16 // the number of consecutive lines whose lengths are compared to decide where they belong
	maxSkip = 64 // the most records or lines that a guess takes as deleted or inserted in one step
)

// lineTable gives the position of each line of a segment. It caches only some pages of them, which bounds its memory.
type lineTable struct {
	count int64
	load  func(first int64, starts []int64) // fills starts with the positions of the lines from first on
	pages [maxPages]struct {
		first  int64
		starts []int64
	}
}

// start returns the position of line i, or for i == t.count the position after the last line.
func (t *lineTable) start(i int64) int64 {
	first, page := i-i%pageLines, &t.pages[i/pageLines%maxPages]
	if page.starts == nil || page.first != first {
		page.first, page.starts = first, make([]int64, min(pageLines, t.count+1-first))
		t.load(first, page.starts)
	}
	return page.starts[i-first]
}

// length returns the length of line i in bytes, with its newline.
func (t *lineTable) length(i int64) int64 { return t.start(i+1) - t.start(i) }

// size returns the total length of the lines s.
func (t *lineTable) size(s span) int64 { return t.start(s.to) - t.start(s.from) }

// hasLength reports whether line i exists and has the given length.
func (t *lineTable) hasLength(i, length int64) bool {
	return 0 <= i && i < t.count && t.length(i) == length
}

// span is the lines or records [from, to) of a segment.
type span struct{ from, to int64 }

func (s span) len() int64 { return s.to - s.from }

// region is a range of the old records, and the lines that now stand in their place.
type region struct{ old, now span }

// growth returns how many more lines than records r has. It is negative if r has fewer.
func (r region) growth() int64 { return r.now.len() - r.old.len() }

// unpaired returns how many more records or lines the longer side of r has than the shorter one.
func (r region) unpaired() int64 { return max(r.growth(), -r.growth()) }

// pairs returns the length of the shorter side of r.
func (r region) pairs() int64 { return min(r.old.len(), r.now.len()) }

// cut divides r after the given numbers of records and lines.
func (r region) cut(records, lines int64) (head, rest region) {
	record, line := r.old.from+records, r.now.from+lines
	return region{span{r.old.from, record}, span{r.now.from, line}}, region{span{record, r.old.to}, span{line, r.now.to}}
}

// skip returns r without the given numbers of records and lines at its start.
func (r region) skip(records, lines int64) region {
	_, rest := r.cut(records, lines)
	return rest
}

// cutUnpaired divides r after the first n records or lines of its longer side.
func (r region) cutUnpaired(n int64) (head, rest region) {
	if r.growth() < 0 {
		return r.cut(n, 0)
	}
	return r.cut(0, n)
}

// doubt is a range of the repaired segment in which records may not have their original offsets.
type doubt struct {
	span
	reordered bool // the records may also be in another order
}

// matcher pairs the lines of one segment with the records of its old index.
type matcher struct {
	old, now *lineTable      // the records according to the old index, and the lines of the file
	intact   []checksum.Run  // the checksum blocks that the file still holds
	changed  checksum.Blocks // the checksum blocks that were reported as changed
	active   bool            // the segment can grow, so added lines stay in it

	read    func(start, end int64) []byte // returns bytes of the file, which are valid until the next call
	fits    func(record, line int64) bool // reports whether the line's content allows it to be the record
	stopped func() bool                   // reports whether a read has failed, which makes the results meaningless

	// These are the results of match.
	regions  []region // the parts of the segment that no intact block covers
	changes  []region // the deleted records and the inserted lines, in order; one side of each is empty
	doubts   []doubt
	restored checksum.Blocks // the changed blocks that are as they were written once the inserted lines are removed
}

// same reports whether the line can be the record.
func (m *matcher) same(record, line int64) bool {
	return m.old.length(record) == m.now.length(line) && m.fits(record, line)
}

// match finds the deleted records and the inserted lines, and the doubts where the evidence allows another result.
func (m *matcher) match() {
	m.findRegions()
	regions := slices.Clone(m.regions)
	if n := len(regions) - 1; m.active && n >= 0 {
		last := regions[n]
		onlyAppended := last.now.to == m.now.count && m.prefix(last) == last.old.len()
		if onlyAppended {
			regions = regions[:n]
		}
	}

	// If one region has grown and another has shrunk, lines may have moved from one to the other. They must be kept,
	// so all that lies between the two counts as one region.
	grown := func(r region) bool { return r.growth() > 0 }
	shrunk := func(r region) bool { return r.growth() < 0 }
	joined := -1 // the index of that region
	if slices.ContainsFunc(regions, grown) && slices.ContainsFunc(regions, shrunk) {
		first, last := 0, len(regions)-1
		for regions[first].growth() == 0 {
			first++
		}
		for regions[last].growth() == 0 {
			last--
		}
		regions[first].old.to, regions[first].now.to = regions[last].old.to, regions[last].now.to
		regions = slices.Delete(regions, first+1, last+1)
		joined = first
	}

	for i, r := range regions {
		switch {
		case i == joined:
			m.guess(r, true)
		case r.growth() == 0:
			r = m.differing(r)
			if m.mayHaveMoved(r) {
				m.addDoubt(m.widened(r), true)
			}
		default:
			if !m.matchExactly(r) {
				m.guess(r, false)
			}
		}
	}
}

// findRegions sets m.regions to the parts of the segment before, between and after the intact blocks.
func (m *matcher) findRegions() {
	add := func(r region) {
		if r.old.len() > 0 || r.now.len() > 0 {
			m.regions = append(m.regions, r)
		}
	}
	rest := region{span{0, m.old.count}, span{0, m.now.count}}
	for _, run := range m.intact {
		record, line := int64(run.First), rest.now.from
		for line < m.now.count && m.now.start(line) < run.Start {
			line++
		}
		if m.now.start(line) != run.Start {
			record++ // An edit has joined the first record of the run to the text before it.
		}
		count := int64(run.Next) - record
		if record < rest.old.from || count == 0 || line+count > m.now.count {
			continue
		}
		before, after := rest.cut(record-rest.old.from, line-rest.now.from)
		add(before)
		rest = after.skip(count, count)
	}
	add(rest)
}

// prefix returns the number of records at the start of r that match their lines.
func (m *matcher) prefix(r region) (n int64) {
	for n < r.pairs() && m.same(r.old.from+n, r.now.from+n) {
		n++
	}
	return n
}

// differing returns r without the records at either end that match their lines.
func (m *matcher) differing(r region) region {
	n := m.prefix(r)
	r = r.skip(n, n)
	for r.pairs() > 0 && m.same(r.old.to-1, r.now.to-1) {
		r.old.to--
		r.now.to--
	}
	return r
}

// widened returns the records of r together with their neighbors of equal length, among which the index cannot show
// where an edit begins or ends. It stops at intact blocks.
func (m *matcher) widened(r region) span {
	bounds := span{0, m.old.count}
	for _, outer := range m.regions {
		if outer.old.from <= r.old.from {
			bounds.from = outer.old.from
		}
		if outer.old.to >= r.old.to {
			bounds.to = outer.old.to
			break
		}
	}
	// resembles reports whether the neighbor is as long as the record or the line at the edge of r.
	resembles := func(neighbor, record, line int64) bool {
		return m.old.hasLength(record, m.old.length(neighbor)) || m.now.hasLength(line, m.old.length(neighbor))
	}
	for r.old.from > bounds.from && resembles(r.old.from-1, r.old.from, r.now.from) {
		r.old.from--
		r.now.from--
	}
	for r.old.to < bounds.to && resembles(r.old.to, r.old.to-1, r.now.to-1) {
		r.old.to++
		r.now.to++
	}
	return r.old
}

// mayHaveMoved reports whether the lengths suggest that lines of r were moved, or that some were deleted and as many
// inserted. r has as many lines as records, and differs at both ends.
func (m *matcher) mayHaveMoved(r region) bool {
	count := r.old.len()
	if count < 2 {
		return false
	}
	// Exchanging lines keeps the size, and other edits rarely do.
	sameSize := m.old.size(r.old) == m.now.size(r.now)
	firstTwo, _ := r.cut(2, 2)
	split := m.now.size(firstTwo.now) == m.old.length(r.old.from)
	joined := m.old.size(firstTwo.old) == m.now.length(r.now.from)
	if sameSize || split || joined {
		return true
	}

	// A deletion of n lines at one end and an insertion of n at the other may explain all differences.
	for n := int64(1); n <= min(count/2, window); n++ {
		if m.prefix(r.skip(n, 0)) == count-n || m.prefix(r.skip(0, n)) == count-n {
			return true
		}
	}

	// Lines that do not match their own records may have exactly the lengths of others. Each search reads the whole
	// region, so their number is limited.
	searches := 64
	for rest := r; rest.pairs() >= window && searches > 0 && !m.stopped(); rest = rest.skip(window, window) {
		sample, _ := rest.cut(window, window)
		if !m.isDistinctive(sample) {
			continue
		}
		for record := r.old.from; record+window <= r.old.to; record++ {
			if m.prefix(region{span{record, record + window}, sample.now}) == window {
				return true
			}
		}
		searches--
	}
	return false
}

// isDistinctive reports whether enough lines of r differ in length, both from their records and from each other, that
// they would not match other records by chance.
func (m *matcher) isDistinctive(r region) bool {
	var unlikeRecord, unlikePrevious int64
	for i := range r.pairs() {
		line := r.now.from + i
		if !m.same(r.old.from+i, line) {
			unlikeRecord++
		}
		if i > 0 && m.now.length(line) != m.now.length(line-1) {
			unlikePrevious++
		}
	}
	return min(unlikeRecord, unlikePrevious) >= r.pairs()/4
}

// matchExactly explains r by deletions alone or by insertions alone, and reports whether that is possible. It finds the
// earliest and the latest place of each change, and the records between the two are in doubt.
func (m *matcher) matchExactly(r region) bool {
	latest, earliest := m.leftOver(r, false), m.leftOver(r, true)
	block, isBlock := m.deletedBlock(r)
	if latest == nil || earliest == nil {
		if isBlock { // The other explanations have too many changes to compare.
			m.changes = append(m.changes, block)
			m.addDoubt(r.old, false)
		}
		return isBlock
	}
	if r.growth() > 0 && m.active {
		// The inserted lines stay, so all later records get new offsets.
		m.addDoubt(span{earliest[0].old.from, m.now.count}, false)
		return true
	}
	if r.growth() > 0 && m.proveInsertion(r, earliest[0].old.from, latest[len(latest)-1].old.from) {
		return true
	}
	if isBlock {
		m.changes = append(m.changes, block)
	} else {
		m.changes = append(m.changes, latest...)
	}

	// Both lists hold equally many records or lines, but may group them differently. Compare them piece by piece.
	for len(latest) > 0 {
		n := min(earliest[0].unpaired(), latest[0].unpaired())
		var early, late region
		early, earliest = takeUnpaired(earliest, n)
		late, latest = takeUnpaired(latest, n)
		if early.old.from != late.old.from {
			m.addDoubt(span{early.old.from, late.old.to}, false)
		}
	}
	return true
}

// deletedBlock returns one run of deleted records that explains r, if there is one. That is far likelier than many
// deletions between which the lengths agree by chance. Of several such runs it returns the last, unless several lines
// may have been cut from the start of the segment, and not from its end.
func (m *matcher) deletedBlock(r region) (block region, ok bool) {
	if r.growth() >= 0 {
		return region{}, false
	}
	block = m.differing(r)
	if r.old.from == 0 && r.unpaired() > 1 && block.old.to < m.old.count {
		if head, rest := r.cutUnpaired(r.unpaired()); m.prefix(rest) == rest.pairs() {
			return head, true
		}
	}
	return block, block.now.len() == 0
}

// takeUnpaired removes n records or lines from the first of the changes, which has at least that many.
func takeUnpaired(changes []region, n int64) (taken region, rest []region) {
	taken, changes[0] = changes[0].cutUnpaired(n)
	if changes[0].unpaired() == 0 {
		return taken, changes[1:]
	}
	return taken, changes
}

// leftOver walks through r from its start or from its end, and pairs each line with the next record that matches. It
// returns the records that are left over, in ascending order. If r has grown, lines and records change roles. It returns
// nil if a part of the shorter side finds no match.
func (m *matcher) leftOver(r region, backward bool) (changes []region) {
	for r.growth() != 0 {
		if len(m.changes)+len(changes) >= maxDamages {
			return nil
		}
		record, line := r.old.from, r.now.from
		if backward {
			record, line = r.old.to-1, r.now.to-1
		}
		var records, lines int64 // how many of each this step takes
		switch {
		case r.pairs() > 0 && m.same(record, line):
			records, lines = 1, 1
		case r.growth() < 0:
			records = 1
		default:
			lines = 1
		}
		var taken region
		if backward {
			r, taken = r.cut(r.old.len()-records, r.now.len()-lines)
		} else {
			taken, r = r.cut(records, lines)
		}
		if taken.growth() != 0 {
			changes = addChange(changes, taken)
		}
	}
	if m.prefix(r) < r.pairs() {
		return nil
	}
	if backward {
		slices.Reverse(changes)
	}
	return changes
}

// addChange appends c, or joins it to the last change if the two touch.
func addChange(changes []region, c region) []region {
	if n := len(changes) - 1; n >= 0 {
		switch last := &changes[n]; {
		case last.old.to == c.old.from && last.now.to == c.now.from:
			last.old.to, last.now.to = c.old.to, c.now.to
			return changes
		case last.old.from == c.old.to && last.now.from == c.now.to:
			last.old.from, last.now.from = c.old.from, c.now.from
			return changes
		}
	}
	return append(changes, c)
}

// proveInsertion looks for one record, from first to last, before which all the additional lines of r were inserted. A
// checksum proves the place, because its block is intact without those lines. It reports whether it has added the change.
func (m *matcher) proveInsertion(r region, first, last int64) bool {
	i := slices.IndexFunc(m.changed, func(b checksum.Block) bool { return int64(b.First) == r.old.from })
	if i < 0 {
		return false
	}
	b := m.changed[i]
	accept := func(record int64) {
		n := record - r.old.from
		inserted, _ := r.skip(n, n).cutUnpaired(r.growth())
		m.changes = append(m.changes, inserted)
		m.restored = append(m.restored, b)
	}
	if r.old.len() == 0 {
		accept(r.old.from) // The lines stand between two intact blocks.
		return true
	}
	if int64(b.Next) != r.old.to {
		return false
	}
	start, end := m.now.start(r.now.from), m.now.start(r.now.to)
	head := slices.Clone(m.read(start, start+b.Len()))
	tail := slices.Clone(m.read(end-b.Len(), end))
	for record := first; record <= last && !m.stopped(); record++ {
		at := m.old.start(record) - b.Start
		if checksum.Update(checksum.Update(0, head[:at]), tail[at:]) == b.CRC {
			accept(record)
			return true
		}
	}
	return false
}

// guess pairs the lines of a region that has several kinds of edits, and puts all of it in doubt. reordered says that
// lines may also have changed their order.
func (m *matcher) guess(r region, reordered bool) {
	doubtful := r.old
	r = m.differing(r)
	if !reordered {
		doubtful = m.widened(r)
	}
	if m.active && r.growth() > 0 {
		// The inserted lines stay, so all later records get new offsets.
		m.addDoubt(span{doubtful.from, m.now.count}, reordered)
		return
	}
	m.addDoubt(doubtful, reordered)
	for r.growth() != 0 {
		n := r.unpaired()
		if r.pairs() > 0 && len(m.changes) < maxDamages && !m.stopped() {
			n = m.bestSkip(r)
		}
		if n == 0 {
			r = r.skip(1, 1)
			continue
		}
		var change region
		change, r = r.cutUnpaired(n)
		m.changes = addChange(m.changes, change)
	}
}

// bestSkip returns how many records or lines to skip on the longer side of r so that most of the following lengths
// agree. It returns 0 if the first line is more likely to be the first record, perhaps with a new length.
func (m *matcher) bestSkip(r region) (best int64) {
	if m.same(r.old.from, r.now.from) {
		return 0
	}
	agreeing := func(r region) int64 {
		r.old.to = min(r.old.to, r.old.from+window)
		return m.prefix(r)
	}
	// Fewer than a quarter of a window of lengths can agree by chance.
	longest := max(agreeing(r.skip(1, 1)), window/4-1)
	for n := int64(1); n <= min(r.unpaired(), maxSkip); n++ {
		_, rest := r.cutUnpaired(n)
		if run := agreeing(rest); run > longest {
			best, longest = n, run
		}
	}
	return best
}

// addDoubt puts the records s in doubt. It extends the last doubt if the two touch, or if there are so many doubts that
// their memory must be limited.
func (m *matcher) addDoubt(s span, reordered bool) {
	if n := len(m.doubts) - 1; n >= 0 && (s.from <= m.doubts[n].to || n >= maxDamages) {
		last := &m.doubts[n]
		last.to, last.reordered = max(last.to, s.to), last.reordered || reordered
		return
	}
	m.doubts = append(m.doubts, doubt{s, reordered})
}
