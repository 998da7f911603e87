package queue_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"example.com/jlq/partition"
	"example.com/jlq/queue"
)

// Job is a piece of work.
type Job struct {
	ID int `json:"id"`
}

// scratch returns a temporary path and a function that removes it.
func scratch() (path string, remove func()) {
	dir, err := os.MkdirTemp("", "queue-example-")
	if err != nil {
		log.Fatal(err)
	}
	return filepath.Join(dir, "jobs"), func() {
		if err := os.RemoveAll(dir); err != nil {
			log.Fatal(err)
		}
	}
}

func open[T any](path string, opts *queue.Options[T]) *queue.Queue[T] {
	q, err := queue.Open(path, opts)
	if err != nil {
		log.Fatal(err)
	}
	return q
}

func closeQueue[T any](q *queue.Queue[T]) {
	if err := q.Close(); err != nil {
		log.Fatal(err)
	}
}

func enqueue[T any](q *queue.Queue[T], values ...T) {
	if _, err := q.EnqueueBatch(values); err != nil {
		log.Fatal(err)
	}
}

func dequeue[T any](q *queue.Queue[T]) *queue.Item[T] {
	item, err := q.Dequeue(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	return item
}

// Enqueue a value, dequeue it and acknowledge it.
func Example() {
	path, remove := scratch()
	defer remove()

	q, err := queue.Open[Job](path, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer closeQueue(q)
	if _, err := q.Enqueue(Job{ID: 17}); err != nil {
		log.Fatal(err)
	}
	item, err := q.Dequeue(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(item.Value.ID)
	item.Ack()
	// Output: 17
}

// An unacknowledged value is delivered again when the queue is reopened.
func ExampleItem_Ack() {
	path, remove := scratch()
	defer remove()

	q := open[Job](path, nil)
	enqueue(q, Job{ID: 1}, Job{ID: 2})
	dequeue(q).Ack()
	fmt.Println("taken:", dequeue(q).Value.ID)
	closeQueue(q)

	q = open[Job](path, nil)
	defer closeQueue(q)
	fmt.Println("again:", dequeue(q).Value.ID)
	// Output:
	// taken: 2
	// again: 2
}

// A failed value is retried until it reaches MaxAttempts.
func ExampleItem_Nack() {
	path, remove := scratch()
	defer remove()

	opts := &queue.Options[Job]{}
	opts.Delivery.MaxAttempts = 2
	opts.Delivery.RetryDelay = time.Millisecond
	q := open(path, opts)
	defer closeQueue(q)
	enqueue(q, Job{ID: 1})
	for range 2 {
		item := dequeue(q)
		fmt.Println("attempt", item.Attempts)
		item.Nack(errors.New("no"))
	}
	_, err := q.TryDequeue()
	fmt.Println(err)
	// Output:
	// attempt 1
	// attempt 2
	// the queue is empty
}

func ExampleItem_Dead() {
	path, remove := scratch()
	defer remove()

	q := open[Job](path, nil)
	defer closeQueue(q)
	enqueue(q, Job{ID: -1}, Job{ID: 2})
	item := dequeue(q)
	item.Dead(errors.New("no such job"))
	fmt.Println(dequeue(q).Value.ID)
	// Output: 2
}

// A Dequeue that times out consumes nothing.
func ExampleQueue_Dequeue() {
	path, remove := scratch()
	defer remove()

	q := open[Job](path, nil)
	defer closeQueue(q)
	ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
	defer cancel()
	_, err := q.Dequeue(ctx)
	fmt.Println(errors.Is(err, context.DeadlineExceeded))
	// Output: true
}

func ExampleQueue_TryDequeue() {
	path, remove := scratch()
	defer remove()

	q := open[Job](path, nil)
	defer closeQueue(q)
	enqueue(q, Job{ID: 1}, Job{ID: 2})
	for {
		item, err := q.TryDequeue()
		if errors.Is(err, queue.ErrEmpty) {
			break
		}
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(item.Value.ID)
		item.Ack()
	}
	// Output:
	// 1
	// 2
}

func ExampleQueue_Peek() {
	path, remove := scratch()
	defer remove()

	q := open[Job](path, nil)
	defer closeQueue(q)
	enqueue(q, Job{ID: 1}, Job{ID: 2})
	next, err := q.Peek()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(next.ID, dequeue(q).Value.ID)
	// Output: 1 1
}

func ExampleQueue_Len() {
	path, remove := scratch()
	defer remove()

	q := open[Job](path, nil)
	defer closeQueue(q)
	enqueue(q, Job{ID: 1}, Job{ID: 2}, Job{ID: 3})
	item := dequeue(q)
	waiting, err := q.Len()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(waiting, "waiting,", q.InFlight(), "in flight")
	item.Ack()
	fmt.Println(q.InFlight(), "in flight")
	// Output:
	// 2 waiting, 1 in flight
	// 0 in flight
}

func ExampleQueue_EnqueueBatch() {
	path, remove := scratch()
	defer remove()

	q := open[Job](path, nil)
	defer closeQueue(q)
	first, err := q.EnqueueBatch([]Job{{ID: 1}, {ID: 2}})
	if err != nil {
		log.Fatal(err)
	}
	a, b := dequeue(q), dequeue(q)
	fmt.Println(first, a.Value.ID, b.Value.ID)
	a.Ack()
	b.Ack()
	// Output: 0 1 2
}

// Text stores each string as {"text":"…"}.
func ExampleText() {
	path, remove := scratch()
	defer remove()

	q := open(path, &queue.Options[string]{Codec: queue.Text()})
	defer closeQueue(q)
	enqueue(q, "hello", "")
	for record, err := range q.Log().Records(partition.Earliest) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s\n", record.Data)
	}
	// Output:
	// {"text":"hello"}
	// {"text":""}
}

func ExampleBytes() {
	path, remove := scratch()
	defer remove()

	q := open(path, &queue.Options[[]byte]{Codec: queue.Bytes()})
	defer closeQueue(q)
	enqueue(q, []byte("\x00\xff"))
	fmt.Printf("%x\n", dequeue(q).Value)
	// Output: 00ff
}

// One process can enqueue while another consumes. This example plays both roles.
func ExampleOptions_consumeOnly() {
	path, remove := scratch()
	defer remove()

	producer := open[Job](path, nil)
	defer closeQueue(producer)
	enqueue(producer, Job{ID: 17})

	consumer := open(path, &queue.Options[Job]{ConsumeOnly: true})
	defer closeQueue(consumer)
	item := dequeue(consumer)
	fmt.Println("job", item.Value.ID)
	item.Ack()
	// Output: job 17
}

// DropConsumed limits disk use to the pending values plus two segments.
func ExampleOptions() {
	path, remove := scratch()
	defer remove()

	opts := &queue.Options[Job]{DropConsumed: true}
	opts.Log.SegmentRecords = 2
	q := open(path, opts)
	enqueue(q, Job{ID: 1}, Job{ID: 2})
	enqueue(q, Job{ID: 3})
	for range 3 {
		dequeue(q).Ack()
	}
	closeQueue(q)

	q = open(path, opts)
	defer closeQueue(q)
	start, next := q.Log().Bounds()
	fmt.Println("the log holds", start, "to", next)
	// Output: the log holds 2 to 3
}

func ExampleQueue_Handle() {
	path, remove := scratch()
	defer remove()
	opts := &queue.Options[Job]{}
	opts.Delivery.RetryFor = 24 * time.Hour // outlasts an outage
	opts.Delivery.RetryDelay = time.Millisecond
	q := open(path, opts)
	defer closeQueue(q)
	enqueue(q, Job{ID: 17})

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	err := q.Handle(ctx, func(ctx context.Context, item *queue.Item[Job]) error {
		fmt.Println("job", item.Value.ID, "attempt", item.Attempts)
		if item.Attempts == 1 {
			return errors.New("the mail server is busy") // the job is retried
		}
		stop()
		return nil
	})
	fmt.Println(err)
	// Output:
	// job 17 attempt 1
	// job 17 attempt 2
	// context canceled
}
