package reader

import (
	"io"

	"example.com/jlq/internal/storage/segment"
)

// This file is the shortcut for reads in the writer's process. They take recent lines from the writer's
// tail cache. Those need no validation: the writer checked them, and they cannot change while they are held.

// pinRecent holds the part of the tail cache, the writer's recent lines in memory, that has the record at offset. The
// caller releases h. next is the offset of the next append. ok is false if the record is not cached, or lies before the
// start of ly, the caller's list of segments. The caller must keep using ly for these lines, because a trim may have
// removed them from a newer list.
func (l *partitionSource) pinRecent(ly *layout, offset uint64) (h segment.Held, next uint64, ok bool) {
	if l.live == nil {
		return h, 0, false
	}
	// The writer caches lines before it advances Next, so a recent offset below next is already in the cache.
	next = l.live.Next()
	if offset >= next || offset < ly.start || l.alive() != nil {
		return h, next, false
	}
	// Another process can erase the records of a sealed segment, which the cache would not show.
	if offset < l.live.Base() {
		return h, next, false
	}
	h, ok = l.live.Hold(offset)
	return h, next, ok
}

// loadRecent loads the block that starts at r.next from the tail cache, if it is there.
func (r *partitionCursor) loadRecent() (done bool, err error) {
	if r.next >= r.limit {
		return false, nil
	}
	ly := r.files.layout.Load()
	h, next, ok := r.source.pinRecent(ly, r.next)
	if !ok {
		return false, r.endRecent(next)
	}
	defer h.Release()
	from, to := r.next, h.RangeEnd(r.next, min(r.limit, next), blockBytes)
	for n := from; n < to && int64(h.Size(from, to)) > ly.limit; n++ {
		if h.Longer(n, ly.limit) {
			to = n
		}
	}
	if from == to {
		return false, r.tooLarge(h, from)
	}
	r.copyRecent(h, from, to)
	return true, nil
}

// endRecent returns io.EOF if the writer is in this process and the cursor is at next, the end of the log.
// That keeps the cursor away from the files, so that its next call finds newer records in the tail cache.
func (r *partitionCursor) endRecent(next uint64) error {
	if r.log.live == nil || r.next != next || r.log.alive() != nil {
		return nil
	}
	return io.EOF
}

// loadRecentBack loads the block that ends before r.next from the tail cache, if it is there.
func (r *partitionCursor) loadRecentBack() (done bool, err error) {
	if r.next == 0 {
		return false, nil
	}
	ly := r.files.layout.Load()
	h, _, ok := r.source.pinRecent(ly, r.next-1)
	if !ok {
		return false, nil
	}
	defer h.Release()
	from, to := max(h.RangeStart(r.next, blockBytes), ly.start), r.next
	for n := to; n > from && int64(h.Size(from, to)) > ly.limit; n-- {
		if h.Longer(n-1, ly.limit) {
			from = n
		}
	}
	if from == to {
		return false, r.tooLarge(h, from-1)
	}
	r.copyRecent(h, from, to)
	return true, nil
}

// tooLarge returns the error for the cached record at offset, or nil if the size limit was raised meanwhile.
func (r *partitionCursor) tooLarge(h segment.Held, offset uint64) error {
	start := h.Position(offset)
	return r.checkLimit(r.files.store.Pair(h.Base()).Records, offset, start, int64(h.Size(offset, offset+1))-1)
}

// copyRecent copies the cached lines [from, to) into the current block.
func (r *partitionCursor) copyRecent(h segment.Held, from, to uint64) {
	size, position := h.Size(from, to), h.Position(from)
	positions := r.positionBuffer(int(to-from) + 1)
	buf := r.bytes(size, position)
	h.Copy(buf, positions, from)
	r.block = block{n: int(to - from), positions: positions, buf: buf, at: position, nulFree: true}
	if seg := r.lease.seg; seg != nil && seg.Base != h.Base() {
		r.releaseSegment() // The lines belong to another segment.
	}
	r.source.countRecent(from, size)
}

// countRecent adds a read from the writer's in-memory tail cache to the statistics of the segment that holds offset.
func (l *partitionSource) countRecent(offset uint64, bytes int) {
	if s, _ := l.layout.Load().find(offset); s != nil {
		loadOrNew(&s.counts).tail.count(bytes)
	}
}

// getRecent appends the record at offset to dst, and reports whether the tail cache could serve it.
func (l *partitionSource) getRecent(dst []byte, offset uint64) ([]byte, bool) {
	ly := l.layout.Load()
	h, _, ok := l.pinRecent(ly, offset)
	if !ok {
		return dst, false
	}
	defer h.Release()
	if h.Longer(offset, ly.limit) {
		return dst, false
	}
	line := h.Line(offset)
	l.stats.gets.Add(1)
	l.countRecent(offset, len(line)+1)
	return append(dst, line...), true
}
