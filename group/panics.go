package group

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/notice"
)

// PanicError reports that a handler panicked.
type PanicError struct {
	Record string // ID of the record, such as orders-0@42
	Value  any    // the value passed to panic
	Stack  []byte
}

// Error implements error. The message includes the stack trace.
func (e *PanicError) Error() string {
	return fmt.Sprintf("group: the handler of record %s panicked: %v\n%s", e.Record, e.Value, e.Stack)
}

// panicReason is a panic as the reason why an attempt failed. Its message omits the stack.
type panicReason struct{ cause *PanicError }

func (r panicReason) Error() string { return fmt.Sprintf("the handler panicked: %v", r.cause.Value) }
func (r panicReason) Unwrap() error { return r.cause }

// firstPanic is the default policy for panics: the first one stops delivery, and becomes the result of Handle.
type firstPanic struct {
	m       *Member
	stop    context.CancelCauseFunc // stops delivery
	late    bool                    // delivery goes on until the calls from before the panic have ended
	err     atomic.Pointer[PanicError]
	overdue *time.Timer // logs err if a long call keeps it from being returned
}

// note keeps p, unless another panic came first. It stops delivery, unless f.late is set.
func (f *firstPanic) note(p *PanicError) {
	if f.err.CompareAndSwap(nil, p) {
		f.overdue = time.AfterFunc(shortDrain, func() {
			notice.OrDefault(f.m.g.opts.Logger).Warn("Handle returns a panic when its running calls have ended", "error", p)
		})
	}
	if !f.late {
		f.stop(f.err.Load())
	}
}

// result returns stuck if that is not nil, and otherwise the first panic or nil. All calls must have ended.
func (f *firstPanic) result(stuck error) error {
	p := f.err.Load()
	if p == nil {
		return stuck
	}
	f.overdue.Stop()
	e, ok := errors.AsType[*StuckError](stuck)
	if !ok {
		return p
	}
	if e.Record != p.Record {
		notice.OrDefault(f.m.g.opts.Logger).Warn("a record panicked while Handle stopped at another one", "error", p)
	}
	return stuck
}

// lateStop is the policy for several workers with Options.RetryFor: delivery goes on after the first panic, until the
// calls that began before it have ended. One long job would otherwise leave the other workers idle at each panic.
type lateStop struct {
	first      *firstPanic
	call       func(*handlerContext, *Message)
	earlyCalls atomic.Int32 // the number of running calls that began before the first panic
}

func (l *lateStop) run(c *handlerContext, msg *Message) {
	early := l.first.err.Load() == nil
	if early {
		l.earlyCalls.Add(1)
	}
	l.call(c, msg)
	if early && l.earlyCalls.Add(-1) == 0 && l.first.err.Load() != nil {
		l.first.stop(l.first.err.Load())
	}
}

// reporter is the policy for failures that do not end Handle: it passes them to Options.OnError, one at a time.
type reporter struct {
	opts *Options
	mu   sync.Mutex
}

// takesPanic reports whether a record has panicked so often that Handle goes on. Many programs exit at a PanicError,
// and the record would end each restart for all of Options.RetryFor.
func (r *reporter) takesPanic(count panicCount) bool {
	return r.opts.RetryFor > 0 && count.earlier+count.seen > max(r.opts.MaxAttempts, 1)
}

func (r *reporter) report(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.opts.OnError(err)
}

// countPanic adds a panic to the count of the record of m, and returns that count.
func (m *Message) countPanic() panicCount {
	s := m.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	count := s.retry.panics[m.Offset]
	count.seen++
	s.retry.panics[m.Offset] = count
	return count
}

// failByPanic counts an attempt of m, whose handler has panicked with p. count includes that panic, and toEnd is set
// for HandleToEnd. Unless the panic is retried for Options.RetryFor, no later record overtakes m.
func (m *Message) failByPanic(p *PanicError, count panicCount, toEnd bool) {
	s, reason := m.stream, panicReason{p}
	switch limit := s.opts.MaxAttempts; {
	case m.releaseIfCanceled(reason):
	case m.Last() || s.opts.RetryFor > 0 && !toEnd:
		m.Nack(reason)
	case limit > 0 && count.seen >= limit: // count.earlier may stand for the errors of an outage, which must not end the retries
		m.abandon(reason, s.giveUp)
	default:
		s.mu.Lock()
		counts := m.resolve() && m.session == s.session
		if counts {
			s.nack(m, noDelay())
		}
		s.mu.Unlock()
		if counts {
			s.logRetry(m.Offset, m.Attempts, reason)
		}
	}
}
