package remote

import (
	"bytes"
	"context"
	"errors"
	"io"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader/internal/linesearch"
)

// This file reads a store.Archive, which stores blocks of lines and reads ahead in either direction.

var newline = []byte{'\n'}

// archiveForward returns the first records of [from, to). It stops at the end of a stored block, or before an
// unreadable record.
func (c *Cursor) archiveForward(ctx context.Context, from, to uint64) ([]byte, error) {
	defer idle.Busy(ctx, 0)()
	first, lines, err := c.archive.Forward(ctx, from, to)
	if err != nil {
		return nil, c.archiveError(ctx, err, from, from, to)
	}
	if first < from {
		lines = lines[linesearch.NthNewline(lines, from-first)+1:]
	}
	if uint64(bytes.Count(lines, newline)) > to-from {
		lines = lines[:linesearch.NthNewline(lines, to-from)+1]
	}
	if start, end := c.firstUnreadable(lines); start == 0 && end > 0 {
		return nil, c.rejected(from, lines[:end-1])
	} else if end > 0 {
		lines = lines[:start]
	}
	return append(c.caller.Buffer(len(lines))[:0], lines...), nil
}

// archiveBackward returns the records just before offset to. They reach back to the start of a stored block, or to
// just after an unreadable record.
func (c *Cursor) archiveBackward(ctx context.Context, to uint64) ([]byte, error) {
	if err := c.caller.Alive(); err != nil {
		return nil, err
	}
	from := c.log.KnownStart()
	if to <= from {
		c.Stop()
		return nil, io.EOF
	}
	first, lines, err := c.archive.Backward(ctx, from, to)
	if err != nil {
		return nil, c.archiveError(ctx, err, to-1, from, to)
	}
	lines = lines[:linesearch.NthNewline(lines, to-first)+1]
	for start, end := c.firstUnreadable(lines); end > 0; start, end = c.firstUnreadable(lines) {
		if end == len(lines) {
			return nil, c.rejected(to-1, lines[start:end-1])
		}
		lines = lines[end:]
	}
	return append(c.caller.Buffer(len(lines))[:0], lines...), nil
}

// archiveError converts the archive's error for the record at offset. Damage is reported only as far as
// it lies in [from, to), the range that is being read.
func (c *Cursor) archiveError(ctx context.Context, err error, offset, from, to uint64) error {
	if d, ok := errors.AsType[*store.Damage](err); ok && d.Records > 0 {
		from, to = max(from, d.Offset), min(to, d.Offset+d.Records)
		return damaged(d.Path, from, to-from, errors.New(d.Reason()))
	}
	if !errors.Is(err, store.ErrMissing) {
		return c.log.readError(ctx, err)
	}
	start, next, err := c.bounds(ctx) // A trim may have moved the start.
	if err != nil {
		return err
	}
	return &segment.RangeError{Offset: offset, Start: start, Next: next}
}

// firstUnreadable returns where in lines the first unreadable line starts and ends, or zeros if there is none.
func (c *Cursor) firstUnreadable(lines []byte) (start, end int) {
	if int64(len(lines)) <= c.log.Limit && (!c.rejectNUL || bytes.IndexByte(lines, 0) < 0) {
		return 0, 0
	}
	for line := range bytes.Lines(lines) {
		if !c.readable(line[:len(line)-1]) {
			return start, start + len(line)
		}
		start += len(line)
	}
	return 0, 0
}
