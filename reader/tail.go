package reader

import "bytes"

// maxCounted is the most bytes of a plain file that are counted to find the offsets of its last
// records. A larger file is read from its end without offsets, so that its size does not matter.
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

// seekBefore moves to offset before, or to the end of the file if that is lower. If before is
// UnknownOffset and more than maxCounted bytes are uncounted, it calls seekFileEnd and gives up
// offsets.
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

// seekFileEnd moves past the last newline before position size. It notes whether an unterminated
// record follows.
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

// backLines moves the cursor n records back from the end of the file.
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

// lineStart returns the position after the n-th newline before position end, or floor if there
// are fewer newlines above floor.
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
