// Package pace decides when a follower reads a busy log in batches, instead of waking for each record.
// A wake costs several thread switches, so many followers would otherwise take the processors from the writer.
//
// After a series of quick wakes, the follower stops watching the log, and pauses before each read. It looks at the
// size of the file in the middle and at the end of a pause, and keeps pausing as long as the file grows in both
// halves. A writer that waits for the follower fails that test, because it falls silent early in the pause.
// Only a pause can reveal such a writer, so the first pause is short, and failed attempts become rare.
package pace

import (
	"context"
	"sync/atomic"
	"time"
)

// MaxDelay is the most time that a pause adds to the delivery of a record.
const MaxDelay = 100 * time.Millisecond

const (
	busyWakes = 16 // a log is busy after this many wakes that each came within MaxDelay of the previous one

	minPause = 2 * time.Millisecond
	maxPause = MaxDelay * 4 / 5 // leaves time for late timers, and to print the batch

	// These limit the time between a failed attempt at batching and the next.
	minBackoff = 250 * time.Millisecond
	maxBackoff = 4 * time.Second

	quiet = time.Second // after this long without a record, earlier attempts say nothing about the writer

	maxDrain = 250 * time.Millisecond // how long the last batch may delay a stop
)

// permit connects a follower to the call of Allow that lets it pause.
type permit struct {
	parent context.Context // its end ends all pauses
	unread atomic.Bool     // the follower has paused, and has yet to read that batch
}

type permitKey struct{}

// Allow returns a context in which one follower at a time may pause. The caller must call release when following has ended.
//
// When parent ends, the follower gets a moment to read its last batch before ctx ends with the same cause.
// A script that stops a follower right after the writer would otherwise miss the last records.
func Allow(parent context.Context) (ctx context.Context, release func()) {
	p := &permit{parent: parent}
	ctx, cancel := context.WithCancelCause(context.WithValue(context.WithoutCancel(parent), permitKey{}, p))
	stop := context.AfterFunc(parent, func() {
		for end := time.Now().Add(maxDrain); p.unread.Load() && time.Now().Before(end); {
			time.Sleep(5 * time.Millisecond)
		}
		cancel(context.Cause(parent))
	})
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// Pacer holds the state of one follower, and belongs to its goroutine.
type Pacer struct {
	*permit
	pause time.Duration // the length of the next pause; 0 while the log is watched

	progress   uint64        // the latest argument of Busy
	lastWake   time.Time     // when progress last changed
	wakes      int           // the length of the current series of quick wakes
	longestGap time.Duration // the longest time between two of those

	retry   time.Time     // when the next attempt at batching may begin
	backoff time.Duration // how long to wait if that fails
}

// New returns the Pacer of a follower that runs in ctx. It returns nil unless ctx comes from [Allow].
func New(ctx context.Context) *Pacer {
	if allowed, ok := ctx.Value(permitKey{}).(*permit); ok {
		return &Pacer{permit: allowed}
	}
	return nil
}

// Busy reports whether a follower at the end of its log should call Pause, instead of waiting for a notification.
// progress is any number that changes when the follower reads a record.
func (p *Pacer) Busy(progress uint64) bool {
	p.unread.Store(false)
	if p.parent.Err() != nil {
		return false
	}
	if progress == p.progress {
		return p.pause > 0
	}
	now := time.Now()
	gap := now.Sub(p.lastWake)
	p.progress, p.lastWake = progress, now
	switch {
	case p.pause > 0:
	case gap >= quiet:
		*p = Pacer{permit: p.permit, progress: progress, lastWake: now, backoff: minBackoff}
	case gap >= MaxDelay:
		p.wakes, p.longestGap = 0, 0
	default:
		p.wakes++
		p.longestGap = max(p.longestGap, gap)
		if p.wakes >= busyWakes && !now.Before(p.retry) {
			// Each half of the pause spans two of the longest gaps, so that the file grows in both even if records come in bursts.
			p.pause = min(max(4*p.longestGap, minPause), maxPause)
		}
	}
	return p.pause > 0
}

// Pause sleeps while a batch accumulates. Busy must have returned true. size returns the size of the segment
// that the follower has open. If it fails, batching ends, and the follower's next read deals with the cause.
//
// A roll also ends batching, because the open segment stops growing. That keeps the pauses short in a log that rolls,
// and perhaps trims, many times a second.
func (p *Pacer) Pause(ctx context.Context, size func() (int64, error)) {
	p.unread.Store(true)
	switch grew := p.growsInBothHalves(ctx, size); {
	case !grew:
		p.pause, p.wakes, p.longestGap = 0, 0, 0
		p.lastWake = time.Now() // The pause must not count as a gap between two records.
		p.retry = p.lastWake.Add(p.backoff)
		p.backoff = min(max(4*p.backoff, minBackoff), maxBackoff)
	case p.pause == maxPause:
		p.backoff = 0 // The writer does not wait for the follower, so batching resumes soon after a stall or a roll.
	default:
		p.pause = min(2*p.pause, maxPause)
	}
}

// growsInBothHalves sleeps for a pause, and reports whether size grew in each half. It skips the second half if size did not
// grow in the first.
func (p *Pacer) growsInBothHalves(ctx context.Context, size func() (int64, error)) bool {
	before, err := size()
	if err != nil {
		return false
	}
	for range 2 {
		select {
		case <-ctx.Done():
			return false
		case <-p.parent.Done():
			return false
		case <-time.After(p.pause / 2):
		}
		after, err := size()
		if err != nil || after <= before {
			return false
		}
		before = after
	}
	return true
}
