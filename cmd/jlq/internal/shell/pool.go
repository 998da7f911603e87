package shell

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/private"
)

// retryPause is the delay after a pass that made no progress, which happens while
// a partition backs off after an error. It is also the delay before a command is started again during a shortage.
const retryPause = 100 * time.Millisecond

// signalSkew is how much later than a command this process may get the same signal.
var signalSkew = time.Second

// handledSkew is that time for a command that handles the signal and then fails. Such an
// exit looks like any other failure, so this delays every dead letter.
const handledSkew = 20 * time.Millisecond

// Pool runs a command for each message of a group member. Exit status 0 acks the
// message and any other nacks it. A command is terminated only if the member loses
// its partition. A Pool is for one call of Consume.
type Pool struct {
	Runner   *Runner
	Parallel int         // maximum number of concurrent commands, at least 1
	Limit    int64       // how many records to ack or dead-letter before stopping; negative means no limit
	Follow   bool        // a command that cannot start for lack of descriptors is tried again, instead of ending Consume
	Idle     *idle.Timer // an optional timer for inactivity, which the pool stops while any command runs

	// Stopping, if not nil, is called with the number of running commands if the context of Consume ends while
	// there are any.
	Stopping func(running int)

	mu         sync.Mutex
	exited     sync.Cond // signaled when a command exits
	running    int
	finished   int64                        // the number of records that were acked or became dead letters
	unfinished map[recordID]context.Context // the message contexts of the records whose command is running or waits for a retry
	cannotRun  error                        // the last error that matched ErrCannotRun, or nil
}

type recordID struct {
	partition int
	offset    uint64
}

// Consume processes the messages of m.
// messages is m.Messages, m.MessagesTo or a wrapper of one. Consume stops at
// the end of the messages, at Limit, when ctx is done, or at the first error. It
// always waits for the running commands. A record costs no attempt if its command
// fails with [ErrCannotRun], or while Consume is stopping.
func (p *Pool) Consume(ctx context.Context, m *group.Member, messages func(context.Context) iter.Seq2[*group.Message, error]) (err error) {
	defer context.AfterFunc(ctx, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.Stopping != nil && p.running > 0 {
			p.Stopping(p.running)
		}
	})()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	defer private.Of(m).RunJobs(ctx)()
	p.exited.L, p.unfinished = &p.mu, map[recordID]context.Context{}
	for p.waitForSlot() {
		before := p.finished
		var commands sync.WaitGroup
		for msg, err := range messages(ctx) {
			if err != nil {
				stop(err)
				break
			}
			p.mu.Lock()
			p.running++
			if p.Idle != nil {
				p.Idle.Stop()
			}
			p.unfinished[recordID{msg.Partition(), msg.Offset}] = msg.Context()
			p.mu.Unlock()
			if p.Parallel == 1 {
				p.process(ctx, stop, m, msg)
			} else {
				msg.Keep()
				commands.Go(func() { p.process(ctx, stop, m, msg) })
			}
			// A message fetched before it can start would be withheld from other members.
			if !p.waitForSlot() {
				break
			}
		}
		commands.Wait()

		// A command that failed after the end was reached needs another pass, unless its partition has moved to another
		// member, or the member has dropped the retry because the record was erased or its dead letter was skipped.
		held := m.Partitions()
		maps.DeleteFunc(p.unfinished, func(id recordID, claim context.Context) bool {
			dropped := claim.Err() == nil && !private.Of(m).AwaitsRetry(id.partition, id.offset)
			return dropped || !slices.Contains(held, id.partition)
		})
		if ctx.Err() != nil || len(p.unfinished) == 0 {
			break
		}
		if p.finished == before {
			select {
			case <-time.After(retryPause):
			case <-ctx.Done():
			}
		}
	}
	// The timer can expire just before a command starts, which must not hide its failure.
	if err = context.Cause(ctx); p.cannotRun != nil && errors.Is(err, idle.ErrTimeout) {
		err = p.cannotRun
	}
	return err
}

// run runs the command for msg, a message of m. It starts none once the consumer is stopping, and then returns the cause.
func (p *Pool) run(ctx context.Context, m *group.Member, msg *group.Message) error {
	for !stopping(ctx) {
		err := p.Runner.runParts(msg.Context(), [][]byte{msg.Data, {'\n'}},
			fmt.Sprint("JLQ_PARTITION=", msg.Partition()), fmt.Sprint("JLQ_OFFSET=", msg.Offset), fmt.Sprint("JLQ_ATTEMPTS=", msg.Attempts))
		if !p.Follow || msg.Context().Err() != nil || !private.Of(m).PausesAt(err) {
			return err
		}
		time.Sleep(retryPause)
	}
	return context.Cause(ctx)
}

// stopping reports whether ctx has ended for a reason other than the idle timer, which can expire just as a message arrives.
func stopping(ctx context.Context) bool {
	return ctx.Err() != nil && !errors.Is(context.Cause(ctx), idle.ErrTimeout)
}

// process runs the command for msg, a message of m, and acks or nacks it.
func (p *Pool) process(ctx context.Context, stop context.CancelCauseFunc, m *group.Member, msg *group.Message) {
	id, last, keepsPlace := recordID{msg.Partition(), msg.Offset}, msg.Last(), private.Of(msg).KeepsPlace()
	err := p.run(ctx, m, msg)
	if signaled := stoppedBySignal(err); signaled || err != nil && last {
		// A service manager signals every process, in no fixed order.
		skew := handledSkew
		if signaled {
			skew = signalSkew
		}
		select {
		case <-ctx.Done():
		case <-msg.Context().Done():
		case <-time.After(skew):
		}
	}
	dead := false
	switch {
	case err == nil:
		msg.Ack()
	case msg.Context().Err() != nil: // another member has the record now
		msg.Release()
	case errors.Is(err, ErrCannotRun):
		stop(err)
		msg.Release()
	case stopping(ctx):
		// Whatever stops the consumer, such as a signal or a closed stdout, may be why the command failed.
		msg.Release()
	default:
		msg.Nack(err)
		dead = last && !keepsPlace
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.running--
	if p.running == 0 && p.Idle != nil {
		p.Idle.Start()
	}
	if errors.Is(err, ErrCannotRun) {
		p.cannotRun = err
	}
	if dead || err == nil {
		p.finished++
		delete(p.unfinished, id)
	}
	p.exited.Signal()
}

// waitForSlot blocks until another command may start. It returns false once Limit
// records are finished.
func (p *Pool) waitForSlot() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.running == p.Parallel || p.running > 0 && p.finished+int64(p.running) == p.Limit {
		p.exited.Wait()
	}
	return p.finished != p.Limit
}
