package reader

import (
	"sort"

	"example.com/jlq/internal/storage/checksum"
)

// This file has the normal way to load a block for a scan through an index. Each function makes a
// single attempt. retry.go repeats a load that fails.

// loadBlock loads up to n records of the current segment, from offset r.next on. It loads nothing
// if the writer was publishing their index entries at that moment.
func (r *fileCursor) loadBlock(n uint64) error {
	k := r.next - r.lease.seg.Base

	// 1. Look up the checksums. They come first, because the block should end where the range of one checksum does.
	c, err := r.coverageAt(k)
	if err != nil {
		return err
	}

	// 2. Read the index entries, and cut them to one block.
	most, size := r.blockSizeAt(c, k)
	positions, err := r.entriesAhead(k, min(n, most))
	if len(positions) < 2 {
		return err
	}
	positions, c = cutAhead(positions, c, k, size)

	// 3. Read the lines, together with the byte before them. This also verifies the checksums whose whole range is read.
	r.decodeAhead(positions)
	if err := r.readLines(positions, c); err != nil {
		return err
	}

	// 4. Check the newlines. If step 3 has verified the lines, it is enough to check that each ends in one.
	if err := r.checkLines(); err != nil {
		return err
	}

	// 5. If step 3 has not verified the lines, compare the one checksum whose range contains them.
	return r.compareChecksum(c, r.next)
}

// loadBlockBack loads up to n records of the current segment that end before offset r.next. It reads their checksums,
// index entries and lines, and checks the lines against the index entries and the checksums.
func (r *fileCursor) loadBlockBack(n uint64) error {
	k := r.next - r.lease.seg.Base
	c, err := r.coverageAt(k - 1)
	if err != nil {
		return err
	}
	most, size := r.blockSizeAt(c, k-1)
	positions, err := r.entriesBehind(k, min(n, most))
	if len(positions) < 2 {
		return err
	}
	positions, c = cutBehind(positions, c, k, size)
	if err := r.readLinesBack(positions, c); err != nil {
		return err
	}
	if !r.block.valid() {
		return r.mismatchAt(r.next-1, r.block.n-1)
	}
	if err := r.withinLimitBack(); err != nil {
		return err
	}
	return r.compareChecksum(c, r.next-uint64(r.block.n))
}

// nextBlock finds the segment that holds offset r.next, and loads a block from there.
func (r *partitionCursor) nextBlock() error {
	n, err := r.findSegment()
	if n == 0 || err != nil {
		return err
	}
	return r.loadBlock(n)
}

// blockSize returns how many index entries and how many bytes to read at once.
func (r *fileCursor) blockSize() (entries uint64, size int64) {
	if r.purpose.waitsAtEnd || r.log.opts.smallBlocks {
		return followEntries, followBytes
	}
	return blockEntries, blockBytes
}

// blockSizeAt returns how many index entries and bytes to read at once for record k of the segment. It raises the
// results of blockSize to cover the run of records that share the checksum of record k, which it looks up in c. A
// smaller read would save nothing, because verifying the checksum reads all of those records.
func (r *fileCursor) blockSizeAt(c coverage, k uint64) (entries uint64, size int64) {
	entries, size = r.blockSize()
	if len(c.sums) == 0 {
		return entries, size
	}
	sum := c.sums[c.find(k)]
	return max(entries, min(sum.Next-sum.First, checksum.BlockBytes)), max(size, min(sum.Len(), blockBytes))
}

// cutAhead takes positions, the boundaries of the records from number k on, and keeps the first records that fit in
// size bytes, but at least one. If possible it cuts where the range of a checksum ends. It also narrows c, the
// checksums, to the records that remain.
func cutAhead(positions []int64, c coverage, k uint64, size int64) ([]int64, coverage) {
	n := len(positions) - 1
	if positions[n]-positions[0] > size {
		n = max(1, sort.Search(n, func(i int) bool { return positions[i+1]-positions[0] > size }))
	}
	to := k + uint64(n)
	c = c.ahead(k, to)
	return positions[:min(to, c.to)-k+1], c
}

// cutBehind takes positions, the boundaries of the records before number k, and keeps the last records that fit in size
// bytes, but at least one. If possible it cuts where the range of a checksum begins. It also narrows c, the checksums,
// to the records that remain.
func cutBehind(positions []int64, c coverage, k uint64, size int64) ([]int64, coverage) {
	n := len(positions) - 1
	first := min(n-1, sort.Search(n, func(i int) bool { return positions[n]-positions[i] <= size }))
	from := k - uint64(n-first)
	c = c.behind(from, k)
	return positions[first:][max(from, c.from)-from:], c
}
