package integrity

import (
	"bytes"
	"cmp"
	"fmt"
	"math/bits"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/segment"
)

// This file plans the end of a segment, where no later record shows how many offsets a damaged range spans.

// finishActive plans the end of the last segment. Damage there is truncated after the
// last intact record that the index can locate.
func (p *planner) finishActive() {
	d := p.open
	if d == nil {
		return
	}
	inFile, _ := p.search(p.size + 1) // the number of index entries that point into the file, or to its end
	if p.anchored(d) && inFile > d.first {
		// Records that lost only their newlines survive. Keep the range up to the last of them.
		indexed := damage{start: d.start, first: d.first, evidence: byEntries, slots: inFile - 1 - d.first}
		kept, n := *d, uint64(0)
		for s := range p.slots(indexed) {
			n++
			if s.record != nil {
				kept.evidence, kept.slots, kept.end = byEntries, n, s.end
			}
		}
		if kept.slots > 0 {
			p.addDamage(kept)
			d.start = kept.end
		}
	}
	p.end = d.start
	if d.start < p.size {
		p.tail = d
	}
}

// maxPadded is the most records of a segment whose length only the next base shows. A stray file with a huge base must
// not fill the disk with blank lines.
const maxPadded = 1 << 28

// isPlaceholder reports whether a user has created the file, empty, to accept the loss of a whole segment of count
// records. An interrupted repair may have written some of their blank lines, of which a power loss can leave NUL bytes.
func (p *planner) isPlaceholder(count uint64) bool {
	small := count <= maxPadded && uint64(p.size) <= min(count, uint64(p.limit))
	return p.h.Idx == nil && small && len(bytes.Trim(p.read(0, p.size), "\n\x00")) == 0
}

// lostItsLength reports whether a sealed segment has records, but neither an index nor checksums that show it to end with
// them. A restore from a copy that ends within a lost segment leaves such a file. count is the number of offsets up to
// the next segment.
func (p *planner) lostItsLength(count uint64) bool {
	intact, changed := p.sums.Intact, p.sums.Changed
	endsWithSums := len(changed) == 0 && len(intact) > 0 && intact[len(intact)-1].End == p.size
	overlapsNext := len(changed) > 0 && changed[len(changed)-1].Next > count
	return p.h.Idx == nil && p.records > 0 && count <= maxPadded && !endsWithSums && !overlapsNext
}

// finishSealed makes a sealed segment hold count records, as the base of the next
// segment requires, or marks it as unrepairable. allLost says that the user has given up all of them.
// lengthUnknown says that nothing shows where the segment ended, so the missing records may all have been in it.
// finishSealed reports whether the plan extends the file with blank lines, for a loss that no index confirms.
func (p *planner) finishSealed(count uint64, allLost, lengthUnknown bool) (unindexedLoss bool) {
	// Unless the index or the checksums have count records, those that the file lacks may belong to a missing segment.
	onceIndexed := p.ordered > count || allLost
	onceSummed := p.summedUpTo(count)
	mayGrow := onceIndexed || onceSummed || lengthUnknown
	if d := p.open; d != nil {
		size := uint64(d.end - d.start)
		d.evidence, d.slots = byCount, count-min(count, p.records)
		last, exact := p.search(d.end)
		mustGrow := d.slots > size
		switch {
		case exact && last == count && p.anchored(d):
			d.evidence = byEntries
		case !p.canHold(size, d.slots), mustGrow && !mayGrow:
			p.markUnrepairable(count, d)
			return false
		default:
			unindexedLoss = mustGrow && !onceIndexed
		}
		p.addDamage(*d)
		p.end = d.filledEnd()
	}
	if p.matched {
		return unindexedLoss // The splices give the segment its old number of lines.
	}
	if p.distribute(count) || p.records == count {
		return unindexedLoss
	}
	truncatedBetweenLines := p.records < count && mayGrow && !p.renumbers() && p.endsInPlace()
	if !truncatedBetweenLines {
		p.markUnrepairable(count, nil)
		return false
	}
	d := damage{start: p.end, end: p.end, reason: cmp.Or(p.endReason, "the file is truncated"), evidence: byCount, first: p.records, slots: count - p.records}
	p.addDamage(d)
	p.end = d.filledEnd()
	return !onceIndexed
}

// summedUpTo reports whether the checksums show that the segment once had count records, some of which it has lost.
func (p *planner) summedUpTo(count uint64) bool {
	changed := p.sums.Changed
	return len(changed) > 0 && changed[len(changed)-1].Next == count
}

// doubtUnindexedLoss requires consent to new offsets for a sealed segment that is shorter than its count
// records, and has no index to confirm a truncation.
// Without that consent, only this segment is left unchanged, so that an unattended repair still reaches the others.
// The segment of an audit log always stays unchanged, because blank lines would not match its signatures.
func (p *planner) doubtUnindexedLoss(count uint64, mayRenumber, audited bool) {
	reason := "the file seems truncated, but without its index, deleted lines would look the same"
	// Lines may have been deleted from the first block that fails its checksum, or from anywhere if none does.
	confirmed := uint64(0)
	if changed := p.sums.Changed; len(changed) > 0 {
		confirmed = changed[0].First
	}
	if !p.summedUpTo(count) {
		reason = fmt.Sprintf("the file lacks %s before the next segment at offset %d; it seems truncated or partly restored, but without its index, deleted lines or a missing segment would look the same",
			human.Count(p.damages[len(p.damages)-1].slots, "record"), p.Base+count)
	}
	path := p.Local.Path
	switch {
	case audited:
		p.unrepairable = reason + "; " + segment.AuditAdvice(path)
	case !mayRenumber:
		p.unrepairable = fmt.Sprintf("%s; %s, or run 'jlq repair --renumber --execute %s' to accept the loss", reason, segment.RestoreAdvice(path), human.ShellPath(path))
	default:
		p.renumbering = renumbering{from: min(confirmed, p.damages[0].first), to: count, reason: reason}
	}
}

// markUnrepairable explains why a sealed segment cannot be made to hold count records. trailing is the damaged range
// at the end of the file, or nil.
func (p *planner) markUnrepairable(count uint64, trailing *damage) {
	cause := "a segment is missing, or this one was changed"
	switch {
	case p.cause.renumbers && (p.cause.Kind == kindShift || p.cause.Kind == kindSplit):
		cause = p.cause.Reason
	case p.records >= count:
		cause = "lines were added, or the file was replaced"
	}
	content := human.Count(p.records, "record")
	if trailing != nil {
		content += fmt.Sprintf(", then damage from position %d to %d", trailing.start, trailing.end)
	}
	conflict := fmt.Sprintf(" instead of %d", p.next())
	if p.records == count {
		conflict = ", which leaves no offset for those bytes"
	}
	if p.indexed > 0 && p.indexed < count && p.records < count {
		p.missingNext = p.Base + p.indexed
	}
	advice := segment.RestoreAdvice(p.Local.Path)
	switch {
	case segment.IsAudited(p.FS, p.Local.Path):
		advice = segment.AuditAdvice(p.Local.Path)
	case p.missingNext == 0:
		advice += fmt.Sprintf(", or edit the file until it has %s, and repair again with --accept-edits", human.Count(count, "line"))
	}
	p.unrepairable = fmt.Sprintf("%s; the segment holds %s, but the next segment starts at offset %d%s; %s", cause, content, p.Base+count, conflict, advice)
}

// distribute tries to give the segment count records, and reports whether it did. It divides the records that are not
// accounted for among the damaged ranges of unknown count, in proportion to their sizes. With one such range, that is exact.
func (p *planner) distribute(count uint64) bool {
	var sizes []uint64 // of the ranges whose count is unknown
	total, known := uint64(0), p.records
	for _, d := range p.damages {
		if d.evidence == byNewlines {
			sizes = append(sizes, uint64(d.end-d.start))
			total += uint64(d.end - d.start)
			known -= d.slots
		}
	}
	if len(sizes) == 0 || known > count {
		return false
	}
	// Each range takes at least one record, and at most one per byte.
	missing := count - known
	if missing < uint64(len(sizes)) || missing > total {
		return false
	}
	shares := make([]uint64, len(sizes))
	for i, size := range sizes {
		high, low := bits.Mul64(missing, size)
		proportional, _ := bits.Div64(high, low, total)
		laterRanges, laterBytes := uint64(len(sizes)-i-1), total-size
		least, most := max(missing-min(missing, laterBytes), 1), min(missing-laterRanges, size)
		shares[i] = min(max(proportional, least), most)
		if !p.canHold(size, shares[i]) {
			return false
		}
		missing -= shares[i]
		total -= size
	}

	added := uint64(0)
	for i := range p.damages {
		d := &p.damages[i]
		d.first += added
		if d.evidence == byNewlines {
			added += shares[0] - d.slots
			d.evidence, d.slots, d.lost = byCount, shares[0], shares[0]
			shares = shares[1:]
		}
	}
	p.records += added
	if len(sizes) == 1 {
		p.renumbering = renumbering{}
	}
	return true
}

// canHold reports whether size bytes can be divided into that many lines without exceeding the limit of a record.
func (p *planner) canHold(size, records uint64) bool {
	longest := uint64(p.limit) + 1
	return (size+longest-1)/longest <= records
}
