package reader

import (
	"bytes"
	"errors"
	"math"
	"sync"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// This file decides whether the bytes of a block are those that were written. Every read of a
// partition's files passes through it. The cursor cuts each read so that its records share one
// result. A read covers whole checksum blocks, a part of one, or records without a checksum.

// verifyWhole sets b.verified if the checksums in c cover exactly the lines of b, and match them. The first line is
// record k of its segment. b.positions need not have been validated.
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

// compareChecksum compares r.block, the lines that were just read, with their checksum in c. The lines start at the
// given offset, and are known to agree with the index. If they are verified already, it does nothing. After a mismatch,
// it returns segment.ErrChecksum itself, unwrapped.
func (r *fileCursor) compareChecksum(c coverage, offset uint64) error {
	b, seg := &r.block, r.lease.seg
	// A derived index fits any lines, so no later check would notice that they have moved.
	if len(c.sums) == 0 && r.wrongSize && (r.onMismatch == MismatchFail || seg.Derived != nil && r.onMismatch != MismatchIgnore) {
		// The segment had the wrong size, so its lines may have moved, and no checksum can rule that out. Fail unless
		// the size is right again, as after a restore.
		size, err := seg.size()
		if err != nil {
			return err
		}
		if n, fits, err := seg.measure(size); err != nil || fits && n == r.segEnd-seg.Base {
			return err
		}
		if seg.Derived != nil {
			return seg.corrupt(offset, b.positions[0], 0, mismatch("lines were added or deleted, or the next segment is missing; to read the lines without their offsets, name this file"))
		}
		return seg.corrupt(offset, b.positions[0], 0, mismatch("the segment has the wrong size, so lines may have moved"))
	}
	if len(c.sums) == 0 && !seg.isPlain {
		return r.finishUnchecked(offset)
	}
	if len(c.sums) == 0 || b.verified {
		return nil
	}
	k := offset - seg.Base
	sum := c.sums[c.find(k)]
	if k+uint64(b.n) <= sum.Next {
		matches, err := seg.matchesPart(sum, k, b)
		if segment.Undecodable(err) != nil {
			// The rest of the checksum block is in a damaged compressed frame. Accept these lines, which passed the
			// checksum of their own frame.
			return nil
		}
		if err == errMisplaced {
			r.bad = badRange{set: true, records: uint64(b.n)}
			return &segment.CorruptError{Path: seg.Path(), Offset: offset, Records: uint64(b.n), Position: b.positions[0], End: b.positions[b.n], Err: err}
		}
		if matches || err != nil {
			b.verified, b.json = matches, matches && sum.JSON
			return err
		}
	}
	return segment.ErrChecksum
}

// applyMismatchPolicy handles r.block, the lines that start at the given offset, when they still do not match their
// checksum in c after the files were read again. Unless an erasure explains that, it returns an error, or raises a
// notice and lets the lines be delivered.
func (r *fileCursor) applyMismatchPolicy(c coverage, offset uint64) error {
	seg := r.lease.seg
	sum := c.sums[c.find(offset-seg.Base)]
	if early, err := r.precedesRecords(sum); early || err != nil {
		return err
	}
	if erased, err := r.finishErasure(sum, offset); erased || err != nil {
		return err
	}
	changed := &segment.CorruptError{
		Path: seg.Path(), Offset: seg.Base + sum.First, Records: sum.Next - sum.First,
		Position: sum.Start, End: sum.End, Err: segment.ErrChecksum,
	}
	switch r.onMismatch {
	case MismatchFail:
		return changed
	case MismatchSalvage:
		torn, err := r.isTorn(sum)
		if err != nil {
			return err
		}
		if !torn {
			return changed
		}
	}
	r.block.changed = true
	r.log.mismatches.Add(1)
	r.log.notify(Notice{Code: notice.ChecksumMismatch, From: changed.Offset, To: changed.Offset + changed.Records, AffectsResult: true, Err: changed})
	return nil
}

// checksumBuffers holds buffers for the part of a checksum block that is outside the requested records, and is read
// only to compute the checksum.
var checksumBuffers = sync.Pool{New: func() any { return new([blockBytes]byte) }}

// errMisplaced reports intact lines that the index lists under the wrong offsets.
var errMisplaced = mismatch("the index entries point to other lines")

// matchesPart reports whether the bytes that sum covers match it, and contain the lines of b, the first of which must
// be record k of the segment. It returns errMisplaced if the bytes match, but the lines of b are other records among
// them.
func (s *openSegment) matchesPart(sum checksum.Block, k uint64, b *block) (bool, error) {
	if matches, err := s.matchesAt(sum, sum.Start, k, b); matches || err != nil || s.Idx == nil {
		return matches, err
	}
	// An edit earlier in the file may have moved the checksum block. An index that was rebuilt after the edit has its
	// new position, so try there.
	moved, err := index.Entry(s.Idx, sum.First)
	if err != nil || moved == sum.Start {
		return false, onlyIOError(err)
	}
	return s.matchesAt(sum, moved, k, b)
}

// matchesAt reports whether the bytes at position start match sum, and contain the lines of b, the first of which must
// be record k of the segment. It takes those lines from b, so that it checks the bytes that the caller gets, and reads
// the rest.
func (s *openSegment) matchesAt(sum checksum.Block, start int64, k uint64, b *block) (bool, error) {
	from, to := b.positions[0], b.positions[b.n]
	if from < start || to-start > sum.Len() {
		return false, nil
	}
	buf := checksumBuffers.Get().(*[blockBytes]byte)
	defer checksumBuffers.Put(buf)
	crc, record := uint32(0), sum.First
	for at, end := start, start+sum.Len(); at < end; {
		p := b.lines(0)
		if at != from {
			until := end
			if at < from {
				until = from
			}
			p = buf[at%cacheLine:][:min(until-at, blockBytes-cacheLine)]
			if n, err := s.ReadUpTo(p, at); n < len(p) {
				return false, err
			}
		}
		if at < from {
			record += uint64(bytes.Count(p, newline))
		}
		crc = checksum.Update(crc, p)
		at += int64(len(p))
	}
	if crc == sum.CRC && record != k {
		return false, errMisplaced
	}
	return crc == sum.CRC, nil
}

// precedesRecords reports whether sum covers records that lie beyond the end of the records file, the end of the index
// and the durable watermark. A copy of a growing log is in that state if its checksums were copied last.
func (r *fileCursor) precedesRecords(sum checksum.Block) (bool, error) {
	seg, synced := r.lease.seg, r.files.synced.Load()
	if r.segEnd != math.MaxUint64 || synced == nil || synced.Base > seg.Base || synced.Base == seg.Base && synced.Position >= sum.End {
		return false, nil
	}
	size, err := seg.size()
	return err == nil && size < sum.End && seg.count.Load() < sum.Next, err
}

// isTorn reports whether the bytes that sum covers include a NUL, or the file ends among them in the middle of a line.
// A failing disk or an incomplete copy leaves such damage, and every line stays at its position. An editor does not
// leave such damage.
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

// changedBlock returns err as a CorruptError if it reports a checksum mismatch, and otherwise nil.
func changedBlock(err error) *segment.CorruptError {
	if e, ok := errors.AsType[*segment.CorruptError](err); ok && e.Err == segment.ErrChecksum {
		return e
	}
	return nil
}
