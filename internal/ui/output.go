package ui

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/term"

	"example.com/jlq/internal/format"
)

const (
	outputBuffer = 256 << 10
	// flushDelay is how long a record may stay in the buffer while following.
	flushDelay = 2 * time.Millisecond
)

// OutputError is a failure of stdout: fatal, and silent when its reader went
// away.
type OutputError struct{ err error }

func (e *OutputError) Error() string { return e.err.Error() }
func (e *OutputError) Unwrap() error { return e.err }

// Output is stdout, buffered. Its first error is sticky. It is safe for
// concurrent use, because the timer of a live output flushes too.
type Output struct {
	Raw      io.Writer
	Terminal bool // a terminal: what is printed must not drive it

	mu      sync.Mutex
	buf     *bufio.Writer
	escaped []byte // scratch space for writes to a terminal
	err     error
	live    bool
	timer   *time.Timer
	failed  func(error)
	first   func() // called before the first byte is written; nil
	pager   *pager // what the buffer goes to on a terminal; nil without one
}

func newOutput(w io.Writer) *Output {
	return &Output{Raw: w, Terminal: IsTerminal(w), buf: bufio.NewWriterSize(w, outputBuffer)}
}

// IsTerminal reports whether a stream is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Write implements [io.Writer]. On a terminal, p must hold whole UTF-8 characters.
func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := o.write(p, ""); err != nil {
		return 0, err
	}
	return len(p), nil
}

// WriteLine writes p and then end, which is a newline or nothing.
func (o *Output) WriteLine(p []byte, end string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.write(p, end)
}

// WriteJSON writes a value as JSON, on a line.
func (o *Output) WriteJSON(v any) error {
	line, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return o.WriteLine(line, "\n")
}

// WriteText writes lines of text in which names may be anything, as it may be
// shown on a terminal.
func (o *Output) WriteText(text string) error {
	for line := range strings.Lines(text) {
		if err := o.WriteLine(format.AppendVisible(nil, []byte(strings.TrimSuffix(line, "\n"))), "\n"); err != nil {
			return err
		}
	}
	return nil
}

func (o *Output) write(p []byte, end string) error {
	if o.err != nil {
		return o.err
	}
	if o.Terminal {
		// JSON encoders leave C1 and bidirectional controls unescaped. Escaping
		// them here covers every command.
		o.escaped = format.AppendVisibleKeepC0(o.escaped[:0], p)
		p = o.escaped
	}
	if o.first != nil && len(p) > 0 {
		o.first()
		o.first = nil
	}
	idle := o.buf.Buffered() == 0
	_, err := o.buf.Write(p)
	if err == nil {
		_, err = o.buf.WriteString(end)
	}
	if o.live && idle {
		o.timer.Reset(flushDelay)
	}
	return o.setErr(err)
}

// Flush writes what is buffered.
func (o *Output) Flush() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.flush()
}

func (o *Output) flush() error {
	if o.err != nil {
		return o.err
	}
	return o.setErr(o.buf.Flush())
}

// setErr makes the first error sticky and tells whoever follows.
func (o *Output) setErr(err error) error {
	if err != nil && o.err == nil {
		o.err = &OutputError{err}
		if o.failed != nil {
			o.failed(o.err)
		}
	}
	return o.err
}

// Follow makes the output live: nothing stays in the buffer for longer than
// flushDelay, and failed is told at once when stdout fails.
func (o *Output) Follow(failed func(error)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.live, o.failed = true, failed
	if o.pager != nil && !o.pager.started() && o.flush() == nil {
		_ = o.setErr(o.pager.release()) // who follows does not wait for a full screen
	}
	// Errors are sticky and reach failed.
	o.timer = time.AfterFunc(flushDelay, func() { _ = o.Flush() })
}

// BeforeWrite lets do be called before the next byte is written.
func (o *Output) BeforeWrite(do func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.first = do
}

// Following reports whether the output follows a log.
func (o *Output) Following() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.live
}

// through lets what is written go through p, which stdout is behind.
func (o *Output) through(p *pager) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.pager == nil && !o.live && o.flush() == nil {
		o.pager = p
		o.buf.Reset(p)
	}
}

// Paged reports whether a pager has the terminal.
func (o *Output) Paged() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.pager.started()
}

// Show is Flush, and shows what a pager would hold back.
func (o *Output) Show() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	err := o.flush()
	if err == nil && o.pager != nil && !o.pager.started() && len(o.pager.held) > 0 {
		err = o.setErr(o.pager.release())
	}
	return err
}

// Close flushes and closes stdout: some file systems tell only then that the
// data could not be stored.
func (o *Output) Close() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.live {
		o.timer.Stop()
	}
	err := o.flush()
	if o.pager != nil {
		if closed := o.pager.close(); err == nil && closed != nil {
			err = o.setErr(closed)
		}
	}
	if f, ok := o.Raw.(*os.File); ok {
		if closed := f.Close(); closed != nil && !errors.Is(closed, os.ErrClosed) {
			err = o.setErr(closed)
		}
	}
	return err
}

// IsFile reports whether stdout is a file on disk.
func (o *Output) IsFile() bool {
	f, ok := o.Raw.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular()
}

// OnHangup calls gone with a broken-pipe error as soon as the reader of a pipe
// exits, so that following an idle log ends without waiting for the next record.
// It works on Linux only; elsewhere the next write fails.
func (o *Output) OnHangup(gone func(error)) {
	watchHangup(o.Raw, func() { gone(&OutputError{syscall.EPIPE}) })
}
