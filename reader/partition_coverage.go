package reader

import (
	"errors"
	"fmt"
	"math"
	"sort"
	"sync"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
)

// This file finds the checksums for a read.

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
// offsets would otherwise evict each other's page for every block.
func (r *fileCursor) cachedCoverage(k uint64) coverage {
	if page := r.lease.seg.checksums.Load(); page != nil {
		if c := coverageIn(*page, k); len(c.sums) > 0 {
			r.checksums = *page
			return c
		}
	}
	return coverageIn(r.checksums, k)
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
	scans := !r.purpose.pointRead && !r.log.opts.smallBlocks
	if scans && f.Len() > blockBytes/checksum.BlockBytes && openFiles.hasSpare() {
		return page, false, errors.Join(err, seg.kept.set(f))
	}
	absent = f.Len() == 0
	err = errors.Join(err, f.Close())
	return page, absent && err == nil, err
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
