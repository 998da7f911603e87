package segment

import (
	"bytes"
	"io"
	"slices"
)

const (
	// scanBlock is the size of a read when a file is scanned.
	scanBlock = 256 << 10

	// overhang is the number of bytes that are read past the end of a range, because its last line usually
	// ends within them.
	overhang = 4 << 10

	// cacheLine is the number of bytes that are read before a range, to find its first line. One byte would
	// do, but some processors copy several times as fast if file position and buffer have the same alignment.
	cacheLine = 64
)

// Line is one line of a records file.
type Line struct {
	Data  []byte // without the newline; valid until the next line; nil if longer than the limit
	Start int64
	End   int64 // position after the newline, or the end of the file
	Whole bool  // the line has a newline

	// After NUL has returned true, [NULStart, NULEnd) is the first run of NUL bytes, and
	// AfterNUL is the position after the last NUL byte.
	NULStart, NULEnd, AfterNUL int64
}

// NUL reports whether the line contains a NUL byte. Call it before the Scanner reads the next line, which invalidates
// l.Data.
func (l *Line) NUL() bool {
	l.noteNUL(l.Data, l.Start)
	return l.AfterNUL > 0
}

// noteNUL updates NULStart, NULEnd and AfterNUL for the NUL bytes in data. data is a part of the line, and starts at the
// given position of the file.
func (l *Line) noteNUL(data []byte, position int64) {
	i := bytes.IndexByte(data, 0)
	if i < 0 {
		return
	}
	if l.AfterNUL == 0 {
		l.NULStart, l.NULEnd = position+int64(i), position+int64(i)
	}
	if l.NULEnd == position+int64(i) {
		l.NULEnd += int64(leadingNULs(data[i:]))
	}
	l.AfterNUL = position + int64(bytes.LastIndexByte(data, 0)) + 1
}

// Scanner splits a records file into lines, without using the index. Its memory is
// bounded by its limit, however long a line is.
type Scanner struct {
	r     io.ReaderAt
	size  int64
	stop  int64 // lines that start here or later are not returned
	limit int
	buf   []byte
	lo    int   // start of the unconsumed bytes in buf
	pos   int64 // position of buf[lo]
}

// NewScanner returns a Scanner for the bytes [position, size). A line must start at
// position. The data of lines longer than limit is skipped.
func NewScanner(r io.ReaderAt, position, size int64, limit int) *Scanner {
	return &Scanner{r: r, pos: position, stop: size, size: size, limit: limit}
}

// Reset reads the range [from, stop) of a file of the given size, and makes s return the
// lines that start in it. Adjacent ranges can therefore be scanned independently.
func (s *Scanner) Reset(r io.ReaderAt, from, stop, size int64, limit int) error {
	lead := min(from, cacheLine)
	*s = Scanner{r: r, pos: from - lead, stop: stop, size: size, limit: limit, buf: s.buf[:0]}
	if err := s.read(stop + overhang - s.pos); err != nil || from == 0 {
		return err
	}
	s.lo = int(stop - s.pos)
	if i := bytes.IndexByte(s.buf[lead-1:s.lo], '\n'); i >= 0 {
		s.lo = int(lead) + i
	}
	s.pos += int64(s.lo)
	return nil
}

// Next returns the next line, or [io.EOF] after the last one. If the file has become
// shorter than its given size, the error is [io.ErrUnexpectedEOF].
func (s *Scanner) Next() (l Line, err error) {
	err = s.Scan(&l)
	return l, err
}

// Scan is like Next, but stores the line in l, which saves a copy.
func (s *Scanner) Scan(l *Line) error {
	if s.pos >= s.stop {
		return io.EOF
	}
	*l = Line{Start: s.pos}
	for searched := 0; ; {
		data := s.buf[s.lo:]
		n := len(data) // n is the number of bytes to consume.
		if i := bytes.IndexByte(data[searched:], '\n'); i >= 0 {
			data, n, l.Whole = data[:searched+i], searched+i+1, true
		}
		l.End = s.pos + int64(n)
		done := l.Whole || l.End == s.size
		switch {
		case s.pos > l.Start || len(data) > s.limit:
			l.noteNUL(data, s.pos)
			s.lo, s.pos, searched = s.lo+n, l.End, 0
		case done:
			l.Data, s.lo, s.pos = slices.Clip(data), s.lo+n, l.End
		default:
			searched = n
		}
		if done {
			return nil
		}
		// Beyond s.stop, only the rest of this line is needed, so reads there start small and grow with the line.
		if err := s.read(min(scanBlock, max(s.stop-l.End, l.End-l.Start, overhang))); err != nil {
			return err
		}
	}
}

// read reads up to n more bytes of the file into s.buf, after those that are not consumed yet.
func (s *Scanner) read(n int64) error {
	kept := s.buf[s.lo:]
	position := s.pos + int64(len(kept))
	size := len(kept) + int(min(n, s.size-position))
	if cap(s.buf) < size {
		s.buf = make([]byte, size+max(len(kept), overhang))
	}
	s.buf, s.lo = s.buf[:size], 0
	copy(s.buf, kept)
	got, err := s.r.ReadAt(s.buf[len(kept):], position)
	if len(kept)+got == size {
		return nil
	}
	if err == nil || err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return err
}
