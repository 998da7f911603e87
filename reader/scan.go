package reader

import (
	"bytes"
	"sort"

	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/rare"
	"example.com/jlq/internal/storage/checksum"
)

// This file loads a block for a scan through an index, and validates it. Each function makes a single attempt.
// retry.go repeats a load that fails.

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

// block is a run of whole lines that was read at once. Line i is the bytes from positions[i] up
// to positions[i+1], the last of which is its newline.
type block struct {
	n         int     // the number of lines; 0 if there is no block
	positions []int64 // n+1 positions, increasing
	buf       []byte  // the bytes of the file from position at on
	// at is the position of buf[0]. For lines that were read from a file, buf begins before the first line, unless that
	// line starts the file.
	at           int64
	noNUL        bool // a line with a NUL byte does not pass validation
	unterminated bool // the last line has no newline, so its end position is one past the bytes

	// The remaining fields hold the results of checks.
	verified bool // the lines match their checksums
	json     bool // they also passed strict JSON validation when they were written
	changed  bool // the lines do not match their checksum
	nulFree  bool // the lines are known to have no NUL byte
}

// data returns line i without its newline.
func (b *block) data(i int) []byte {
	start, end := b.positions[i]-b.at, b.positions[i+1]-1-b.at
	return b.buf[start:end:end]
}

// lines returns the lines from number i on, with their newlines, as they are stored.
func (b *block) lines(i int) []byte {
	end := b.positions[b.n] - b.at
	if b.unterminated {
		end--
	}
	return b.buf[b.positions[i]-b.at : end]
}

// hasMisencoded reports whether a line of the block, or the line before it, is misencoded. That line matters because the
// padding of its newline can start the block. The search runs only if a line ends in a NUL byte, as misencoded ones do.
func (b *block) hasMisencoded() bool {
	if b.nulFree {
		return false
	}
	for _, end := range b.positions[:b.n+1] {
		if last := end - b.at - 2; last >= 0 && b.buf[last] == 0 {
			return charset.HasMisencoded(b.buf)
		}
	}
	return false
}

// valid reports whether the bytes match the positions: there is a newline before the first
// line and at the end of each, and nowhere else.
func (b *block) valid() bool {
	if !b.startsLine(0) {
		return false
	}
	size := int64(len(b.buf))
	prev := b.positions[0] - b.at
	for _, next := range b.positions[1 : b.n+1] {
		end := next - b.at
		if end <= prev || end > size || b.buf[end-1] != '\n' {
			return false
		}
		prev = end
	}
	body := b.buf[b.positions[0]-b.at : prev]
	// The count finds stray newlines and NUL bytes. It is not needed if b.json is set: the lines then match their
	// checksums, which also determine the number of lines, and they were valid JSON when written.
	if b.json {
		b.nulFree = true
		return true
	}
	lines, hasNUL := rare.CountLines(body)
	b.nulFree = !hasNUL
	return lines == b.n && (b.nulFree || !b.noNUL)
}

// startsLine reports whether line i starts the file or follows a newline. If b.noNUL is set, it may also
// follow a NUL byte, because a crash that zeroed the previous record may have zeroed its newline too.
func (b *block) startsLine(i int) bool {
	before := b.positions[i] - 1 - b.at
	if before < 0 {
		return b.positions[i] == 0
	}
	return before < int64(len(b.buf)) && (b.buf[before] == '\n' || b.noNUL && b.buf[before] == 0)
}

// defect returns why the bytes at the positions of line i are not exactly one whole line, or "" if they are. A NUL byte
// is a defect too if b.noNUL is set.
func (b *block) defect(i int) string {
	start, end := b.positions[i]-b.at, b.positions[i+1]-b.at
	switch {
	case b.positions[i] < b.at || end <= start:
		return "the record's index entries do not increase"
	case end > int64(len(b.buf)):
		return "the record extends past the end of the file"
	case !b.startsLine(i):
		return "no newline before the record"
	case b.buf[end-1] != '\n':
		return "no newline at the end of the record"
	case bytes.IndexByte(b.buf[start:end-1], '\n') >= 0:
		return "the record contains a newline"
	case b.noNUL && bytes.IndexByte(b.buf[start:end], 0) >= 0:
		return "the record contains a NUL byte"
	}
	return ""
}

// validPrefix returns the number of leading lines in which b.defect finds nothing wrong.
func (b *block) validPrefix() int {
	for i := range b.n {
		if b.defect(i) != "" {
			return i
		}
	}
	return b.n
}

// validSuffix returns the number of the first line after the last invalid one, or 0 if all are valid.
func (b *block) validSuffix() int {
	for i := b.n - 1; i >= 0; i-- {
		if b.defect(i) != "" {
			return i + 1
		}
	}
	return 0
}

// salvage narrows an invalid block to its lines [from, to). The lines no longer count as verified, even if their
// checksums matched, because a faulty index may put intact lines at the wrong offsets.
func (b *block) salvage(from, to int) {
	b.positions = b.positions[from:]
	b.n = to - from
	b.verified, b.json = false, false
}

var newline = []byte{'\n'}
