package integrity

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"iter"
	"math/bits"

	"example.com/jlq/internal/record/jsonl"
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
			n++
			if s.record != nil {
				keep.evidence, keep.slots, keep.end = byEntries, n, s.end
			}
		}
		if keep.slots > 0 {
			p.addDamage(keep)
			d.start = keep.end
		}
	}
	p.end = d.start
	if d.start < p.size {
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
	case p.matched, p.distribute(count), p.records == count:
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
	cause := "a segment is missing, or this one was changed"
	if p.cause.renumbers && (p.cause.Kind == kindShift || p.cause.Kind == kindSplit) {
		cause = p.cause.Reason
	} else if p.records > count {
		cause = "lines were added, or the file was replaced"
	}
	if p.indexed > 0 && p.indexed < count && p.records < count {
		p.missingNext = p.Base + p.indexed
	}
	advice := segment.RestoreAdvice(p.Local.Path)
	switch {
	case segment.IsAudited(p.FS, p.Local.Path):
		advice = segment.AuditAdvice(p.Local.Path)
	case p.missingNext == 0:
		advice += fmt.Sprintf(", or edit the file until it has %s, and repair again", segment.Plural(count, "line"))
	}
	p.unrepairable = fmt.Sprintf("%s; the segment holds %s%s, but the next segment starts at offset %d instead of %d; %s",
		cause, segment.Plural(p.records, "record"), detail, p.Base+count, p.Base+p.records, advice)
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
		shares[i] = min(max(share, least, 1), most, size)
		if !p.canHold(size, shares[i]) {
			return false
		}
		missing, total = missing-shares[i], total-size
	}
	added := uint64(0)
	for i := range p.damages {
		d := &p.damages[i]
		d.first += added
		if d.evidence == byNewlines {
			added += shares[0] - d.slots
			d.evidence, d.slots, d.lost, shares = byCount, shares[0], shares[0], shares[1:]
		}
	}
	p.records += added
	if len(sizes) == 1 {
		p.renumber, p.renumberFrom = "", 0
	}
	return true
}

// canHold reports whether size bytes divide into that many records of a legal length.
func (p *planner) canHold(size, records uint64) bool {
	longest := uint64(p.limit) + 1
	return (size+longest-1)/longest <= records
}

// slot is one line of a damaged range after the repair. Its last byte is the newline.
type slot struct {
	start, end int64
	record     []byte // the record that survives in it, if any; valid until the next slot
	// continued is set if a damaged line was too long for a record and was split, and this is not its first part.
	continued bool
}

// slots divides a damaged range into lines. It stops early if p.err is set.
func (p *planner) slots(d damage) iter.Seq[slot] {
	if d.evidence == byNewlines {
		// Keep the current lines, but split those too long for a record.
		return func(yield func(slot) bool) {
			longest := int64(p.limit) + 1
			lines := segment.NewScanner(p.rec, d.start, d.end, 0)
			l, err := lines.Next()
			for ; err == nil; l, err = lines.Next() {
				for at := l.Start; at < l.End; at += longest {
					if !yield(slot{start: at, end: min(at+longest, l.End), continued: at > l.Start}) {
						return
					}
				}
			}
			if err != io.EOF {
				p.fail(err)
			}
		}
	}
	return func(yield func(slot) bool) {
		s, size := slot{end: d.start}, uint64(d.filledEnd()-d.start)
		for i := range d.slots {
			s.start = s.end
			if d.evidence == byEntries {
				s.end = int64(p.entry(d.first + i + 1))
				s.record = p.survivor(s.start, s.end)
			} else {
				s.end += int64(size / d.slots)
				if i < size%d.slots {
					s.end++
				}
			}
			if p.err != nil || !yield(s) {
				return
			}
		}
	}
}

// survivor returns the record in [start, end) if at most its newline is damaged.
func (p *planner) survivor(start, end int64) []byte {
	if end-start < 2 {
		return nil
	}
	data := p.read(start, end-1)
	if data == nil || bytes.IndexByte(data, '\n') >= 0 || p.validate(start, data) != nil {
		return nil
	}
	var last [1]byte
	if n, err := p.rec.ReadAt(last[:], end-1); n == 0 {
		p.fail(readError(p.Records, err))
	}
	// Weak validation also accepts the first part of a record, cut off by a wrong entry.
	if last[0] == '\n' || last[0] == 0 || !p.anyLine && jsonl.Complete(data) {
		return data
	}
	return nil
}
