package group

import (
	"cmp"
	"errors"
	"io"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/reader"
)

// cursor is a member's read position in a partition that it has claimed. A seek takes effect at the next read, because
// the consumer may still use the reader's buffer until then.
type cursor struct {
	r        *reader.Reader
	record   reader.Record // read but not yet delivered; valid if buffered is set
	buffered bool
	target   uint64 // offset of a pending seek; valid if seeking is set
	seeking  bool
	acked    ranges // records ahead that are already finished, and are skipped

	// A commit stores the hash of a delivered record, which the files no longer have if a backup was restored over
	// them. In a local partition, the cursor therefore keeps a copy of the last record of each block that it
	// reads.
	claim   *claim // nil unless the log is a local partition
	lastEnd uint64 // the offset after the record in last; 0 before the first read
	last    []byte // copy of the last record of the latest block
	// connected is set if c.r has not been moved by a seek since it read the record in last. The reader then detects a
	// restored backup by itself.
	connected bool
}

// idle reports whether the next record to deliver is simply the next one of c.r: no record was put back, no seek is
// pending, and no finished record must be skipped.
func (c *cursor) idle() bool { return !c.buffered && !c.seeking && len(c.acked) == 0 }

func (c *cursor) seek(offset uint64) { c.target, c.seeking = offset, true }

// unread puts rec back, so that it is the next record that the cursor returns.
func (c *cursor) unread(rec reader.Record) { c.record, c.buffered = rec, true }

func (c *cursor) next() (reader.Record, error) {
	switch {
	case c.seeking:
		if err := c.r.Seek(c.target); err != nil {
			return reader.Record{}, err
		}
		c.seeking, c.buffered, c.connected = false, false, false
	case c.buffered:
		c.buffered = false
		return c.record, nil
	}
	return c.read()
}

// read returns the reader's next record. In a local partition, after a seek or an error, it also
// checks that the log still has the records that were read before.
func (c *cursor) read() (reader.Record, error) {
	rec, err := c.r.Next()
	if err == io.EOF || c.claim == nil || c.connected && rec.Offset < c.lastEnd && err == nil {
		return rec, err
	}
	// Check that the log was not restored or replaced. Doing so after c.r.Next also detects a change during that
	// read.
	if !c.connected || err != nil {
		failed := c.claim.confirm(cmp.Or(c.reached(), c.claim.began))
		switch {
		case err == nil && failed != nil:
			return reader.Record{}, cmp.Or(c.r.Seek(rec.Offset), failed)
		case errors.Is(failed, ErrLogTruncated) && !damaged(err):
			return rec, failed
		case err != nil:
			return rec, err
		}
	}
	lines, positions := private.Of(c.r).Buffered()
	n := len(positions) - 1
	c.last = append(c.last[:0], lines[positions[n-1]-positions[0]:positions[n]-positions[0]-1]...)
	c.lastEnd, c.connected = rec.Offset+uint64(n), true
	return rec, nil
}

// reached returns the offset after the last block of records that was read, with the log's ID and the hash of the
// block's last record. It returns the zero Position if the cursor has kept no such record.
func (c *cursor) reached() position.Position {
	if c.lastEnd == 0 {
		return position.Position{}
	}
	return position.Position{Log: c.claim.id, Offset: c.lastEnd, Check: private.Of(c.claim.log).CheckOf(c.last)}
}
