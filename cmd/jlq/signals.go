package main

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
)

const (
	defaultDrain = 5 * time.Second
	// drainNotice is how long a drain runs before it is reported.
	drainNotice = 500 * time.Millisecond
	// lateSignal is how long after its end a pipe still counts as being read. Its writer
	// can handle a signal and exit before this process gets the same signal.
	lateSignal = time.Second
	// echoWindow is how soon a signal must follow the first to be part of the same request.
	// timeout(1) signals its command and then its process group, and systemd can follow
	// SIGTERM with SIGHUP.
	echoWindow = 50 * time.Millisecond
	// forcedExit is how long a command has to close its files after a second signal.
	forcedExit = 2 * time.Second
)

// shutdown is the state of the handling of SIGINT, SIGTERM and SIGHUP.
type shutdown struct {
	drain   time.Duration
	stopped <-chan struct{} // closed when the command must stop
	first   chan os.Signal  // holds the first signal until poll takes it

	mu       sync.Mutex
	pipes    []*pipeInput // those that are open
	received error        // the first signal, or nil
	draining bool         // it arrived while a pipe was being read
}

// addDrain registers --drain, for a command that can read a pipe.
func (s *shutdown) addDrain(cmd *cobra.Command) {
	s.drain = defaultDrain
	cmd.Flags().Var(&parsedFlag{typ: "DURATION", text: human.Age(s.drain), set: func(text string) (err error) {
		s.drain, err = human.ParseAge(text)
		return err
	}}, "drain", "after a signal, keep reading a pipe for up to this long, until it closes; 0 stops at once")
}

// handleSignals returns a context that is canceled by the first signal, so that a command
// can finish its current record and store the input it has read. A second signal kills
// the process.
//
// A terminal or service manager signals every process of a pipeline, and the writer of a
// pipe often logs its own shutdown. While a pipe is being read, the cancellation therefore
// waits for --drain or for a second signal. The command normally ends earlier, with the pipe.
func (a *app) handleSignals() (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	s, signals := &a.shutdown, make(chan os.Signal, 2)
	s.stopped, s.first = ctx.Done(), make(chan os.Signal, 1)
	kinds := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // respect nohup
		kinds = append(kinds, syscall.SIGHUP)
	}
	signal.Notify(s.first, kinds...)
	signal.Notify(signals, kinds...)
	restore := func() {
		signal.Stop(signals)
		signal.Stop(s.first)
	}
	// Without this, writing to a closed stdout kills the process; with it,
	// the write fails, and files and locks are closed in order.
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, syscall.SIGPIPE)
	go func() {
		select {
		case <-signals:
		case <-ctx.Done():
			return
		}
		echoesEnd := time.Now().Add(echoWindow)
		cause, draining := s.poll()
		if draining {
			notice := time.AfterFunc(drainNotice, func() {
				a.report("reading the input to its end, for at most %v; send the signal again to stop now", human.Age(s.drain))
			})
			if awaitSecondSignal(ctx, signals, echoesEnd, s.drain) {
				time.AfterFunc(forcedExit, func() { os.Exit(exitCode(cause)) }) // a write may be blocked
			}
			notice.Stop()
		}
		cancel(cause)
		time.Sleep(time.Until(echoesEnd))
		restore()
	}()
	return ctx, func() {
		restore()
		signal.Stop(broken)
		cancel(nil)
	}
}

// awaitSecondSignal waits for at most limit, or until ctx is done. It reports whether a
// signal arrived after echoesEnd.
func awaitSecondSignal(ctx context.Context, signals <-chan os.Signal, echoesEnd time.Time, limit time.Duration) bool {
	expired := time.After(limit)
	for {
		select {
		case <-signals:
			if time.Now().After(echoesEnd) {
				return true
			}
		case <-expired:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// poll returns the first signal, or nil, and whether it started a drain.
func (s *shutdown) poll() (received error, draining bool) {
	// Stop waits until the runtime has delivered the signals that it has caught. Otherwise
	// the exit of another process in the pipeline could be seen before the signal that caused it.
	barrier := make(chan os.Signal, 1)
	signal.Notify(barrier, syscall.SIGPIPE)
	signal.Stop(barrier)

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.received == nil && len(s.first) > 0 {
		number, _ := (<-s.first).(syscall.Signal)
		s.received = signalError{number}
		s.draining = slices.ContainsFunc(s.pipes, func(p *pipeInput) bool {
			end := p.ended.Load()
			return s.drain > 0 && (end == nil || time.Since(*end) < lateSignal)
		})
	}
	return s.received, s.draining
}

// interrupted returns the signal that started a drain, or nil.
func (s *shutdown) interrupted() error {
	if received, draining := s.poll(); draining {
		return received
	}
	return nil
}
