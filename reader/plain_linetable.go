package reader

import (
	"bytes"
	"context"
	"io"
	"iter"
	"sort"
	"sync"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

const (
	// markStride is the initial distance in bytes between saved line positions. It doubles
	// whenever there are maxMarks of them, first at 16 GiB, which limits the table to 1
	// MiB.
	markStride = 256 << 10
	maxMarks   = 64 << 10

	// checkBytes is the number of bytes before the last known line that must be unchanged
	// for the table to be trusted.
	checkBytes = 64
)

// mark is the offset and start position of a line.
type mark struct {
	offset uint64
	pos    int64
}

// lineTable caches line positions found while reading a plain file. It speeds up
// repeated counts and lookups by offset.
type lineTable struct {
	mu     sync.Mutex
	first  mark   // the end of the index
	marks  []mark // increasing, at least stride bytes apart
	last   mark   // the furthest line known
	check  []byte // the bytes before last
	stride int64
	survey blankSurvey // not beyond last
}

// start initializes the table at m, the end of the index.
func (t *lineTable) start(m mark) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.first, t.last, t.stride = m, m, markStride
	t.marks, t.check, t.survey = nil, nil, blankSurvey{}
}

// indexEnd returns the line at which the table starts.
func (t *lineTable) indexEnd() mark {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.first
}

// add records that a line starts at m. before holds the bytes that precede it.
func (t *lineTable) add(m mark, before []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m.pos <= t.last.pos {
		return
	}
	t.last = m
	t.check = append(t.check[:0], before[max(0, len(before)-checkBytes):]...)
	if n := len(t.marks); m.pos-t.first.pos >= t.stride && (n == 0 || m.pos-t.marks[n-1].pos >= t.stride) {
		t.marks = append(t.marks, m)
	}
	if len(t.marks) > maxMarks {
		t.thin()
	}
}

// thin drops every other mark.
func (t *lineTable) thin() {
	t.stride *= 2
	kept := t.marks[:0]
	for i, m := range t.marks {
		if i%2 == 1 {
			kept = append(kept, m)
		}
	}
	t.marks = kept
}

// before returns the last line known that is not after offset.
func (t *lineTable) before(offset uint64) mark {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case offset < t.first.offset:
		return mark{} // the index has shrunk
	case t.last.offset <= offset:
		return t.last
	}
	i := sort.Search(len(t.marks), func(i int) bool { return t.marks[i].offset > offset })
	if i == 0 {
		return t.first
	}
	return t.marks[i-1]
}

// beforePosition returns a known line that starts at or shortly before pos.
func (t *lineTable) beforePosition(pos int64) mark {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch i := sort.Search(len(t.marks), func(i int) bool { return t.marks[i].pos > pos }); {
	case i > 0:
		return t.marks[i-1]
	case pos >= t.first.pos:
		return t.first
	}
	return mark{}
}

// furthest returns the last line known.
func (t *lineTable) furthest() mark {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.last
}

// confirm clears the line table if the bytes before its last line have changed.
func (s *openSegment) confirm() error {
	t := &s.lines
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.check) == 0 {
		return nil
	}
	now := make([]byte, len(t.check))
	n, err := s.readAt(now, t.last.pos-int64(len(now)))
	if err == nil && !bytes.Equal(now[:n], t.check) {
		t.last, t.marks, t.check, t.survey = t.first, nil, nil, blankSurvey{}
	}
	return err
}

var scanBuffers = sync.Pool{New: func() any { return new([blockBytes]byte) }}

// seekLine returns the start of the line at offset, counting from the nearest known
// line. If there are too few lines, it returns the last line start before end.
func (l *fileSource) seekLine(ctx context.Context, seg *openSegment, offset uint64, end int64) (mark, error) {
	if err := seg.confirm(); err != nil {
		return mark{}, err
	}
	m := seg.lines.before(offset)
	if m.offset == offset {
		return m, nil
	}
	found := m
	if progress := l.opts.Counting; progress != nil {
		defer progress(end, end)
	}
	err := l.scan(ctx, seg, m.pos, end, func(at int64, p []byte) bool {
		if progress := l.opts.Counting; progress != nil {
			progress(at, end)
		}
		lines := uint64(bytes.Count(p, newline))
		if lines == 0 {
			return true
		}
		if found.offset+lines >= offset {
			found = mark{offset, at + int64(nthNewline(p, offset-found.offset)) + 1}
			return false
		}
		last := bytes.LastIndexByte(p, '\n')
		found = mark{found.offset + lines, at + int64(last) + 1}
		seg.lines.add(found, p[:last+1])
		return true
	})
	return found, err
}

// OffsetOf returns the number of lines of a plain file that start before a position. It counts
// from the nearest known line.
func (p *privateLog) OffsetOf(ctx context.Context, position int64) (uint64, error) {
	files, seg, _, err := (*Log)(p).openPlain()
	if err != nil {
		return 0, err
	}
	defer seg.release()
	if err := seg.confirm(); err != nil {
		return 0, err
	}
	if indexed := seg.lines.indexEnd(); position < indexed.pos {
		offset, found, err := index.Search(seg.Idx, indexed.offset, position)
		if found || isIOError(err) { // otherwise the index is stale, and the count below is right
			return offset, err
		}
	}
	m := seg.lines.beforePosition(position)
	if m.pos == position {
		return m.offset, nil
	}
	// The last byte is a newline, or the place of one that an unterminated line lacks.
	err = files.scan(ctx, seg, m.pos, position-1, func(_ int64, block []byte) bool {
		m.offset += uint64(bytes.Count(block, newline))
		return true
	})
	return m.offset + 1, err
}

// LineEnd returns the position after the line of a plain file that contains a position, or
// io.EOF if that line has no newline.
func (p *privateLog) LineEnd(ctx context.Context, position int64) (int64, error) {
	files, seg, size, err := (*Log)(p).openPlain()
	if err != nil {
		return 0, err
	}
	defer seg.release()
	return files.lineEnd(ctx, seg, position, size)
}

// lineEnd returns the position after the first newline in [pos, end), or io.EOF if
// there is none.
func (l *fileSource) lineEnd(ctx context.Context, seg *openSegment, pos, end int64) (int64, error) {
	found := int64(-1)
	err := l.scan(ctx, seg, pos, end, func(at int64, p []byte) bool {
		if i := bytes.IndexByte(p, '\n'); i >= 0 {
			found = at + int64(i) + 1
		}
		return found < 0
	})
	if err == nil && found < 0 {
		err = io.EOF
	}
	return found, err
}

// scan calls visit for each block of [pos, end), until the file ends or visit returns
// false.
func (l *fileSource) scan(ctx context.Context, seg *openSegment, pos, end int64, visit func(at int64, p []byte) bool) error {
	buf := scanBuffers.Get().(*[blockBytes]byte)
	defer scanBuffers.Put(buf)
	for pos < end {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := l.alive(); err != nil {
			return err
		}
		n, err := seg.readAt(buf[:min(blockBytes, end-pos)], pos)
		if err != nil {
			return err
		}
		l.stats.scanBytes.Add(uint64(n))
		if n == 0 || !visit(pos, buf[:n]) {
			return nil
		}
		pos += int64(n)
	}
	return nil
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

// AssumeLines records the offsets and positions of some lines of a plain file, in ascending
// order, so that reads need not count the lines before them. It fails with [ErrChanged]
// if the log does not read the file that info describes.
func (p *privateLog) AssumeLines(info vfs.Info, starts iter.Seq2[uint64, int64]) error {
	_, seg, _, err := (*Log)(p).openPlain()
	if err != nil {
		return err
	}
	defer seg.release()
	if !seg.RecInfo.Same(info) {
		return ErrChanged
	}
	if err := seg.confirm(); err != nil {
		return err
	}
	var last mark
	for offset, position := range starts {
		last = mark{offset, position}
	}
	before := make([]byte, min(checkBytes, last.pos))
	if _, err := seg.readAt(before, last.pos-int64(len(before))); err != nil {
		return err
	}
	for offset, position := range starts {
		if position < last.pos {
			seg.lines.add(mark{offset, position}, nil)
		}
	}
	seg.lines.add(last, before)
	return nil
}
