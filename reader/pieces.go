package reader

import (
	"bytes"
	"context"
	"iter"
	"sync"
	"sync/atomic"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/rare"
	"example.com/jlq/reader/internal/linesearch"
)

// Piece is one part of a parallel scan. It may be iterated once, on any goroutine. The Data of each [Lines] that it yields
// is valid until the next step of that loop.
type Piece = iter.Seq2[Lines, error]

const (
	// pieceRecords and pieceBytes limit a [Piece] that is read through the index.
	pieceRecords = 8192
	pieceBytes   = 2 << 20
)

// Pieces splits [Log.Blocks] into pieces that can be read concurrently. A piece of a partition does its own I/O unless
// Options.Skip is set, and so do most pieces of a plain file without an index. In all other cases, the loop over Pieces
// reads the data, and the piece holds a copy. A piece may be empty.
//
// An error is yielded by the piece in which it occurs. A piece that is trimmed
// before it is read is an error if an earlier piece has yielded records, and is
// empty otherwise.
func (l *Log) Pieces(ctx context.Context, from, to uint64) iter.Seq[Piece] {
	if from == Earliest {
		from = 0
	}
	partition, ok := l.source.(*partitionSource)
	if !ok || partition.isPlain || l.opts.Skip != nil {
		return l.serialPieces(from, to)
	}
	return func(yield func(Piece) bool) {
		start, next, err := l.Bounds(ctx)
		if err != nil && !isMissingSegment(err) {
			yield(func(yield func(Lines, error) bool) { yield(Lines{}, err) })
			return
		}
		from, last := max(from, start), min(to, next)
		gaps := &gapGuard{firstRead: UnknownOffset}
		var cache cacheWatch
		for at := from; at < last; {
			end := partition.pieceEnd(at, last, at > from && cache.cold(vfs.DiskBytesRead()))
			if !yield(partition.piece(at, end, gaps)) {
				return
			}
			at = end
		}
		if to > next && l.checkEnd() != nil {
			// The log has lost records at its end. Reading past next yields the error for them.
			l.serialPieces(max(from, next), to)(yield)
		}
	}
}

// cacheWatch tells whether a parallel scan reads from the disk. Its pieces must then be small, because the kernel reads
// ahead only if the workers ask for adjacent bytes. From the page cache, large pieces take a quarter less time.
type cacheWatch struct {
	begun bool
	read  int64 // the bytes that the process had read from disk at the previous piece
	left  int   // the number of further pieces that count as cold
}

// cold is called before each piece, with the bytes that the process has read from disk so far.
func (w *cacheWatch) cold(read int64) bool {
	const pieces = 64 // The kernel can read many megabytes at once, and then nothing until they are used.
	w.left = max(0, w.left-1)
	if w.begun && read-w.read >= blockBytes/2 {
		w.left = pieces
	}
	w.begun, w.read = true, read
	return w.left > 0
}

// pieceEnd returns the end offset of the [Piece] that starts at from. It stays within
// one segment to avoid opening another. Errors are left for the read to report.
func (l *partitionSource) pieceEnd(from, to uint64, cold bool) uint64 {
	n := min(pieceRecords, to-from)
	s, segEnd := l.layout.Load().find(from)
	if s == nil {
		return from + n
	}
	to = min(to, segEnd)
	n = min(n, to-from)
	seg, err := l.acquire(s)
	if err != nil {
		return from + n
	}
	r := l.borrowRange(from, true).cursor.(*partitionCursor)
	defer r.recycle()
	r.hold(seg, segEnd)
	k := from - seg.Base
	size := int64(pieceBytes)
	if cold && !seg.IsCompressed {
		size = blockBytes
	}
	for ; n > 1 && seg.Idx != nil; n /= 2 {
		start, err := index.Entry(seg.Idx, k)
		if err != nil {
			break
		}
		// An error also halves the piece: the writer in this process may not have written entry k+n yet.
		if end, err := index.Entry(seg.Idx, k+n); err == nil && end-start <= size {
			break
		}
	}
	if from+n < to {
		// End the piece where a checksum block starts. Two pieces that shared a checksum block would each read all of it.
		c, err := r.coverageAt(k + n)
		c = c.ahead(k+n, k+n)
		if err == nil && len(c.sums) > 0 && c.from > k {
			return seg.Base + c.from
		}
	}
	return from + n
}

// piece returns the Piece for the offsets [from, to). They lie in one segment, so a trim removes all of them or none.
func (l *partitionSource) piece(from, to uint64, gaps *gapGuard) Piece {
	return func(yield func(Lines, error) bool) {
		empty := true
		for lines, err := range l.Blocks(from, to) {
			if empty && !gaps.read(from) || !yield(lines, err) {
				return
			}
			empty = false
		}
		if empty && from < l.layout.Load().start && !gaps.omit(from) {
			yield(Lines{}, l.rangeError(from))
		}
	}
}

// gapGuard keeps a trim from silently leaving a gap in a parallel scan, whose pieces (ranges of offsets) are read
// concurrently. Trimmed pieces may be omitted only if they precede every piece that yields records, in whatever order
// the pieces are read.
type gapGuard struct {
	mu          sync.Mutex
	firstRead   uint64 // the first offset of the lowest piece that has yielded records
	lastOmitted uint64 // the first offset of the highest piece that was omitted
}

// read reports whether the [Piece] that starts at offset from may yield its records, and if so notes that it does. It
// may not if a later piece was omitted as trimmed, because the scan would then have a gap.
func (g *gapGuard) read(from uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if from < g.lastOmitted {
		return false
	}
	g.firstRead = min(g.firstRead, from)
	return true
}

// omit reports whether the [Piece] that starts at offset from, whose records were trimmed, may be left out without an
// error. It may unless an earlier piece has yielded records, because the scan would then have a gap.
func (g *gapGuard) omit(from uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if from > g.firstRead {
		return false
	}
	g.lastOmitted = max(g.lastOmitted, from)
	return true
}

// serialPieces yields the offsets [from, to) as a series of [Piece] values. They come from one cursor, which reads in
// the goroutine that iterates.
func (l *Log) serialPieces(from, to uint64) iter.Seq[Piece] {
	return func(yield func(Piece) bool) {
		r := l.borrowRange(from, true)
		defer r.recycle()
		r.pieces(r.bound(to), yield)
	}
}

// pieces reads blocks up to r.limit, and yields a copy of each as a [Piece]. err is the result of the call of r.bound
// that set the limit. If it is not nil, there is only one piece, with that error, or none for io.EOF. After a block of
// a plain file, pieces may yield further ones that do their own reading.
func (r *Reader) pieces(err error, yield func(Piece) bool) {
	plain, _ := r.cursor.(*plainCursor)
	r.blocks(err, func(lines Lines, err error) bool {
		buf, pool := r.long, &longBuffers
		if buf != nil && lines.Count > 0 && r.i == r.block.n {
			r.long = nil // The cursor is done with the block, so the piece takes its buffer instead of copying a long line.
		} else {
			buf, pool = pieceBuffers.Get().(*[]byte), &pieceBuffers
			*buf = append((*buf)[:0], lines.Data...)
			lines.Data = *buf
		}
		more := yield(func(yield func(Lines, error) bool) {
			yield(lines, err)
			pool.Put(buf)
		})
		return more && (plain == nil || lines.Count == 0 || plain.yieldChunks(yield))
	})
}

// pieceBuffers holds the buffers into which blocks are copied, so that a Piece stays valid after the next read.
var pieceBuffers = sync.Pool{New: func() any { return new([]byte) }}

// A plain file without an index is scanned in parallel too. Its lines must be found in order, but
// most of a scan's time goes to the kernel's copy. So each [Piece] reads a chunk of fixed size and counts
// its newlines by itself. It then waits for the chunk before it, from which it learns its first offset and
// where its first line starts.
//
// Chunks handle only ordinary lines. At anything else they stop, and the cursor reads on from the
// last whole line. The cursor therefore reports every error, oversized record and rewrite.

const (
	chunkBytes = blockBytes
	usualLine  = 4 << 10 // how many extra bytes to read before a chunk, to include the start of its first line

	// After a line that is longer than maxChunkedLine, the cursor reads chunkPause bytes by itself. Such a line is seldom
	// alone. Chunks would read much of it twice, and one that lies within the line wastes all those that were read ahead.
	maxChunkedLine = chunkBytes / 4
	chunkPause     = 8 * chunkBytes
)

// chunkBuffer has room for a chunk, which is chunkBytes of a plain file, and before it for the unfinished last line of
// the previous chunk.
type chunkBuffer [overlapBytes + 2*chunkBytes + cacheLine]byte

var chunkBuffers = sync.Pool{New: func() any { return new(chunkBuffer) }}

// yieldChunks divides the file after the cursor's current block into chunks of chunkBytes, and yields an iterator for
// each, so that they can be read in parallel. It leaves the cursor after their last line, and returns false if yield
// did. It yields nothing unless the current block was found without the index, is used up, and had neither very long
// nor very short lines.
func (r *plainCursor) yieldChunks(yield func(Piece) bool) bool {
	ordinary := r.byLine && r.i == r.block.n && r.block.n > 1 && r.block.n < r.lineLimit() && len(r.line.overlap) == overlapBytes
	if !ordinary || r.line.pos < r.chunksFrom || r.log.opts.smallBlocks || r.files.recordLimit() < 2*chunkBytes {
		return true
	}
	c := &chunkRelay{cursor: r, seen: bytes.Clone(r.line.overlap)}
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

// chunkRelay is the state that the goroutines of a parallel scan pass on in file order. Each reads one chunk (a fixed-size
// byte range), and then advances the cursor past it, one goroutine at a time.
type chunkRelay struct {
	cursor *plainCursor
	seen   []byte // the end of the last whole line, and the unfinished line after it
	// stopped is set once a chunk could not be read in parallel, for example because the file changed. The cursor reads
	// on from there by itself.
	stopped atomic.Bool
	guess   atomic.Int64 // a likely upper limit for the length of seen
}

// read reads the chunk at position at into buf, and returns the lines that end in it. It returns no lines, and sets
// c.stopped, if the read fails or is short, the file has changed, or the chunk has no newline or too many. All later
// chunks then return none either. The function previous must block until the preceding chunk has been read.
func (c *chunkRelay) read(buf *chunkBuffer, at int64, previous func()) Lines {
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
	if !c.stopped.Load() {
		load(int(min(c.guess.Load()+usualLine, chunkBytes, at)))
	}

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
	end := linesearch.LastNewline(text) + 1
	lines := Lines{First: r.next, Count: count, Data: text[overlapBytes:end]}
	if hasNUL && charset.HasMisencoded(lines.Data) {
		r.log.warnOfEncoding()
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
