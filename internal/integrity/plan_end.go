package integrity

import (
	"cmp"
	"fmt"
	"math/bits"

	"example.com/jlq/internal/storage/segment"
)

// finishActive plans the end of the last segment. Damage there is truncated after the
// last intact record that the index can locate.
func (p *planner) finishActive() {
	d := p.open
	if d == nil {
		return
	}
	if after, _ := p.search(p.size + 1); p.anchored(d) && after > d.first {
		keep, n := *d, uint64(0)
		for s := range p.slots(damage{start: d.start, first: d.first, evidence: byEntries, slots: after - 1 - d.first}) {
			if n++; s.record != nil {
				keep.evidence, keep.slots, keep.end = byEntries, n, s.end
			}
		}
		if keep.slots > 0 {
			p.addDamage(keep)
			d.start = keep.end
		}
	}
	if p.end = d.start; d.start < p.size {
		p.tail = d
	}
}

// finishSealed makes a sealed segment hold count records, as the base of the next
// segment requires, or marks it as unrepairable.
func (p *planner) finishSealed(count uint64) {
	// If the index never had count records, the others are in a missing segment.
	indexed := p.ordered > count
	if d := p.open; d != nil {
		size := uint64(d.end - d.start)
		d.evidence, d.slots = byCount, count-min(count, p.records)
		if last, exact := p.search(d.end); exact && last == count && p.anchored(d) {
			d.evidence = byEntries
		} else if !p.canHold(size, d.slots) || d.slots > size && !indexed {
			p.markUnrepairable(count, fmt.Sprintf(", then damage from position %d to %d", d.start, d.end))
			return
		}
		p.addDamage(*d)
		p.end = d.filledEnd()
	}
	switch {
	case p.distribute(count), p.records == count:
	case p.records < count && indexed && p.renumber == "" && !p.staleAtLast && !p.hiddenEdit:
		// The file was truncated between two lines.
		d := damage{start: p.end, end: p.end, reason: cmp.Or(p.endReason, "the file is truncated"), evidence: byCount, first: p.records, slots: count - p.records}
		p.addDamage(d)
		p.end = d.filledEnd()
	default:
		p.markUnrepairable(count, "")
	}
}

func (p *planner) markUnrepairable(count uint64, detail string) {
	cause, restore := "a segment is missing, or this one was changed", "the affected files"
	if p.cause.renumbers && (p.cause.Kind == kindShift || p.cause.Kind == kindSplit) {
		cause, restore = p.cause.Reason, "the file"
	} else if p.records > count {
		cause, restore = "lines were added, or the file was replaced", "the file"
	}
	if p.indexed > 0 && p.indexed < count && p.records < count {
		p.missingNext = p.Base + p.indexed
	}
	p.unrepairable = fmt.Sprintf("%s; the segment holds %s%s, but the next segment starts at offset %d instead of %d; restore %s from a copy",
		cause, segment.Plural(p.records, "record"), detail, p.Base+count, p.Base+p.records, restore)
	if p.cause.deleted > 0 && p.records < count {
		p.unrepairable += ", or keep the later offsets: insert a blank line in place of each deleted line and repair again"
		if p.cause.exact && p.edits == 1 && p.records+1 == count {
			p.unrepairable += fmt.Sprintf(` (sed -i '%di\ ' %s)`, p.cause.Offset-p.Base+1, p.Records)
		}
	}
}

// distribute tries to reach count records by dividing the missing ones, in proportion
// to size, among the ranges whose count is unknown. With one such range that is exact.
func (p *planner) distribute(count uint64) bool {
	var sizes []uint64
	total, known := uint64(0), p.records
	for _, d := range p.damages {
		if d.evidence == byNewlines {
			sizes = append(sizes, uint64(d.end-d.start))
			total, known = total+uint64(d.end-d.start), known-d.slots
		}
	}
	missing := count - known
	if len(sizes) == 0 || known > count || missing < uint64(len(sizes)) || missing > total {
		return false
	}
	shares := make([]uint64, len(sizes))
	for i, size := range sizes {
		high, low := bits.Mul64(missing, size)
		share, _ := bits.Div64(high, low, total)
		// Each later range takes at least one record, and at most one per byte.
		least, most := missing-min(missing, total-size), missing-uint64(len(sizes)-i-1)
		if shares[i] = min(max(share, least, 1), most, size); !p.canHold(size, shares[i]) {
			return false
		}
		missing, total = missing-shares[i], total-size
	}
	added := uint64(0)
	for i := range p.damages {
		d := &p.damages[i]
		if d.first += added; d.evidence == byNewlines {
			added += shares[0] - d.slots
			d.evidence, d.slots, d.lost, shares = byCount, shares[0], shares[0], shares[1:]
		}
	}
	if p.records += added; len(sizes) == 1 {
		p.renumber, p.renumberFrom = "", 0
	}
	return true
}

// canHold reports whether size bytes divide into that many records of a legal length.
func (p *planner) canHold(size, records uint64) bool {
	longest := uint64(p.limit) + 1
	return (size+longest-1)/longest <= records
}
