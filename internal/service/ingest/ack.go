package ingest

import (
	"slices"

	"example.com/jlq/topic"
)

// pendingItem is what an [Appender] keeps of an input line, or of a fragment of one, until it
// knows whether that was stored.
type pendingItem struct{ skipped, more, continued, wrapped bool }

// acknowledge matches ids with the next records in a.waiting, passes one ID for each input line to Ack, and
// counts the lines that were stored as text. A line that was split into several records gets the ID of its last
// one. That proves the whole line stored, because a partition stores its records in order.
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
