package remote

import (
	"bytes"
	"context"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// Caller is the reader that a [Cursor] works for.
type Caller interface {
	// Alive returns an error once the log is closed or the read is canceled.
	Alive() error
	// Buffer returns n bytes to hold the next block.
	Buffer(n int) []byte
	// TooLargeError returns the error for the record at offset, which exceeds the limit of the log.
	TooLargeError(offset uint64) error
}

// Block is one or more consecutive records.
type Block struct {
	Lines    []byte   // the records with their newlines, in a buffer from the Caller
	Messages [][]byte // the same records if the log stores each separately, which gives their lengths; otherwise nil
}

// Cursor reads blocks of a [Log] for one goroutine.
type Cursor struct {
	log       *Log
	caller    Caller
	rejectNUL bool         // a record with a NUL byte is unreadable
	archive   store.Cursor // nil unless the log is a store.Archive
	backStep  uint64       // how many records the next backward read from a cluster asks for
}

// Cursor returns a cursor, which the caller must stop. With rejectNUL, a record that contains a NUL
// byte is unreadable.
func (l *Log) Cursor(caller Caller, rejectNUL bool) Cursor {
	c := Cursor{log: l, caller: caller, rejectNUL: rejectNUL}
	if archive, ok := l.Store.(store.Archive); ok {
		c.archive = archive.Cursor()
	}
	return c
}

// Forward returns a block that starts at offset from, and ends at offset to or earlier. The range must
// not be empty. If the log is on a cluster, the block has about size bytes or fewer.
func (c *Cursor) Forward(ctx context.Context, from, to uint64, size int) (Block, error) {
	if c.archive != nil {
		lines, err := c.archiveForward(ctx, from, to)
		return Block{Lines: lines}, err
	}
	return c.messagesForward(ctx, from, to, size)
}

// Backward returns a block that ends before offset to, or io.EOF if the log starts there. If the log is on a cluster,
// the sizes of successive blocks approach size bytes, and each has at most maxRecords records.
func (c *Cursor) Backward(ctx context.Context, to, size, maxRecords uint64) (Block, error) {
	if c.archive != nil {
		lines, err := c.archiveBackward(ctx, to)
		return Block{Lines: lines}, err
	}
	return c.messagesBackward(ctx, to, size, maxRecords)
}

// Stop ends any reading ahead. The cursor can be used again.
func (c *Cursor) Stop() {
	if c.archive != nil {
		c.archive.Close()
	}
}

// Unreadable is the error of a [Cursor] whose next records are damaged or too large. A read can
// continue after them.
type Unreadable struct {
	Err     error  // the error for the user
	Records uint64 // how many records to skip
	Bytes   int64  // the size of an oversized record with its newline; otherwise 0
}

// Error implements error.
func (u *Unreadable) Error() string { return u.Err.Error() }

// readable reports whether data can be returned as a line. Other programs can publish any bytes to a cluster.
func (c *Cursor) readable(data []byte) bool {
	return int64(len(data)) <= c.log.Limit && bytes.IndexByte(data, '\n') < 0 && !(c.rejectNUL && bytes.IndexByte(data, 0) >= 0)
}

// rejected returns the error for the record at offset, whose data cannot be returned as a line.
func (c *Cursor) rejected(offset uint64, data []byte) error {
	if int64(len(data)) > c.log.Limit {
		return &Unreadable{Err: c.caller.TooLargeError(offset), Records: 1, Bytes: int64(len(data)) + 1}
	}
	if bytes.IndexByte(data, '\n') >= 0 {
		return damaged(c.log.loc.String(), offset, 1, jsonl.ErrNewline)
	}
	return damaged(c.log.loc.String(), offset, 1, jsonl.ErrNUL)
}

// damaged returns the error for a run of damaged records that starts at offset.
func damaged(path string, offset, records uint64, cause error) error {
	err := &segment.CorruptError{Path: path, Offset: offset, Records: records, Position: -1, Err: cause}
	return &Unreadable{Err: err, Records: records}
}

// bounds asks the backend for the bounds of the log, unless the read has ended.
func (c *Cursor) bounds(ctx context.Context) (start, next uint64, err error) {
	if err := c.caller.Alive(); err != nil {
		return 0, 0, err
	}
	return c.log.Bounds(ctx)
}
