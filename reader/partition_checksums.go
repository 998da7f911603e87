package reader

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"sort"
	"sync"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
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

// coverage is the checksums of the records [from, to), which are numbered from the start of their segment.
type coverage struct {
	from, to uint64
	sums     checksum.Blocks // adjacent checksum blocks; empty if the records have no checksum
	unknown  bool            // the checksums were not read
}

// unchecked stands in for the checksums of all records in a read that compares none.
var unchecked = coverage{to: math.MaxUint64, unknown: true}

// gap is a run of records that had no checksum when a cursor last looked.
type gap struct {
	coverage
	seen time.Time // when it looked

	// endless means that no later record had a checksum either, in the version of the checksum file that file describes.
	endless bool
	file    vfs.Stamp
}

// coverageAt returns the checksums around record k of the current segment, from a cache if possible.
func (r *fileCursor) coverageAt(k uint64) (coverage, error) {
	if r.onMismatch == MismatchIgnore {
		return unchecked, nil
	}
	// A cached checksum may be outdated. That is harmless, because a mismatch is reported only after the checksum file
	// has been read again.
	if c := r.cachedCoverage(k); len(c.sums) > 0 {
		return c, nil
	}
	if gap := &r.uncovered; gap.from <= k && k < gap.to && time.Since(gap.seen) < recheckAfter {
		return gap.coverage, nil
	}
	// A writer saves checksums at intervals, so a follower at the end of the log opens the file only if it has changed.
	file, stamped := vfs.Stamp{}, false
	if gap := &r.uncovered; r.purpose.waitsAtEnd && gap.from <= k && time.Since(gap.seen) < recheckAfter {
		now, err := vfs.StampFile(r.log.opts.FS, r.lease.seg.Checksums())
		file, stamped = now, err == nil // The read below reports any error.
		if stamped && gap.endless && file == gap.file {
			return coverage{from: gap.from, to: math.MaxUint64}, nil
		}
	}
	many := r.purpose.expectsMore && !r.log.opts.smallBlocks && r.limit-r.next >= blockEntries
	page, absent, err := r.readPage(k, many)
	if absent {
		page, err = r.lease.seg.kept.page(k)
	}
	c, err := r.cachePage(k, page, err)
	if !c.unknown && c.to == math.MaxUint64 {
		r.uncovered.endless, r.uncovered.file = stamped, file
	}
	return c, err
}

// rereadCoverage returns only the checksum of record k of the current segment, as the file has it now.
func (r *fileCursor) rereadCoverage(k uint64) (coverage, error) {
	if r.onMismatch == MismatchIgnore {
		return unchecked, nil
	}
	cached := r.cachedCoverage(k)
	page, absent, err := r.readPage(k, false)
	if absent && r.trimmed() {
		page, err = r.lease.seg.kept.page(k)
	}
	unavailable := err != nil && !vfs.Exhausted(err) || err == nil && len(page) == 0 && r.trimmed()
	if unavailable && len(cached.sums) > 0 {
		page, err = cached.sums, nil // The file is unreadable or trimmed, so the cached checksum is the best there is.
	}
	c, err := r.cachePage(k, page, err)
	if len(c.sums) > 0 {
		c = c.only(c.find(k), c.find(k))
	}
	return c, err
}

// cachedCoverage returns the checksums around record k of the current segment that are in memory, if any. The segment
// has the page that any cursor read last. Each cursor also keeps the page that it uses, because readers at different
// offsets would otherwise evict each other's page for every block. Random Gets may have loaded all checksums.
func (r *fileCursor) cachedCoverage(k uint64) coverage {
	if c := coverageIn(r.verifiedRecords().allChecksums(), k); len(c.sums) > 0 {
		return c
	}
	if page := r.lease.seg.checksums.Load(); page != nil {
		if c := coverageIn(*page, k); len(c.sums) > 0 {
			r.checksums = *page
			return c
		}
	}
	return coverageIn(r.checksums, k)
}

// readPage reads the checksums around record k of the current segment, and more of them if many is
// set. It opens the file each time, because a repair replaces it. absent reports that the file is
// missing or empty.
func (r *fileCursor) readPage(k uint64, many bool) (page checksum.Blocks, absent bool, err error) {
	seg := r.lease.seg
	f, err := checksum.Open(r.log.opts.FS, seg.Checksums())
	if vfs.Exhausted(err) {
		openFiles.evictIdle()
		f, err = checksum.Open(r.log.opts.FS, seg.Checksums())
	}
	if err != nil {
		return nil, false, err
	}
	page, err = f.Page(k, many)
	if f.Garbled && err == nil {
		page, err = f.Page(k, many) // An erasure may have been overwriting the entry.
	}
	if f.Garbled && len(coverageIn(page, k).sums) == 0 {
		r.log.notify(Notice{Code: notice.ChecksumsUnreadable, Err: fmt.Errorf("%s: the file is damaged; reading some records without their checksums", seg.Checksums())})
	}
	// A reader that only moves forward, as at the end of a growing log, needs each page once.
	if last := seg.checksums.Load(); err == nil && last != nil && len(*last) > 0 && k < (*last)[0].First {
		r.verifiedRecords().countJump(f)
	}
	scans := !r.purpose.pointRead && !r.log.opts.smallBlocks
	if scans && f.Len() > blockBytes/checksum.BlockBytes && openFiles.hasSpare() {
		return page, false, errors.Join(err, seg.kept.set(f))
	}
	absent = f.Len() == 0
	err = errors.Join(err, f.Close())
	return page, absent && err == nil, err
}

// cachePage caches page, a run of checksums that was just read from the checksum file, and returns those around record
// k. err is the error of that read. It causes only a notice, and the records are then read without checksums, unless it
// reports a lack of file descriptors.
func (r *fileCursor) cachePage(k uint64, page checksum.Blocks, err error) (coverage, error) {
	seg := r.lease.seg
	if vfs.Exhausted(err) {
		return unchecked, err
	}
	if err != nil {
		r.log.notify(Notice{Code: notice.ChecksumsUnreadable, Err: fmt.Errorf("%s: cannot read the checksums; reading without them: %w", seg.Path(), err)})
		return unchecked, nil
	}
	seg.checksums.Store(&page)
	r.checksums = page
	c := coverageIn(page, k)
	if len(c.sums) == 0 {
		// Remember that these records have no checksum, but only up to the end of the index: later appends may have one.
		r.uncovered = gap{coverage: coverage{from: c.from, to: min(c.to, r.indexed)}, seen: time.Now()}
	}
	return c, nil
}

// trimmed reports whether a trim is known to have removed the current segment.
func (r *fileCursor) trimmed() bool { return r.lease.seg.Base < r.files.layout.Load().start }

// coverageIn returns the adjacent checksums around record k in page. If k has none, it returns the
// range of its neighbors that have none either.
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
	const reach = 8 // This is more checksums than one read usually covers.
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

// only returns c narrowed to the checksums c.sums[first] through c.sums[last], and to the records that they cover.
func (c coverage) only(first, last int) coverage {
	return coverage{from: c.sums[first].First, to: c.sums[last].Next, sums: c.sums[first : last+1]}
}

// ahead narrows the checksums c for a forward read of at most the records [from, to). The result has the whole checksum
// blocks in that range. If there are none, or the range starts inside a block, it has only the block that holds the
// first record.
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

// behind narrows the checksums c for a backward read of at most the records [from, to). The result has the whole
// checksum blocks in that range. If there are none, or the range ends inside a block, it has only the block that holds
// record to-1.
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

// keptChecksums is the checksum file that a scan of a segment read last. It stays open so that the scan can still
// compare checksums after a trim has deleted the segment's files.
type keptChecksums struct {
	mu     sync.Mutex
	file   *checksum.File // nil if there is none
	closed bool           // the segment was closed, so no file is kept any more
}

// set keeps f open, and closes the previous file. After a call with a nil f, no file is kept any more: later calls
// close their f at once.
func (c *keptChecksums) set(f *checksum.File) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.closed = f == nil
		c.file, f = f, c.file
	}
	if f == nil {
		return nil
	}
	return f.Close()
}

// page returns the checksums around record k from the checksum file that c keeps open, or nil if c has no file.
func (c *keptChecksums) page(k uint64) (checksum.Blocks, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.file == nil {
		return nil, nil
	}
	if err := c.file.Refresh(); err != nil {
		return nil, err
	}
	return c.file.Page(k, false)
}
