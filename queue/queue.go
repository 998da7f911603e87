package queue

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"

	"example.com/jlq/group"
	"example.com/jlq/partition"
)

// ErrEmpty is returned by [Queue.TryDequeue] and [Queue.Peek] if no value is
// available.
var ErrEmpty = errors.New("the queue is empty")

// Queue is a queue of values of type T. It is safe for concurrent use and must
// be closed.
type Queue[T any] struct {
	p     *partition.Partition
	group *group.Group
	opts  Options[T]

	// lock guards the next three fields. It is a channel, so that a context can end the
	// wait for it.
	lock   chan struct{}
	member *group.Member // nil until the first dequeue
	puller *group.Puller // nil until the next dequeue after joining or after Handle
	peeked *Item[T]      // fetched by Peek; the next dequeue returns it

	handling   atomic.Bool                             // Handle is running; set under the lock
	contenders atomic.Int64                            // non-blocking calls that wait for the lock
	interrupt  atomic.Pointer[context.CancelCauseFunc] // interrupts the Dequeue that blocks with the lock

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	closed atomic.Bool

	inFlight atomic.Int64 // dequeued items awaiting an ack or nack
	dropper  *dropper     // nil unless DropConsumed

	records sync.Pool // of *[]byte, for encoding values
}

// Open opens the queue at path, creating it if necessary. A new queue is a plain
// file if path ends in .jsonl, .ndjson or .records, and a directory otherwise.
// An existing log becomes a queue of the records that it contains.
//
// By default, Open takes the writer's lock and runs crash recovery. It fails
// with [partition.ErrLocked] if another process holds the lock. For an audit log,
// it fails with [partition.ErrNoKey] unless Log.SigningKey or ConsumeOnly is set.
func Open[T any](path string, opts *Options[T]) (*Queue[T], error) {
	o, err := opts.withDefaults()
	if err == nil && o.DropConsumed {
		err = dropConsumed(path, &o.Log)
	}
	if err != nil {
		return nil, err
	}
	p, g, err := openLog(path, &o)
	if err != nil {
		return nil, err
	}
	q := &Queue[T]{p: p, group: g, opts: o, lock: make(chan struct{}, 1)}
	q.ctx, q.cancel = context.WithCancel(context.Background())
	q.records.New = func() any { return new([]byte) }
	if o.DropConsumed {
		q.dropper = &dropper{p: p, due: make(chan struct{}, 1), quit: make(chan struct{})}
		q.dropper.running.Go(q.dropper.run)
	}
	return q, nil
}

// openLog opens the partition and its group.
func openLog[T any](path string, o *Options[T]) (*partition.Partition, *group.Group, error) {
	open := partition.Open
	if o.ConsumeOnly {
		open = partition.OpenReader
	} else if err := registerExisting(path, o); err != nil {
		return nil, nil, err
	}
	p, err := open(path, &o.Log)
	switch {
	case errors.Is(err, partition.ErrLocked):
		return nil, nil, fmt.Errorf("%w; set Options.ConsumeOnly to consume only, or Options.Log.Shared to enqueue from several processes", err)
	case o.ConsumeOnly && errors.Is(err, fs.ErrNotExist):
		return nil, nil, fmt.Errorf("%w; open the queue without ConsumeOnly to create it", err)
	case err != nil:
		return nil, nil, err
	}
	if _, err := p.AppendBatch(nil); errors.Is(err, partition.ErrNoKey) {
		err = fmt.Errorf("%w; set Options.Log.SigningKey to enqueue, or Options.ConsumeOnly", errors.Unwrap(err))
		return nil, nil, errors.Join(err, p.Close())
	}
	g, err := group.OpenOn(p, o.Group, &o.Delivery)
	if err == nil && !o.ConsumeOnly {
		err = g.Register(context.Background())
	}
	if err != nil {
		return nil, nil, errors.Join(err, p.Close())
	}
	return p, g, nil
}

// registerExisting registers the group of an existing log before the log is opened. Opening
// starts retention, which would drop records that no group needs.
func registerExisting[T any](path string, o *Options[T]) error {
	g, err := group.Open(path, o.Group, &o.Delivery)
	if err == nil {
		err = g.Register(context.Background())
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, partition.ErrNotLog) { // partition.Open creates the log or reports why not
		return nil
	}
	return err
}

// Path returns the directory or file of the queue.
func (q *Queue[T]) Path() string { return q.p.Path() }

// Log returns the underlying partition, for reading records and statistics. The
// caller must not close it.
func (q *Queue[T]) Log() *partition.Partition { return q.p }

// Group returns the queue's consumer group, for reading lag, resetting the
// offset and managing dead letters.
func (q *Queue[T]) Group() *group.Group { return q.group }

// Sync makes all earlier enqueues, acks and nacks durable against power loss.
func (q *Queue[T]) Sync() error {
	if q.closed.Load() {
		return closedError(q.p.Path())
	}
	var err error
	if !q.opts.ConsumeOnly {
		err = q.p.Sync()
	}
	if m := q.joined(); m != nil {
		err = errors.Join(err, m.CommitSync())
	}
	return err
}

// Close waits up to Options.Delivery.DrainTimeout (one second by default) for
// items in flight. It then commits, syncs the log and releases the locks.
// Unacknowledged values are delivered again when the queue is reopened.
//
// Blocked Dequeue calls and later Close calls return an error that matches
// [fs.ErrClosed].
func (q *Queue[T]) Close() error {
	if q.closed.Swap(true) {
		return closedError(q.p.Path())
	}
	q.cancel()
	q.lock <- struct{}{} // blocked calls release it now, and it is never released again
	var err error
	if q.member != nil {
		q.closePuller()
		err = q.member.Close()
	}
	return errors.Join(err, q.dropper.stop(), q.p.Close())
}

// joined returns the member, or nil.
func (q *Queue[T]) joined() *group.Member {
	if q.preempt() != nil {
		return nil
	}
	defer q.release()
	return q.member
}

func closedError(path string) error {
	return &fs.PathError{Op: "use queue", Path: path, Err: fs.ErrClosed}
}
