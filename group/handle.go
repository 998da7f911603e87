package group

import (
	"context"
	"errors"
	"runtime/debug"
	"sync"

	"example.com/jlq/internal/base/private"
)

// Handle calls fn for each message, on up to Options.Workers goroutines. It runs
// until ctx is done or the member fails, and returns the cause. A message is
// acked if fn returns nil and nacked otherwise, unless fn has already acked,
// nacked or dead-lettered it.
//
// The messages of a partition are handled one at a time, unless Options.Parallel is set. First attempts are in offset
// order, but later records pass one that waits for a retry. A message and its Data are valid until fn returns.
//
// With Options.Ordered, no record passes an earlier one of its partition. If a record fails or panics in its last
// attempt, Handle waits for the other calls, and returns a [*StuckError]. It commits first, unless Options.CommitEvery is
// negative.
//
// When ctx is done, Handle starts no further call and waits for the running
// ones, without a limit. If they take long, other members of the group take over each
// partition that has no running call. A rebalance also waits for the calls of a
// partition, unless Options.DrainTimeout is set. [Member.Close] waits for a limited time.
// Handle never returns before its calls have, even if Close has left them running.
// If Close has begun, Handle also waits until it has committed.
//
// The context passed to fn is not canceled with ctx. It is canceled when the
// member loses or releases the partition, and by default seven seconds into Close. Unless the call has
// acked its message before, the record is delivered again whatever fn returns, and no attempt is counted.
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
// are finished. If a dead letter cannot be written, as on a full disk, it finishes the other
// records and returns that error.
//
// Options.RetryFor does not prolong panics here, so that a loop around HandleToEnd ends. The
// record is due again at once, and becomes a dead letter when it has panicked
// Options.MaxAttempts times in this member.
func (m *Member) HandleToEnd(ctx context.Context, fn func(context.Context, *Message) error) error {
	return m.HandleTo(ctx, ToEnd(), fn)
}

// HandleTo is like [Member.HandleToEnd], but stops before the offset that end selects in each partition, as
// [Member.MessagesTo] describes.
func (m *Member) HandleTo(ctx context.Context, end To, fn func(context.Context, *Message) error) error {
	if err := m.handle(ctx, fn, loop{toEnd: true, end: end, awaitAcks: true}); err != nil {
		return err
	}
	return private.Of(m).UnwrittenLetters()
}

func (m *Member) handle(ctx context.Context, fn func(context.Context, *Message) error, how loop) (err error) {
	defer m.awaitClose() // A program that exits when Handle returns would otherwise lose the final commit.
	// The caller's context is stored, because a job can see it end before the derived one does.
	if caller := ctx; m.handleCtx.CompareAndSwap(nil, &caller) {
		defer m.handleCtx.Store(nil)
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	defer private.Of(m).RunJobs(ctx)()

	opts := &m.g.opts
	h := &handler{m: m, fn: fn, ctx: ctx, toEnd: how.toEnd, first: firstPanic{m: m, stop: stop}, reporter: reporter{opts: opts}}
	defer func() { err = h.result(err) }()
	call := h.call
	if opts.RetryFor > 0 && opts.Workers > 1 {
		h.first.late = true
		call = (&lateStop{first: &h.first, call: call}).run
	}

	base, cancelCalls := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancelCalls(nil)
	defer context.AfterFunc(m.jobs, func() { cancelCalls(errMemberClosed) })()
	workers := startWorkers(base, opts.Workers, call)
	defer workers.wait()

	how.serial, how.handles = !opts.Parallel, true
	for msg, err := range m.messages(ctx, how) {
		switch _, onePartition := errors.AsType[*PartitionError](err); {
		case onePartition:
			h.reporter.report(err)
		case err != nil:
			stop(err)
			return err
		default:
			workers.run(msg)
		}
	}
	return nil
}

// handler calls the function that was passed to Handle, and answers each message according to the outcome.
type handler struct {
	m        *Member
	fn       func(context.Context, *Message) error
	ctx      context.Context // done once no further call may start
	toEnd    bool            // set for HandleToEnd
	first    firstPanic
	reporter reporter
}

func (h *handler) call(c *handlerContext, msg *Message) {
	if h.ctx.Err() != nil || h.m.ctx.Err() != nil || msg.ctx.Err() != nil {
		msg.Release()
		return
	}
	defer func() {
		if value := recover(); value != nil {
			h.onPanic(msg, value)
		}
	}()
	msg.job = true
	if err := h.fn(c.of(msg), msg); err != nil {
		msg.Nack(err)
	} else {
		msg.Ack()
	}
}

func (h *handler) onPanic(msg *Message, value any) {
	p := &PanicError{Record: msg.String(), Value: value, Stack: debug.Stack()}
	count := msg.countPanic()
	if h.reporter.takesPanic(count) {
		msg.failByPanic(p, count, h.toEnd)
		h.reporter.report(&PartitionError{Partition: msg.Partition(), Err: p})
		return
	}
	h.first.note(p)
	msg.failByPanic(p, count, h.toEnd)
}

// result returns the outcome of Handle, whose delivery has ended with err. All calls must have ended.
func (h *handler) result(err error) error {
	m := h.m
	stuck := private.Of(m).TakeStuck() // a call can give up its record after delivery has ended
	if _, ok := errors.AsType[*StuckError](err); ok {
		stuck = err
	}
	fatal := h.first.result(stuck)
	if fatal == nil {
		return err
	}
	// Many programs exit at this error. Without a commit, the next holder would have to search for the record.
	if m.g.opts.CommitEvery > 0 && m.ctx.Err() == nil {
		if err := m.CommitSync(); err != nil {
			m.g.opts.OnError(err)
		}
	}
	return fatal
}

// workerPool passes messages to a function, on a fixed number of workers. A single worker is the caller's own goroutine.
type workerPool struct {
	call func(*handlerContext, *Message)
	own  handlerContext // the context of the calls on the caller's goroutine
	work chan *Message  // nil with a single worker
	// free has a token for each idle worker, apart from the one for which a message is being fetched. A message that
	// waited for a worker would keep its partition from being handed over.
	free    chan struct{}
	running sync.WaitGroup
}

// startWorkers returns a pool of n workers, whose contexts derive from base. The caller must call its method wait.
func startWorkers(base context.Context, n int, call func(*handlerContext, *Message)) *workerPool {
	p := &workerPool{call: call, own: handlerContext{base: base}}
	if n <= 1 {
		return p
	}
	p.work = make(chan *Message, n)
	p.free = make(chan struct{}, n)
	for range n - 1 {
		p.free <- struct{}{}
	}
	for range n {
		p.running.Go(func() {
			c := handlerContext{base: base}
			defer c.end()
			for msg := range p.work {
				call(&c, msg)
				p.free <- struct{}{}
			}
		})
	}
	return p
}

// run gives msg to a worker, and returns when a worker is free for the next message.
func (p *workerPool) run(msg *Message) {
	if p.work == nil {
		p.call(&p.own, msg)
		return
	}
	msg.Keep()
	p.work <- msg
	<-p.free
}

// wait ends the workers, and returns when their calls have.
func (p *workerPool) wait() {
	p.own.end()
	if p.work != nil {
		close(p.work)
		p.running.Wait()
	}
}

// handlerContext caches the context that is passed to a handler. It has the values of the caller's
// context, and is canceled when the member loses the partition or Close cancels the jobs. Consecutive
// messages of a partition share it.
type handlerContext struct {
	base   context.Context // has the caller's values, and ends when Close cancels the jobs
	claim  context.Context // the messages' own context, which ends when the member loses the partition
	ctx    context.Context
	cancel context.CancelCauseFunc
	detach func() bool // stops watching claim
}

func (c *handlerContext) of(msg *Message) context.Context {
	claim := msg.Context()
	if c.claim != claim {
		c.end()
		ctx, cancel := context.WithCancelCause(c.base)
		c.claim, c.ctx, c.cancel = claim, ctx, cancel
		c.detach = context.AfterFunc(claim, func() { cancel(context.Cause(claim)) })
	}
	return c.ctx
}

func (c *handlerContext) end() {
	if c.claim != nil {
		c.detach()
		c.cancel(nil)
		c.claim = nil
	}
}
