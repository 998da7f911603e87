package queue

import (
	"sync"
	"time"

	"example.com/jlq/partition"
)

// dropEvery is the minimum interval between trims. It equals the default commit
// interval, because only a commit releases more segments.
const dropEvery = time.Second

// dropper drops segments soon after they are consumed. Retention alone would wait for
// the next roll, which may come much later. A nil *dropper does nothing.
type dropper struct {
	p       *partition.Partition
	due     chan struct{}
	quit    chan struct{}
	running sync.WaitGroup
}

// wake signals that a value was consumed.
func (d *dropper) wake() {
	if d == nil || len(d.due) > 0 {
		return
	}
	select {
	case d.due <- struct{}{}:
	default: // a signal is already pending
	}
}

// stop stops the dropper and trims once more, so the remaining segments do not depend
// on how soon the queue is closed.
func (d *dropper) stop() error {
	if d == nil {
		return nil
	}
	close(d.quit)
	d.running.Wait()
	return d.drop()
}

// run trims after each signal from wake, at most once per dropEvery.
func (d *dropper) run() {
	for {
		select {
		case <-d.due:
		case <-d.quit:
			return
		}
		select {
		case <-time.After(dropEvery):
		case <-d.quit:
			return
		}
		if d.drop() != nil {
			continue // RetentionStats reports the error, and the next signal retries
		}
	}
}

func (d *dropper) drop() error {
	_, err := d.p.ApplyTrim(partition.TrimPolicy{Retention: partition.Retention{MaxSegments: 1}})
	return err
}
