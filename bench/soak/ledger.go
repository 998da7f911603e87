package main

import (
	"cmp"
	"errors"
	"fmt"
)

// followers is how many there are: two in the writer's process, and one in its
// own.
const followers = 3

// ledger checks the reports of the writer and follower processes against each other. The reports of one
// process arrive in order, but those of different processes may not.
type ledger struct {
	acked uint64 // every record below this offset was acknowledged
	start uint64 // the first offset of the log when a writer last opened it
	end   uint64 // the final end offset of the log; valid once ended is set
	ended bool
	lives []uint64 // the first offset of each run of the writer process, which is killed and restarted
	at    [followers]position

	// spawned is a copy of at, made when the current writer process was started. The end offset that this writer finds on
	// opening the log is checked against the copy, because at may already include the writer's new records.
	spawned *[followers]position
}

// opened: a writer opened the log and found [start, next).
func (l *ledger) opened(start, next uint64) error {
	var errs []error
	if next < l.acked {
		errs = append(errs, fmt.Errorf("lost: %d records were acknowledged, the log ends at %d", l.acked, next))
	}
	if start < l.start || start > next {
		errs = append(errs, fmt.Errorf("the log begins at %d, it began at %d and ends at %d", start, l.start, next))
	}
	for k, at := range cmp.Or(l.spawned, &l.at) {
		if at.Next > next {
			errs = append(errs, fmt.Errorf("follower %d read up to %d, the log ends at %d", k, at.Next, next))
		}
	}
	l.start, l.acked = start, next
	l.lives = append(l.lives, next)
	return errors.Join(errs...)
}

// ack: the records of [first, next) are stored.
func (l *ledger) ack(first, next uint64) error {
	if first != l.acked || next <= first {
		return fmt.Errorf("%d to %d are acknowledged behind %d", first, next, l.acked)
	}
	l.acked = next
	return nil
}

// moved: follower k has come to another place.
func (l *ledger) moved(k int, to position) error {
	was := l.at[k]
	if to.Next < was.Next || to.Overtaken < was.Overtaken || to.Overtaken-was.Overtaken > to.Next-was.Next {
		return fmt.Errorf("follower %d went from %+v to %+v", k, was, to)
	}
	l.at[k] = to
	return nil
}

// finished: the writer wrote all that it will.
func (l *ledger) finished(end uint64) error {
	if end != l.acked {
		return fmt.Errorf("the end is %d, acknowledged is %d", end, l.acked)
	}
	l.end, l.ended = end, true
	return nil
}

// complete reports whether every follower came to the end.
func (l *ledger) complete() bool {
	if !l.ended {
		return false
	}
	for _, at := range l.at {
		if at.Next != l.end {
			return false
		}
	}
	return true
}

// lifeOf returns which life wrote record n.
func (l *ledger) lifeOf(n uint64) int {
	life := 1
	for life < len(l.lives) && l.lives[life] <= n {
		life++
	}
	return life
}
