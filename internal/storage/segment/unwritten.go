package segment

// Under SyncBuffered, lines exist only in the tail cache until they are written to the records file, so their chunks
// cannot be evicted until then.

// run is a range of bytes in one chunk of the tail cache that is not in the records file yet.
type run struct {
	c        *chunk
	from, to int
	next     uint64 // offset after its last record
}

// buffer notes that c.bytes[from:c.used] is not in the records file yet.
func (r *tailCache) buffer(c *chunk, from int) {
	next := c.first + uint64(c.lines.Load())
	r.waiting += c.used - from
	if n := len(r.unwritten); n > 0 && r.unwritten[n-1].c == c {
		r.unwritten[n-1].to, r.unwritten[n-1].next = c.used, next
		return
	}
	r.unwritten = append(r.unwritten, run{c, from, c.used, next})
}

// next returns the oldest consecutive bytes that are not in the records file yet, or nil if there are none.
func (r *tailCache) next() []byte {
	if len(r.unwritten) == 0 {
		return nil
	}
	first := r.unwritten[0]
	return first.c.bytes[first.from:first.to:first.to]
}

// flushed records that the oldest run of unwritten bytes is now in the records file, and returns the offset
// after its last record.
func (r *tailCache) flushed() (next uint64) {
	first := r.unwritten[0]
	r.waiting -= first.to - first.from
	r.unwritten = append(r.unwritten[:0], r.unwritten[1:]...)
	return first.next
}
