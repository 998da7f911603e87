package integrity

import (
	"fmt"
	"math"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/segment"
)

// syncGrace multiplies Log.Grace for a writer that syncs records before it indexes
// them. A busy disk can take seconds.
const syncGrace = 40

// explain reports why the lines and the index entries disagree in the range m. It then reports the pending findings,
// whose offsets depended on that cause. It does nothing if m is nil.
func (c *classifier) explain(m *mismatch) {
	if m == nil {
		return
	}
	f := finding{Problem: Problem{Kind: kindEntry, Path: c.h.Index, Offset: c.offset(m.line), Position: m.start, Advice: c.repairAdvice()}, index: true}
	f.Reason = fmt.Sprintf("index entry %d is %d, but the line ends at %d", m.entry, m.value, m.end)
	if m.line == 0 {
		f.Reason = fmt.Sprintf("the first index entry is %d, not 0", m.value)
	}
	switch {
	case !m.explained:
		f.Records, f.Length = c.indexedFrom(f.Offset), c.size-m.start
		f.renumbers = f.Records > 1
		if m.zeros {
			f.Reason = zeroEntries(m.entry, c.indexed)
		}
		if f.Records > 1 && m.line <= 1 {
			f.Kind, f.Reason = kindIndex, "the index does not belong to these records: "+f.Reason
		} else if f.Records > 1 && !m.zeros {
			f.Reason += ", and the later entries do not match either"
		}
	case m.bytes != 0:
		f = c.edit(m)
		c.pending = slices.DeleteFunc(c.pending, func(p finding) bool { return p.Kind == kindMeta }) // the edit explains it
	case m.lines != 0:
		c.splitOrJoin(&f, m)
	default:
		f.Records, f.Length = m.to.entry-m.entry, m.to.start-m.start
		if m.zeros {
			f.Reason = zeroEntries(m.entry, m.to.entry-1)
		} else if f.Records > 1 {
			f.Reason += fmt.Sprintf(", and the entries up to %d do not match either", m.to.entry-1)
		}
		if m.entry == 0 {
			f.Records = max(f.Records, 2) - 1 // entry 0 ends no record
		}
	}
	if f.Kind != "" {
		c.report(f)
	}
	c.reportPending()
	if m.unindexed > 0 {
		c.addUnindexed(m.unindexed, m.unindexedStart)
	}
}

// splitOrJoin describes in f the range m, which has kept its size but not its number of lines. It clears f.Kind if
// the range is one invalid line, because the pending finding about that line describes it better.
func (c *classifier) splitOrJoin(f *finding, m *mismatch) {
	c.extra += m.lines
	for i := range c.pending {
		if p := &c.pending[i]; p.line > m.to.line {
			p.Offset = c.offset(p.line)
		} else {
			p.Offset = min(p.Offset, c.offset(m.to.line))
		}
	}
	lines, verb := m.to.line-m.line+1, "split"
	if m.lines < 0 {
		verb = "joined"
	}
	f.Kind, f.Records, f.Length, f.renumbers = kindSplit, m.to.entry-m.entry+1, m.to.end-m.start, true
	f.Reason = fmt.Sprintf("an edit %s %s into %s of the same total size", verb, human.RecordRange(f.Offset, f.Records), human.Count(lines, "line"))
	f.Advice = c.restoreOrRepair()
	if lines == 1 && len(c.pending) > 0 && c.pending[0].line == m.line && !c.pending[0].Note {
		p := &c.pending[0]
		f.Kind, p.Records, p.renumbers = "", f.Records, c.pending[0].Kind == kindMeta
		// NUL bytes that end where the last record starts have not damaged that record.
		if p.Kind == kindNUL && int64(c.align.entry(m.to.entry-1))+c.align.shift == p.Position+p.Length {
			p.Records--
		}
	} else if f.Records == 1 {
		// The parts of a split record are expected to be invalid.
		c.pending = slices.DeleteFunc(c.pending, func(p finding) bool { return p.Kind == kindRecord && p.line <= m.to.line })
	}
}

// edit describes a change of the file's size, which invalidates all later entries.
func (c *classifier) edit(m *mismatch) finding {
	f := finding{Problem: Problem{Kind: kindShift, Path: c.h.Index, Offset: c.offset(m.line), Position: m.start},
		index: true, renumbers: m.lines != 0 || m.to.line != m.line}
	switch {
	case !c.Local.Plain:
		f.Advice.Repair = segment.EditAdvice(c.FS, c.Local.Path)
	case f.renumbers:
		f.Advice.Text = RebuildAdvice(c.Local.Path)
	default:
		f.Advice = c.indexAdvice("")
	}
	later := uint64(0) // records after the first that the edit changed
	if m.explained {
		later = c.offset(min(m.to.line, m.line+m.to.entry-m.entry)) - f.Offset
	}
	where := fmt.Sprintf("at record %d", f.Offset)
	// Among lines of equal length, the index shows an edit only where the length
	// changes. The checksums show the block in which it was made.
	shift := c.align.shift - m.bytes
	c.compareChecksums(m.start - shift + 1)
	if b, ok := c.sums.Resized(shift, c.align.shift, m.start-shift); ok && m.lines != 0 {
		f.Offset, f.Position = c.h.Base+b.First, min(max(b.Start+shift, 0), m.start)
		where = "within " + human.RecordRange(f.Offset, b.Next-b.First)
	} else {
		f.earlier = min(c.equalBefore(m.entry, m.lines, m.bytes), f.Offset-c.h.Base)
		if f.earlier+later > 0 {
			where = "within " + human.RecordRange(f.Offset-f.earlier, f.earlier+1+later)
		}
	}
	f.Records, f.Length = c.indexedFrom(f.Offset), c.size-f.Position

	lines, size := human.Count(uint64(max(m.lines, -m.lines)), "line"), bytesText(max(m.bytes, -m.bytes))
	verb := func(n int64) string {
		if n < 0 {
			return "deleted"
		}
		return "inserted"
	}
	switch {
	case m.lines == 0:
		f.Reason = fmt.Sprintf("an edit %s %s %s", verb(m.bytes), size, where)
	case (m.lines < 0) == (m.bytes < 0):
		f.Reason = fmt.Sprintf("an edit %s %s (%s) %s", verb(m.lines), lines, size, where)
	default:
		f.Reason = fmt.Sprintf("an edit %s %s and %s %s %s", verb(m.lines), lines, verb(m.bytes), size, where)
	}
	return f
}

// equalBefore returns how many records earlier an edit may have been made than the index shows. The edit changed the
// file by the given numbers of lines and bytes, and entry is the first index entry that disagrees. Directly preceding
// records of the same length as those lines hide it, unless a matching checksum covers them.
func (c *classifier) equalBefore(entry uint64, lines, bytes int64) uint64 {
	if entry == 0 || lines == 0 || bytes%lines != 0 {
		return 0
	}
	i, first := entry-1, c.sums.ChangedFrom(entry-1)
	for i > first && int64(c.align.entry(i)-c.align.entry(i-1)) == bytes/lines {
		i--
	}
	return entry - 1 - i
}

// compareEnds reports entries without lines, lines without entries, and synced bytes
// that are missing.
func (c *classifier) compareEnds() {
	a := &c.align
	if c.unindexed.Records > 0 {
		// Give a running writer time to index the lines that it has written.
		grace := c.Grace
		if c.active && (c.syncsAlways() || c.marked()) {
			grace *= syncGrace
		}
		caughtUp := c.await(grace, func() bool {
			n, err := c.h.Published()
			c.fail(err)
			return err != nil || n >= c.indexed+c.unindexed.Records
		})
		if caughtUp {
			c.unindexed.Records = 0
		}
	}
	surplus := a.remaining()
	m := mismatch{point: point{line: c.lines + 1, entry: a.next}, lines: int64(c.unindexed.Records - surplus)}
	if m.lines != 0 && a.count > 0 {
		m.bytes = c.pos - a.shift - int64(a.entry(a.count-1))
		// If the last blocks are intact but have moved, the file did not change at its end.
		if b, ok := c.sums.Resized(a.shift, a.shift+m.bytes, math.MaxInt64); ok {
			m.start, c.hiddenEdit = b.End+a.shift, true
			a.shift += m.bytes
			c.report(c.edit(&m))
			return
		}
	}

	f := finding{Problem: Problem{Kind: kindAhead, Path: c.h.Index, Offset: c.offset(c.lines + 1), Records: surplus, Position: c.size}, index: surplus > 0}
	zeros := true
	for i := a.count - surplus; i < a.count && zeros; i++ {
		zeros = a.entry(i) == 0
	}
	switch {
	case surplus == 0:
	case zeros:
		f.Reason, f.Advice = zeroEntries(a.next, c.indexed), c.indexAdvice("removes the zeros").after("no record is affected")
	default:
		f.Reason = fmt.Sprintf("the file has %s fewer than the index: it lacks %s", human.Count(surplus, "record"), human.RecordRange(f.Offset, surplus))
		if n := min(c.equalBefore(a.next, m.lines, m.bytes), f.Offset-c.h.Base); n > 0 && c.pos == c.size {
			f.earlier = n
			f.Reason += fmt.Sprintf(", or an edit deleted %s (%s) at or after record %d", human.Count(surplus, "line"), bytesText(-m.bytes), f.Offset-n)
		}
		f.Advice = c.restoreOrRepair()
		if c.Local.Plain || c.active && !c.syncsAlways() {
			f.Advice = c.indexAdvice("removes the extra entries and reports the loss")
		}
	}
	if missing := c.watermark - c.size; missing > max(0, -a.shift) {
		f.Kind, f.Path, f.Length = kindMeta, c.h.Records, missing
		short := fmt.Sprintf("the file ends at position %d but was synced up to %d", c.size, c.watermark)
		f.Advice = c.restoreOrRepair()
		if zeros {
			f.Reason = short
		} else {
			f.Advice = f.Advice.after(short)
		}
	}
	if f.Reason != "" {
		c.report(f)
	}
	if c.unindexed.Records > 0 {
		c.unindexed.Reason = "the index lacks " + human.Count(c.unindexed.Records, "line") + " at its end"
		switch {
		case c.recovery.refuses:
			c.unindexed.Advice = c.restoreOrRepair()
		case c.recovery.cuts:
			c.unindexed.Advice = c.indexAdvice(fmt.Sprintf("indexes %d of them", c.recovery.keeps))
		default:
			c.unindexed.Advice = c.indexAdvice("updates the index")
		}
		c.report(finding{Problem: c.unindexed, index: true})
	}
}

// indexedFrom returns the number of records in the index from offset on.
func (c *classifier) indexedFrom(offset uint64) uint64 {
	return max(c.h.Base+c.indexed, offset) - offset
}

func zeroEntries(first, last uint64) string {
	if first == last {
		return fmt.Sprintf("index entry %d is zero, which is typical of a power loss", first)
	}
	return fmt.Sprintf("index entries %d to %d are zero, which is typical of a power loss", first, last)
}
