// Package queue implements a durable queue of typed values, stored as JSON lines.
//
// Start with [Open], [Queue.Enqueue], [Queue.Dequeue] and [Item.Ack]:
//
//	q, err := queue.Open[Job]("jobs", nil)
//	...
//	defer q.Close()
//	_, err = q.Enqueue(Job{ID: 17})
//	...
//	item, err := q.Dequeue(ctx)
//	...
//	work(item.Value)
//	item.Ack()
//
// # Files
//
// A queue consists of a partition and a consumer group. Each value is one line
// of JSON, so cat, grep, jq and jlq can read a queue while it is in use.
//
//	jobs/00000000000000000000.jsonl   values, one per line
//	jobs/00000000000000000000.index   byte position of each value
//	jobs/partition.json               partition metadata
//	jobs/offsets.json                 committed offset of the group "queue"
//	jobs/groups/queue/                consumer locks
//	jobs/dead/queue/0/                dead letters
//
// Each line is exactly the output of the [Codec]. [Text] and [Bytes] wrap values
// as {"text":"…"} and {"base64":"…"}. Records may also be appended by hand. A
// record that the codec cannot decode becomes a dead letter when a dequeue
// reaches it, and the next value is returned.
//
// # Delivery
//
// Enqueue returns once the value is as durable as Options.Log specifies. By
// default it survives a power loss. Dequeue returns values in the order in which
// they were enqueued. Empty values are delivered like any other.
//
// A dequeued value is in flight until [Item.Ack], [Item.Nack] or [Item.Dead] is
// called. Nack retries the value after a delay, and dead-letters it after the
// last attempt. Dead dead-letters it immediately. [Item.Release] gives it back
// without counting an attempt. [Queue.Handle] is a loop that calls a function for
// each value, and acks or nacks according to its result. Each dead letter is logged as a
// warning with its error, to [log/slog.Default] if there is no logger.
//
// Later values pass one that waits for a retry. To prevent that, set Options.Delivery.Ordered.
// The queue then stays ordered for every consumer, until its group is deleted.
// A value that uses up its attempts or cannot be decoded then stays in the queue,
// and Dequeue or Handle returns a [*group.StuckError].
//
// Delivery is at least once: if the process exits for any reason, every value
// without a committed ack is delivered again. Acks make no system call. They are
// committed once a second, and by Sync and Close.
//
// A commit includes attempt counts, and acks of values after an unfinished one.
// After a restart only the unfinished values are delivered, without waiting for
// their retry delay. The limit is 1,024 unfinished values; see [group].
//
// A blocked Dequeue does not spin. If its context is done, it returns the cause
// and consumes nothing.
//
// # Processes
//
// By default one process can enqueue; Options.Log.Shared allows several. One
// process at a time consumes: the first to call Dequeue, TryDequeue, Peek or Handle.
// When it closes the queue or exits, a process blocked in Dequeue takes over. To
// consume an existing queue while another process enqueues, set
// Options.ConsumeOnly. Within a process, a Queue is safe for concurrent use.
//
// # Disk space
//
// Options.DropConsumed removes consumed segments, which limits disk use to the
// pending values plus two segments. Records that another group of the same log
// has not consumed are kept.
package queue
