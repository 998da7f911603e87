package reader

import "bytes"

// maxCounted is how much of a plain file is counted to know the offsets of its
// last records. Beyond that, they are found from the end and their offsets are
// unknown, so that the end of a file of 200 GB is there at once.
const maxCounted = 64 << 20

// Tail returns a cursor at the n-th record from the end, or at the first record if
// there are fewer. The end is determined when the cursor is first used. If
// [Log.Uncounted] is true, the file is read backwards and the records have
// [UnknownOffset].
func (l *Log) Tail(n uint64) *Reader {
	r := l.Reader(0)
	r.tail = &n
	return r
}

// seekTail finds the record that Tail was asked for.
func (r *Reader) seekTail() error {
	n := *r.tail
	if err := r.placeAtEnd(); err != nil {
		return err
	}
	r.tail = nil
	if r.step == 0 {
		return r.backLines(n)
	}
	start := r.log.layout.Load().start
	r.floating = n > 0
	r.next -= min(n, r.next-min(start, r.next))
	if r.lease.seg != nil && r.next < r.lease.seg.Base {
		r.releaseSegment()
	}
	return nil
}

// placeAtEnd makes the end of the log the offset that the reader stands at:
// behind the last record that can be read.
func (r *Reader) placeAtEnd() error {
	if !r.log.indexed() {
		return r.seekBefore(UnknownOffset)
	}
	_, next, err := r.log.Bounds(r.ctx)
	r.next = next
	return err
}

// seekBefore makes before, or the end of the log where that is lower, the
// offset that the reader stands at. UnknownOffset is the end, and for a bare
// file of which too much is not counted leaves the reader at the start of its
// unterminated last line, or at its end, without offsets.
func (r *Reader) seekBefore(before uint64) error {
	if r.log.indexed() {
		_, next, err := r.log.watermark()
		if r.next = min(before, next); err == nil && before > next {
			err = r.log.reportEnd(r.log.truncated())
		}
		return err
	}
	seg, size, err := r.log.openPlain()
	if err != nil {
		return err
	}
	r.hold(seg, UnknownOffset)
	if before <= r.indexed {
		r.next = before
		return nil
	}
	known := max(seg.lines.furthest().pos, 0)
	if before == UnknownOffset && size-known > maxCounted {
		r.step, r.next = 0, UnknownOffset
		return r.seekFileEnd(size)
	}
	m, err := r.log.seekLine(r.ctx, seg, before, size)
	if err != nil || m.offset == before {
		r.next = before
		return err
	}
	open, err := r.hasUnterminated(seg, m.pos)
	r.next = m.offset
	if open {
		r.next++
	}
	return err
}

// seekFileEnd makes the end of a file of that size the place of the reader:
// behind its last newline, or after a last line that counts without one.
func (r *Reader) seekFileEnd(size int64) error {
	seg := r.lease.seg
	last, err := r.log.lineStart(seg, size, 0, 1)
	if err != nil {
		return err
	}
	open, err := r.hasUnterminated(seg, last)
	if err != nil {
		return err
	}
	if err := r.seekPosition(last); err != nil {
		return err
	}
	r.line.unterminated = open
	return nil
}

// backLines moves the reader, which stands at the end, n records back.
func (r *Reader) backLines(n uint64) error {
	if r.line.unterminated {
		r.line.unterminated = false
		if n == 0 { // move past the unterminated last line
			err := r.loadLines()
			r.i = r.block.n
			return err
		}
		n--
	}
	if n == 0 {
		return nil
	}
	pos, err := r.log.lineStart(r.lease.seg, r.line.pos, 0, n+1)
	if err != nil {
		return err
	}
	return r.seekPosition(pos)
}

// lineStart returns the position after the n-th newline before position end,
// counted from there, or floor where there are fewer above it.
func (l *Log) lineStart(seg *openSegment, end, floor int64, n uint64) (int64, error) {
	position, _, err := l.countBack(seg, end, floor, n)
	return position, err
}

// countBack is like lineStart, but also returns how many of the n newlines it did not find.
func (l *Log) countBack(seg *openSegment, end, floor int64, n uint64) (int64, uint64, error) {
	buf := scanBuffers.Get().(*[blockBytes]byte)
	defer scanBuffers.Put(buf)
	for end > floor && n > 0 {
		if err := l.alive(); err != nil {
			return 0, 0, err
		}
		at := max(floor, end-blockBytes)
		p := buf[:end-at]
		got, err := seg.readAt(p, at)
		if err != nil {
			return 0, 0, err
		}
		if got < len(p) {
			return 0, 0, seg.corrupt(UnknownOffset, at, 0, ErrChanged)
		}
		lines := uint64(bytes.Count(p, newline))
		if lines >= n {
			return at + int64(nthNewline(p, lines-n+1)) + 1, 0, nil
		}
		n -= lines
		end = at
	}
	return floor, n, nil
}
