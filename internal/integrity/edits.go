package integrity

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"

	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
)

// This file plans and applies the repair of a segment in which an edit has moved lines. A deleted line comes back as
// a blank line of its old length. A sealed segment has no offsets for added lines, so they move to quarantine files.

// splice is a run of deleted records or of surplus lines.
type splice struct {
	region
	start, end int64  // the position of the lines in the edited file
	size       int64  // the bytes of the blank lines that are written there
	to         int64  // their position after the repair
	erased     uint64 // how many of the deleted records were erased before, and so are no loss
	saved      string // the quarantine file that holds the lines, or marks the blank lines as gaps
}

// editPlan is the part of a plan that follows from matching the lines with the old index.
type editPlan struct {
	matched bool // each line is paired with a record
	splices []splice
	doubts  []doubt
	regions []region    // where records may have changed
	marks   []byteRange // the ranges after the repair in which blank lines need a quarantine file to count as gaps
}

// growth returns the number of bytes by which the splices enlarge the file.
func growth(splices []splice) int64 {
	if n := len(splices); n > 0 {
		return splices[n-1].to + splices[n-1].size - splices[n-1].end
	}
	return 0
}

// before returns the splices that precede line i of the edited file, or contain it.
func (e *editPlan) before(line int64) []splice {
	return e.splices[:sort.Search(len(e.splices), func(i int) bool { return e.splices[i].now.from > line })]
}

// recordOf returns the number that a line of the edited file has after the repair.
func (e *editPlan) recordOf(line int64) int64 {
	if s := e.before(line); len(s) > 0 {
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

// newMatcher returns a matcher for the segment, or nil if the old index is no reliable evidence or the file is not
// just edited. count is the number of offsets of a sealed segment, and otherwise 0.
func (p *planner) newMatcher(count uint64) *matcher {
	if p.holes || p.pos != p.size || p.outcome.Bytes > 0 || p.claimed == 0 || p.ordered != p.claimed+1 || count > 0 && count != p.claimed {
		return nil
	}
	m := &matcher{active: count == 0, stopped: func() bool { return p.err != nil }}
	m.old = &lineTable{count: int64(p.claimed), load: func(first int64, starts []int64) {
		for i := range starts {
			starts[i] = int64(p.entry(uint64(first) + uint64(i)))
		}
	}}
	m.now = &lineTable{count: int64(p.lines), load: func(first int64, starts []int64) {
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
	}}
	var buf []byte
	m.read = func(start, end int64) []byte {
		buf = slices.Grow(buf[:0], int(max(end-start, 0)))[:max(end-start, 0)]
		_, err := io.ReadFull(io.NewSectionReader(p.rec, start, end-start), buf)
		p.fail(readError(p.Records, err))
		return buf
	}
	m.fits = func(record, line int64) bool {
		return !p.erasures.finished.Erased(p.Base+uint64(record)) || p.isBlank(m, line)
	}
	if !p.Local.Plain {
		var err error
		m.blocks, err = checksum.ReadAll(p.FS, p.Checksums())
		p.fail(err)
	}
	for _, b := range m.blocks {
		if b.Next > p.claimed || m.old.start(int64(b.First)) != b.Start || m.old.start(int64(b.Next)) != b.End {
			return nil
		}
	}
	// The repair of invalid lines must not join or split any.
	for _, d := range p.damages {
		if last := int64(d.first + d.slots); d.kept > 0 || last > m.now.count || m.now.start(int64(d.first)) != d.start || m.now.start(last) != d.end {
			return nil
		}
	}
	if d := p.open; d != nil && (m.now.start(int64(d.first)) != d.start || m.active && m.now.count > m.old.count) {
		return nil
	}
	return m
}

func (p *planner) isBlank(m *matcher, line int64) bool {
	data := p.read(m.now.start(line), m.now.start(line+1))
	return data != nil && len(bytes.TrimLeft(data, " ")) == 1
}

// matchEdits pairs the lines with the records of the old index, if the two disagree. count is as for newMatcher.
func (p *planner) matchEdits(count uint64, audited bool) {
	resized := p.lines != p.claimed
	// Lines are never added to a plain file, which belongs to another program, or to an audit log, which is evidence.
	if !p.stale && !p.hiddenEdit && !resized || resized && (p.Local.Plain || audited) || p.err != nil {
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
	invalid := p.open != nil || len(p.damages) > 0
	last := m.regions[len(m.regions)-1]
	// Blank lines that have moved or are exactly the missing ones show a deletion, even if all lengths are equal.
	blanksMoved := m.prefix(last) < last.now.len() && (p.listed.stray || len(m.doubts) == 0)
	switch atEnd := !p.stale && !p.hiddenEdit && last.old.from == last.now.from && last.old.to == m.old.count; {
	case atEnd && last.growth() > 0 && m.active:
		return
	case atEnd && last.growth() < 0 && !blanksMoved:
		p.doubts = m.doubts // This is repaired as a truncation, which it resembles.
		return
	case p.lines > p.claimed && !m.active && len(m.doubts) > 0 && invalid:
		return // The invalid lines are probably the parts of one record.
	}

	p.matched, p.doubts, p.regions = true, m.doubts, m.regions
	p.ambiguous = ""
	if len(m.changed) > 0 && p.sums != nil || len(m.changes) > 0 {
		p.sums.Changed = m.changed // The classifier loses track of the blocks after several edits.
	}
	if d := p.open; d != nil {
		p.open, d.evidence = nil, byNewlines
		p.addDamage(*d)
	}
	for _, c := range m.changes {
		s := splice{region: c, start: m.now.start(c.now.from), end: m.now.start(c.now.to), size: m.old.start(c.old.to) - m.old.start(c.old.from)}
		s.to, s.saved = s.start+growth(p.splices), p.QuarantinePath(s.start)
		s.erased = erasure.Count(p.erasures.Within(p.Base+uint64(c.old.from), p.Base+uint64(c.old.to)).Records)
		p.splices = append(p.splices, s)
		p.records = uint64(int64(p.records) - c.growth())
	}
	p.end += growth(p.splices)
	p.placeBlanks(m)

	// Without a changed checksum, one wrong index entry is likelier than two lines that changed places.
	suspected := resized || len(m.changed) > 0 || p.moved || p.hiddenEdit || p.renumber != ""
	p.renumber, p.renumberFrom = "", 0
	if suspected && len(m.doubts) > 0 {
		p.renumberFrom = uint64(m.doubts[0].from)
		switch {
		case len(p.splices) > 0:
			p.renumber = "the index and the checksums do not show exactly which lines were inserted or deleted"
		case resized:
			p.renumber = cmp.Or(p.cause.Reason, "an edit inserted lines")
		default:
			p.renumber = "an edit may have moved lines, or deleted some and inserted as many"
		}
	}
	if len(p.splices) > 0 {
		p.listed.intact = nil // The classifier has counted these lines without the splices.
	}
}

// placeBlanks plans the marks for the blank lines of the repaired segment. A gap is known by its position, so one that
// the edit or the repair moves needs a new mark. It is no new damage, and neither is an erased record.
func (p *planner) placeBlanks(m *matcher) {
	saved, err := p.quarantined()
	p.fail(err)
	var blanks []byteRange
	moved := func(start, end int64) {
		blanks = append(blanks, byteRange{p.positionOf(start), p.positionOf(end-1) + 1})
	}
	p.damages = slices.DeleteFunc(p.damages, func(d damage) bool {
		known, surplus := true, true
		for line := int64(d.first); line < int64(d.first+d.slots); line++ {
			record, s := p.recordOf(line), p.before(line)
			if len(s) > 0 && line < s[len(s)-1].now.to {
				continue
			}
			surplus = false
			known = known && record < m.old.count && p.isBlank(m, line) &&
				(p.erasures.Erased(p.Base+uint64(record)) || saved.Gap(nil, m.old.start(record), m.old.start(record+1)-1) != "")
		}
		if !surplus && (known || len(p.splices) > 0) {
			moved(d.start, d.end)
		}
		return known
	})
	for i := range p.damages {
		d := &p.damages[i]
		d.first, d.evidence = uint64(p.recordOf(int64(d.first))), byNewlines
	}
	if len(p.splices) > 0 {
		for _, r := range p.blanks {
			moved(r.start, r.end)
		}
	}
	for _, s := range p.splices {
		if s.size > 0 {
			blanks = append(blanks, byteRange{s.to, s.to + s.size})
		}
	}
	// A mark is a sparse file, so distant ranges can share one. That limits a segment to about a hundred.
	slices.SortFunc(blanks, func(a, b byteRange) int { return cmp.Compare(a.start, b.start) })
	for _, r := range blanks {
		if n := len(p.marks) - 1; n >= 0 && r.start-p.marks[n].end <= max(checksum.BlockBytes, p.end/100) {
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

// splicedRecords is like repairedRecords, but includes the splices.
func (p *planner) splicedRecords(yield func([]byte) bool) {
	splices, line := p.splices, int64(0)
	for record := range p.repairedRecords {
		for ; len(splices) > 0 && splices[0].now.to <= line; splices = splices[1:] {
			for range splices[0].old.len() {
				if !yield(nil) {
					return
				}
			}
		}
		if (len(splices) == 0 || line < splices[0].now.from) && !yield(record) {
			return
		}
		line++
	}
	for _, s := range splices {
		for range s.old.len() {
			if !yield(nil) {
				return
			}
		}
	}
}

// shifted describes the offsets that the repair may change.
func (p *plan) shifted() string {
	const shown = 20
	if !p.matched || p.records != p.wasIndexed {
		return fmt.Sprintf("the offsets from %d on", p.Base+p.renumberFrom)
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

// applyEdits executes a plan that has splices or marks:
//
//	interrupted step                  what the next repair finds
//	blank the invalid lines           see [repairer.apply]; the same number of lines, which it matches again
//	quarantine surplus lines, mark    the edited file; identical copies are reused
//	replace the records               the edited file, or one with as many lines as the old index, which it matches
//	replace the index and checksums   see [repairer.apply]
//
// The marks precede the blank lines, which would otherwise count as damage.
func (r *repairer) applyEdits(p *plan) error {
	step := *p
	step.editPlan, step.end, step.indexReason, step.newChecksums = editPlan{}, p.end-growth(p.splices), "", false
	if err := r.apply(&step); err != nil {
		return err
	}
	p.path, p.tableRestored = step.path, step.tableRestored
	if err := r.splice(p, &step); err != nil {
		return err
	}
	if err := r.locks.Take(r.FS, step.path); err != nil {
		return err
	}
	info, err := r.Stat(p.Pair)
	if err != nil {
		return err
	}
	p.info, p.info.Size = info, p.end
	return r.apply(&plan{Pair: p.Pair, path: p.path, info: p.info, end: p.end, rewriteFrom: -1,
		indexReason: p.indexReason, newChecksums: p.newChecksums, awaitsRoot: p.awaitsRoot})
}

// splice writes the quarantine files of p, and then replaces the records. done is the plan of the preceding step.
func (r *repairer) splice(p, done *plan) (err error) {
	if err := r.locks.UnlockRecords(p.Pair); err != nil {
		return err
	}
	rewrite, err := r.LockRewrite(p.Pair)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rewrite.Close()) }()
	h := rewrite.Segment
	rewrite.Step, rewrite.Check = r.step, func() error { return done.unchanged(h.Rec, done.end) }
	for _, mark := range p.marks {
		name, err := segment.Quarantine(r.FS, p.Pair, zeroExtended{}, mark.start, mark.end, r.Perm)
		if err != nil {
			return err
		}
		p.nameMark(mark, name)
	}
	old := r.newPlanner(p, h)
	var splices []segment.Splice
	for i := range p.splices {
		s := &p.splices[i]
		if s.size == 0 {
			s.saved, err = segment.Quarantine(r.FS, p.Pair, old.rec, s.start, s.end, r.Perm)
			if err != nil {
				return err
			}
			splices = append(splices, segment.Splice{Start: s.start, End: s.end, Bytes: func() ([]byte, error) { return nil, nil }})
		}
		// A long run is written in parts, to bound the memory.
		for next := uint64(s.old.from); next < uint64(s.old.to) && old.err == nil; {
			first, start := next, old.entry(next)
			for next++; next < uint64(s.old.to) && old.entry(next)-start < blockBytes; {
				next++
			}
			last, size := next, int64(old.entry(next)-start)
			splices = append(splices, segment.Splice{Start: s.start, End: s.start, Size: size, Bytes: func() ([]byte, error) {
				lines := bytes.Repeat([]byte{' '}, int(size))
				for n := first + 1; n <= last; n++ {
					if end := old.entry(n) - start; end-1 < uint64(size) {
						lines[end-1] = '\n'
					}
				}
				return lines, old.err
			}})
		}
	}
	if old.err != nil {
		return old.err
	}
	return rewrite.Apply(splices, nil)
}
