package integrity

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"

	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
)

// This file plans the repair of a segment in which an edit has moved lines. A deleted line comes back as a blank line
// of its old length. A sealed segment has no offsets for inserted lines, so they move to quarantine files.

// splice is one place at which a repair adds blank lines for deleted records, or removes inserted lines.
type splice struct {
	region
	start, end int64  // the positions of the inserted lines in the edited file; equal for deleted records
	size       int64  // the total length of the blank lines; 0 for inserted lines
	to         int64  // the position of the splice after the repair
	erased     uint64 // how many of the deleted records were erased before, and so are no loss
	saved      string // the quarantine file that holds the inserted lines, or marks the blank lines as gaps
}

// editPlan is the part of a plan that follows from matching the lines with the old index.
type editPlan struct {
	matched bool // the lines were paired with the records of the old index
	splices []splice
	doubts  []doubt
	regions []region // the parts of the segment that no intact checksum block covers
	// marks holds ranges of the repaired file that contain blank lines. Each gets a quarantine file of zeros, because a
	// blank line that no quarantine file covers counts as damage.
	marks []byteRange
}

// growth returns the number of bytes by which the splices enlarge the file.
func growth(splices []splice) int64 {
	if n := len(splices); n > 0 {
		return splices[n-1].to + splices[n-1].size - splices[n-1].end
	}
	return 0
}

// splicesUpTo returns the splices that precede a line of the edited file, or contain it.
func (e *editPlan) splicesUpTo(line int64) []splice {
	return e.splices[:sort.Search(len(e.splices), func(i int) bool { return e.splices[i].now.from > line })]
}

// removes reports whether a line of the edited file was inserted, and is removed by the repair.
func (e *editPlan) removes(line int64) bool {
	s := e.splicesUpTo(line)
	return len(s) > 0 && line < s[len(s)-1].now.to
}

// recordOf returns the number that a line of the edited file has after the repair.
func (e *editPlan) recordOf(line int64) int64 {
	if s := e.splicesUpTo(line); len(s) > 0 {
		return s[len(s)-1].old.to + max(line-s[len(s)-1].now.to, 0)
	}
	return line
}

// positionOf returns the position that a byte of the edited file has after the repair.
func (e *editPlan) positionOf(position int64) int64 {
	s := e.splices[:sort.Search(len(e.splices), func(i int) bool { return e.splices[i].start > position })]
	if len(s) > 0 {
		position = max(position, s[len(s)-1].end)
	}
	return position + growth(s)
}

// rangeOf returns the range that the bytes [start, end) of the edited file have after the repair.
func (e *editPlan) rangeOf(start, end int64) byteRange {
	return byteRange{e.positionOf(start), e.positionOf(end-1) + 1}
}

// matchEdits pairs the lines with the records of the old index if the two disagree, and plans the splices that give the
// records their old offsets. count is the number of offsets of a sealed segment, and 0 for the active one.
func (p *planner) matchEdits(count uint64, audited bool) {
	shifted := p.stale || p.hiddenEdit // some records are not where the index says
	if p.newline && shifted {
		// Only whole lines can be paired. The repair writes the missing newline first, so plan as if the file had it.
		p.rec = segment.Padded{R: p.rec, Size: p.size, Pad: '\n'}
		p.lines, p.pos, p.size = p.lines+1, p.end, p.end
		if p.cause.Kind == kindAhead && p.lines == p.claimed {
			p.cause.Reason = "an edit changed the last line"
		}
		if p.lines%pageLines == 0 {
			p.pageStarts = append(p.pageStarts, p.end)
		}
	}
	resized := p.lines != p.claimed
	// Lines are never added to a plain file, which belongs to another program, or to an audit log, which is evidence.
	forbidden := resized && (p.Local.Plain || audited)
	if !shifted && !resized || forbidden || p.err != nil {
		return
	}
	m := p.newMatcher(count)
	if m == nil {
		return
	}
	m.match()
	if p.err != nil || len(m.regions) == 0 {
		return
	}

	// Leave the cases that have a simpler explanation than an edit to the other steps of the plan.
	last := m.regions[len(m.regions)-1]
	onlyEndDiffers := !shifted && last.old.from == last.now.from && last.old.to == m.old.count
	// Even if all lengths are equal, the blank lines of erased records can show that lines were deleted before the end.
	blanksMoved := m.prefix(last) < last.now.len() && (p.listed.stray || len(m.doubts) == 0)
	hasInvalidLines := p.open != nil || len(p.damages) > 0
	switch {
	case onlyEndDiffers && last.growth() > 0 && m.active:
		return // The lines were appended.
	case onlyEndDiffers && last.growth() < 0 && !blanksMoved:
		p.doubts = m.doubts // This is repaired as a truncation, which it resembles.
		return
	case p.lines > p.claimed && !m.active && len(m.doubts) > 0 && hasInvalidLines:
		return // The invalid lines are probably the parts of one record.
	}

	p.matched, p.doubts, p.regions = true, m.doubts, m.regions
	p.ambiguous = ""
	if d := p.open; d != nil {
		p.open, d.evidence = nil, byNewlines
		p.addDamage(*d)
	}
	p.addSplices(m)
	p.placeBlanks(m)

	// Without a changed checksum, one wrong index entry is likelier than two lines that changed places.
	suspected := resized || len(m.changed) > 0 || p.moved || p.hiddenEdit || p.renumbers()
	p.renumbering = renumbering{}
	if suspected && len(m.doubts) > 0 {
		var reason string
		switch {
		case len(p.splices) > 0:
			reason = "the index and the checksums do not show exactly which lines were inserted or deleted"
		case resized:
			reason = cmp.Or(p.cause.Reason, "an edit inserted lines")
		default:
			reason = "an edit may have moved lines, or deleted some and inserted as many"
		}
		p.renumbering = renumbering{from: uint64(m.doubts[0].from), reason: reason}
	}
	if len(p.splices) > 0 {
		p.listed.intact = nil // These offsets were derived from line numbers, which the splices change.
	}
}

// newMatcher returns a matcher for the segment. It returns nil if the old index is no reliable evidence, or if the file
// has damage that hides where its lines end. count is the number of offsets of a sealed segment, and 0 for the active one.
func (p *planner) newMatcher(count uint64) *matcher {
	active := count == 0
	wholeLines := !p.holes && p.pos == p.size && p.outcome.Bytes == 0
	indexIncreases := p.claimed > 0 && p.ordered == p.claimed+1
	indexComplete := active || p.claimed == count
	// A deleted record comes back with the length that the index gives it, so a damaged last entry could fill the disk.
	// A record can exceed the limit, which may have been larger when it was written.
	possibleLengths := p.widest <= uint64(max(int64(p.limit)+1, p.size))
	if !wholeLines || !indexIncreases || !indexComplete || !possibleLengths {
		return nil
	}

	m := &matcher{
		old:     &lineTable{count: int64(p.claimed), load: p.loadRecordStarts},
		now:     &lineTable{count: int64(p.lines), load: p.loadLineStarts},
		active:  active,
		stopped: func() bool { return p.err != nil },
	}
	var buf []byte
	m.read = func(start, end int64) []byte {
		size := int(max(end-start, 0))
		buf = slices.Grow(buf[:0], size)[:size]
		_, err := io.ReadFull(io.NewSectionReader(p.rec, start, end-start), buf)
		p.fail(readError(p.Records, err))
		return buf
	}
	m.fits = func(record, line int64) bool {
		erased := p.erasures.finished.Erased(p.Base + uint64(record))
		return !erased || p.isBlank(m, line)
	}

	// The index and the checksums must describe the same version of the file.
	if !p.Local.Plain {
		blocks, err := checksum.ReadAll(p.FS, p.Checksums())
		p.fail(err)
		for _, b := range blocks {
			indexed := b.Next <= p.claimed && m.old.start(int64(b.First)) == b.Start && m.old.start(int64(b.Next)) == b.End
			if !indexed {
				return nil
			}
		}
		m.intact, m.changed = p.sums.Intact, p.sums.Changed
	}

	// The repair of invalid lines must not join or split any, because the matcher counts the lines as they are now.
	for _, d := range p.damages {
		first, next := int64(d.first), int64(d.first+d.slots)
		keepsLines := d.kept == 0 && next <= m.now.count && m.now.start(first) == d.start && m.now.start(next) == d.end
		if !keepsLines {
			return nil
		}
	}
	if d := p.open; d != nil {
		mayBeTornAppend := active && m.now.count > m.old.count
		if mayBeTornAppend || m.now.start(int64(d.first)) != d.start {
			return nil
		}
	}
	return m
}

// loadRecordStarts fills starts with the positions that the old index gives the records from first on.
func (p *planner) loadRecordStarts(first int64, starts []int64) {
	for i := range starts {
		starts[i] = int64(p.entry(uint64(first) + uint64(i)))
	}
}

// loadLineStarts fills starts with the current positions of the lines from first on, which is a multiple of pageLines.
func (p *planner) loadLineStarts(first int64, starts []int64) {
	page := first / pageLines
	starts[0] = p.pageStarts[page]
	end := p.size
	if page+1 < int64(len(p.pageStarts)) {
		end = p.pageStarts[page+1]
	}
	lines := segment.NewScanner(p.rec, starts[0], end, 0)
	for i := 1; i < len(starts) && p.err == nil; i++ {
		l, err := lines.Next()
		p.fail(readError(p.Records, err))
		starts[i] = l.End
	}
}

// isBlank reports whether a line of the edited file holds only spaces.
func (p *planner) isBlank(m *matcher, line int64) bool {
	data := p.read(m.now.start(line), m.now.start(line+1))
	return data != nil && len(bytes.TrimLeft(data, " ")) == 1
}

// addSplices plans a splice for each change that m has found.
func (p *planner) addSplices(m *matcher) {
	for _, c := range m.changes {
		start := m.now.start(c.now.from)
		erased := p.erasures.Within(p.Base+uint64(c.old.from), p.Base+uint64(c.old.to))
		p.splices = append(p.splices, splice{
			region: c,
			start:  start,
			end:    m.now.start(c.now.to),
			size:   m.old.size(c.old),
			to:     start + growth(p.splices),
			erased: erasure.Count(erased.Records),
			saved:  p.QuarantinePath(start),
		})
		p.records = uint64(int64(p.records) - c.growth())
	}
	p.end += growth(p.splices)

	// A block that the splices restore has no change that the user would have to accept.
	if len(m.restored) > 0 {
		p.sums.Changed = slices.DeleteFunc(slices.Clone(m.changed), func(b checksum.Block) bool { return slices.Contains(m.restored, b) })
	}
}

// placeBlanks decides which invalid lines of the edited file are damage, and marks the blank lines of the repaired one.
// A gap that an earlier repair left is recognized by its position, so it needs a new mark if the edit or this repair
// moves it. Such a gap is no new damage, and neither is an erased record or a line that this repair removes.
func (p *planner) placeBlanks(m *matcher) {
	saved, err := p.quarantined()
	p.fail(err)
	wasBlank := func(record int64) bool {
		if record >= m.old.count {
			return false
		}
		return p.erasures.Erased(p.Base+uint64(record)) || saved.Gap(nil, m.old.start(record), m.old.start(record+1)-1) != ""
	}

	var blanks []byteRange // the ranges of the repaired file that need a mark
	var damages []damage
	spliced := len(p.splices) > 0
	for _, d := range p.damages {
		stays, isDamage := false, false
		for line := int64(d.first); line < int64(d.first+d.slots); line++ {
			if !p.removes(line) {
				stays = true
				isDamage = isDamage || !wasBlank(p.recordOf(line)) || !p.isBlank(m, line)
			}
		}
		// Damage gets its own quarantine file, which marks it unless a splice then moves it.
		if stays && (!isDamage || spliced) {
			blanks = append(blanks, p.rangeOf(d.start, d.end))
		}
		if isDamage {
			d.first, d.evidence = uint64(p.recordOf(int64(d.first))), byNewlines
			damages = append(damages, d)
		}
	}
	p.damages = damages
	if spliced {
		for _, r := range p.blanks {
			blanks = append(blanks, p.rangeOf(r.start, r.end))
		}
	}
	for _, s := range p.splices {
		if s.size > 0 {
			blanks = append(blanks, byteRange{s.to, s.to + s.size})
		}
	}

	// A mark is a sparse file, so distant ranges can share one. That limits a segment to about a hundred marks.
	distance := max(checksum.BlockBytes, p.end/100)
	slices.SortFunc(blanks, func(a, b byteRange) int { return cmp.Compare(a.start, b.start) })
	for _, r := range blanks {
		if n := len(p.marks) - 1; n >= 0 && r.start-p.marks[n].end <= distance {
			p.marks[n].end = max(p.marks[n].end, r.end)
		} else {
			p.marks = append(p.marks, r)
		}
	}
	for _, mark := range p.marks {
		p.nameMark(mark, p.QuarantinePath(mark.start))
	}
}

// nameMark sets the quarantine file of the splices whose blank lines lie in mark.
func (e *editPlan) nameMark(mark byteRange, path string) {
	for i := range e.splices {
		if s := &e.splices[i]; s.size > 0 && mark.start <= s.to && s.to < mark.end {
			s.saved = path
		}
	}
}

// doubtAt returns the doubt that includes a record.
func (e *editPlan) doubtAt(record int64) (doubt, bool) {
	i := sort.Search(len(e.doubts), func(i int) bool { return e.doubts[i].to > record })
	if i == len(e.doubts) || e.doubts[i].from > record {
		return doubt{}, false
	}
	return e.doubts[i], true
}

// splicedRecords yields each record that the segment has after the repair, in order. It yields nil for the blank line
// of a deleted record.
func (p *planner) splicedRecords(yield func([]byte) bool) {
	yieldBlanks := func(s splice) bool {
		for range s.old.len() {
			if !yield(nil) {
				return false
			}
		}
		return true
	}
	splices, line := p.splices, int64(0)
	for record := range p.repairedRecords {
		for ; len(splices) > 0 && splices[0].now.to <= line; splices = splices[1:] {
			if !yieldBlanks(splices[0]) {
				return
			}
		}
		removed := len(splices) > 0 && splices[0].now.from <= line
		if !removed && !yield(record) {
			return
		}
		line++
	}
	for _, s := range splices {
		if !yieldBlanks(s) {
			return
		}
	}
}

// shifted describes the offsets that the repair may change.
func (p *plan) shifted() string {
	const shown = 20
	if r := p.renumbering; r.to > 0 {
		return fmt.Sprintf("the offsets %d to %d", p.Base+r.from, p.Base+r.to-1)
	}
	if !p.matched || p.records != p.wasIndexed {
		return fmt.Sprintf("the offsets from %d on", p.Base+p.renumbering.from)
	}
	var ranges []string
	for i, d := range p.doubts {
		if i == shown {
			ranges = append(ranges, fmt.Sprintf("and some up to %d", p.Base+uint64(p.doubts[len(p.doubts)-1].to)-1))
			break
		}
		ranges = append(ranges, fmt.Sprintf("%d to %d", p.Base+uint64(d.from), p.Base+uint64(max(d.to-1, d.from))))
	}
	return "the offsets " + strings.Join(ranges, ", ")
}
