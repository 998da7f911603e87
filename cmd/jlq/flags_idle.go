package main

import (
	"context"
	"errors"
	"sync"
	"time"
)

// errIdle is the cancellation cause of an idle timeout.
var errIdle = errors.New("idle timeout")

const (
	// idleChances is the number of grace periods after the timeout. On a busy
	// machine the timeout can pass before the reader has been scheduled.
	idleChances = 5
	idleGrace   = 10 * time.Millisecond
)

// idleTimer cancels a context if no record arrives within a limit.
type idleTimer struct {
	limit  time.Duration
	cancel context.CancelCauseFunc

	mu      sync.Mutex
	timer   *time.Timer
	waiting bool
	chances int
}

func newIdleTimer(limit time.Duration, cancel context.CancelCauseFunc) *idleTimer {
	return &idleTimer{limit: limit, cancel: cancel}
}

// wait starts or restarts the timer.
func (t *idleTimer) wait() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waiting, t.chances = true, idleChances
	if t.timer == nil {
		t.timer = time.AfterFunc(t.limit, t.passed)
		return
	}
	t.timer.Reset(t.limit)
}

// came stops the timer.
func (t *idleTimer) came() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waiting = false
	if t.timer != nil {
		t.timer.Stop()
	}
}

func (t *idleTimer) passed() {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case !t.waiting:
	case t.chances > 0:
		t.chances--
		t.timer.Reset(idleGrace)
	default:
		t.cancel(errIdle)
	}
}
