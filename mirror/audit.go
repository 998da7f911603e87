package mirror

import (
	"bytes"
	"crypto/sha256"

	"example.com/jlq/internal/storage/merkle"
)

// sourceCheckpoint returns the checkpoint and the audit history of the source, and checks that they continue those of
// the destination. The checkpoint is nil if the destination already has the source's checkpoint and its records, or if
// neither is an audit log.
func (l *link) sourceCheckpoint() (c *merkle.Checkpoint, history []byte, err error) {
	old := l.signed
	switch c, err = l.from.checkpoint(); {
	case err != nil, c == nil && old == nil:
		return nil, nil, err
	case c == nil:
		return nil, nil, diverged(l.from, l.to, "it is an audit log, but the source is not")
	case old != nil && bytes.Equal(c.Note, old.Note) && l.next >= c.Next():
		return nil, nil, nil
	}
	if history, err = merkle.HistoryText(l.from.Location, c); err != nil || old == nil {
		return c, history, err
	}
	switch {
	case c.Origin != old.Origin || c.First != old.First:
		err = diverged(l.from, l.to, "it is the audit log %s, but the source is %s", old.Origin, c.Origin)
	case c.Size < old.Size:
		err = diverged(l.from, l.to, "its checkpoint ends at offset %d, but that of the source ends at %d", old.Next(), c.Next())
	case c.Size == old.Size && c.Root != old.Root:
		err = diverged(l.from, l.to, "the checkpoints sign different records below offset %d", c.Next())
	case sha256.Sum256(history[:min(len(history), old.HistoryBytes)]) != old.HistoryHash:
		err = diverged(l.from, l.to, "its audit history has an event that the source lacks, so the copy was signed separately or the source was rolled back")
	}
	return c, history, err
}
