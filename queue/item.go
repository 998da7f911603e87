package queue

import (
	"sync/atomic"

	"example.com/jlq/group"
)

// Item is a dequeued value. It is in flight until Ack, Nack, Dead or Release is
// called, from any goroutine. Further calls are ignored. A call is also ignored
// after the queue was closed or another process took over; the value is then
// delivered again.
type Item[T any] struct {
	Value    T
	Offset   uint64 // offset of the record in the log
	Attempts int    // number of deliveries, including this one

	msg      *group.Message
	inFlight *atomic.Int64 // the queue's count of items in flight, which resolving this item decrements
	resolved atomic.Bool
}

// Ack marks the value as processed. It makes no system call. Acks are committed
// once a second, and by [Queue.Sync] and [Queue.Close]. In a job that Close has canceled,
// Ack acts as [Item.Release]; see [group.Message.Ack].
func (i *Item[T]) Ack() {
	if i.resolve() {
		i.msg.Ack()
	}
}

// Nack reports that processing failed with err. The value is delivered again
// after the retry delay, while later values continue. After
// Options.Delivery.MaxAttempts or RetryFor it becomes a dead letter, which is
// durable when Nack returns. Options.Delivery.Logger receives err. If a shutdown may have
// caused the failure, Nack and Dead act as [Item.Release]; see [group.Message.Nack].
//
// With Options.Delivery.Ordered, later values wait for the retries, and the last failure stops the queue with a
// [*group.StuckError].
func (i *Item[T]) Nack(err error) {
	if i.resolve() {
		i.msg.Nack(err)
	}
}

// Dead dead-letters the value without further attempts. The dead letter is
// durable when Dead returns.
func (i *Item[T]) Dead(reason error) {
	if i.resolve() {
		i.msg.Dead(reason)
	}
}

// Release gives the value back unprocessed, for example at shutdown. Unlike Nack,
// it counts no attempt, and the value is available again at once.
func (i *Item[T]) Release() {
	if i.resolve() {
		i.msg.Release()
	}
}

// resolve reports whether this is the first Ack, Nack, Dead or Release of the item.
func (i *Item[T]) resolve() bool {
	if i.resolved.Swap(true) {
		return false
	}
	i.inFlight.Add(-1)
	return true
}
