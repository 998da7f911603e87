package partition

import (
	"math"
	"slices"

	"example.com/jlq/internal/checksum"
)

// byteRange is a half-open range of positions in a records file.
type byteRange struct{ start, end int64 }

// noteDamage remembers where a problem is, so that the same damage is not reported
// again as a checksum mismatch. Ranges less than a block apart are joined, which
// bounds their number.
func (v *verifier) noteDamage(p Problem) {
	if p.Note || !slices.Contains([]string{KindRecord, KindNUL, KindTail, KindSplit, KindShift, KindAhead, KindMeta, KindBOM}, p.Kind) {
		return
	}
	r := byteRange{p.Position, p.Position + max(p.Length, 1)}
	if p.Kind == KindAhead {
		r.end = math.MaxInt64
	}
	if n := len(v.damaged) - 1; n >= 0 && r.start >= v.damaged[n].start && r.start-v.damaged[n].end < checksum.BlockBytes {
		v.damaged[n].end = max(v.damaged[n].end, r.end)
		return
	}
	v.damaged = append(v.damaged, r)
}

// reportChecksums reports the changed blocks in which no other problem was found.
func (w *walk) reportChecksums() error {
	if w.sums == nil {
		return nil
	}
	if err := w.sums.Advance(math.MaxInt64); err != nil {
		return err
	}
	w.v.read.Unchecksummed += w.sums.Uncovered(w.size)
	damaged, changed := w.sums.Changed.Ranges(func(b checksum.Block) bool {
		return slices.ContainsFunc(w.v.damaged, func(r byteRange) bool { return r.start < b.End && b.Start < r.end })
	})
	w.v.p.warnUncheckable(w.h.Base, damaged)
	for _, b := range changed {
		err := w.v.report(Problem{
			Kind: KindChecksum, Path: w.h.Records, Offset: w.h.Base + b.First, Records: b.Next - b.First, Position: b.Start, Length: b.Len(),
			Reason: "checksum mismatch: this range was changed after it was written; restore the file from a copy, or accept the change with jlq repair " + w.v.p.place.Path,
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// warnUncheckable logs the ranges of a segment whose checksums fail because of
// damage that is reported separately.
func (p *Partition) warnUncheckable(base uint64, ranges checksum.Blocks) {
	for _, b := range ranges {
		p.warn("checksum mismatch in " + recordsText(base+b.First, b.Next-b.First) + ": the damage may hide other changes there, which repair would accept")
	}
}
