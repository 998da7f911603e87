package integrity

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sort"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/lost"
	"example.com/jlq/internal/storage/segment"
)

// saveEvidence stores the lengths and checksums of the records that p replaces with blank lines, so that a later restore
// can tell whether a copy has those records. It must precede every other step of p, because those overwrite the index
// and the checksums. It also notes the edits that p accepts, and forgets the records that p cuts off, whose offsets
// will be reused.
func (r *repairer) saveEvidence(p *plan) error {
	if r.Local.Plain {
		return nil
	}
	older, exists, err := lost.Load(r.FS, p.Pair)
	if errors.As(err, new(*segment.CorruptError)) {
		r.Warn(err.Error() + "; it is replaced, so a restore can no longer confirm the records that an earlier repair gave up")
	} else if err != nil {
		return err
	}
	newer, err := r.gatherEvidence(p, &older)
	if err != nil {
		return err
	}
	if !r.audited { // An audit log keeps the checksums of edited records.
		for _, b := range p.changed {
			newer.Edited = append(newer.Edited, lost.Span{First: b.First, Next: b.Next})
		}
		if r.opts.AcceptEdits { // A loss hides any edit in its block, which a restore must not undo either.
			for _, b := range newer.Blocks {
				newer.Edited = append(newer.Edited, lost.Span{First: b.First, Next: b.Next})
			}
		}
		if p.linesEdited && len(p.changed)+len(newer.Blocks) == 0 { // No checksum locates the edit.
			newer.Edited = append(newer.Edited, lost.Span{Next: p.records})
		}
	}
	all := lost.Merge(older, newer, p.records)
	if !exists && all.Empty() {
		return nil
	}
	return all.Save(vfs.Like(r.FS, p.path), p.Pair, r.Perm)
}

// gatherEvidence returns what the index and the checksums say about the records that p replaces with blank lines. It
// leaves out whatever may not describe the acknowledged records, because that would make a good copy look diverged.
// older is the evidence of earlier repairs.
func (r *repairer) gatherEvidence(p *plan, older *lost.Evidence) (e lost.Evidence, err error) {
	gaps := p.gaps()
	if len(gaps) == 0 {
		return e, nil
	}
	sums, err := checksum.ReadAll(r.FS, p.Checksums())
	if err != nil {
		return e, err
	}
	quarantined, err := segment.ListQuarantined(r.FS, p.Pair)
	if err != nil {
		return e, err
	}
	h, err := r.Open(p.Pair)
	if err != nil {
		return e, err
	}
	defer h.Close() // It was only read.
	old := r.newPlanner(p, h)
	old.measure(h.IdxInfo.Size)

	// Each entry of the checksums has a CRC, and so can confirm the index. Without one, the lines must do that.
	agreeing, disagreeing := 0, 0
	for _, b := range sums {
		if b.Next < old.ordered && old.entry(b.Next) == uint64(b.End) {
			agreeing++
		} else if b.Next < old.ordered {
			disagreeing++
		}
	}
	fitsLines := p.matched || len(p.damages) > 0 && old.anchored(&p.damages[0])
	indexed := uint64(0) // the number of records whose lengths are known
	if old.ordered > 0 && disagreeing == 0 && (agreeing > 0 || fitsLines) {
		indexed = old.ordered - 1
	}
	// An earlier repair has indexed and summed its own blank lines. Those lie within quarantined ranges.
	// A range outlasts the restore of its records, so a line in it counts only if it is as long as its blank lines can be.
	anyLength := slices.DeleteFunc(slices.Clone(quarantined), func(q segment.QuarantinedRange) bool {
		return indexed > 0 && r.heldEmptyLines(old, q, p.records)
	})
	mayBeBlank := func(k uint64) bool {
		start, newline := int64(old.entry(k)), int64(old.entry(k+1))-1
		if start == newline {
			return quarantined.Gap(nil, start, newline) != ""
		}
		return anyLength.Gap(nil, start, newline) != ""
	}
	mayHaveBlank := func(b checksum.Block) bool {
		if b.Next > indexed {
			return slices.ContainsFunc(quarantined, func(q segment.QuarantinedRange) bool { return q.Start < b.End && b.Start < q.End })
		}
		for k := b.First; k < b.Next; k++ {
			if mayBeBlank(k) {
				return true
			}
		}
		return false
	}

	count := 0
	for _, gap := range gaps {
		for k := uint64(gap.from); k < min(uint64(gap.to), indexed) && count < lost.MaxLengths; k++ {
			length := old.entry(k+1) - old.entry(k)
			if length > 0 && length <= math.MaxInt32 && !mayBeBlank(k) && !older.MayBeEdited(k, k+1) {
				e.AddLength(k, uint32(length))
				count++
			}
		}
	}
	pending := r.erasures.Pending()
	for _, b := range sums {
		i := sort.Search(len(gaps), func(i int) bool { return uint64(gaps[i].to) > b.First })
		hasGap := i < len(gaps) && uint64(gaps[i].from) < b.Next
		// The checksum may be from before or after an erasure that is unfinished, or whose list is damaged.
		from, to := p.Base+b.First, p.Base+b.Next
		inDoubt := r.erasures.damaged != nil || pending.Changes(from, to) || r.erasurePlan.pending.Changes(from, to)
		// An earlier repair has accepted any edit in the blocks that it found damaged.
		overlaps := func(o lost.Block) bool { return o.First < b.Next && b.First < o.Next }
		if hasGap && !inDoubt && !mayHaveBlank(b) && !older.MayBeEdited(b.First, b.Next) && !slices.ContainsFunc(older.Blocks, overlaps) {
			e.Blocks = append(e.Blocks, lost.Block{First: b.First, Next: b.Next, Bytes: b.Len(), CRC: b.CRC, Erased: r.erasures.Items(from, to)})
		}
	}
	return e, old.err
}

// heldEmptyLines reports whether an earlier repair has filled q with empty lines, as it does at the end of a truncated
// segment. Such a range has one byte for each record from its start to the end of the segment. old reads the index of
// that segment, and records is the number of its records.
func (r *repairer) heldEmptyLines(old *planner, q segment.QuarantinedRange, records uint64) bool {
	first, startsLine := old.search(q.Start)
	if !startsLine || first+uint64(q.End-q.Start) != records {
		return false
	}
	if _, endsLine := old.search(q.End); !endsLine {
		return true
	}
	// Longer blank lines can have that size by chance. The saved bytes of a truncation are a partial line and padding.
	saved, err := vfs.ReadFile(r.FS, q.Path, q.End-q.Start)
	if err != nil {
		r.Warn(err.Error() + "; a restore may be unable to confirm the records at that position")
		return false
	}
	return len(saved) > 0 && saved[0] != 0 && saved[len(saved)-1] == 0
}

// gaps returns the records that the repair fills or adds blank lines for, as ascending and disjoint spans.
func (p *plan) gaps() (gaps []span) {
	for _, d := range p.damages {
		if d.kept < d.slots {
			first := p.recordOf(int64(d.first))
			gaps = append(gaps, span{first, first + int64(d.slots)})
		}
	}
	for _, s := range p.splices {
		if s.size > 0 {
			gaps = append(gaps, s.old)
		}
	}
	slices.SortFunc(gaps, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	for i := 1; i < len(gaps); i++ {
		gaps[i].from = max(gaps[i].from, gaps[i-1].to)
		gaps[i].to = max(gaps[i].to, gaps[i].from)
	}
	return gaps
}
