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

	// lock guards puller. It is a channel, so that a context can end the wait for it.
	lock   chan struct{}
	puller *group.Puller // fetches values for Dequeue; created on demand, and nil again once Handle has taken over

	member     atomic.Pointer[group.Member]            // nil until the first dequeue; set under the lock
	handling   atomic.Bool                             // Handle is running; set under the lock
	contenders atomic.Int64                            // the number of non-blocking calls that are waiting for the lock
	interrupt  atomic.Pointer[context.CancelCauseFunc] // wakes a Dequeue that waits for a value, so that it releases the lock

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	closed atomic.Bool
	done   chan struct{} // closed when the first call of Close returns

	inFlight atomic.Int64 // dequeued items awaiting an ack or nack
	dropper  *dropper     // removes consumed segments; nil unless Options.DropConsumed is set

	warnOfWorkers sync.Once

	records sync.Pool // *[]byte buffers for encoding values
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
	q := &Queue[T]{p: p, group: g, opts: o, lock: make(chan struct{}, 1), done: make(chan struct{})}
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

// Log returns the underlying partition, for reading records and statistics. The
// caller must not close it.
func (q *Queue[T]) Log() *partition.Partition { return q.p }

// Sync makes all earlier enqueues, acks and nacks durable against power loss.
// It also works while Close waits for items in flight.
func (q *Queue[T]) Sync() error {
	if q.drained() {
		return closedError(q.p.Path())
	}
	var err error
	// With SyncAlways the values are durable already, and only an audit log has work left.
	if log := &q.opts.Log; !q.opts.ConsumeOnly && (log.Sync != partition.SyncAlways || log.SigningKey != nil) {
		err = q.p.Sync()
	}
	if m := q.member.Load(); m != nil {
		err = errors.Join(err, m.CommitSync())
		if err == nil && q.drained() { // Close has taken over the commit of the acks, and may not have finished it.
			return closedError(q.p.Path())
		}
	}
	return err
}

// Close waits for the items in flight, as [group.Member.Close] describes. By default
// it cancels the running calls of [Queue.Handle] after seven seconds, and waits for them
// for eight seconds in all. For other items, it waits for one second.
// Options.Delivery.DrainTimeout replaces these times. Close then commits, syncs the log
// and releases the locks. Unacknowledged values are delivered again when the queue is reopened.
//
// While Close waits, Enqueue, EnqueueBatch, Sync and Len still work. Close does not wait for a call
// that has already acked, nacked, dead-lettered or released its item.
//
// Blocked Dequeue calls and later Close calls return an error that matches
// [fs.ErrClosed]. A later Close first waits until the first one has finished.
func (q *Queue[T]) Close() error {
	if q.closed.Swap(true) {
		<-q.done // the caller may be about to exit, which would lose the final commit
		return closedError(q.p.Path())
	}
	defer close(q.done)
	q.cancel()
	q.lock <- struct{}{} // blocked calls release it now, and it is never released again
	var err error
	if m := q.member.Load(); m != nil {
		q.closePuller()
		err = m.Close()
	}
	return errors.Join(err, q.dropper.stop(), q.p.Close())
}

// drained reports whether Close was called and waits for no item in flight.
func (q *Queue[T]) drained() bool { return q.closed.Load() && !q.consuming() }

func closedError(path string) error {
	return &fs.PathError{Op: "use queue", Path: path, Err: fs.ErrClosed}
}

// Len returns the number of values waiting to be dequeued, including pending
// retries. It excludes values in flight; add [Queue.InFlight] to count all
// unfinished values. Records that were erased or cannot be decoded are counted
// until a dequeue reaches them.
//
// The count is exact if this Queue is the consumer. Otherwise it reflects the
// last commit, which is about one second old at most, and includes values in
// flight. Len also works while Close waits for items in flight.
func (q *Queue[T]) Len() (n int, err error) {
	n, err = q.lenWhileOpen()
	if err == nil || !q.closed.Load() {
		return n, err
	}
	// Close keeps the lock, but nothing is dequeued any more, so the count needs none.
	if q.consuming() {
		waiting, err := q.member.Load().Waiting(context.Background())
		if q.consuming() { // Otherwise the count may omit the partition that Close has just released.
			return int(waiting), err
		}
	}
	return 0, closedError(q.p.Path())
}

// lenWhileOpen counts the waiting values under the lock. Close interrupts it.
func (q *Queue[T]) lenWhileOpen() (n int, err error) {
	if err := q.preempt(); err != nil {
		return 0, err
	}
	defer q.release()
	if q.consuming() {
		waiting, failed := q.member.Load().Waiting(q.ctx)
		n, err = int(waiting), failed
	} else if lags, failed := q.group.Lag(q.ctx); errors.Is(failed, group.ErrNotRegistered) {
		start, next := q.p.Bounds() // nobody has consumed anything yet
		n = int(next - start)
	} else {
		for _, lag := range lags {
			n += int(lag.Lag)
		}
		err = failed
	}
	return n, err
}

// InFlight returns the number of items dequeued from this Queue that have not
// been acked, nacked, dead-lettered or released.
func (q *Queue[T]) InFlight() int { return int(q.inFlight.Load()) }

// consuming reports whether this Queue is the consumer.
func (q *Queue[T]) consuming() bool {
	m := q.member.Load()
	return m != nil && len(m.Partitions()) > 0
}

// Enqueue appends v and returns its offset. On return, the value is available to
// consumers and as durable as Options.Log specifies. If the codec or the log
// rejects the value, the queue is unchanged.
func (q *Queue[T]) Enqueue(v T) (offset uint64, err error) {
	buf := q.records.Get().(*[]byte)
	defer q.records.Put(buf)
	record, err := q.opts.Codec.AppendRecord((*buf)[:0], v)
	if err != nil {
		return 0, fmt.Errorf("enqueue: %w", err)
	}
	*buf = record
	return q.p.Append(record)
}

// EnqueueBatch appends values at consecutive offsets, batching the writes, and
// returns the first offset. If the codec rejects a value, none is stored. An
// error from the log is a [*partition.BatchError], which reports how many values
// were stored.
func (q *Queue[T]) EnqueueBatch(values []T) (first uint64, err error) {
	buf := q.records.Get().(*[]byte)
	defer q.records.Put(buf)
	all, ends := (*buf)[:0], make([]int, len(values))
	for i, v := range values {
		if all, err = q.opts.Codec.AppendRecord(all, v); err != nil {
			return 0, fmt.Errorf("enqueue value %d of %d: %w", i, len(values), err)
		}
		ends[i] = len(all)
	}
	*buf = all
	records, from := make([][]byte, len(ends)), 0
	for i, end := range ends {
		records[i], from = all[from:end:end], end
	}
	return q.p.AppendBatch(records)
}
