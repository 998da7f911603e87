package reader

import (
	"bytes"
	"errors"
	"fmt"
	"math"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

const (
	// overlapBytes is how much of what was read is remembered and read again
	// with the next block, to see that the file is still the same.
	overlapBytes = 256

	// smallRead is what is read at first to find one line.
	smallRead = 4 << 10

	// maxLines bounds the lines of one block, so that a file of newlines
	// does not take eight times its size in posts.
	maxLines = 32 << 10
)

// ErrChanged reports that a plain file was truncated or rewritten during a read. It
// is wrapped in a partition.CorruptError.
var ErrChanged = errors.New("file changed while it was being read")

// lineState is where a reader stands that goes by newlines. lead are the last
// bytes before pos, as they were when they were read: whoever rewrites a file
// at its old length, or longer, is found out by them.
type lineState struct {
	pos          int64
	overlap      []byte
	unterminated bool // what ends at pos was a last line without a newline: pos is one beyond it
}

// switchToLines leaves the index behind: from r.next on the file is read by its
// newlines.
func (r *Reader) switchToLines() error {
	seg := r.lease.seg
	m, err := r.log.seekLine(r.ctx, seg, r.next, r.end)
	if err != nil {
		return err
	}
	if m.offset < r.next {
		return r.beyondLines(seg, m)
	}
	if m.pos == r.line.pos && len(r.line.overlap) > 0 {
		r.byLine = true // and what lies before it is known
		return r.loadLines()
	}
	if err := r.seekPosition(m.pos); err != nil {
		return err
	}
	return r.loadLines()
}

// seekPosition makes the line that begins at pos the next one.
func (r *Reader) seekPosition(pos int64) error {
	seg := r.lease.seg
	overlap := grown(r.line.overlap, int(min(overlapBytes, pos)))
	n, err := seg.readAt(overlap, pos-int64(len(overlap)))
	if err != nil {
		return err
	}
	if n < len(overlap) {
		return seg.corrupt(r.next, pos, 0, fmt.Errorf("%w: it ends before position %d", ErrChanged, pos))
	}
	if n > 0 && overlap[n-1] != '\n' {
		return seg.corrupt(r.next, pos, 0, mismatch("no newline before position %d", pos))
	}
	r.byLine, r.line = true, lineState{pos: pos, overlap: overlap}
	return nil
}

// beyondLines is called where the file has fewer lines than r.next.
func (r *Reader) beyondLines(seg *openSegment, m mark) error {
	open, err := r.hasUnterminated(seg, m.pos)
	if err != nil {
		return err
	}
	next := m.offset
	if open {
		next++
	}
	if r.clamp || r.next == next {
		return nil
	}
	return &segment.RangeError{Offset: r.next, Next: next}
}

// hasUnterminated reports whether the bytes from pos to the end of what is read are a
// last line without newline that counts.
func (r *Reader) hasUnterminated(seg *openSegment, pos int64) (bool, error) {
	if r.whole {
		return false, nil
	}
	size, err := seg.size()
	if err != nil {
		return false, err
	}
	return r.log.complete(seg, pos, min(size, r.end))
}

// complete reports whether the bytes from start to end are one complete JSON
// object or array.
func (l *Log) complete(seg *openSegment, start, end int64) (bool, error) {
	if end <= start || end-start > l.layout.Load().limit {
		return false, nil
	}
	tail := make([]byte, end-start)
	n, err := seg.readAt(tail, start)
	return err == nil && n == len(tail) && jsonl.Complete(tail), err
}

// loadLines reads the lines that follow r.line.pos. Where there is no whole
// line yet, r.block.n stays 0.
func (r *Reader) loadLines() error {
	limit := r.log.layout.Load().limit
	for want := r.firstRead(); ; want = min(2*want, limit, math.MaxInt-overlapBytes-1) + 1 {
		body, atEnd, err := r.readBody(int(want))
		if err != nil {
			return err
		}
		r.block.positions = r.findLines(body, r.lineLimit())
		r.block.n = len(r.block.positions) - 1
		switch {
		case r.block.n > 0:
			return r.acceptLines()
		case int64(len(body)) > limit:
			err := r.checkLimit(r.lease.seg.Records, r.next, r.line.pos, int64(len(body)))
			r.bad.end = 0 // the line may go on behind what was read
			return err
		case atEnd:
			return r.loadUnterminated(body)
		}
	}
}

// firstRead is how many bytes are read at first: few where few lines are
// wanted.
func (r *Reader) firstRead() int64 {
	if r.brief {
		return 4 * smallRead
	}
	if r.following {
		return followBytes
	}
	if r.step == 1 && r.limit-r.next < blockBytes/smallRead {
		return smallRead * int64(r.limit-r.next)
	}
	return blockBytes
}

// readBody reads up to want bytes from r.line.pos on, and the lead before
// them, which must be what it was.
func (r *Reader) readBody(want int) (body []byte, atEnd bool, err error) {
	seg, place := r.lease.seg, &r.line
	at := place.pos - int64(len(place.overlap))
	n := len(place.overlap) + want
	if r.end-at < int64(n) {
		n = int(max(0, r.end-at))
	}
	buf := r.bytes(n, at, r.log.opts.Retain)
	got, err := seg.readAt(buf, at)
	if err != nil {
		return nil, false, err
	}
	if err := r.checkOverlap(buf[:got], got < n); err != nil {
		return nil, false, err
	}
	r.block.buf, r.block.at = buf[:got], at
	return buf[min(got, len(place.overlap)):got], got < n || at+int64(got) == r.end, nil
}

// checkOverlap compares what is read again with what it was. ended says that the
// file, or what is read of it, ends with buf.
func (r *Reader) checkOverlap(buf []byte, ended bool) error {
	overlap := r.line.overlap
	if r.line.unterminated && len(buf) == len(overlap)-1 {
		overlap = overlap[:len(buf)] // the line still has no newline
	}
	switch {
	case len(buf) < len(overlap):
		return r.changed("it ends before position %d", r.line.pos)
	case !bytes.Equal(buf[:len(overlap)], overlap):
		return r.changed("the bytes before position %d are different", r.line.pos)
	case ended && r.bounded && !r.line.unterminated:
		return r.changed("it had %d bytes when reading started and is shorter now", r.end)
	}
	return nil
}

func (r *Reader) changed(format string, args ...any) error {
	reason := fmt.Errorf("%w: %s", ErrChanged, fmt.Sprintf(format, args...))
	return r.lease.seg.corrupt(r.next, r.line.pos, 0, reason)
}

// lineLimit returns how many lines may be read at once.
func (r *Reader) lineLimit() int {
	if r.step == 0 {
		return maxLines
	}
	return int(min(maxLines, r.limit-r.next))
}

// findLines returns the posts of up to most lines of body, which begins at
// r.line.pos.
func (r *Reader) findLines(body []byte, most int) []int64 {
	positions := append(r.positions[:0], r.line.pos)
	for at := 0; len(positions) <= most; {
		i := bytes.IndexByte(body[at:], '\n')
		if i < 0 {
			break
		}
		at += i + 1
		positions = append(positions, r.line.pos+int64(at))
	}
	r.positions = positions
	return positions
}

// acceptLines moves r.line after the block and lets the table of lines know.
func (r *Reader) acceptLines() error {
	if err := r.withinLimit(r.next); err != nil || r.block.n == 0 {
		return err
	}
	r.advanceLines(false)
	if r.step == 1 {
		r.lease.seg.lines.add(mark{r.next + uint64(r.block.n), r.line.pos}, r.line.overlap)
	}
	return nil
}

func (r *Reader) advanceLines(open bool) {
	end := r.block.positions[r.block.n]
	read := r.block.buf[:min(end-r.block.at, int64(len(r.block.buf)))]
	overlap := append(r.line.overlap[:0], read[max(0, len(read)-overlapBytes):]...)
	if open {
		overlap = append(overlap, '\n')
	}
	r.line = lineState{pos: end, overlap: overlap, unterminated: open}
	r.block.unterminated = open
}

// loadUnterminated makes the bytes after the last newline a block where they are
// a line that counts.
func (r *Reader) loadUnterminated(tail []byte) error {
	if r.whole || len(tail) == 0 || r.lineLimit() == 0 {
		return nil
	}
	if int64(len(tail)) > r.log.layout.Load().limit || !jsonl.Complete(tail) {
		return nil
	}
	r.block.positions = append(r.positions[:0], r.line.pos, r.line.pos+int64(len(tail))+1)
	r.positions = r.block.positions
	r.block.n = 1
	r.advanceLines(true)
	return nil
}

// skipLine moves after the newline of a line that is too long to be held. It
// returns io.EOF where the line does not end yet.
func (r *Reader) skipLine() error {
	end, err := r.log.lineEnd(r.ctx, r.lease.seg, r.line.pos, r.end)
	if err != nil {
		return err
	}
	return r.seekPosition(end)
}
