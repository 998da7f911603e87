package archive

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/seekable"
	"example.com/jlq/internal/storage/store"
)

// A cursor requests runs of blocks ahead of its reader, and decodes a few blocks ahead. Its window
// starts small and grows with what was read, so a query that ends early transfers little.
const (
	readAheadBytes = 24 << 20  // of stored bytes, for all cursors of a bucket
	minWindow      = 128 << 10 // usually covers one block of the search index
	growth         = 4         // the window is this many times the bytes that were read
	runsInWindow   = 4         // a run takes this share of the window
	maxRequests    = 16
	decodeAhead    = 4 // blocks
)

// run holds consecutive blocks of one object in object storage, which a single request reads.
type run struct {
	done chan struct{}
	data []byte  // the stored bytes; nil if the object is missing or has the wrong size
	read fetched // the result of the request, which says what is wrong with the object
	err  error
}

// piece is a block that a cursor will return.
type piece struct {
	block
	object *entry
	first  uint64 // the offset of the block's first record
	run    *run
	at     int64 // the block's byte position in run.data

	decoded chan struct{} // closed when lines or err is set; nil until decoding starts
	lines   *[]byte       // the decompressed block, in a pooled buffer
	err     error
}

var linesPool = sync.Pool{New: func() any { return new([]byte) }}

// cursor implements [store.Cursor]. It requests blocks of records ahead of its reader.
type cursor struct {
	log      *log
	ctx      context.Context // the context of the requests; nil while there are none
	cancel   context.CancelFunc
	backward bool
	queue    []*piece // the blocks that have been requested, in the order of reading
	stuck    error    // why the block after the queue could not be requested; returned once the queue is empty
	read     int64    // the compressed bytes consumed so far; the more there are, the further the cursor reads ahead
}

func (l *log) Cursor() store.Cursor { return &cursor{log: l} }

func (c *cursor) Forward(ctx context.Context, from, to uint64) (uint64, []byte, error) {
	first, lines, err := c.lines(ctx, false, from, from, to)
	return first, lines, c.log.adviseResume(ctx, err, from)
}

func (c *cursor) Backward(ctx context.Context, from, to uint64) (uint64, []byte, error) {
	return c.lines(ctx, true, to-1, from, to)
}

func (c *cursor) Close() {
	if c.ctx != nil {
		c.cancel()
		c.log.scanning.Add(-1)
	}
	for len(c.queue) > 0 {
		c.pop()
	}
	*c = cursor{log: c.log}
}

// pop removes the first piece.
func (c *cursor) pop() {
	p := c.queue[0]
	select {
	case <-p.decoded:
		linesPool.Put(p.lines)
	default:
	}
	c.queue[0], c.queue, c.read = nil, c.queue[1:], c.read+p.stored()
}

// lines returns the block that holds the record at offset, and reads ahead within [from, to).
func (c *cursor) lines(ctx context.Context, backward bool, offset, from, to uint64) (uint64, []byte, error) {
	i := slices.IndexFunc(c.queue, func(p *piece) bool { return p.first <= offset && offset < p.first+p.records() })
	if backward != c.backward || i < 0 && !c.continuesAt(offset) {
		c.Close()
	}
	for len(c.queue) > 0 && i != 0 {
		c.pop()
		i--
	}
	if c.ctx == nil {
		c.ctx, c.cancel = context.WithCancel(context.Background())
		c.backward = backward
		c.log.scanning.Add(1)
	}
	if err := c.plan(ctx, offset, from, to); err != nil {
		return 0, nil, err
	}
	for _, p := range c.queue[:min(len(c.queue), decodeAhead)] {
		if p.decoded == nil {
			p.decoded, p.lines = make(chan struct{}), linesPool.Get().(*[]byte)
			go c.log.decode(p)
		}
	}
	p := c.queue[0]
	select {
	case <-ctx.Done():
		return 0, nil, context.Cause(ctx)
	case <-p.decoded:
	}
	if p.err != nil {
		c.Close() // the next call sends new requests
		return 0, nil, p.err
	}
	return p.first, *p.lines, nil
}

// beyond returns the offset that follows the last piece in the order of reading. It wraps
// around before offset 0, which is outside every range.
func (c *cursor) beyond() uint64 {
	last := c.queue[len(c.queue)-1]
	if c.backward {
		return last.first - 1
	}
	return last.first + last.records()
}

func (c *cursor) continuesAt(offset uint64) bool { return len(c.queue) > 0 && c.beyond() == offset }

// plan fills the window with pieces of the records [from, to). An empty queue starts at offset.
func (c *cursor) plan(ctx context.Context, offset, from, to uint64) error {
	h := c.log.latest.Load()
	from, to = max(from, h.Start), min(to, h.Next)
	window := max(minWindow, min(growth*c.read, readAheadBytes/c.log.scanning.Load()))
	runBytes := max(minWindow, window/runsInWindow)
	var queued, requests int64
	for i, p := range c.queue {
		queued += p.stored()
		if i == 0 || p.run != c.queue[i-1].run {
			requests++
		}
	}
	for ; c.stuck == nil && queued < window && requests < maxRequests; requests++ {
		if len(c.queue) > 0 {
			offset = c.beyond()
		}
		if offset < from || offset >= to {
			break
		}
		var e *entry
		e, c.stuck = c.log.find(ctx, h.Entries, offset)
		if c.stuck == nil {
			queued += c.request(e, offset, from, to, runBytes)
		}
	}
	if len(c.queue) == 0 { // the reader meets an error only when it gets there
		err := cmp.Or(c.stuck, store.ErrMissing)
		c.stuck = nil
		return err
	}
	if ctx.Err() != nil {
		c.stuck = nil // the next call may have another context
	}
	return nil
}

// request queues a run of up to size bytes of the object e, and returns its size. The run starts
// with the block that holds offset, and has only blocks that overlap [from, to).
func (c *cursor) request(e *entry, offset, from, to uint64, size int64) (length int64) {
	if c.backward {
		to = offset + 1
	} else {
		from = offset
	}
	var pieces []*piece
	first, position := e.From, int64(0)
	for _, b := range e.Blocks {
		if first < to && first+b.records() > from {
			pieces = append(pieces, &piece{block: b, object: e, first: first, at: position})
		}
		first, position = first+b.records(), position+b.stored()
	}
	if c.backward {
		slices.Reverse(pieces)
	}
	n := 0
	for ; n < len(pieces) && (n == 0 || length+pieces[n].stored() <= size); n++ {
		length += pieces[n].stored()
	}
	pieces = pieces[:n]
	r, start := &run{done: make(chan struct{})}, min(pieces[0].at, pieces[n-1].at)
	for _, p := range pieces {
		p.run, p.at = r, p.at-start
	}
	c.queue = append(c.queue, pieces...)
	go c.log.fetchRun(c.ctx, pieces, Part{At: start, Length: length})
	return length
}

// blockKey is the key of a stored block in the cache.
type blockKey struct {
	object string // the SHA-256 of the object
	at     int64  // the block's byte position in it
}

// fetchRun reads the run of pieces. It caches a single block, which point reads often revisit.
func (l *log) fetchRun(ctx context.Context, pieces []*piece, part Part) {
	r, e := pieces[0].run, pieces[0].object
	defer close(r.done)
	single, cached := len(pieces) == 1, blockKey{e.SHA256, part.At}
	if data, ok := l.cache.get(cached).([]byte); ok && single {
		r.data = data
		return
	}
	f, err := l.fetch(ctx, e.key(l.name, filename.CompressedExt), part, func(o Object) string {
		if o.Size == e.Size && slices.ContainsFunc(pieces, func(p *piece) bool { return p.within(o.Data, p.at) == nil }) {
			return reasonChanged
		}
		return wrongSize(o, e.Size)
	})
	r.err, r.read = err, f
	if f.Size == e.Size {
		r.data = f.Data
	}
	if f.intact && single {
		l.cache.put(cached, f.Data, len(f.Data))
	}
}

// decode sets the lines or the error of p.
func (l *log) decode(p *piece) {
	defer close(p.decoded)
	r, e := p.run, p.object
	<-r.done
	if r.err != nil {
		p.err = explainCold(r.err, e)
		return
	}
	key := e.key(l.name, filename.CompressedExt)
	if r.data == nil {
		p.err = l.lost(key, e, r.read)
		return
	}
	var ok bool
	*p.lines, ok = p.decode(*p.lines, p.within(r.data, p.at))
	if !ok {
		p.err = l.damage(key, p.first, p.first+p.records(), reasonChanged)
	}
}

// within returns the stored bytes of b, which are at a position of data, or nil if they fail their checksum.
func (b block) within(data []byte, at int64) []byte {
	if end := at + b.stored(); end <= int64(len(data)) && checksum(data[at:end]) == b.checksum() {
		return data[at:end]
	}
	return nil
}

// decode returns the lines of b in the memory of dst, and whether they are as b describes them.
func (b block) decode(dst, stored []byte) (lines []byte, ok bool) {
	lines, err := seekable.Decode(dst, stored, int(b.bytes()))
	return lines, err == nil && bytes.HasSuffix(lines, newline) && uint64(bytes.Count(lines, newline)) == b.records()
}

var newline = []byte{'\n'}
