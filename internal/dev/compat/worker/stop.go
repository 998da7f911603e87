package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"example.com/jlq/group"
)

// longJob is well above the eight seconds for which Close waits.
const longJob = 14 * time.Second

// runAndStop finishes the job at offset 0, and stops during the next one. It prints each job that it finishes.
func runAndStop(api, stop, job string) {
	// With a single attempt, a job is given up if the shutdown counts against it.
	c := open(api, group.Options{MaxAttempts: 1})
	closeConsumer := func() { check(c.close()) }
	service, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt)

	beginStop := interruptSelf
	work := func(ctx context.Context, offset uint64, release func()) error {
		if offset == 1 {
			beginStop()
			switch job {
			case "quick":
			case "slow":
				select {
				case <-time.After(longJob):
				case <-ctx.Done():
					return ctx.Err()
				}
			case "ignores-context":
				time.Sleep(longJob)
			case "awaits-context":
				<-ctx.Done()
				return ctx.Err()
			case "awaits-service":
				<-service.Done()
				release()
				return nil
			case "blocked": // as by a mutex that the closer holds, or a channel that nobody reads any more
				select {}
			default:
				log.Fatal("unknown job ", job)
			}
		}
		fmt.Println("finished", offset)
		return nil
	}
	handle := func() { check(c.handle(service, work)) }
	onSignal := func(f func()) {
		<-signals
		f()
	}

	switch stop {
	case "signal-cancels":
		go onSignal(cancel)
	case "signal-closes":
		go onSignal(closeConsumer)
	case "handler-cancels":
		beginStop = cancel
	case "handler-closes":
		beginStop = closeConsumer
	case "deferred-cancel-first":
		defer closeConsumer()
		defer cancel()
		go handle()
		<-signals
		return
	case "deferred-close-first":
		defer cancel()
		defer closeConsumer()
		go handle()
		<-signals
		return
	default:
		log.Fatal("unknown way to stop ", stop)
	}
	defer cancel()
	defer closeConsumer()
	handle()
}

func interruptSelf() {
	self, err := os.FindProcess(os.Getpid())
	check(err)
	check(self.Signal(os.Interrupt))
}
