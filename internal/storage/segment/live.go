package segment

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
)

// Live is the state that a writer shares with readers in its process: the high watermark (the offset after the last
// readable record), a cache of the latest lines, the positions that are not in the index yet, and the readers that wait
// for new records. It is safe for concurrent use, but only the writer may call the methods that change it.
//
// Records that are cached or in the index file are read without a lock. Any other record is at most 2 ms old, and its
// position is read under tail.mu.
type Live struct {
	base      atomic.Uint64 // the first offset of the active segment; only grows, and is written under tail.mu
	next      atomic.Uint64
	published atomic.Uint64
	written   atomic.Uint64
	tailCache tailCache
	tail      tail
	wake      waitList
	onPublish func(from, to int64) // may be nil
}

// tail holds the positions of the records that are not in the index file yet.
type tail struct {
	mu    sync.Mutex
	first uint64 // offset of the record at positions[0]
	// positions holds the start of each of those records, and the end of the last.
	positions []int64
}

// NewLive returns a Live in which all records before next are in the index file. The active segment has the given base,
// and its records end at position end.
func NewLive(base, next uint64, end int64) *Live {
	l := &Live{}
	l.base.Store(base)
	l.next.Store(next)
	l.published.Store(next)
	l.tail.first = next
	l.written.Store(next)
	l.tail.positions = []int64{end}
	l.tailCache.init(DefaultTail)
	return l
}

// Base returns the base offset of the active segment. It only grows, so if it is the same
// before and after calls of Next and Published, their results refer to that segment.
func (l *Live) Base() uint64 { return l.base.Load() }

// SetCacheSize sets the memory limit of the cache of recent lines. Call it before the first append.
func (l *Live) SetCacheSize(bytes int) { l.tailCache.init(int64(bytes)) }

// OnPublish makes the writer call f with the byte range of the records that it has added to the index file of the active
// segment. f must not block. Call OnPublish before the first append.
func (l *Live) OnPublish(f func(from, to int64)) { l.onPublish = f }

// Next returns the offset after the last record that readers in this process may read.
func (l *Live) Next() uint64 { return l.next.Load() }

// Published returns the offset after the last record in the index file.
func (l *Live) Published() uint64 { return l.published.Load() }

// Positions copies the boundaries of records that are not in the index file yet: dst[0] is the start of record from,
// and dst[n-1] the end of record from+n-2. n is 1 if from equals [Live.Next]. ok is false if record from is already in
// the index file, which the caller must then read.
func (l *Live) Positions(from uint64, dst []int64) (n int, ok bool) {
	l.tail.mu.Lock()
	defer l.tail.mu.Unlock()
	if from < l.tail.first || from-l.tail.first >= uint64(len(l.tail.positions)) {
		return 0, false
	}
	return copy(dst, l.tail.positions[from-l.tail.first:]), true
}

// Written returns the offset after the last record in the records file. Later records are only in memory.
func (l *Live) Written() uint64 { return l.written.Load() }

// Hold keeps the cached lines around offset in memory until h is released. ok is false if that record is not cached.
// The lines may briefly extend past [Live.Next].
func (l *Live) Hold(offset uint64) (h Held, ok bool) {
	c := l.tailCache.hold(offset)
	if c == nil {
		return Held{}, false
	}
	return Held{c, uint64(c.lines.Load())}, true
}

// recent returns a copy of the last lines of the active segment, as far back as the in-memory cache holds them without
// a gap.
func (l *Live) recent() []byte {
	var parts [][]byte
	for next := l.Next(); next > l.Base(); {
		h, ok := l.Hold(next - 1)
		if !ok {
			break
		}
		defer h.Release()
		parts, next = append(parts, h.c.bytes[:h.Size(h.c.first, next)]), h.c.first
	}
	slices.Reverse(parts)
	return slices.Concat(parts...)
}

// Shrink reduces the cache of recent lines to its newest lines that fit in [IdleTail] bytes. Later appends let the cache
// grow again. All records must already be in the index file, where readers find the others.
func (l *Live) Shrink() {
	r := &l.tailCache
	if r.memory.Load() <= IdleTail {
		return
	}
	lines := l.recent()
	r.clear()
	var ends []int64
	start := len(lines)
	for start > 0 {
		previous := bytes.LastIndexByte(lines[:start-1], '\n') + 1
		if len(lines)-previous+4*(len(ends)+1) > IdleTail {
			break
		}
		ends = append(ends, l.end()-int64(len(lines)-start))
		start = previous
	}
	if len(ends) == 0 {
		return
	}
	slices.Reverse(ends)
	// The chunk has no spare room, which would take the place of lines.
	r.open = &chunk{bytes: make([]byte, len(lines)-start), ends: make([]uint32, len(ends))}
	r.memory.Add(r.open.memory())
	r.add(l.Base(), l.Next()-uint64(len(ends)), ends, lines[start:])
}

// ReleaseBuffer releases the memory that held the positions of earlier batches.
func (l *Live) ReleaseBuffer() {
	l.tail.mu.Lock()
	defer l.tail.mu.Unlock()
	l.tail.positions = slices.Clone(l.tail.positions)
}

// Tail returns the memory use and the limit of the cache of recent lines.
func (l *Live) Tail() (bytes, most int64) { return l.tailCache.memory.Load(), l.tailCache.bound }

// Room returns an empty slice of the cache of recent lines, with capacity for the given number of lines and size bytes
// in total. Lines that are encoded there are cached without a copy. It returns nil if they are too large, or would
// evict lines that are not in the records file yet.
func (l *Live) Room(size int64, lines int) []byte {
	l.tailCache.follow(l.base.Load(), l.next.Load(), l.end())
	c := l.tailCache.room(size, lines)
	if c == nil {
		return nil
	}
	return c.bytes[c.used : c.used : c.used+int(size)]
}

// Extend makes written records visible in this process. ends holds the position after each of
// the lines.
func (l *Live) Extend(ends []int64, lines []byte) {
	l.extend(ends, lines)
	next := l.next.Load() + uint64(len(ends))
	l.written.Store(next)
	l.advance(next)
}

// Buffer makes records visible in this process before they are written to the file. ends holds the position after each.
// lines must be in the slice that Room returned.
func (l *Live) Buffer(ends []int64, lines []byte) {
	c := l.tailCache.open
	from := c.used
	l.extend(ends, lines)
	l.tailCache.buffer(c, from)
	l.advance(l.next.Load() + uint64(len(ends)))
}

// extend stores the positions of new lines, and then adds the lines to the tail cache. The caller advances l.next
// afterwards. Because of this order, a reader that sees a new line can also find its position.
func (l *Live) extend(ends []int64, lines []byte) {
	l.tail.mu.Lock()
	l.tail.positions = append(l.tail.positions, ends...)
	l.tail.mu.Unlock()
	if len(ends) == 0 {
		return
	}
	l.tailCache.add(l.base.Load(), l.next.Load(), ends, lines)
}

func (l *Live) advance(next uint64) {
	l.next.Store(next)
	if l.wake.waiting.Load() > 0 {
		l.wake.wakeAll(false)
	}
}

// end returns the position of the next record.
func (l *Live) end() int64 { return l.tail.positions[len(l.tail.positions)-1] }

// Buffered returns the next lines that exist only in memory and must be written to the records file, or nil if there are
// none. The bytes stay valid until Flushed.
func (l *Live) Buffered() []byte { return l.tailCache.next() }

// Unwritten returns the number of bytes that are in memory and not yet in the records file.
func (l *Live) Unwritten() int { return l.tailCache.waiting }

// Flushed notes that the lines that [Live.Buffered] returned are now in the records file.
func (l *Live) Flushed() { l.written.Store(l.tailCache.flushed()) }

// Pending returns the index entries of the records that are not in the index file yet. They are valid until the next
// call that changes l.
func (l *Live) Pending() []int64 { return l.tail.positions[1:] }

// SetPublished records that n more records are in the index file.
func (l *Live) SetPublished(n int) {
	l.published.Add(uint64(n))
	l.tail.mu.Lock()
	defer l.tail.mu.Unlock()
	if l.onPublish != nil && n > 0 {
		l.onPublish(l.tail.positions[0], l.tail.positions[n])
	}
	l.tail.first += uint64(n)
	kept := copy(l.tail.positions, l.tail.positions[n:])
	l.tail.positions = l.tail.positions[:kept]
}

// Roll switches to a new segment that begins at [Live.Next]. All records must already be in the index file. The lines
// of the old segment stay in the cache, but readers do not use them, because another process may erase them.
func (l *Live) Roll() {
	l.tail.mu.Lock()
	defer l.tail.mu.Unlock()
	l.tail.first = l.next.Load()
	l.tail.positions = append(l.tail.positions[:0], 0)
	l.base.Store(l.tail.first)
}

// Restart resets l to the state that NewLive gives for these arguments. It is for a Live that has no readers, and
// merely tracks where a writer appends.
func (l *Live) Restart(base, next uint64, end int64) {
	l.tail.mu.Lock()
	l.tail.first = next
	l.tail.positions = append(l.tail.positions[:0], end)
	l.base.Store(base)
	l.tail.mu.Unlock()
	l.published.Store(next)
	l.written.Store(next)
	l.advance(next)
}

// Close wakes all waiters and makes later waits fail.
func (l *Live) Close() { l.wake.wakeAll(true) }
