package reader

import (
	"bytes"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/rare"
	"example.com/jlq/reader/internal/linesearch"
)

// This file parallelizes the scan of a plain file without an index. Its lines must be found in order, but
// most of a scan's time goes to the kernel's copy. So each [Piece] reads a chunk of fixed size and counts
// its newlines by itself. It then waits for the chunk before it, from which it learns its first offset and
// where its first line starts.
//
// Chunks handle only ordinary lines. At anything else they stop, and the cursor reads on from the
// last whole line. The cursor therefore reports every error, oversized record and rewrite.

const (
	chunkBytes = blockBytes
	usualLine  = 4 << 10 // how many extra bytes to read before a chunk, to include the start of its first line
)

// chunkBuffer has room for a chunk, which is chunkBytes of a plain file, and before it for the unfinished last line of
// the previous chunk.
type chunkBuffer [overlapBytes + 2*chunkBytes + cacheLine]byte

var chunkBuffers = sync.Pool{New: func() any { return new(chunkBuffer) }}

// relay is the state that the goroutines of a parallel scan pass on in file order. Each reads one chunk (a fixed-size
// byte range), and then advances the cursor past it, one goroutine at a time.
type relay struct {
	cursor *plainCursor
	seen   []byte // the end of the last whole line, and the unfinished line after it
	// stopped is set once a chunk could not be read in parallel, for example because the file changed. The cursor reads
	// on from there by itself.
	stopped atomic.Bool
	guess   atomic.Int64 // a likely upper limit for the length of seen
}

// yieldChunks divides the file after the cursor's current block into chunks of chunkBytes, and yields an iterator for
// each, so that they can be read in parallel. It leaves the cursor after their last line, and returns false if yield
// did. It yields nothing unless the current block was found without the index, is used up, and had neither very long
// nor very short lines.
func (r *plainCursor) yieldChunks(yield func(Piece) bool) bool {
	ordinary := r.byLine && r.i == r.block.n && r.block.n > 1 && r.block.n < r.lineLimit() && len(r.line.overlap) == overlapBytes
	if !ordinary || r.log.opts.smallBlocks || r.files.recordLimit() < 2*chunkBytes {
		return true
	}
	c := &relay{cursor: r, seen: bytes.Clone(r.line.overlap)}
	// A chunk needs the result of the previous chunk, and reads that chunk itself if no goroutine has begun to. The
	// pieces can therefore be iterated in any order.
	last := func() {}
	defer func() { last() }()
	for at := r.line.pos; at+chunkBytes <= r.end && !c.stopped.Load() && r.log.alive() == nil; at += chunkBytes {
		var lines Lines
		var buf *chunkBuffer
		from, previous := at, last
		read := sync.OnceFunc(func() {
			buf = chunkBuffers.Get().(*chunkBuffer)
			lines = c.read(buf, from, previous)
		})
		last = read
		if !yield(func(yield func(Lines, error) bool) {
			read()
			if lines.Count > 0 {
				yield(lines, nil)
			}
			chunkBuffers.Put(buf)
		}) {
			return false
		}
	}
	return true
}

// read reads the chunk at position at into buf, and returns the lines that end in it. It returns no lines, and sets
// c.stopped, if the read fails or is short, the file has changed, or the chunk has no newline or too many. All later
// chunks then return none either. The function previous must block until the preceding chunk has been read.
func (c *relay) read(buf *chunkBuffer, at int64, previous func()) Lines {
	r := c.cursor
	start := overlapBytes + chunkBytes + int(at%cacheLine)
	var count, behind int
	var whole, hasNUL bool
	load := func(before int) {
		text := buf[start-before : start+chunkBytes]
		n, err := r.lease.seg.ReadUpTo(text, at-int64(before))
		count, hasNUL = rare.CountLines(text[before:])
		behind = before
		whole = err == nil && n == len(text)
	}
	load(int(min(c.guess.Load()+usualLine, chunkBytes, at)))

	previous()
	if c.stopped.Load() {
		return Lines{}
	}
	// One read must cover the first line and the end of the line before it. Otherwise a rewrite of the
	// file could join the start of an old line to the end of a new one.
	if len(c.seen) > behind {
		load(len(c.seen))
	}
	c.guess.Store(2 * int64(len(c.seen)))
	text := buf[start-len(c.seen) : start+chunkBytes]
	if !whole || !bytes.HasPrefix(text, c.seen) || count == 0 || count > r.lineLimit() {
		c.stopped.Store(true)
		return Lines{}
	}
	end := bytes.LastIndexByte(text, '\n') + 1
	lines := Lines{First: r.next, Count: count, Data: text[overlapBytes:end]}
	if hasNUL && jsonl.HasUTF16(lines.Data) {
		r.log.warnOfUTF16()
	}
	c.seen = append(c.seen[:0], text[end-overlapBytes:]...)
	copy(r.line.overlap, c.seen)
	r.line.pos += int64(len(lines.Data))
	if r.step == 1 {
		r.next += uint64(count)
		r.lease.seg.lines.Add(linesearch.Line{Offset: r.next, Position: r.line.pos}, r.line.overlap)
	}
	r.log.stats.blocks.Add(1)
	r.log.stats.bytes.Add(uint64(len(lines.Data)))
	return lines
}
