// Worker is a queue worker in one of the styles that people write. The comparison with
// earlier releases builds it against each of them, so it may use only their API.
//
//	worker API stop STOP JOB
//	worker API panic LOOP RETRY
//
// API is queue or member. The jobs are the records of the log "jobs".
// The exit code is 0 if the worker ends as its author intended.
package main

import (
	"context"
	"errors"
	"io/fs"
	"log"
	"os"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/queue"
)

// handler is the part of a handler that a queue and a member have in common.
type handler func(ctx context.Context, offset uint64, release func()) error

// consumer is an open queue, or a member of the queue's group.
type consumer struct {
	handle, handleToEnd func(context.Context, handler) error // a queue has no handleToEnd
	waiting             func() (int, error)
	close               func() error
}

func main() {
	// A worker that hangs must not stay forever if the test that started it is killed.
	time.AfterFunc(10*time.Minute, func() { os.Exit(2) })
	api, style := os.Args[1], os.Args[3:]
	if os.Args[2] == "panic" {
		runPanicking(api, style[0], style[1])
	} else {
		runAndStop(api, style[0], style[1])
	}
}

func open(api string, opts group.Options) consumer {
	if api == "queue" {
		q, err := queue.Open("jobs", &queue.Options[struct{}]{Delivery: opts})
		check(err)
		handle := func(ctx context.Context, h handler) error {
			return q.Handle(ctx, func(ctx context.Context, item *queue.Item[struct{}]) error { return h(ctx, item.Offset, item.Release) })
		}
		return consumer{handle: handle, waiting: q.Len, close: q.Close}
	}
	g, err := group.Open("jobs", "queue", &opts)
	check(err)
	m, err := g.Join(context.Background())
	check(err)
	adapt := func(h handler) func(context.Context, *group.Message) error {
		return func(ctx context.Context, msg *group.Message) error { return h(ctx, msg.Offset, msg.Release) }
	}
	return consumer{
		handle:      func(ctx context.Context, h handler) error { return m.Handle(ctx, adapt(h)) },
		handleToEnd: func(ctx context.Context, h handler) error { return m.HandleToEnd(ctx, adapt(h)) },
		waiting: func() (int, error) {
			n, err := m.Waiting(context.Background())
			return int(n), err
		},
		close: m.Close,
	}
}

// check exits at any error but those of a shutdown.
func check(err error) {
	if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, fs.ErrClosed) {
		log.Fatal(err)
	}
}
