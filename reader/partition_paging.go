package reader

import (
	"time"

	"example.com/jlq/internal/base/vfs"
)

// This file is the shortcut for a caller that reads a partition in pages: calls of Log.Range that each start where the
// previous one ended. On its own, each page would look up the end of the log, and read 64 KiB to compare a checksum.
// Such pages share the blocks of one scan instead.

// paging is what a pooled cursor remembers from one page to the next. If another cursor gets the next page, that page is
// only slower.
type paging struct {
	source *partitionSource // the log of the previous page
	next   uint64           // the offset at which that page ended
	active bool             // the current read is a page that uses the fields below

	// These fields describe the log when the scan began.
	began  time.Time
	layout *layout
	file   vfs.Stamp // the records file of the scanned segment
	end    uint64    // the offset at which that segment ended

	rest    block   // lines that were read and checked, but not yet yielded
	restAt  uint64  // the offset of the first of them
	buffers buffers // the memory of rest
}

// boundPage ends the read at offset to if it can continue the previous page, and reports whether it can. After an
// error it reports false, so that an ordinary read meets that error.
func (r *partitionCursor) boundPage(to uint64) bool {
	p, l := &r.paging, r.source
	follows := p.source == l && p.next == r.next
	p.source, p.next = l, to
	ly := l.layout.Load()
	s, segEnd := ly.find(r.next)
	if !follows || s == nil || to <= r.next || to-r.next > blockEntries || l.opts.Retain || l.alive() != nil || l.nearEnd(ly, to) {
		p.layout = nil
		return false
	}
	info, _, err := l.store.StatStored(s.Pair)
	if err != nil {
		return false
	}
	if ly != p.layout || to > p.end || p.file.Compare(info.Stamp()) == vfs.Replaced || time.Since(p.began) > recheckAfter {
		// Begin a new scan. It has nothing to share if this page reaches the end of the segment.
		p.layout, p.rest = nil, block{}
		_, next, err := l.watermark()
		if err != nil || to >= min(next, segEnd) || l.layout.Load() != ly {
			return false
		}
		p.began, p.layout, p.end = time.Now(), ly, min(next, segEnd)
	} else if l.live == nil {
		if changed, err := l.metaAhead(ly); changed || err != nil {
			return false // Another process has trimmed or rolled the log.
		}
	}
	p.file, p.active = info.Stamp(), true
	r.to, r.limit, r.bounded = to, to, true
	return true
}

// nearEnd reports whether the record at offset is in the tail cache, or is not known to exist. A page that ends there
// gains nothing from a shared scan. nearEnd does no I/O.
func (l *partitionSource) nearEnd(ly *layout, offset uint64) bool {
	if l.live != nil {
		h, _, cached := l.pinRecent(ly, offset)
		if cached {
			h.Release()
		}
		return cached || offset >= l.live.Next()
	}
	known := ly.last().Base
	if seg := ly.last().seg.Load(); seg != nil {
		known += seg.count.Load()
	}
	return offset >= known
}

// nextPageBlock loads records of a page, from offset r.next on. It reads beyond the page, and keeps the rest for the
// next one. No line is yielded twice from the same memory, because the caller may have modified it.
func (r *partitionCursor) nextPageBlock() error {
	p := &r.paging
	if p.rest.n == 0 || p.restAt != r.next {
		n, err := r.findSegment()
		if n == 0 || err != nil {
			return err
		}
		limit := r.limit
		r.limit = max(limit, p.end)
		err = r.loadBlock(n)
		r.limit = limit
		if err != nil || r.block.n == 0 {
			// Damage beyond the page must not affect it.
			r.block.n, r.bad = 0, badRange{}
			return r.loadBlock(n)
		}
		// Take the memory from the cursor, which may serve other reads before the next page.
		r.buf, p.buffers.buf = p.buffers.buf, r.buf
		p.buffers.positions = append(p.buffers.positions[:0], r.block.positions[:r.block.n+1]...)
		p.rest = r.block
		p.rest.positions = p.buffers.positions
	}
	n := int(min(uint64(p.rest.n), r.limit-r.next))
	r.block = p.rest
	r.block.n = n
	p.rest.n -= n
	p.rest.positions = p.rest.positions[n:]
	p.restAt = r.next + uint64(n)
	return nil
}
