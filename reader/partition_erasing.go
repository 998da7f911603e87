package reader

import (
	"bytes"
	"time"

	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/erasure"
)

// This file keeps reads right while another process erases records, or after it was killed. An erasure lists its entry,
// then renews the checksums, and then changes the records. Package erasure has the crash table.

// finishErasure handles r.block, the lines that start at the given offset, when they do not match sum. It reports
// whether an erasure explains that, and has then applied the erasure to the lines.
//
// It reads in the reverse of the order in which an erasure writes: the records, their checksum, and the list. The
// checksum therefore includes every change of the records, and some leading entries of the list give that checksum.
func (r *fileCursor) finishErasure(sum checksum.Block, offset uint64) (bool, error) {
	seg, log, b := r.lease.seg, (*privateLog)(r.log), &r.block
	first, next := seg.Base+sum.First, seg.Base+sum.Next
	// The mismatch itself is reported if the list is unreadable.
	if list, _ := log.Erasures(); !list.Changes(first, next) || b.positions[0] < sum.Start || b.positions[b.n] > sum.End {
		return false, nil
	}
	lines := make([]byte, sum.Len())
	if n, err := seg.ReadUpTo(lines, sum.Start); n < len(lines) {
		return false, onlyIOError(err)
	}
	start, end := b.positions[0]-sum.Start, b.positions[b.n]-sum.Start
	if uint64(bytes.Count(lines[:start], newline)) != offset-first || bytes.Count(lines[start:end], newline) != b.n {
		return false, nil
	}
	c, err := r.rereadCoverage(sum.First)
	if err != nil || len(c.sums) == 0 {
		return false, err
	}
	list, err := log.Erasures()
	if err != nil {
		return false, err
	}
	var applied []erasure.Entry
	for _, e := range list.Entries() {
		if e = e.Within(first, next); e.Empty() {
			continue
		}
		applied = append(applied, e)
		erasure.NewList(applied...).Apply(first, lines)
		if c.sums[0].Matches(lines) {
			if !r.log.opts.showUnerased || list.Pending() != nil {
				copy(b.lines(0), lines[start:end])
			}
			return true, nil
		}
	}
	return false, nil
}

// finishUnchecked completes any half-erased lines in r.block, which starts at the given offset and is not compared with
// a checksum. Only a record with a space at either end makes it read the list.
func (r *fileCursor) finishUnchecked(offset uint64) (err error) {
	b, loaded := &r.block, false
	var list *erasure.List
	for i := b.findErased(0); i < b.n; i = b.findErased(i + 1) {
		if erasure.IsBlank(b.data(i)) {
			continue
		}
		if !loaded {
			loaded = true
			if list, err = (*privateLog)(r.log).Erasures(); err != nil {
				return err
			}
		}
		list.Apply(offset+uint64(i), b.data(i))
	}
	return nil
}

// leaveErased releases the current segment if an erasure has replaced its file, as it does with a compressed one. The
// open file would still give the old records. A segment is checked at most once in the time recheckAfter.
func (r *partitionCursor) leaveErased() error {
	seg := r.lease.seg
	age := time.Since(seg.opened)
	if age < time.Duration(seg.confirmed.Load())+recheckAfter {
		return nil
	}
	// After an error the open file stays in use, and the next read checks again.
	if fresh, err := r.files.store.Fresh(seg.Handle); fresh || err != nil {
		if fresh {
			seg.confirmed.Store(int64(age))
		}
		return nil
	}
	list, err := (*privateLog)(r.log).Erasures()
	if !list.Changes(seg.Base, r.segEnd) {
		seg.confirmed.Store(int64(age))
		return err
	}
	if err := r.files.replace(seg); err != nil || seg.slot.seg.Load() != seg {
		r.releaseSegment()
		return err
	}
	return nil
}
