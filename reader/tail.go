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

// resolveTail finds the start of a Reader from Tail, on its first use.
func (r *Reader) resolveTail() error {
	if r.tail == nil {
		return nil
	}
	err := r.cursor.seekTail(*r.tail)
	if err == nil {
		r.tail = nil
	}
	return err
}

func (r *Reader) seekTail(n uint64) error {
	start, next, err := r.log.Bounds(r.ctx)
	if err == nil {
		r.next, r.floating = next-min(n, next-min(start, next)), n > 0
	}
	return err
}

func (r *plainCursor) seekTail(n uint64) error {
	r.step = 1 // an attempt that failed may have changed it
	if err := r.seekBefore(UnknownOffset); err != nil {
		return err
	}
	if r.step == 0 {
		return r.backLines(n)
	}
	r.next -= min(n, r.next)
	return nil
}

// seekBefore makes before, or the end of the log where that is lower, the
// offset that the reader stands at. UnknownOffset is the end, and for a bare
// file of which too much is not counted leaves the reader at the start of its
// unterminated last line, or at its end, without offsets.
func (r *plainCursor) seekBefore(before uint64) error {
	seg, size, err := r.openFile()
	if err != nil {
		return err
	}
	if before <= r.indexed {
		r.next = before
		return nil
	}
	if before == UnknownOffset && size-seg.lines.furthest().pos > maxCounted {
		r.step, r.next = 0, UnknownOffset
		return r.seekFileEnd(size)
	}
	m, err := r.files.seekLine(r.ctx, seg, before, size)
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
func (r *plainCursor) seekFileEnd(size int64) error {
	seg := r.lease.seg
	last, err := r.files.lineStart(seg, size, 0, 1)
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
func (r *plainCursor) backLines(n uint64) error {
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
	pos, err := r.files.lineStart(r.lease.seg, r.line.pos, 0, n+1)
	if err != nil {
		return err
	}
	return r.seekPosition(pos)
}

// lineStart returns the position after the n-th newline before position end,
// counted from there, or floor where there are fewer above it.
func (l *fileSource) lineStart(seg *openSegment, end, floor int64, n uint64) (int64, error) {
	position, _, err := l.countBack(seg, end, floor, n)
	return position, err
}

// countBack is like lineStart, but also returns how many of the n newlines it did not find.
func (l *fileSource) countBack(seg *openSegment, end, floor int64, n uint64) (int64, uint64, error) {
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
