package reader

import (
	"context"
	"errors"
	"io"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/storage/segment"
)

// While an editor saves a records file, the file is missing or too short. After the
// save of a stale buffer it stays too short until the writer restores it.
const (
	saveRetry   = 20 * time.Millisecond
	saveRetries = 150 // 3 seconds
)

// fill reads the next block. It returns io.EOF if there is nothing to read now. A
// reader that follows a log waits for a save in progress before it reports damage.
func (r *Reader) fill() error {
	var damage error // what the reader is waiting out
	var bad badRange
	for {
		err := r.fillOnce()
		if damage != nil && errors.Is(err, idle.ErrTimeout) {
			r.bad = bad
			return damage
		}
		if err == nil || err == io.EOF {
			r.floating = false
		} else if e, ok := errors.AsType[*segment.RangeError](err); ok && r.floating && e.Gone() > 0 {
			// A trim came first. Start over as if the read had begun after it.
			if r.floatTo(e.Start); r.bounded {
				if err := r.bound(r.to); err != nil {
					return err
				}
			}
			continue
		}
		if err == io.EOF {
			// A damaged log uses up the retries once, not at every damaged record.
			r.retries = saveRetries
		}
		if err == nil || err == io.EOF || r.retries == 0 || !r.cursor.mayBeSaving(err) {
			return err
		}
		r.retries, damage, bad = r.retries-1, err, r.bad
		select {
		case <-time.After(saveRetry):
		case <-r.ctx.Done():
			if errors.Is(context.Cause(r.ctx), idle.ErrTimeout) {
				return damage // a follower that is stuck at damage is not idle
			}
			r.bad = badRange{}
			return context.Cause(r.ctx)
		}
	}
}

func (r *fileCursor) mayBeSaving(err error) bool {
	if e, ok := errors.AsType[*segment.RangeError](err); ok {
		return e.Gone() == 0 && r.files.layout.Load().last() == nil // the only records file is missing
	}
	return errors.Is(err, segment.ErrIndexMismatch) || isMissingSegment(err)
}

// fillOnce is fill without retries.
func (r *Reader) fillOnce() error {
	r.endBlock()
	if err := r.begin(); err != nil {
		return err
	}
	r.bad = badRange{}
	err := r.cursor.forward()
	if err == nil {
		r.countBlock()
	}
	return err
}

// countBlock adds the current block to the statistics.
func (r *Reader) countBlock() {
	r.log.stats.blocks.Add(1)
	r.log.stats.bytes.Add(uint64(r.block.positions[r.block.n] - r.block.positions[0]))
}
