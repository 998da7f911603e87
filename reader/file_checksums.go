package reader

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"sort"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// This file decides whether the bytes of a block are those that were written. Every read of a
// partition's files passes through it. The cursor cuts each block so that it has one verdict.
// A block is a run of whole checksum blocks, a part of a single one, or has no checksum.
//
// The first mismatch only makes the cursor reopen the files and read them again, because a
// repair or a restore may have replaced any of them. The policy applies to that final attempt.

// coverage is the checksums of the records [from, to), counted within a segment.
type coverage struct {
	from, to uint64
	sums     checksum.Blocks // adjacent; empty if the records have no checksum
}

// unchecked is the coverage of a read that compares no checksums.
var unchecked = coverage{to: math.MaxUint64}

// gap is records that had no checksum when a cursor last looked.
type gap struct {
	coverage
	seen time.Time
}

// coverageAt returns the coverage of record k of the current segment and of its neighbors. That
// of a final attempt comes from the file, and has at most one checksum.
func (r *fileCursor) coverageAt(k uint64, final bool) coverage {
	seg := r.lease.seg
	if r.onMismatch == MismatchIgnore {
		return unchecked
	}
	if !final {
		// A stale checksum is harmless, because it counts only if the bytes match it.
		if page := seg.checksums.Load(); page != nil {
			if c := coverageIn(*page, k); len(c.sums) > 0 {
				return c
			}
		}
		if r.gap.from <= k && k < r.gap.to && time.Since(r.gap.seen) < recheckAfter {
			return r.gap.coverage
		}
	}
	long := r.ranging && r.limit-r.next >= blockEntries && !final && !r.log.opts.smallBlocks
	page, err := checksum.ReadPage(r.log.opts.FS, seg.Checksums(), k, long)
	if vfs.Exhausted(err) {
		openFiles.evictIdle()
		page, err = checksum.ReadPage(r.log.opts.FS, seg.Checksums(), k, long)
	}
	if err != nil {
		r.log.notify(Notice{Code: notice.ChecksumsUnreadable, Err: fmt.Errorf("%s: cannot read the checksums; reading without them: %w", seg.Path(), err)})
	}
	seg.checksums.Store(&page)
	c := coverageIn(page, k)
	if len(c.sums) == 0 {
		// Records that are appended from now on may have a checksum when they are read.
		r.gap = gap{coverage{from: c.from, to: min(c.to, r.indexed)}, time.Now()}
	} else if final {
		c = c.only(c.find(k), c.find(k))
	}
	return c
}

// coverageIn returns the coverage of record k and of its neighbors in page.
func coverageIn(page checksum.Blocks, k uint64) coverage {
	all := coverage{sums: page}
	first := all.find(k)
	if first == len(page) || page[first].First > k {
		c := coverage{to: math.MaxUint64}
		if first > 0 {
			c.from = page[first-1].Next
		}
		if first < len(page) {
			c.to = page[first].First
		}
		return c
	}
	last := first
	const reach = 8 // more checksums than a block usually has
	low, high := max(first-reach, 0), min(last+reach, len(page)-1)
	for first > low && page[first-1].Next == page[first].First {
		first--
	}
	for last < high && page[last].Next == page[last+1].First {
		last++
	}
	return all.only(first, last)
}

// find returns the index of the first checksum that ends after record k, or len(c.sums).
func (c coverage) find(k uint64) int {
	return sort.Search(len(c.sums), func(i int) bool { return c.sums[i].Next > k })
}

// only narrows c to its checksums first through last.
func (c coverage) only(first, last int) coverage {
	return coverage{c.sums[first].First, c.sums[last].Next, c.sums[first : last+1]}
}

// unit returns the size of the checksum block of record k, or zeros. Reading less than that
// saves nothing, because the check reads the rest.
func (c coverage) unit(k uint64) (records uint64, size int64) {
	if len(c.sums) == 0 {
		return 0, 0
	}
	sum := c.sums[c.find(k)]
	return min(sum.Next-sum.First, checksum.BlockBytes), min(sum.Len(), blockBytes)
}

// ahead narrows c to the checksums of one block that starts with record from, and ends by record to.
func (c coverage) ahead(from, to uint64) coverage {
	if len(c.sums) == 0 {
		return c
	}
	first := c.find(from)
	if c.sums[first].First < from {
		return c.only(first, first)
	}
	return c.only(first, max(first, c.find(to)-1))
}

// behind is like ahead for a block that ends before record to, and starts at record from or later.
func (c coverage) behind(from, to uint64) coverage {
	if len(c.sums) == 0 {
		return c
	}
	first, last := c.find(from), c.find(to-1)
	if c.sums[last].Next > to {
		return c.only(last, last)
	}
	if c.sums[first].First < from {
		first++
	}
	return c.only(min(first, last), last)
}

// verifyWhole marks b as verified if its lines, which start with record k, are exactly the
// checksum blocks of c and match them. The positions of b need not be valid.
func (b *block) verifyWhole(c coverage, k uint64) {
	if len(c.sums) == 0 || c.from != k || c.to != k+uint64(b.n) {
		return
	}
	json := true
	for _, sum := range c.sums {
		start, end := b.positions[sum.First-k]-b.at, b.positions[sum.Next-k]-b.at
		if start < 0 || end-start != sum.Len() || end > int64(len(b.buf)) || !sum.Matches(b.buf[start:end]) {
			return
		}
		json = json && sum.JSON
	}
	b.verified, b.json = true, json
}

// verify completes the check of the current block, whose lines agree with the index and start
// at offset. It applies the policy to a mismatch.
func (r *fileCursor) verify(c coverage, offset uint64, final bool) error {
	b, seg := &r.block, r.lease.seg
	if len(c.sums) == 0 || b.verified {
		return nil
	}
	k := offset - seg.Base
	sum := c.sums[c.find(k)]
	if k+uint64(b.n) <= sum.Next {
		matches, err := seg.matchesPart(sum, k, b)
		if segment.Undecodable(err) != nil {
			return nil // another frame is damaged, and these lines have passed the checksum of their own
		}
		if matches || err != nil {
			b.verified, b.json = matches, matches && sum.JSON
			return err
		}
	}
	if !final {
		return segment.ErrChecksum
	}
	if early, err := r.precedesRecords(sum); early || err != nil {
		return err
	}

	changed := &segment.CorruptError{
		Path: seg.Path(), Offset: seg.Base + sum.First, Records: sum.Next - sum.First,
		Position: sum.Start, End: sum.End, Err: segment.ErrChecksum,
	}
	fails := r.onMismatch == MismatchFail
	if r.onMismatch == MismatchSalvage {
		torn, err := r.isTorn(sum)
		if err != nil {
			return err
		}
		fails = !torn
	}
	if fails {
		return changed
	}
	b.changed = true
	r.log.mismatches.Add(1)
	r.log.notify(Notice{Code: notice.ChecksumMismatch, From: changed.Offset, To: changed.Offset + changed.Records, AffectsResult: true, Err: changed})
	return nil
}

// matchesPart reports whether the lines of b are those that sum describes from record k on.
func (s *openSegment) matchesPart(sum checksum.Block, k uint64, b *block) (bool, error) {
	if matches, err := s.matchesAt(sum, sum.Start, k, b); matches || err != nil || s.Idx == nil {
		return matches, err
	}
	// An edit of an earlier block moves this one, as a rebuilt index shows.
	moved, err := index.Entry(s.Idx, sum.First)
	if err != nil || moved == sum.Start {
		return false, onlyIOError(err)
	}
	return s.matchesAt(sum, moved, k, b)
}

// matchesAt is matchesPart for a checksum block at position start. It takes the lines from b,
// so that the bytes that it checks are those that the caller gets, and reads the rest.
func (s *openSegment) matchesAt(sum checksum.Block, start int64, k uint64, b *block) (bool, error) {
	from, to := b.positions[0], b.positions[b.n]
	if from < start || to-start > sum.Len() {
		return false, nil
	}
	buf := scanBuffers.Get().(*[blockBytes]byte)
	defer scanBuffers.Put(buf)
	crc, record := uint32(0), sum.First
	for at, end := start, start+sum.Len(); at < end; {
		p := b.lines(0)
		if at != from {
			until := end
			if at < from {
				until = from
			}
			p = buf[at%cacheLine:][:min(until-at, blockBytes-cacheLine)]
			if n, err := s.readAt(p, at); n < len(p) {
				return false, err
			}
		}
		if at < from {
			record += uint64(bytes.Count(p, newline))
		}
		crc = checksum.Update(crc, p)
		at += int64(len(p))
	}
	return crc == sum.CRC && record == k, nil
}

// precedesRecords reports whether sum covers records of which no other file knows. A copy of a
// live log is in that state if its checksums were copied last.
func (r *fileCursor) precedesRecords(sum checksum.Block) (bool, error) {
	seg, synced := r.lease.seg, r.files.synced.Load()
	if r.segEnd != math.MaxUint64 || synced == nil || synced.Base > seg.Base || synced.Base == seg.Base && synced.Position >= sum.End {
		return false, nil
	}
	size, err := seg.size()
	return err == nil && size < sum.End && seg.count.Load() < sum.Next, err
}

// isTorn reports whether the block of sum has a hole, or is cut off within a line. Disks and
// copies leave such damage, and it moves no line. An editor does not.
func (r *fileCursor) isTorn(sum checksum.Block) (bool, error) {
	s, err := r.files.newResync(r.ctx, r.lease.seg, 0, false)
	if err != nil {
		return false, err
	}
	if hole, err := s.contains(sum.Start, sum.End, 0); hole || err != nil || s.size >= uint64(sum.End) {
		return hole, err
	}
	whole, err := s.startsLine(s.size)
	return !whole, err
}

// changedBlock returns err if it reports the records of a checksum block, and otherwise nil.
func changedBlock(err error) *segment.CorruptError {
	if e, ok := errors.AsType[*segment.CorruptError](err); ok && e.Err == segment.ErrChecksum {
		return e
	}
	return nil
}
