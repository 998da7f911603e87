package group

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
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

// Handle calls fn for each message, on up to Options.Workers goroutines. It runs
// until ctx is done or the member fails, and returns the cause. A message is
// acked if fn returns nil and nacked otherwise, unless fn has already acked,
// nacked or dead-lettered it.
//
// The messages of a partition are handled in order, one at a time, unless
// Options.Parallel is set. A message and its Data are valid until fn returns.
//
// When ctx is done, Handle starts no further call and waits for the running
// ones, without a limit. If they take long, other members of the group take over each
// partition that has no running call. A rebalance also waits for the calls of a
// partition, unless Options.DrainTimeout is set. [Member.Close] waits for a limited time.
// Handle never returns before its calls have, even if Close has left them running.
//
// The context passed to fn is not canceled with ctx. It is canceled when the
// member loses the partition, and by default one second into Close. The record of a call
// that this cancellation may have ended is delivered again, and no attempt is counted. That
// includes a call that has watched the context and then returns nil or calls [Message.Ack].
// Nor is an attempt counted if ctx is done or Close was called, and fn returns an error that
// matches [context.Canceled] or ctx.Err(). To end a call early at any other time without using an
// attempt, call [Message.Release].
//
// If fn panics, Handle waits for the other calls and returns a [*PanicError].
// Call Handle again to continue. By default, the record is due again at once, and becomes
// a dead letter after Options.MaxAttempts.
//
// With Options.RetryFor, the record is retried as after an error, and idle workers go on
// while a call from before the panic runs. Once the record has panicked Options.MaxAttempts
// times, or once if that is negative, its further panics go to Options.OnError, and Handle
// continues. Attempts that failed before a restart or handover count as panics for this purpose.
func (m *Member) Handle(ctx context.Context, fn func(context.Context, *Message) error) error {
	return m.handle(ctx, fn, loop{})
}

// HandleToEnd is like [Member.Handle], but stops at the end offset that each
// partition had when it was first read. It returns nil once all those records
// are finished.
//
// Options.RetryFor does not prolong panics here, so that a loop around HandleToEnd ends. The
// record is due again at once, and becomes a dead letter when it has panicked
// Options.MaxAttempts times in this member.
func (m *Member) HandleToEnd(ctx context.Context, fn func(context.Context, *Message) error) error {
	return m.handle(ctx, fn, loop{toEnd: true, awaitAcks: true})
}

func (m *Member) handle(ctx context.Context, fn func(context.Context, *Message) error, how loop) (err error) {
	// The caller's context is stored, because a job can see it end before the derived one does.
	if caller := ctx; m.handleCtx.CompareAndSwap(nil, &caller) {
		defer m.handleCtx.Store(nil)
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	defer private.Of(m).RunJobs(ctx)()
	var panicked atomic.Pointer[PanicError]
	var overdue *time.Timer // logs the first panic if a long call keeps it from being returned
	defer func() {          // runs after the workers have ended
		first := panicked.Load()
		if first == nil {
			return
		}
		err = first
		overdue.Stop()
		// Many programs exit at this error. Without a commit, the next holder would have to search for the record.
		if m.g.opts.CommitEvery > 0 && m.ctx.Err() == nil {
			if err := m.CommitSync(); err != nil {
				m.g.opts.OnError(err)
			}
		}
	}()
	how.serial = !m.g.opts.Parallel
	var reporting sync.Mutex
	report := func(err error) {
		reporting.Lock()
		defer reporting.Unlock()
		m.g.opts.OnError(err)
	}
	// With RetryFor, delivery goes on after a panic until the calls that began before it have ended. One long job would
	// otherwise leave the other workers idle at each panic.
	stopsLate := m.g.opts.RetryFor > 0 && m.g.opts.Workers > 1
	var earlyCalls atomic.Int32
	onPanic := func(msg *Message, value any) {
		p := &PanicError{Record: msg.String(), Value: value, Stack: debug.Stack()}
		count := msg.countPanic()
		if m.g.opts.RetryFor > 0 && count.earlier+count.seen > max(m.g.opts.MaxAttempts, 1) {
			// Many programs exit at a PanicError, and this record would end each restart for all of RetryFor.
			msg.failByPanic(value, count, how.toEnd)
			report(&PartitionError{Partition: msg.Partition(), Err: p})
			return
		}
		if panicked.CompareAndSwap(nil, p) {
			overdue = time.AfterFunc(shortDrain, func() {
				notice.OrDefault(m.g.opts.Logger).Warn("Handle returns a panic when its running calls have ended", "error", panicked.Load())
			})
		}
		if !stopsLate {
			stop(panicked.Load())
		}
		msg.failByPanic(value, count, how.toEnd)
	}
	base, cancelCalls := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancelCalls(nil)
	defer context.AfterFunc(m.jobs, func() { cancelCalls(errMemberClosed) })()
	call := func(c *handlerContext, msg *Message) {
		if ctx.Err() != nil || m.ctx.Err() != nil || msg.ctx.Err() != nil {
			msg.Release()
			return
		}
		defer func() {
			if v := recover(); v != nil {
				onPanic(msg, v)
			}
		}()
		msg.job = c.of(base, msg)
		if err := fn(msg.job, msg); err != nil {
			msg.Nack(err)
		} else {
			msg.Ack()
		}
	}

	var work chan *Message // nil if this goroutine calls fn itself
	// free has a token for each idle worker, apart from the one for which a message is being fetched. A message that
	// waited for a worker would keep its partition from being handed over.
	free := make(chan struct{}, m.g.opts.Workers)
	if m.g.opts.Workers > 1 {
		for range m.g.opts.Workers - 1 {
			free <- struct{}{}
		}
		var workers sync.WaitGroup
		defer workers.Wait()
		work = make(chan *Message, m.g.opts.Workers)
		defer close(work)
		for range m.g.opts.Workers {
			workers.Go(func() {
				var c handlerContext
				defer c.end()
				for msg := range work {
					early := stopsLate && panicked.Load() == nil
					if early {
						earlyCalls.Add(1)
					}
					call(&c, msg)
					if early && earlyCalls.Add(-1) == 0 && panicked.Load() != nil {
						stop(panicked.Load())
					}
					free <- struct{}{}
				}
			})
		}
	}
	var c handlerContext
	defer c.end()
	for msg, err := range m.messages(ctx, how) {
		switch _, onePartition := errors.AsType[*PartitionError](err); {
		case onePartition:
			report(err)
		case err != nil:
			stop(err)
			return err
		case work == nil:
			call(&c, msg)
		default:
			msg.Keep()
			work <- msg
			<-free
		}
	}
	return nil
}

// handlerContext caches the context that is passed to a handler. It has the values of the caller's
// context, and is canceled when the member loses the partition or Close cancels the jobs. Consecutive
// messages of a partition share it.
type handlerContext struct {
	claim  context.Context // the messages' own context, which ends when the member loses the partition
	ctx    *watchedContext
	cancel context.CancelCauseFunc
	detach func() bool // stops watching claim
}

func (c *handlerContext) of(base context.Context, msg *Message) *watchedContext {
	claim := msg.Context()
	if c.claim != claim {
		c.end()
		ctx, cancel := context.WithCancelCause(base)
		c.claim, c.ctx, c.cancel = claim, &watchedContext{Context: ctx}, cancel
		c.detach = context.AfterFunc(claim, func() { cancel(context.Cause(claim)) })
	}
	c.ctx.watched.Store(false)
	return c.ctx
}

func (c *handlerContext) end() {
	if c.claim != nil {
		c.detach()
		c.cancel(nil)
		c.claim = nil
	}
}

// watchedContext notes whether its user can have learned of its cancellation. A job that cannot has run to its end.
type watchedContext struct {
	context.Context
	watched atomic.Bool
}

// Done implements [context.Context]. Deriving a context also calls it.
func (c *watchedContext) Done() <-chan struct{} {
	c.watched.Store(true)
	return c.Context.Done()
}

// Err implements [context.Context].
func (c *watchedContext) Err() error {
	err := c.Context.Err()
	if err != nil {
		c.watched.Store(true)
	}
	return err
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

// failByPanic counts an attempt of m, whose handler has panicked with value. count includes that panic, and toEnd is set
// for HandleToEnd. Unless the panic is retried for Options.RetryFor, no later record overtakes m.
func (m *Message) failByPanic(value any, count panicCount, toEnd bool) {
	s, reason := m.stream, fmt.Errorf("the handler panicked: %v", value)
	switch limit := s.opts.MaxAttempts; {
	case m.releaseIfCanceled(reason):
	case m.Last() || s.opts.RetryFor > 0 && !toEnd:
		m.Nack(reason)
	case limit > 0 && count.seen >= limit: // count.earlier may stand for the errors of an outage, which must not end the retries
		m.Dead(reason)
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
