package integrity

import (
	"bytes"
	"slices"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
)

// This file decides which lines a repair may erase. The offset of a line proves nothing, because an edit can move any
// record there.

// exposure compares a repaired segment with the list of erasures and the old checksums. A line is exposed if applying
// that list would change it. Each field is a set of offsets, held in Records.
type exposure struct {
	lines   erasure.Entry // the exposed lines, apart from the unfit ones
	unfit   erasure.Entry // the lines that their masks would make invalid
	invalid erasure.Entry // the invalid lines that the classifier took for half-erased records
	signed  erasure.Entry // the exposed lines that have the hash which the key holder signed as erased
	resized erasure.Entry // the exposed lines that do not have the length which the index gives for their offset

	unchanged erasure.Entry // the records of the checksum blocks that match without the erasures being applied
	confirmed erasure.Entry // the records of the blocks that match their checksums, before or after the erasures are applied
}

// identifyErased decides, for each line that applying the list of erasures would change, whether it is the record that
// was erased. It stores the results in p.listed. signed holds the erasures that the key holder of an audit log has signed.
func (p *planner) identifyErased(audited bool, signed merkle.Erased) {
	end := p.next()
	if p.unrepairable != "" || !p.erasures.Changes(p.Base, end) || !p.needed() && !p.listed.differs {
		return
	}
	found := p.findExposed(signed)
	unchanged, confirmed := erasure.NewList(found.unchanged), erasure.NewList(found.confirmed)
	hasHash, invalid, pending := erasure.NewList(found.signed), erasure.NewList(found.invalid), p.erasures.Pending()
	hasRival, resized := p.rivals(confirmed), erasure.NewList(found.resized)
	unedited := !p.stale && len(p.splices) == 0 && len(p.changed) == 0 && !p.renumbers() && !p.listed.stray

	p.listed.unfit = found.unfit
	for _, run := range found.lines.Records {
		for offset := run.From; offset < run.To; offset++ {
			_, isSigned := signed.Leaf(offset)
			verdict := &p.listed.unknown
			switch {
			case audited && (!isSigned || !p.erasures.Erased(offset)):
				verdict = &p.listed.unsigned
			case hasHash.Erased(offset):
				verdict = &p.listed.identified
			case audited && !invalid.Erased(offset) && !pending.Erased(offset):
				// Neither damage nor a half-finished erasure explains the other hash, so this is another record.
			case unchanged.Erased(offset):
				if !p.listed.stray {
					verdict = &p.listed.identified
				}
			case (confirmed.Erased(offset) || unedited) && !resized.Erased(offset) && !hasRival(offset):
				// A checksum from after the erasure says nothing about the erased bytes, so only the length is known.
				verdict = &p.listed.identified
			}
			verdict.Add(offset)
			// The line could still have come from another segment. That is ruled out only if an interrupted erasure
			// was about to change this very block.
			if verdict == &p.listed.identified && !audited && !(pending.Erased(offset) && unchanged.Erased(offset)) {
				p.listed.provisional.Add(offset)
			}
		}
	}
	if !p.movesErasures() {
		found.invalid = erasure.NewList(p.listed.identified).Unlisted(found.invalid)
	}
	p.listed.damaged = !found.invalid.Empty()

	// A blank line that has left its listed offset would count as damage after the repair, unless it is marked as a gap.
	unlocated := len(p.located()) < len(p.listed.intact)
	if n := len(p.blanks); n > 0 && len(p.splices) == 0 && (unlocated || p.listed.moved && !p.movesErasures()) {
		p.marks = append(p.marks, byteRange{p.blanks[0].start, p.blanks[n-1].end})
	}

	// Among lines of equal length, a deleted blank line looks like a shorter file from before the erasure.
	for _, s := range p.splices {
		first := p.Base + uint64(s.old.from)
		if s.erased > 0 && !p.stale && !p.renumbers() && !confirmed.Erased(first) {
			p.renumbering = renumbering{
				from:   uint64(s.old.from),
				reason: "no checksum confirms that the deleted lines were those of erased records",
			}
			p.doubts = []doubt{{span: span{s.old.from, int64(p.records)}}}
		}
	}
}

// doubtProvisional keeps a repair from erasing lines that may have come from another segment. If one is missing, was
// edited or has lost records, its records may now be at the listed offsets of the others.
func (r *repairer) doubtProvisional() {
	var incomplete []*plan
	for _, p := range r.plans {
		edited := len(p.splices) > 0 || len(p.changed)+len(p.keptSums) > 0 || p.listed.stray
		lost := len(p.damages) > 0 && !p.holes || p.lostTail > 0 // Records that NUL bytes have replaced have not moved.
		if edited || lost || p.unrepairable != "" {
			incomplete = append(incomplete, p)
		}
	}
	for _, p := range r.plans {
		s := &p.listed
		elsewhere := len(r.missing) > 0 || slices.ContainsFunc(incomplete, func(other *plan) bool { return other != p })
		if elsewhere && !s.provisional.Empty() {
			s.identified = erasure.NewList(s.provisional).Unlisted(s.identified)
			s.unknown.Records = erasure.NewList(s.unknown, s.provisional).Changed()
		}
		if !s.unknown.Empty() && p.unrepairable == "" {
			p.newChecksums = true // The lines in doubt are kept, but the old checksums may describe them as erased.
		}
	}
}

// findExposed reads the records as they are after the repair, and compares them with the list of erasures, the old
// checksums and the signed hashes.
func (p *planner) findExposed(signed merkle.Erased) (found exposure) {
	blocks, err := checksum.ReadAll(p.FS, p.Checksums())
	p.fail(err)
	var (
		k                   uint64
		position            int64
		erased              []byte
		sumAsIs, sumApplied uint32
	)
	for record := range p.splicedRecords {
		offset := p.Base + k
		if record == nil && k+1 < p.ordered {
			record = bytes.Repeat([]byte{erasure.Blank}, int(min(p.entry(k+1)-p.entry(k)-1, uint64(p.limit))))
		}
		erased = append(erased[:0], record...)
		p.erasures.Apply(offset, erased)
		if p.listed.differs && len(record) > 0 && !erasure.IsBlank(record) && p.validate(position, record) != nil {
			found.invalid.Add(offset)
		}
		switch {
		case bytes.Equal(record, erased):
		case !p.erasures.Erased(offset) && p.validate(position, erased) != nil:
			found.unfit.Add(offset)
		default:
			found.lines.Add(offset)
			if k+1 < p.ordered && uint64(len(record))+1 != p.entry(k+1)-p.entry(k) {
				found.resized.Add(offset)
			}
			if leaf, ok := signed.Leaf(offset); ok && leaf == tlog.RecordHash(record) {
				found.signed.Add(offset)
			}
		}

		if len(blocks) > 0 && blocks[0].First == k {
			sumAsIs, sumApplied = 0, 0
		}
		sumAsIs = checksum.Update(checksum.Update(sumAsIs, record), lineEnd)
		sumApplied = checksum.Update(checksum.Update(sumApplied, erased), lineEnd)
		position += int64(len(record)) + 1
		k++
		for ; len(blocks) > 0 && blocks[0].Next <= k; blocks = blocks[1:] {
			b := blocks[0]
			records := erasure.Range{From: p.Base + b.First, To: p.Base + b.Next}
			if b.CRC == sumAsIs {
				found.unchanged.Records = append(found.unchanged.Records, records)
			}
			if b.CRC == sumAsIs || b.CRC == sumApplied {
				found.confirmed.Records = append(found.confirmed.Records, records)
			}
		}
	}
	return found
}

var lineEnd = []byte{'\n'}

// rivals returns a function that reports whether another record of the segment could have taken the place of the one
// at an offset. Such a record has the same length and was not erased. It is also not in confirmed, which holds the
// offsets at which a checksum shows the original records.
func (p *planner) rivals(confirmed *erasure.List) func(offset uint64) bool {
	unaccounted := func(k uint64) bool { return !confirmed.Erased(p.Base+k) && !p.erasures.Erased(p.Base+k) }
	lengths := map[uint64]int{}
	for k := range max(p.records, p.claimed) {
		if !unaccounted(k) {
			continue
		}
		if k+1 >= p.ordered {
			return func(uint64) bool { return true } // The index does not have its length.
		}
		lengths[p.entry(k+1)-p.entry(k)]++
	}
	return func(offset uint64) bool {
		k := offset - p.Base
		if k+1 >= p.ordered {
			return len(lengths) > 0
		}
		n := lengths[p.entry(k+1)-p.entry(k)]
		return n > 1 || n == 1 && !unaccounted(k)
	}
}

// movesErasures reports whether erased or masked lines were found at other offsets, to which the list must follow them.
func (p *plan) movesErasures() bool {
	return p.renumbers() && slices.ContainsFunc(p.located(), func(run movedRun) bool { return run.from != run.to })
}
