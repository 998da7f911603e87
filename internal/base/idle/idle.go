// Package idle cancels work that waits too long for its next record, and recognizes the first
// record after an idle moment.
package idle

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// ErrTimeout is the cause with which a [Timer] cancels.
var ErrTimeout = errors.New("idle timeout")

// On a busy machine the limit can pass before the reader has had a chance to run, so
// the timer yields a few times before it cancels.
const (
	graceRounds = 5
	gracePeriod = 10 * time.Millisecond
)

// Timer cancels a context if too much time passes between Start and Stop. It is safe for concurrent
// use.
type Timer struct {
	limit  time.Duration
	cancel context.CancelCauseFunc

	mu     sync.Mutex
	timer  *time.Timer
	busy   func() bool
	rounds int // how many more times timer must fire before cancel is called; 0 while stopped
}

// NewTimer returns a stopped timer. If limit is not positive, it never cancels.
func NewTimer(limit time.Duration, cancel context.CancelCauseFunc) *Timer {
	return &Timer{limit: limit, cancel: cancel}
}

// Start starts or restarts the wait.
func (t *Timer) Start() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rounds = 1 + graceRounds
	if t.timer != nil {
		t.timer.Reset(t.limit)
	} else if t.limit > 0 {
		t.timer = time.AfterFunc(t.limit, t.expire)
	}
}

// Unless makes the timer restart instead of expiring while busy returns true.
func (t *Timer) Unless(busy func() bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.busy = busy
}

// Stop ends the wait.
func (t *Timer) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rounds = 0
	if t.timer != nil {
		t.timer.Stop()
	}
}

func (t *Timer) expire() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rounds > 0 && t.busy != nil && t.busy() {
		t.rounds = 1 + graceRounds
		t.timer.Reset(t.limit)
	} else if t.rounds == 1 {
		t.cancel(ErrTimeout)
	} else if t.rounds > 1 {
		t.rounds--
		t.timer.Reset(gracePeriod)
	}
}

type busyKey struct{}

// WithBusy returns a context in which [Busy] adds to count.
func WithBusy(ctx context.Context, count *atomic.Int32) context.Context {
	return context.WithValue(ctx, busyKey{}, count)
}

// Busy reports that the work of ctx waits for something other than a new record, from delay
// on until done is called. Such a wait must end in a record or an error, not in a timeout.
func Busy(ctx context.Context, delay time.Duration) (done func()) {
	count, ok := ctx.Value(busyKey{}).(*atomic.Int32)
	if !ok {
		return func() {}
	}
	timer := time.AfterFunc(delay, func() { count.Add(1) })
	return func() {
		if !timer.Stop() {
			count.Add(-1)
		}
	}
}
