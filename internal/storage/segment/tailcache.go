package segment

import (
	"math"
	"sort"
	"sync/atomic"
)

const (
	// DefaultTail is the default size of the tail cache in bytes. It holds a few
	// milliseconds of appends at full speed, which covers a follower's scheduling delay.
	// It is also small enough to stay in the CPU cache.
	DefaultTail = 2 << 20

	// IdleTail is the size in bytes to which [Live.Shrink] reduces the tail cache. The lines that stay let the writer
	// restore its latest records if an editor overwrites the file.
	IdleTail = 64 << 10

	// cacheSlots is the maximum number of chunks.
	cacheSlots = 16

	// chunkBytes is the number of bytes of lines that a full-size chunk holds. The first chunks are smaller,
	// so a log with few appends uses little memory.
	chunkBytes      = 256 << 10
	firstChunkBytes = 4 << 10

	// lineBytes is the average line length that is assumed when a chunk's table of line ends is allocated.
	// With shorter lines, that table fills up before the chunk's bytes do.
	lineBytes = 16
)

// tailCache is a ring of chunks that holds the most recent lines, so that followers in this process read no files. It
// holds only lines that can no longer be rolled back. A line larger than its memory limit is not cached.
//
// The writer gets a chunk from the room method, encodes a batch directly into it, and then calls add to make the lines
// visible. Caching therefore needs no copy.
type tailCache struct {
	bound  int64         // memory limit in bytes
	newest atomic.Uint64 // number of the newest chunk, or 0 if there is none
	oldest atomic.Uint64 // lower bound of the cached offsets
	memory atomic.Int64
	slots  [cacheSlots]atomic.Pointer[chunk] // indexed by chunk number modulo cacheSlots

	// Only the writer uses these fields.
	open        *chunk // the chunk that receives the next lines; it has no number until it is published
	oldestChunk uint64 // number of the oldest chunk
	size        int64  // size of the last chunk allocated
	unwritten   []run  // the cached lines that are not in the records file yet
	// waiting is the total size of the lines in unwritten, in bytes.
	waiting int
}

func (r *tailCache) init(bound int64) {
	r.bound, r.oldestChunk = bound, 1
	r.oldest.Store(math.MaxUint64)
}

// room returns a chunk with free space for the given bytes and lines. It returns nil if that would exceed the memory
// limit or evict lines that are not in the records file yet.
func (r *tailCache) room(size int64, lines int) *chunk {
	if r.open != nil && r.open.fits(size, lines) {
		return r.open
	}
	bytes := max(size, min(max(2*r.size, firstChunkBytes), chunkBytes, r.bound/8))
	ends := max(bytes/lineBytes, int64(lines))
	if bytes > math.MaxUint32 || bytes+4*ends > r.bound {
		return nil
	}
	r.seal()
	c, ok := r.space(bytes, ends)
	if !ok {
		return nil
	}
	if c == nil {
		c = &chunk{bytes: make([]byte, bytes), ends: make([]uint32, ends)}
		r.size = min(bytes, chunkBytes)
	}
	r.memory.Add(c.memory())
	r.open = c
	return c
}

// space evicts old chunks until there is room for a new one with the given numbers of bytes and line ends. ok is false
// if it cannot evict enough. c is an evicted chunk that can be reused, or nil.
func (r *tailCache) space(bytes, ends int64) (c *chunk, ok bool) {
	for r.memory.Load()+bytes+4*ends > r.bound || r.newest.Load()+1-r.oldestChunk == cacheSlots {
		c := r.slots[r.oldestChunk%cacheSlots].Load()
		if r.oldestChunk > r.newest.Load() || len(r.unwritten) > 0 && r.unwritten[0].c == c {
			return nil, false
		}
		free := r.evict(c)
		has := int64(len(c.bytes))
		if free && has >= bytes && has <= 2*bytes && int64(len(c.ends)) >= ends {
			c.used = 0
			c.lines.Store(0)
			return c, true
		}
	}
	return nil, true
}

// evict removes the oldest chunk, c. free is true if no reader is using (has pinned) it.
func (r *tailCache) evict(c *chunk) (free bool) {
	r.oldestChunk++
	oldest := uint64(math.MaxUint64)
	if r.oldestChunk <= r.newest.Load() {
		oldest = r.slots[r.oldestChunk%cacheSlots].Load().first
	}
	r.oldest.Store(oldest)
	r.memory.Add(-c.memory())
	// A reader raises pins and then loads number, so number must be cleared before pins is loaded.
	// An atomic Store would suffice under Go's memory model, but QEMU 7.2 lets an atomic load pass an earlier atomic
	// store. A pinned chunk is then reused, and TestRingConcurrent panics. Swap keeps the order under QEMU too.
	c.number.Swap(0)
	return c.pins.Load() == 0
}

// clear evicts all chunks and releases their memory. All lines must be in the records file.
func (r *tailCache) clear() {
	r.seal()
	for r.oldestChunk <= r.newest.Load() {
		r.evict(r.slots[r.oldestChunk%cacheSlots].Load())
	}
	for i := range r.slots {
		r.slots[i].Store(nil)
	}
	r.size, r.unwritten = 0, nil
}

// add makes lines visible to readers. They start at offset first, in the segment that begins at offset base. ends holds
// the position after each of them in that segment. The lines are copied unless they were encoded directly in the chunk
// that [tailCache.room] returned.
func (r *tailCache) add(base, first uint64, ends []int64, lines []byte) {
	start := ends[len(ends)-1] - int64(len(lines))
	r.follow(base, first, start)
	if r.open == nil || !r.open.encoded(lines) {
		k := r.reserveSuffix(ends, start)
		if k == len(ends) {
			return
		}
		if k > 0 {
			lines = lines[ends[k-1]-start:]
			first, start, ends = first+uint64(k), ends[k-1], ends[k:]
		}
		copy(r.open.bytes[r.open.used:], lines)
	}
	c := r.open
	if c.number.Load() == 0 {
		c.base, c.first, c.at = base, first, start
	}
	c.add(ends)
	r.publish(c)
}

// follow prepares the cache for lines that start at offset first and at position, in the segment that begins at offset
// base. Unless they directly follow the lines of r.open, the chunk that is being filled, it closes that chunk. That
// happens after a roll, and after lines that were not cached.
func (r *tailCache) follow(base, first uint64, position int64) {
	if r.open != nil && !r.open.joins(base, first, position) {
		r.seal()
	}
}

// seal stops adding lines to r.open, the chunk that is being filled, and discards that chunk if it is empty.
func (r *tailCache) seal() {
	if r.open != nil && r.open.number.Load() == 0 {
		r.memory.Add(-r.open.memory())
	}
	r.open = nil
}

// reserveSuffix reserves space in the cache for the last lines of a batch, and returns the index of the first of them.
// The batch begins at position start, and ends holds the position after each line. It tries the whole batch, then as
// many lines as one chunk holds, then only the last line. It returns len(ends) if none fits.
func (r *tailCache) reserveSuffix(ends []int64, start int64) (k int) {
	n := len(ends)
	end := ends[n-1]
	if r.room(end-start, n) != nil {
		return 0
	}
	r.seal()
	most := min(chunkBytes, r.bound/8)
	k = sort.Search(n, func(i int) bool { return end-ends[i] <= most && int64(n-i-1) <= most/lineBytes }) + 1
	for _, k := range []int{k, n - 1} {
		if k > 0 && k < n && r.room(end-ends[k-1], n-k) != nil {
			return k
		}
	}
	return n
}

// publish makes c, which has lines, visible to readers as the newest chunk. It does nothing if c is visible already.
func (r *tailCache) publish(c *chunk) {
	if c.number.Load() != 0 {
		return
	}
	number := r.newest.Load() + 1
	c.number.Store(number)
	r.slots[number%cacheSlots].Store(c)
	r.newest.Store(number)
	if number == r.oldestChunk {
		r.oldest.Store(c.first)
	}
}

// hold returns the chunk that contains offset, or nil. It pins the chunk, which keeps the writer from reusing its memory.
func (r *tailCache) hold(offset uint64) *chunk {
	if offset < r.oldest.Load() {
		return nil
	}
	for number := r.newest.Load(); number > 0; number-- {
		c := r.slots[number%cacheSlots].Load()
		if c == nil || !c.pin(number) {
			return nil // this chunk and all older ones were evicted
		}
		if offset >= c.first && offset-c.first < uint64(c.lines.Load()) {
			return c
		}
		before := offset < c.first
		c.pins.Add(-1)
		if !before {
			return nil
		}
	}
	return nil
}
