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

const (
	shortJob = 3 * time.Second  // well below the seven seconds for which Close leaves a job undisturbed
	longJob  = 14 * time.Second // well above the eight seconds for which Close waits
)

// runAndStop finishes the job at offset 0, and stops during the next one. It prints each job that it finishes.
func runAndStop(api, stop, job string) {
	// With a single attempt, a job is given up if the shutdown counts against it.
	// Only Close commits, so a worker that exits before then repeats its jobs.
	c := open(api, group.Options{MaxAttempts: 1, CommitEvery: time.Hour})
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
			case "short":
				if err := request(ctx, shortJob); err != nil {
					return err
				}
			case "short-after-request":
				if err := request(ctx, 0); err != nil {
					return err
				}
				time.Sleep(shortJob) // a call that takes no context, such as smtp.SendMail
			case "slow":
				if err := request(ctx, longJob); err != nil {
					return err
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
	case "only-signal-closes":
		defer cancel()
		go onSignal(closeConsumer)
		handle()
		return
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

// request stands for a call that takes the time d, unless ctx ends first.
func request(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func interruptSelf() {
	self, err := os.FindProcess(os.Getpid())
	check(err)
	check(self.Signal(os.Interrupt))
}
