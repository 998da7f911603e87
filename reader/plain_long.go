package reader

import (
	"bytes"
	"errors"
	"sync"

	"example.com/jlq/reader/internal/linesearch"
)

// This file joins a long line of a plain file from several reads, so that its bytes are not read again.
//
// Another program can rewrite the file between two reads, which must not join the start of an old line to the end of a
// new one. Each read therefore overlaps the bytes that are already known, and is compared with them.

// minCarried is the length from which the unfinished line at the end of a block is kept for the next block. Reading a
// shorter one again costs less than the extra read that checks a joined line.
const minCarried = 16 << 10

// errRewritten reports that two reads of one line saw different contents of the file.
var errRewritten = errors.New("the line was rewritten")

// carriedLine is the start of a line that was read with the block before it.
type carriedLine struct {
	pos  int64  // the position at which the line starts
	at   int64  // the position of data, which includes the last bytes of the previous line
	data []byte // empty if there is no such line
}

// findLines reads from r.line.pos until it has a whole line, or more bytes than a record may have. It also stops at
// r.end and at the end of the file. The whole lines that it has read become the current block.
func (r *plainCursor) findLines() error {
	for range maxAttempts {
		r.releaseLong()
		carried := r.carried.data
		r.carried.data = carried[:0]
		if len(carried) > 0 && r.carried.pos == r.line.pos {
			r.block.buf, r.block.at, r.block.n = carried, r.carried.at, 0
		} else {
			body, atEnd, err := r.readBody(int(r.firstRead()))
			if err != nil {
				return err
			}
			r.splitLines(body, r.line.pos)
			if r.block.n > 0 || atEnd {
				return nil
			}
		}
		err := r.joinLine()
		if err != nil {
			r.block.n = 0
		}
		if err != errRewritten {
			return err
		}
	}
	return r.log.errFilesChanging()
}

// splitLines sets the lines of the block, which starts at r.line.pos, to those that end in text. text holds the bytes
// from position at on, and no line may end before it.
func (r *plainCursor) splitLines(text []byte, at int64) {
	r.positions = linesearch.AppendLineEnds(append(r.positions[:0], r.line.pos), text, at, r.lineLimit())
	r.block.positions, r.block.n, r.block.nulFree = r.positions, len(r.positions)-1, false
}

// joinLine extends the block, which holds the start of a line, until it has a whole line or more bytes than a record may
// have. It also stops at r.end and at the end of the file. It returns errRewritten if the file has changed.
func (r *plainCursor) joinLine() error {
	b, limit := &r.block, r.files.recordLimit()
	skew := int(b.at % cacheLine)
	known := make([]byte, 2*overlapBytes)
	for atEnd := false; b.n == 0 && !atEnd; {
		held := len(b.buf)
		end := b.at + int64(held)
		length := end - r.line.pos
		if length > limit {
			break
		}
		if end > r.end {
			return errRewritten
		}
		// The reads grow with the line, but only up to a block, so that little is read beyond its end.
		step := min(max(length, r.firstRead()), blockBytes, r.end-end)
		if step > limit-length {
			step = limit - length + 1
		}
		buf := r.longBuffer(skew + held + int(step))[skew:][:held+int(step)]
		moveBytes(buf, b.buf)

		overlap := copy(known, buf[max(0, held-overlapBytes):held])
		got, err := r.lease.seg.ReadUpTo(buf[held-overlap:], end-int64(overlap))
		if err != nil {
			return err
		}
		b.buf = buf[:held-overlap+got]
		shrunk := len(b.buf) < len(buf) && r.bounded
		if shrunk || !bytes.HasPrefix(b.buf[held-overlap:], known[:overlap]) {
			return errRewritten
		}
		r.splitLines(b.buf[held:], end)
		atEnd = len(b.buf) < len(buf) || end+step == r.end
	}

	// The overlaps cannot reveal a rewrite within repetitive text, so compare the bytes around the start of the line too.
	known = known[:min(len(known), len(b.buf))]
	got, err := r.lease.seg.ReadUpTo(known, b.at)
	if err != nil {
		return err
	}
	if !bytes.Equal(known[:got], b.buf[:len(known)]) {
		return errRewritten
	}
	return nil
}

// carryUnfinished keeps the unfinished line at the end of the block for the next one, if it is long. r.line must already
// be at that line. A cursor that has to use little memory keeps nothing.
func (r *plainCursor) carryUnfinished() {
	// If records must be smaller than a block, the next line gets a whole one, which can show the size of an oversized line.
	if r.purpose.waitsAtEnd || r.log.opts.smallBlocks || r.files.recordLimit() < blockBytes {
		return
	}
	start := int(r.line.pos - r.block.at)
	rest := r.block.buf[start:]
	if len(rest) < minCarried || bytes.IndexByte(rest, '\n') >= 0 {
		return
	}
	start -= len(r.line.overlap)
	r.carried = carriedLine{pos: r.line.pos, at: r.block.at + int64(start), data: append(r.carried.data[:0], r.block.buf[start:]...)}
}

// joinLineBack extends the block, which holds the end of a line, until it has the newline before that line or starts at
// the position lowest.
func (r *plainCursor) joinLineBack(lowest int64) error {
	b := &r.block
	known := make([]byte, overlapBytes)
	for found := false; !found && b.at > lowest; {
		step := int(min(blockBytes, b.at-lowest))
		// The line grows towards the start of the buffer, so it lies at the end, aligned like the file's data.
		size := step + len(b.buf)
		buf := r.longBuffer(size + 2*cacheLine)
		end := len(buf) - len(buf)%cacheLine - cacheLine + int(r.line.pos%cacheLine)
		buf = buf[end-size : end]
		moveBytes(buf[step:], b.buf)

		overlap := copy(known, b.buf)
		got, err := r.lease.seg.ReadUpTo(buf[:step+overlap], b.at-int64(step))
		if err != nil {
			return err
		}
		if !bytes.HasSuffix(buf[min(step, got):got], known[:overlap]) {
			return r.changed("the line that ends at %d is different", r.line.pos)
		}
		b.buf, b.at = buf, b.at-int64(step)
		found = bytes.IndexByte(buf[:step], '\n') >= 0
	}
	return nil
}

// moveBytes copies src, which is not empty, to the start of dst, unless it is already there.
func moveBytes(dst, src []byte) {
	if &dst[0] != &src[0] {
		copy(dst, src)
	}
}

// longBuffers holds the buffers in which lines are joined. A [Reader] has one only while such a line is in its block, so
// readers that have passed their long lines hold none, and the garbage collector frees those that are idle.
var longBuffers = sync.Pool{New: func() any { return new([]byte) }}

// longBuffer returns a buffer of at least n bytes that lasts as long as the current block. A result of an earlier call
// keeps its contents, but this may be another buffer.
func (r *Reader) longBuffer(n int) []byte {
	if r.long == nil {
		r.long = longBuffers.Get().(*[]byte)
	}
	if len(*r.long) < n {
		// The size doubles, but not beyond what the largest record needs. A scan whose pieces take their buffers with them
		// needs several, and each further one starts at the size that the first has reached.
		const margin = 2 * (overlapBytes + cacheLine) // for the bytes before the line, and their alignment
		if r.longBytes < int64(n) {
			r.longBytes = max(int64(n), min(2*int64(n), r.log.source.recordLimit())) + margin
		}
		*r.long = make([]byte, r.longBytes)
	}
	return *r.long
}

// releaseLong gives up the buffer in which the block was joined, if there is one.
func (r *Reader) releaseLong() {
	if r.long == nil {
		return
	}
	if invariants {
		poison(*r.long)
	}
	longBuffers.Put(r.long)
	r.long = nil
}
