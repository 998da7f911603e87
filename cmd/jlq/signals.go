package main

import (
	"context"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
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
	// signalGrace is the longest that a command waits for a late signal before it takes a pipe as complete.
	signalGrace = 25 * time.Millisecond
	// forcedExit is how long a command has to close its files after a second signal.
	forcedExit = 2 * time.Second
)

// shutdown is the state of the handling of SIGINT, SIGTERM and SIGHUP. If a signal arrives while a pipe is
// being read, the command first drains the pipe: it keeps reading until the writer closes it.
type shutdown struct {
	drain   time.Duration   // the longest time to keep reading
	stopped <-chan struct{} // closed when the command must stop
	first   chan os.Signal  // holds the first signal until it is stored in received
	arrived chan struct{}   // closed after the first signal

	mu       sync.Mutex
	pipes    []*pipeInput // the open pipes
	received error        // the first signal, or nil
	draining bool         // the first signal arrived while a pipe was being read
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
	s.stopped, s.first, s.arrived = ctx.Done(), make(chan os.Signal, 1), make(chan struct{})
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
		close(s.arrived)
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

// await returns the first signal, or nil. If a pipe is open, it waits up to grace for one. The processes
// of a pipeline are signaled one after another, so the pipe can end before the signal gets here.
func (s *shutdown) await(grace time.Duration) error {
	s.mu.Lock()
	piped := len(s.pipes) > 0
	s.mu.Unlock()
	if piped {
		select {
		case <-s.arrived:
		case <-time.After(grace):
		}
	}
	received, _ := s.poll()
	return received
}

// interrupted returns the signal that started a drain, or nil.
func (s *shutdown) interrupted() error {
	if received, draining := s.poll(); draining {
		return received
	}
	return nil
}

// pipeInput is stdin or a FIFO. After a signal it is drained, which means read until its writer closes it.
// Read and Close may be called concurrently.
type pipeInput struct {
	*app
	name string
	open func() (*os.File, error)

	// failAtEnd makes Read return the signal instead of io.EOF during a drain, because
	// the writer may have been killed in the middle of a record.
	failAtEnd bool

	ended   atomic.Pointer[time.Time]
	midLine atomic.Bool
	file    *os.File // nil until the pipe is open, and after Close; guarded by shutdown.mu
	closed  bool     // guarded by shutdown.mu
}

// openPipe returns a reader for path, or for stdin if path is "-". It returns nil unless
// that is a pipe or, for stdin, a socket. The first Read opens a FIFO, because that blocks
// until it has a writer.
func (a *app) openPipe(path string) *pipeInput {
	p := &pipeInput{app: a, name: path}
	if path != stdinArg {
		if info, err := os.Stat(path); err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
			return nil
		}
		p.open = sync.OnceValues(func() (*os.File, error) {
			file, err := os.Open(path)
			if err == nil && !p.register(file) {
				err = file.Close()
			}
			return file, err
		})
		return p
	}
	file, ok := a.stdin.(*os.File)
	if !ok {
		return nil
	}
	if info, err := file.Stat(); err != nil || info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) == 0 {
		return nil
	}
	p.name, p.open = stdinName, func() (*os.File, error) { return file, nil }
	p.register(file)
	return p
}

// drainedStdin returns stdin for a command that reads something other than a log from it.
func (a *app) drainedStdin() io.ReadCloser {
	if p := a.openPipe(stdinArg); p != nil {
		return p
	}
	return io.NopCloser(a.stdin)
}

// register makes a signal start a drain. It returns false if p is already closed.
func (p *pipeInput) register(file *os.File) bool {
	s := &p.shutdown
	s.mu.Lock()
	defer s.mu.Unlock()
	if !p.closed {
		p.file, s.pipes = file, append(s.pipes, p)
	}
	return !p.closed
}

func (p *pipeInput) Read(b []byte) (int, error) {
	file, err := p.open()
	if err != nil {
		return 0, err
	}
	n, err := file.Read(b)
	if n > 0 {
		p.midLine.Store(b[n-1] != '\n')
	}
	first := err != nil && p.ended.Swap(new(time.Now())) == nil
	if err == io.EOF && (p.failAtEnd || first && p.midLine.Load()) {
		if received := p.shutdown.interrupted(); received != nil && p.failAtEnd {
			return n, received
		} else if received != nil {
			p.report("%s: the input ended without a newline after the signal, so the last record may be incomplete", p.name)
		}
	}
	return n, err
}

// Close ends the use of the pipe, and closes it unless it is stdin. If the command ends
// early during a drain, as when the same signal has killed the reader of stdout, Close first
// discards the rest of the input, so that the writer does not die of SIGPIPE.
func (p *pipeInput) Close() error {
	s := &p.shutdown
	draining := s.interrupted() != nil
	s.mu.Lock()
	file := p.file
	p.file, p.closed = nil, true
	s.pipes = slices.DeleteFunc(s.pipes, func(other *pipeInput) bool { return other == p })
	s.mu.Unlock()
	if file == nil {
		return nil
	}
	if draining && p.ended.Load() == nil {
		discarded := make(chan error, 1)
		select {
		case <-s.stopped:
		default:
			go func() {
				_, err := io.Copy(io.Discard, file)
				discarded <- err
			}()
		}
		select {
		case err := <-discarded:
			if err != nil {
				p.complain(err)
			}
		case <-s.stopped:
			where := ""
			if p.midLine.Load() {
				where = " in the middle of a line"
			}
			p.report("%s: stopped reading%s while the pipe was still open; later input is lost", p.name, where)
			p.hint("signal the program that writes to the pipe too, or allow it more time with --drain")
		}
	}
	if file == p.stdin {
		return nil
	}
	return file.Close()
}
