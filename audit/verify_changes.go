package audit

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/human"
)

// alignWindow is how many lines and signed records are searched for a match after a difference.
// A longer insertion or deletion is reported as an edit of the rest of its segment.
const alignWindow = 1 << 16

const untrustedReason = "not compared, because the stored hashes are missing or do not lead to the signed root"

// change is a finding with the lines that it concerns, which are numbered from the base of their segment.
type change struct {
	*Problem
	base  uint64
	lines Range
}

// hashedLine is a line of the log. A blank one matches any record whose erasure is signed.
type hashedLine struct {
	hash  tlog.Hash
	blank bool
}

// differ aligns the lines of a log with the signed hashes of its records, and reports where they differ. It starts
// again at each segment, so damage to one segment does not affect the findings in the next.
type differ struct {
	v     *verifier
	want  Range  // the signed records that were not trimmed
	named uint64 // differences below this offset have been reported already

	base uint64 // the base offset of the current segment
	// line is the offset that lines[0] gets by counting lines from the start of the segment.
	line  uint64
	lines []hashedLine // the lines that are not aligned yet
	next  uint64       // the offset of the signed record that lines[0] should match

	changes []change
	last    *Problem // the latest finding, even if it was omitted from changes because of their limit
}

// findLaterChanges reads the log again, and reports the differences from offset named on. Only a
// log that has failed pays for that, and for authenticating its stored leaves.
func (v *verifier) findLaterChanges(ctx context.Context, want Range, named uint64) error {
	d := &differ{v: v, want: want, named: named, next: want.From}
	again := *v // the ordinary checks have reported their findings already
	err := v.source.scan(ctx, &scanner{v: &again, want: want}, lineSink{d.segment, d.leaves})
	if err != nil {
		return err
	}
	if err := d.segment(want.To); err != nil {
		return err
	}
	inFiles := slices.DeleteFunc(slices.Clone(d.changes), func(c change) bool { return c.lines == Range{} })
	if err := v.source.locate(ctx, inFiles); err != nil {
		return err
	}
	for _, c := range d.changes {
		v.Problems = append(v.Problems, *c.Problem)
	}
	return nil
}

// segment finishes the current segment, and starts the one at base.
func (d *differ) segment(base uint64) error {
	end := min(max(base, d.want.From), d.want.To)
	if err := d.align(end, 0); err != nil {
		return err
	}
	if d.next < end {
		d.report(KindMissing, Range{d.next, end}, Range{}, "signed, but missing")
	} else if extra := uint64(len(d.lines)); extra > 0 && end < d.want.To { // after want.To, lines are only unsigned
		d.inserted(extra)
	}
	d.base, d.line, d.lines, d.next = base, base, nil, end
	return nil
}

func (d *differ) leaves(hashes []byte, blanks []int) error {
	for i := range len(hashes) / tlog.HashSize {
		if d.line < d.want.From {
			d.line++
		} else if d.next < d.want.To {
			_, blank := slices.BinarySearch(blanks, i)
			d.lines = append(d.lines, hashedLine{tlog.Hash(hashes[i*tlog.HashSize:]), blank})
		}
	}
	return d.align(d.want.To, alignWindow)
}

// align compares lines with the signed records below end, until at most keep lines are left to look ahead.
func (d *differ) align(end uint64, keep int) error {
	for len(d.lines) > keep && d.next < end {
		leaf, trusted, err := d.signed(d.next)
		lines, records := uint64(1), uint64(1)
		switch {
		case err != nil:
			return err
		case !trusted:
			d.report(KindUnverified, Range{d.next, d.next + 1}, Range{}, untrustedReason)
		case leaf != d.lines[0].hash && !d.erased(0):
			if lines, records, err = d.nextMatch(end); err != nil {
				return err
			}
			d.difference(lines, records)
		}
		d.lines, d.line, d.next = d.lines[lines:], d.line+lines, d.next+records
	}
	return nil
}

// erased reports whether lines[i] is blank, and the signed record at the same distance is erased.
func (d *differ) erased(i uint64) bool {
	if !d.lines[i].blank {
		return false
	}
	_, signed := d.v.erased.Leaf(d.next + i)
	return signed
}

// signed returns the leaf of the record at offset, if it leads to the signed root.
func (d *differ) signed(offset uint64) (leaf tlog.Hash, trusted bool, err error) {
	leaf, err = d.v.trusted.Hash(0, int64(offset-d.v.head.First))
	if errors.Is(err, ErrMismatch) {
		return leaf, false, nil
	}
	return leaf, err == nil, err
}

// nextMatch returns how many lines and signed records precede the nearest pair that is equal. If it
// finds none, it pairs as many as it could compare. Its cost is proportional to the larger result.
func (d *differ) nextMatch(end uint64) (lines, records uint64, err error) {
	lineAt, recordAt := map[tlog.Hash]uint64{}, map[tlog.Hash]uint64{}
	haveLines, haveRecords := min(uint64(len(d.lines)), alignWindow), min(end-d.next, alignWindow)
	for i := uint64(0); i < max(haveLines, haveRecords); i++ {
		var leaf tlog.Hash
		if i < haveRecords {
			var trusted bool
			if leaf, trusted, err = d.signed(d.next + i); err != nil {
				return 0, 0, err
			} else if trusted {
				recordAt[leaf] = i
			} else {
				haveRecords = i
			}
		}
		if i < haveLines {
			if i < haveRecords && d.erased(i) {
				return i, i, nil
			}
			// The latest of equal records wins, so an edit among them is not taken for an insertion.
			if record, ok := recordAt[d.lines[i].hash]; ok {
				return i, record, nil
			}
			lineAt[d.lines[i].hash] = i
		}
		if line, ok := lineAt[leaf]; ok && i < haveRecords {
			return line, i, nil
		}
	}
	return min(haveLines, haveRecords), min(haveLines, haveRecords), nil
}

// difference reports that the next lines stand where the next signed records should be.
func (d *differ) difference(lines, records uint64) {
	reason := "edited or reordered after signing"
	switch {
	case records == 0:
		d.inserted(lines)
		return
	case lines == 0:
		reason = "deleted or moved after signing"
	case lines != records:
		reason = "replaced by " + human.Count(lines, "line") + " after signing"
	}
	d.report(KindChanged, Range{d.next, d.next + records}, Range{d.line, d.line + lines}, reason)
}

func (d *differ) inserted(lines uint64) {
	d.report(KindChanged, Range{d.next, d.next + 1}, Range{d.line, d.line + lines}, human.Count(lines, "line")+" inserted before this record after signing")
}

// report adds a finding, as far as the first findings do not cover it.
func (d *differ) report(kind string, records, lines Range, reason string) {
	if records.To <= d.named {
		return
	}
	if records.From < d.named {
		lines.From, records.From = min(lines.From+d.named-records.From, lines.To), d.named
	}
	// Lines can shift unnoticed among records that cannot be compared. The shift shows after them.
	shifted := kind == KindChanged && records.Len() != lines.Len()
	if p := d.last; p != nil && p.Kind == KindUnverified && p.Offset+p.Records == records.From && (kind == KindUnverified || shifted) {
		p.Records += records.Len()
		return
	}
	d.last = &Problem{Kind: kind, Path: d.v.dir, Offset: records.From, Records: records.Len(), Reason: reason}
	if len(d.changes) < maxProblems {
		d.changes = append(d.changes, change{d.last, d.base, lines})
	} else {
		d.v.Omitted++
	}
}
