package group

import "example.com/jlq/reader"

// cursor is the read position of a stream. A seek takes effect at the next read, because
// the consumer may still use the reader's buffer until then.
type cursor struct {
	r        *reader.Reader
	record   reader.Record // read but not yet delivered; valid if buffered is set
	buffered bool
	target   uint64 // offset of a pending seek; valid if seeking is set
	seeking  bool
	acked    ranges // records ahead that are already finished, and are skipped
}

// idle reports whether the next record to deliver is the reader's next record.
func (c *cursor) idle() bool { return !c.buffered && !c.seeking && len(c.acked) == 0 }

func (c *cursor) seek(offset uint64) { c.target, c.seeking = offset, true }

// unread makes next return rec again.
func (c *cursor) unread(rec reader.Record) { c.record, c.buffered = rec, true }

func (c *cursor) next() (reader.Record, error) {
	switch {
	case c.seeking:
		if err := c.r.Seek(c.target); err != nil {
			return reader.Record{}, err
		}
		c.seeking, c.buffered = false, false
	case c.buffered:
		c.buffered = false
		return c.record, nil
	}
	return c.r.Next()
}
