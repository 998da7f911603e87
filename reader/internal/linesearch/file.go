// Package linesearch finds lines by searching for newlines, in the part of a file that no index
// covers. A [File] counts lines and converts between offsets and positions. Its [Table] remembers the
// results for later searches.
package linesearch

import (
	"bytes"
	"context"
	"io"
	"iter"
	"slices"
	"sync"
)

// blockBytes is the size of each read. It is small enough to stay in the processor's L2 cache.
const blockBytes = 256 << 10

var buffers = sync.Pool{New: func() any { return new([blockBytes]byte) }}

// Data is the content of an open file.
type Data interface {
	// ReadUpTo is like ReadAt, but a short read at the end of the file is no error.
	ReadUpTo(p []byte, at int64) (int, error)
	// ShrunkError returns the error for a file that has lost bytes which a read at position expected.
	ShrunkError(position int64) error
}

// Caller is the log on whose behalf a [File] searches.
type Caller interface {
	// Alive returns an error once the log is closed or the read is canceled.
	Alive() error
	// CountScanned adds n bytes to the log's statistics.
	CountScanned(n int)
}

// File searches an open file. It has no state of its own, and is safe for concurrent use.
type File struct {
	Data     Data
	Table    *Table
	Caller   Caller
	Progress func(position, size int64) // is called while lines are counted; may be nil
}

// Seek returns the line at offset. It counts newlines from the nearest earlier line whose position f.Table has. If the
// file has too few lines before position end, it returns the one after the last newline.
func (f File) Seek(ctx context.Context, offset uint64, end int64) (Line, error) {
	if err := f.Table.Confirm(f.Data); err != nil {
		return Line{}, err
	}
	found, next, stride := f.Table.around(offset)
	if found.Offset == offset {
		return found, nil
	}
	if next.Offset > offset {
		line, err := f.recount(ctx, found, next, offset, end, stride)
		if err != nil || line.Offset == offset {
			return line, err
		}
	}
	return f.count(ctx, found, offset, end, blockBytes, f.Table.Add)
}

// recount is Seek between the known lines from and next. It stops short of offset if those no longer fit the file. A
// search among counted lines suggests random reads, so it saves a line every stride bytes for later ones.
func (f File) recount(ctx context.Context, from, next Line, offset uint64, end, stride int64) (Line, error) {
	f.Progress = nil
	var passed []Line
	found, err := f.count(ctx, from, offset, min(end, next.Position), stride, func(line Line, _ []byte) { passed = append(passed, line) })
	if err == nil && found.Offset == offset {
		f.Table.insert(from, next, passed)
	}
	return found, err
}

// count is Seek from the line found, which is before offset. It counts step bytes at a time. After each step that ends
// short of offset, it calls passed with the last line that it has reached, and with some bytes before that line.
func (f File) count(ctx context.Context, found Line, offset uint64, end, step int64, passed func(Line, []byte)) (Line, error) {
	err := f.scanWithProgress(ctx, found.Position, end, func(at int64, block []byte) bool {
		for p := range slices.Chunk(block, int(min(step, blockBytes))) {
			lines := uint64(bytes.Count(p, newline))
			if found.Offset+lines >= offset {
				found = Line{offset, at + int64(NthNewline(p, offset-found.Offset)) + 1}
				return false
			}
			if lines > 0 {
				last := LastNewline(p)
				found = Line{found.Offset + lines, at + int64(last) + 1}
				passed(found, p[:last+1])
			}
			at += int64(len(p))
		}
		return true
	})
	return found, err
}

// OffsetOf returns the number of lines that start before position, counting from the nearest known line.
func (f File) OffsetOf(ctx context.Context, position int64) (uint64, error) {
	if err := f.Table.Confirm(f.Data); err != nil {
		return 0, err
	}
	known := f.Table.beforePosition(position)
	if known.Position == position {
		return known.Offset, nil
	}
	// The last line counts whether or not it has a newline, so its last byte is not read.
	offset := known.Offset + 1
	err := f.Scan(ctx, known.Position, position-1, func(_ int64, p []byte) bool {
		offset += uint64(bytes.Count(p, newline))
		return true
	})
	return offset, err
}

// Assume adds lines whose positions the caller knows to f.Table, without counting the newlines before them. starts
// yields their offsets and positions in ascending order, and is iterated twice.
func (f File) Assume(starts iter.Seq2[uint64, int64]) error {
	if err := f.Table.Confirm(f.Data); err != nil {
		return err
	}
	var last Line
	for offset, position := range starts {
		last = Line{offset, position}
	}
	before := make([]byte, min(checkBytes, last.Position))
	if _, err := f.Data.ReadUpTo(before, last.Position-int64(len(before))); err != nil {
		return err
	}
	for offset, position := range starts {
		if position < last.Position {
			f.Table.Add(Line{offset, position}, nil)
		}
	}
	f.Table.Add(last, before)
	return nil
}

// LineEnd returns the position after the first newline in [pos, end), or io.EOF if there is none.
func (f File) LineEnd(ctx context.Context, pos, end int64) (int64, error) {
	found := int64(-1)
	err := f.Scan(ctx, pos, end, func(at int64, p []byte) bool {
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

// LineStart returns the position after the n-th newline before position end, or floor if the bytes
// [floor, end) have fewer newlines.
func (f File) LineStart(end, floor int64, n uint64) (int64, error) {
	position, _, err := f.CountBack(end, floor, n)
	return position, err
}

// CountBack returns the position after the n-th newline before position end. If the bytes
// [floor, end) have fewer newlines, it returns floor and the number that it did not find.
func (f File) CountBack(end, floor int64, n uint64) (position int64, missing uint64, err error) {
	buf := buffers.Get().(*[blockBytes]byte)
	defer buffers.Put(buf)
	for end > floor && n > 0 {
		if err := f.Caller.Alive(); err != nil {
			return 0, 0, err
		}
		at := max(floor, end-blockBytes)
		p := buf[:end-at]
		got, err := f.Data.ReadUpTo(p, at)
		if err != nil {
			return 0, 0, err
		}
		if got < len(p) {
			return 0, 0, f.Data.ShrunkError(at)
		}
		lines := uint64(bytes.Count(p, newline))
		if lines >= n {
			return at + int64(NthNewline(p, lines-n+1)) + 1, 0, nil
		}
		n -= lines
		end = at
	}
	return floor, n, nil
}

// Scan calls visit for each block of the bytes [pos, end), until the file ends or visit returns false.
// A block is valid only during that call, and may start or end within a line.
func (f File) Scan(ctx context.Context, pos, end int64, visit func(at int64, p []byte) bool) error {
	buf := buffers.Get().(*[blockBytes]byte)
	defer buffers.Put(buf)
	for pos < end {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := f.Caller.Alive(); err != nil {
			return err
		}
		n, err := f.Data.ReadUpTo(buf[:min(blockBytes, end-pos)], pos)
		if err != nil {
			return err
		}
		f.Caller.CountScanned(n)
		if n == 0 || !visit(pos, buf[:n]) {
			return nil
		}
		pos += int64(n)
	}
	return nil
}

// scanWithProgress is like Scan, and calls f.Progress before each block and once at the end.
func (f File) scanWithProgress(ctx context.Context, pos, end int64, visit func(at int64, p []byte) bool) error {
	if f.Progress == nil {
		return f.Scan(ctx, pos, end, visit)
	}
	defer f.Progress(end, end)
	return f.Scan(ctx, pos, end, func(at int64, p []byte) bool {
		f.Progress(at, end)
		return visit(at, p)
	})
}
