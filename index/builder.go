package index

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
)

const (
	// chunkSize is the number of record bytes that are scanned at once. Each can yield an
	// entry.
	chunkSize = 8 << 10

	// bufferSize is the limit on buffered entries, in bytes.
	bufferSize = 256 << 10
)

// Builder converts a stream of records into index entries, one for each newline. It
// writes complete entries in large blocks and uses constant memory. Call Flush at the
// end. A Builder is not safe for concurrent use.
type Builder struct {
	dst      io.Writer
	buf      []byte // entries not yet written
	position int64  // the position of the next byte of the stream
	end      int64  // the position after the last newline
	records  uint64
	short    bool // the last input had short lines on average, so the next is scanned with the method for short lines
	err      error
}

// NewBuilder returns a Builder that writes entries to dst for a stream that starts at
// position. If withFirst is set, it first writes an entry for position itself, which a
// new index needs.
func NewBuilder(dst io.Writer, position int64, withFirst bool) *Builder {
	b := &Builder{dst: dst, position: position, end: position}
	if position < 0 {
		b.err = fmt.Errorf("index: starting position %d is negative", position)
	}
	if withFirst {
		b.buf = AppendEntry(b.buf, position)
	}
	return b
}

// Write indexes the next bytes of the stream. It does not retain p. After an error, all
// later calls return the same error.
func (b *Builder) Write(p []byte) (int, error) {
	done := 0
	for b.err == nil && done < len(p) {
		chunk := p[done:min(len(p), done+chunkSize)]
		if b.position > math.MaxInt64-int64(len(chunk)) {
			b.err = errors.New("index: records longer than 2^63 bytes")
		} else if len(b.buf)+len(chunk)*EntrySize <= bufferSize || b.Flush() == nil {
			b.buf = slices.Grow(b.buf, len(chunk)*EntrySize) // every byte may be a newline
			b.scan(chunk)
			done += len(chunk)
		}
	}
	return done, b.err
}

// Flush writes the buffered entries.
func (b *Builder) Flush() error {
	if b.err != nil || len(b.buf) == 0 {
		return b.err
	}
	n, err := b.dst.Write(b.buf)
	if err == nil && n < len(b.buf) {
		err = io.ErrShortWrite
	}
	b.buf, b.err = b.buf[:0], err
	return err
}

// Records returns the number of lines seen.
func (b *Builder) Records() uint64 { return b.records }

// End returns the position after the last newline, or the starting position if there
// has been none.
func (b *Builder) End() int64 { return b.end }

// scan buffers the entries of one chunk. The faster way to find newlines depends on the line
// length, which it predicts from the previous chunk.
func (b *Builder) scan(chunk []byte) {
	before := len(b.buf)
	if b.short {
		b.buf = appendShort(b.buf, b.position, chunk)
	} else {
		b.buf = appendLong(b.buf, b.position, chunk)
	}
	b.position += int64(len(chunk))
	added := (len(b.buf) - before) / EntrySize
	if added > 0 {
		b.records += uint64(added)
		b.end = int64(raw(b.buf[len(b.buf)-EntrySize:], 0))
	}
	b.short = added*shortLine > len(chunk)
}
