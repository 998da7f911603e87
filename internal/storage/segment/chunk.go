package segment

import (
	"sort"
	"sync/atomic"
)

// chunk holds consecutive lines of one segment in the tail cache, which keeps the newest records in memory. The writer
// only appends to it, so readers need no lock. After eviction its memory is reused unless a reader still uses (pins)
// it.
type chunk struct {
	number atomic.Uint64 // the sequence number in the cache; 0 before the chunk is published and after it is evicted
	pins   atomic.Int64  // number of readers
	lines  atomic.Int64  // number of readable lines

	// The writer sets these fields before it publishes the chunk.
	base  uint64 // the first offset of the lines' segment
	first uint64 // offset of its first line
	at    int64  // position of its first line

	bytes []byte   // the whole buffer
	ends  []uint32 // position after each line, relative to at
	used  int      // the number of bytes in use; only the writer accesses it
}

// memory returns the size of the chunk's buffers in bytes.
func (c *chunk) memory() int64 { return int64(len(c.bytes)) + 4*int64(len(c.ends)) }

// fits reports whether the chunk has space for size more bytes in that many lines.
func (c *chunk) fits(size int64, lines int) bool {
	return int64(len(c.bytes)-c.used) >= size && int64(len(c.ends))-c.lines.Load() >= int64(lines)
}

// joins reports whether a new line directly follows the chunk's last line, or the chunk is empty. The parameters
// describe the new line: base is the first offset of its segment, first is its own offset, and position is where it
// starts.
func (c *chunk) joins(base, first uint64, position int64) bool {
	n := c.lines.Load()
	return n == 0 || c.base == base && c.first+uint64(n) == first && c.at+int64(c.used) == position
}

// encoded reports whether lines was built directly in the chunk's free space, so that it need not be copied there.
func (c *chunk) encoded(lines []byte) bool {
	return c.used < len(c.bytes) && &lines[0] == &c.bytes[c.used]
}

// add lets readers see the lines that were just placed in the chunk's free space. ends holds the position after each
// line. The positions are stored before the new line count, so a reader that sees the count also sees them.
func (c *chunk) add(ends []int64) {
	n := c.lines.Load()
	for i, end := range ends {
		c.ends[int(n)+i] = uint32(end - c.at)
	}
	c.used = int(ends[len(ends)-1] - c.at)
	c.lines.Store(n + int64(len(ends)))
}

// pin keeps the chunk's memory from being reused. It reports false if the chunk no longer has the given number, because
// it was evicted. pin increments pins and then loads number, while eviction clears number and then loads pins, so at
// least one of them notices the other.
func (c *chunk) pin(number uint64) bool {
	c.pins.Add(1)
	if c.number.Load() == number {
		return true
	}
	c.pins.Add(-1)
	return false
}

// Held gives access to consecutive lines in the in-memory cache of the newest records. Release it soon, because their
// memory cannot be reused until then.
type Held struct {
	c     *chunk
	lines uint64
}

// Release allows the memory of the lines to be reused.
func (h Held) Release() { h.c.pins.Add(-1) }

// Base returns the base offset of the lines' segment.
func (h Held) Base() uint64 { return h.c.base }

// Next returns the offset after the held lines.
func (h Held) Next() uint64 { return h.c.first + h.lines }

// position returns the start of line k, relative to the start of the chunk.
func (h Held) position(k uint64) int64 {
	if k == 0 {
		return 0
	}
	return int64(h.c.ends[k-1])
}

// Size returns the number of bytes in the lines [from, to).
func (h Held) Size(from, to uint64) int {
	return int(h.position(to-h.c.first) - h.position(from-h.c.first))
}

// Position returns the position of a record in its segment.
func (h Held) Position(offset uint64) int64 { return h.c.at + h.position(offset-h.c.first) }

// Line returns a record without its newline. It is valid until Release.
func (h Held) Line(offset uint64) []byte {
	k := offset - h.c.first
	start, end := h.position(k), h.position(k+1)-1
	return h.c.bytes[start:end:end]
}

// Longer reports whether the record with that offset has more than limit bytes.
func (h Held) Longer(offset uint64, limit int64) bool {
	return int64(h.Size(offset, offset+1)-1) > limit
}

// RangeEnd returns the largest to ≤ limit such that the lines [from, to) fit in the given number
// of bytes. The range has at least one line.
func (h Held) RangeEnd(from, limit uint64, bytes int) (to uint64) {
	limit = min(limit, h.Next())
	n := sort.Search(int(limit-from), func(i int) bool { return h.Size(from, from+uint64(i)+1) > bytes })
	return from + uint64(max(n, 1))
}

// RangeStart returns the smallest from such that the lines [from, to) fit in the given number of
// bytes. The range has at least one line.
func (h Held) RangeStart(to uint64, bytes int) (from uint64) {
	n := sort.Search(int(to-h.c.first), func(i int) bool { return h.Size(to-uint64(i)-1, to) > bytes })
	return to - uint64(max(n, 1))
}

// Copy fills dst with the lines that start at offset from, and positions with their
// boundaries. positions has one more element than there are lines.
func (h Held) Copy(dst []byte, positions []int64, from uint64) {
	k := from - h.c.first
	copy(dst, h.c.bytes[h.position(k):])
	for i := range positions {
		positions[i] = h.c.at + h.position(k+uint64(i))
	}
}
