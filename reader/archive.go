package reader

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"sync"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// archiveCursor is the cursor of a backendSource whose log is a [store.Archive]. That stores
// blocks of lines, and reads ahead in either direction.
type archiveCursor struct {
	backendCursor
	blocks store.Cursor
}

var archiveCursors sync.Pool

func (l *backendSource) newArchiveReader(archive store.Archive, p purpose) *Reader {
	r := newCursor[archiveCursor](&archiveCursors, p)
	r.init(&l.Log, r, &archiveCursors, p)
	r.source, r.blocks = l, archive.Cursor()
	return &r.Reader
}

func (r *archiveCursor) reset() {
	r.blocks.Close()
	r.source, r.blocks = nil, nil
}

func (r *archiveCursor) forward() error {
	end, err := r.end()
	if err != nil {
		r.blocks.Close()
		return err
	}
	defer idle.Busy(r.ctx, 0)()
	first, lines, err := r.blocks.Forward(r.ctx, r.next, end)
	if err != nil {
		return r.failed(err, r.next, r.next, end)
	}
	if first < r.next {
		lines = lines[nthNewline(lines, r.next-first)+1:]
	}
	if uint64(bytes.Count(lines, newline)) > end-r.next {
		lines = lines[:nthNewline(lines, end-r.next)+1]
	}
	if start, end := r.firstUnreadable(lines); start == 0 && end > 0 {
		return r.unreadable(r.next, lines[:end-1])
	} else if end > 0 {
		lines = lines[:start]
	}
	r.setLines(lines)
	return nil
}

func (r *archiveCursor) backward() error {
	if err := r.source.alive(); err != nil {
		return err
	}
	from := r.source.start.Load()
	if r.next <= from {
		r.blocks.Close()
		return io.EOF
	}
	first, lines, err := r.blocks.Backward(r.ctx, from, r.next)
	if err != nil {
		return r.failed(err, r.next-1, from, r.next)
	}
	lines = lines[:nthNewline(lines, r.next-first)+1]
	for start, end := r.firstUnreadable(lines); end > 0; start, end = r.firstUnreadable(lines) {
		if end == len(lines) {
			return r.unreadable(r.next-1, lines[start:end-1])
		}
		lines = lines[end:]
	}
	r.setLines(lines)
	return nil
}

// failed returns the error for a read of the record at offset, as a part of [from, to).
func (r *archiveCursor) failed(err error, offset, from, to uint64) error {
	l := r.source
	if d, ok := errors.AsType[*store.Damage](err); ok && d.Records > 0 {
		from, to = max(from, d.Offset), min(to, d.Offset+d.Records)
		r.bad = badRange{set: true, records: to - from}
		return &segment.CorruptError{Path: d.Path, Offset: from, Records: to - from, Position: -1, Err: errors.New(d.Reason)}
	}
	if errors.Is(err, store.ErrMissing) {
		if err := l.refresh(); err != nil { // a trim may have moved the start
			return err
		}
		return &segment.RangeError{Offset: offset, Start: l.start.Load(), Next: l.next.Load()}
	}
	return cmp.Or(context.Cause(r.ctx), l.loc.Error("read", err))
}

// firstUnreadable returns the positions of the first line that is not readable, or zeros.
func (r *archiveCursor) firstUnreadable(lines []byte) (start, end int) {
	if int64(len(lines)) <= r.source.limit && (!r.log.opts.RejectNUL || bytes.IndexByte(lines, 0) < 0) {
		return 0, 0
	}
	for line := range bytes.Lines(lines) {
		if !r.readable(line[:len(line)-1]) {
			return start, start + len(line)
		}
		start += len(line)
	}
	return 0, 0
}

// setLines makes a copy of lines the current block.
func (r *archiveCursor) setLines(lines []byte) {
	buf := r.bytes(len(lines), 0, r.log.opts.Retain)
	copy(buf, lines)
	positions := r.positionBuffer(bytes.Count(lines, newline) + 1)
	positions[0] = noPosition
	at := 0
	for i := range positions[1:] {
		at += bytes.IndexByte(lines[at:], '\n') + 1
		positions[i+1] = noPosition + int64(at)
	}
	r.block = block{n: len(positions) - 1, positions: positions, buf: buf, at: noPosition}
}
