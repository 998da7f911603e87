package ingest

import (
	"slices"

	"example.com/jlq/topic"
)

// pendingItem is what an [Appender] keeps of an input line, or of a fragment of one, until it
// knows whether that was stored.
type pendingItem struct{ skipped, more, continued, wrapped bool }

// acknowledge takes the IDs of the next records that are waiting. It passes one ID for each line to
// Ack, and counts the wrapped lines. A partition stores a prefix of its records, so a line whose last
// record is stored is complete.
func (a *Appender) acknowledge(ids []topic.ID) error {
	a.acks = slices.Grow(a.acks[:0], len(ids))
	n := 0
	for ; n < len(a.waiting) && (len(ids) > 0 || a.waiting[n].skipped); n++ {
		m, id := a.waiting[n], NotStored
		if !m.skipped {
			id, ids = ids[0], ids[1:]
		}
		if m.more {
			continue
		}
		a.acks = append(a.acks, id)
		if m.wrapped && id != NotStored {
			a.Result.Wrapped++
			if m.continued {
				a.Result.Split++
			}
		}
	}
	a.waiting = slices.Delete(a.waiting, 0, n)
	if a.Ack == nil || len(a.acks) == 0 {
		return nil
	}
	return a.Ack(a.acks)
}
