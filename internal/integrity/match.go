package integrity

import (
	"slices"

	"example.com/jlq/internal/storage/checksum"
)

// This file pairs the lines of an edited segment with the records that it had. The evidence is the old index, which
// gives the length of each record, and the old checksums. Intact checksum blocks divide the segment into regions, and
// the lengths then decide within each region.

const (
	pageLines = 1024 // the lines in one page of a lineTable
	maxPages  = 256  // the pages that a lineTable holds in memory

	window = 16 // the number of consecutive lengths that show where lines belong
	reach  = 64 // how many lines apart the nearby places are at which a match is tried
)

// lineTable gives the positions of lines in bounded memory.
type lineTable struct {
	count int64
	load  func(first int64, starts []int64) // stores the positions of the lines from first on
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

func (t *lineTable) length(i int64) int64 { return t.start(i+1) - t.start(i) }

// span is the lines or records [from, to) of a segment.
type span struct{ from, to int64 }

func (s span) len() int64 { return s.to - s.from }

// region is a range of the old records, and the lines that now stand in their place.
type region struct{ old, now span }

func (r region) growth() int64 { return r.now.len() - r.old.len() }

// doubt is a range of the repaired segment in which records may not have their original offsets.
type doubt struct {
	span
	reordered bool // the records may also be in another order
}

// matcher matches the lines of one segment.
type matcher struct {
	old, now *lineTable
	blocks   checksum.Blocks
	active   bool // the segment can grow, so added lines stay
	read     func(start, end int64) []byte
	fits     func(record, line int64) bool // whether more than the length allows the line to be the record
	stopped  func() bool

	regions []region        // the parts that no intact block covers
	changed checksum.Blocks // the blocks that were not found
	changes []region        // deleted records and surplus lines, in order; one side of each is empty
	doubts  []doubt
}

func (m *matcher) same(record, line int64) bool {
	return m.old.length(record) == m.now.length(line) && m.fits(record, line)
}

// match sets m.changes, and m.doubts where the evidence allows another result.
func (m *matcher) match() {
	m.findBlocks()
	regions := slices.Clone(m.regions)
	if n := len(regions) - 1; m.active && n >= 0 && regions[n].now.to == m.now.count && m.prefix(regions[n]) == regions[n].old.len() {
		regions = regions[:n] // These lines were appended.
	}
	// If one region has grown and another has shrunk, lines may have moved from one to the other. They must be kept,
	// so all that lies between the two counts as one region.
	var moved region
	uneven := slices.DeleteFunc(slices.Clone(regions), func(r region) bool { return r.growth() == 0 })
	if slices.ContainsFunc(uneven, func(r region) bool { return (r.growth() > 0) != (uneven[0].growth() > 0) }) {
		first, last := uneven[0], uneven[len(uneven)-1]
		moved = region{span{first.old.from, last.old.to}, span{first.now.from, last.now.to}}
		regions = slices.Replace(regions, slices.Index(regions, first), slices.Index(regions, last)+1, moved)
	}
	for _, r := range regions {
		switch {
		case r == moved:
			m.guess(r, true)
		case r.growth() == 0:
			if r = m.differing(r); m.mayHaveMoved(r) {
				m.addDoubt(m.widened(r).old, true)
			}
		case !m.locate(r):
			m.guess(r, false)
		}
	}
}

// findBlocks looks for each checksum block among the lines, and sets m.regions and m.changed.
func (m *matcher) findBlocks() {
	var record, line int64 // the ends of the last intact block
	addRegion := func(toRecord, toLine int64) {
		if toRecord > record || toLine > line {
			m.regions = append(m.regions, region{span{record, toRecord}, span{line, toLine}})
		}
	}
	// Among lines of equal length, each place costs a checksum. Once this many bytes were compared in vain, only
	// the two likeliest places are tried.
	budget := 4*m.now.start(m.now.count) + 256<<20
	for _, b := range m.blocks {
		first, count := int64(b.First), int64(b.Next-b.First)
		if first < record || m.stopped() {
			continue
		}
		foundAt := func(at int64) bool {
			if at < line || at+count > m.now.count || m.now.start(at+count)-m.now.start(at) != b.Len() {
				return false
			}
			if !b.Matches(m.read(m.now.start(at), m.now.start(at+count))) {
				budget -= b.Len()
				return false
			}
			addRegion(first, at)
			record, line = first+count, at+count
			return true
		}
		// These are the places of the block if no line was inserted or deleted since the last block, and if none is
		// after this one.
		unmoved, fromEnd := first+line-record, first+m.now.count-m.old.count
		found := foundAt(unmoved) || fromEnd != unmoved && foundAt(fromEnd)
		for n := int64(1); !found && budget > 0 && n <= min(reach+max(unmoved-fromEnd, fromEnd-unmoved), pageLines); n++ {
			found = foundAt(unmoved-n) || foundAt(unmoved+n)
		}
		if !found {
			m.changed = append(m.changed, b)
		}
	}
	addRegion(m.old.count, m.now.count)
}

// prefix returns the number of records at the start of r that match their lines.
func (m *matcher) prefix(r region) (n int64) {
	for n < min(r.old.len(), r.now.len()) && m.same(r.old.from+n, r.now.from+n) {
		n++
	}
	return n
}

// differing returns r without the records at either end that match their lines.
func (m *matcher) differing(r region) region {
	n := m.prefix(r)
	r.old.from, r.now.from = r.old.from+n, r.now.from+n
	for r.old.len() > 0 && r.now.len() > 0 && m.same(r.old.to-1, r.now.to-1) {
		r.old.to, r.now.to = r.old.to-1, r.now.to-1
	}
	return r
}

// widened extends r over neighbors of equal length, among which the index cannot show where an edit begins or ends.
// It stops at intact blocks.
func (m *matcher) widened(r region) region {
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
	for r.old.from > bounds.from && (r.old.from < m.old.count && m.old.length(r.old.from-1) == m.old.length(r.old.from) ||
		r.now.from < m.now.count && m.old.length(r.old.from-1) == m.now.length(r.now.from)) {
		r.old.from, r.now.from = r.old.from-1, r.now.from-1
	}
	for r.old.to < bounds.to && (r.old.to > 0 && m.old.length(r.old.to) == m.old.length(r.old.to-1) ||
		r.now.to > 0 && m.old.length(r.old.to) == m.now.length(r.now.to-1)) {
		r.old.to, r.now.to = r.old.to+1, r.now.to+1
	}
	return r
}

// mayHaveMoved reports whether the lengths suggest that lines of r were moved, or that some were deleted and as many
// inserted. r has as many lines as records, and differs at both ends.
func (m *matcher) mayHaveMoved(r region) bool {
	size := r.old.len()
	if size < 2 {
		return false
	}
	if m.old.start(r.old.to)-m.old.start(r.old.from) == m.now.start(r.now.to)-m.now.start(r.now.from) {
		return true // Exchanging lines keeps the size, and other edits rarely do.
	}
	record, line := r.old.from, r.now.from
	if m.now.length(line)+m.now.length(line+1) == m.old.length(record) || m.old.length(record)+m.old.length(record+1) == m.now.length(line) {
		return true // A line was split, or two were joined.
	}
	// One deletion and one insertion explain all differences.
	for n := int64(1); n <= min(size/2, window); n++ {
		earlier, later := r, r
		earlier.old.from += n
		later.now.from += n
		if m.prefix(earlier) == size-n || m.prefix(later) == size-n {
			return true
		}
	}
	// Some lines that do not fit their own records have exactly the lengths of others. If most lines were edited, only
	// the first ones are looked up.
	for at, budget := int64(0), 64*size; at+window <= size && budget > 0 && !m.stopped(); at += window {
		line, misfits, steps := r.now.from+at, 0, 0
		for i := range int64(window) {
			if !m.same(r.old.from+at+i, line+i) {
				misfits++
			}
			if i > 0 && m.now.length(line+i) != m.now.length(line+i-1) {
				steps++
			}
		}
		if misfits < window/4 || steps < window/4 {
			continue
		}
		for record := r.old.from; record+window <= r.old.to; record++ {
			if m.prefix(region{span{record, record + window}, span{line, line + window}}) == window {
				return true
			}
		}
		budget -= size
	}
	return false
}

// locate explains r by deletions alone or by insertions alone, and reports whether that is possible. It finds the latest
// and the earliest place of each change, and the records between the two are in doubt.
func (m *matcher) locate(r region) bool {
	latest, earliest := m.embed(r, false), m.embed(r, true)
	if latest == nil || earliest == nil {
		return false
	}
	if r.growth() > 0 && m.active {
		m.addDoubt(span{earliest[0].old.from, m.now.count}, false)
		return true
	}
	if r.growth() > 0 && m.insertedAt(r, earliest[0].old.from, latest[len(latest)-1].old.from) {
		return true
	}
	m.changes = append(m.changes, latest...)
	size := func(c region) int64 { return c.old.len() + c.now.len() }
	for len(latest) > 0 {
		early, late := &earliest[0], &latest[0]
		n := min(size(*early), size(*late))
		skip := func(c *region) {
			if r.growth() < 0 {
				c.old.from += n
			} else {
				c.now.from += n
			}
		}
		from, certain := early.old.from, early.old.from == late.old.from
		skip(early)
		skip(late)
		if !certain {
			m.addDoubt(span{from, late.old.from}, false)
		}
		if size(*early) == 0 {
			earliest = earliest[1:]
		}
		if size(*late) == 0 {
			latest = latest[1:]
		}
	}
	return true
}

// embed pairs each line of r with the first record that matches, from the start or from the end, and returns the
// records that are left over. If r has grown, it does the reverse. It returns nil if the shorter side is not used up.
func (m *matcher) embed(r region, backward bool) (changes []region) {
	for rest := r; rest.growth() != 0 || m.prefix(rest) < rest.old.len(); {
		record, line := rest.old.from, rest.now.from
		if backward {
			record, line = rest.old.to-1, rest.now.to-1
		}
		var records, lines int64
		switch {
		case rest.growth() == 0, len(m.changes)+len(changes) >= maxDamages:
			return nil
		case rest.old.len() > 0 && rest.now.len() > 0 && m.same(record, line):
			records, lines = 1, 1
		case r.growth() < 0:
			records = 1
		default:
			lines = 1
		}
		var taken region
		if backward {
			taken = region{span{rest.old.to - records, rest.old.to}, span{rest.now.to - lines, rest.now.to}}
			rest.old.to, rest.now.to = taken.old.from, taken.now.from
		} else {
			taken = region{span{record, record + records}, span{line, line + lines}}
			rest.old.from, rest.now.from = taken.old.to, taken.now.to
		}
		if records != lines {
			changes = addChange(changes, taken)
		}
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

// insertedAt looks for the record, from first to last, before which all surplus lines of r were inserted. The checksum
// proves the place, because without those lines the block is intact. It reports whether it has added the change.
func (m *matcher) insertedAt(r region, first, last int64) bool {
	i := slices.IndexFunc(m.changed, func(b checksum.Block) bool { return span{int64(b.First), int64(b.Next)} == r.old })
	if i < 0 {
		return false
	}
	b, start, end := m.changed[i], m.now.start(r.now.from), m.now.start(r.now.to)
	head := slices.Clone(m.read(start, start+b.Len()))
	tail := slices.Clone(m.read(end-b.Len(), end))
	for record := first; record <= last && !m.stopped(); record++ {
		at, line := m.old.start(record)-b.Start, r.now.from+record-r.old.from
		if checksum.Update(checksum.Update(0, head[:at]), tail[at:]) == b.CRC {
			m.changes = append(m.changes, region{span{record, record}, span{line, line + r.growth()}})
			m.changed = slices.Delete(m.changed, i, i+1)
			return true
		}
	}
	return false
}

// guess aligns a region that has several kinds of edits, and puts all of it in doubt. At each difference it
// skips as many records or lines as make the next lengths agree.
func (m *matcher) guess(r region, reordered bool) {
	doubtful := r.old
	r = m.differing(r)
	if !reordered {
		doubtful = m.widened(r).old
	}
	if m.active && r.growth() > 0 {
		m.addDoubt(span{doubtful.from, m.now.count}, reordered)
		return
	}
	m.addDoubt(doubtful, reordered)
	skipped := func(r region, n int64) region {
		if r.growth() < 0 {
			r.old.from += n
		} else {
			r.now.from += n
		}
		return r
	}
	agreeing := func(r region) int64 {
		r.old.to = min(r.old.to, r.old.from+window)
		return m.prefix(r)
	}
	for r.growth() != 0 {
		best := max(r.growth(), -r.growth())
		if r.old.len() > 0 && r.now.len() > 0 && len(m.changes) < maxDamages && !m.stopped() {
			next := region{span{r.old.from + 1, r.old.to}, span{r.now.from + 1, r.now.to}}
			if m.same(r.old.from, r.now.from) {
				r = next
				continue
			}
			surplus, longest := best, max(agreeing(next), window/4-1)
			best = 0
			for n := int64(1); n <= min(surplus, reach); n++ {
				if run := agreeing(skipped(r, n)); run > longest {
					best, longest = n, run
				}
			}
			if best == 0 {
				r = next
				continue
			}
		}
		rest := skipped(r, best)
		m.changes = addChange(m.changes, region{span{r.old.from, rest.old.from}, span{r.now.from, rest.now.from}})
		r = rest
	}
}

// addDoubt appends a range, or joins it to the last one. Too many ranges are joined too, which bounds the memory.
func (m *matcher) addDoubt(s span, reordered bool) {
	if n := len(m.doubts) - 1; n >= 0 && (s.from <= m.doubts[n].to || n >= maxDamages) {
		last := &m.doubts[n]
		last.to, last.reordered = max(last.to, s.to), last.reordered || reordered
		return
	}
	m.doubts = append(m.doubts, doubt{s, reordered})
}
