package segment

// Under SyncBuffered, unwritten lines exist only in the tail cache, so their chunks cannot be
// evicted.

// run is an unwritten byte range of one chunk.
type run struct {
	c        *chunk
	from, to int
	next     uint64 // offset after its last record
}

// buffer marks the bytes of c as unwritten, starting at from.
func (r *tailCache) buffer(c *chunk, from int) {
	next := c.first + uint64(c.lines.Load())
	r.waiting += c.used - from
	if n := len(r.unwritten); n > 0 && r.unwritten[n-1].c == c {
		r.unwritten[n-1].to, r.unwritten[n-1].next = c.used, next
		return
	}
	r.unwritten = append(r.unwritten, run{c, from, c.used, next})
}

// next returns the bytes of the first run.
func (r *tailCache) next() []byte {
	if len(r.unwritten) == 0 {
		return nil
	}
	first := r.unwritten[0]
	return first.c.bytes[first.from:first.to:first.to]
}

// flushed removes the first run and returns the offset after it.
func (r *tailCache) flushed() (next uint64) {
	first := r.unwritten[0]
	r.waiting -= first.to - first.from
	r.unwritten = append(r.unwritten[:0], r.unwritten[1:]...)
	return first.next
}
