package remote

import (
	"context"
	"errors"
	"io"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// This file reads a log that stores each record as a message, as a cluster does.

// RequestBytes is the usual size of a request for records from a cluster. It is large enough to amortize the round
// trip.
const RequestBytes = 768 << 10

// messagesForward returns about size bytes of the records [from, to), up to the first unreadable one.
func (c *Cursor) messagesForward(ctx context.Context, from, to uint64, size int) (Block, error) {
	records, err := c.request(ctx, from, to, size)
	if err != nil {
		return Block{}, err
	}
	n := 0
	for n < len(records) && c.readable(records[n]) {
		n++
	}
	if n == 0 {
		return Block{}, c.rejected(from, records[0])
	}
	return c.join(records[:n]), nil
}

// messagesBackward returns a block of consecutive records whose last offset is to-1. A cluster can only be read forwards,
// so it starts c.backStep records earlier. It then adjusts c.backStep, up to maxRecords, so that the next block has about
// size bytes.
func (c *Cursor) messagesBackward(ctx context.Context, to, size, maxRecords uint64) (Block, error) {
	for {
		start := c.log.KnownStart()
		if to <= start {
			return Block{}, io.EOF
		}
		count := min(max(c.backStep, 1), to-start)
		records, err := c.request(ctx, to-count, to, RequestBytes)
		if outside, ok := errors.AsType[*segment.RangeError](err); ok && outside.Start > start {
			continue // A trim has moved the start.
		}
		if _, missing := errors.AsType[*Unreadable](err); err != nil && (count == 1 || !missing) {
			return Block{}, err
		}
		if uint64(len(records)) < count {
			c.backStep = count / 4 // The request stopped early, at its size limit or at a missing record.
			continue
		}
		first := len(records)
		for first > 0 && c.readable(records[first-1]) {
			first--
		}
		if first == len(records) {
			return Block{}, c.rejected(to-1, records[first-1])
		}
		b := c.join(records[first:])
		c.backStep = min(max(count, 8)*8, maxRecords, count*size/uint64(len(b.Lines)))
		return b, nil
	}
}

// request fetches about size bytes of the records [from, to), and at least the first of them.
func (c *Cursor) request(ctx context.Context, from, to uint64, size int) ([][]byte, error) {
	if err := c.caller.Alive(); err != nil {
		return nil, err
	}
	defer idle.Busy(ctx, 0)()
	records, err := c.log.Store.Read(ctx, from, to, size)
	if err == nil {
		return records, nil
	}
	if !errors.Is(err, store.ErrMissing) {
		return nil, c.log.readError(ctx, err)
	}
	// A missing record is damage only if it lies within the bounds.
	start, next, err := c.bounds(ctx)
	if err != nil {
		return nil, err
	}
	if from < start || from >= next {
		return nil, &segment.RangeError{Offset: from, Start: start, Next: next}
	}
	return nil, damaged(c.log.loc.String(), from, 1, store.ErrMissing)
}

// join copies records into a buffer from c.caller, with a newline after each.
func (c *Cursor) join(records [][]byte) Block {
	size := len(records)
	for _, data := range records {
		size += len(data)
	}
	lines := c.caller.Buffer(size)[:0]
	for _, data := range records {
		lines = append(append(lines, data...), '\n')
	}
	return Block{Lines: lines, Messages: records}
}
