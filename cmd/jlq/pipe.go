package main

import (
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// pipeInput is stdin or a FIFO that is drained after a signal. Read and Close may be
// called concurrently.
type pipeInput struct {
	*app
	name string
	open func() (*os.File, error)

	// failAtEnd makes Read return the signal instead of io.EOF during a drain, because
	// the writer may have been killed in the middle of a record.
	failAtEnd bool

	ended   atomic.Pointer[time.Time]
	midLine atomic.Bool
	file    *os.File // once it is open; guarded by shutdown.mu
	closed  bool     // likewise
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
