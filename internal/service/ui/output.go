package ui

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/term"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/record/recordfmt"
)

const (
	outputBuffer = 256 << 10
	// flushDelay is how long a record may stay in the buffer while following a busy log.
	flushDelay = 2 * time.Millisecond
)

// OutputError is a failure to write to stdout.
type OutputError struct{ err error }

func (e *OutputError) Error() string { return e.err.Error() }
func (e *OutputError) Unwrap() error { return e.err }

// BrokenPipe reports whether the write failed because the reader of stdout has exited.
func (e *OutputError) BrokenPipe() bool {
	return slices.ContainsFunc(brokenPipeErrors, func(kind error) bool { return errors.Is(e.err, kind) })
}

// Output is buffered stdout. Its first error is sticky and is an [*OutputError]. It
// is safe for concurrent use.
type Output struct {
	Raw      io.Writer // stdout without the buffer, for child processes
	Terminal bool      // Raw is a terminal

	mu             sync.Mutex
	buf            *bufio.Writer
	escaped        []byte // scratch space for writes to a terminal
	err            error
	live           bool
	keepLinesWhole bool          // flush only between lines, so that killing the process seldom cuts one
	timer          *time.Timer   // flushes buf while a log is being followed
	delay          time.Duration // how long timer waits the next time that it is started
	bursts         idle.Bursts
	failed         func(error)
	beforeWrite    func() // called once before the next byte is written, or nil
	pager          *pager // receives what buf flushes, in place of Raw; nil if output is not paged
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

// WriteJSON writes v as one line of JSON.
func (o *Output) WriteJSON(v any) error {
	line, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return o.WriteLine(line, "\n")
}

// WriteText writes lines of text, with control characters escaped even in a pipe.
func (o *Output) WriteText(text string) error {
	for line := range strings.Lines(text) {
		if err := o.WriteLine(recordfmt.AppendVisible(nil, []byte(strings.TrimSuffix(line, "\n"))), "\n"); err != nil {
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
		o.escaped = recordfmt.AppendVisibleKeepC0(o.escaped[:0], p)
		p = o.escaped
	}
	if o.beforeWrite != nil && len(p) > 0 {
		o.beforeWrite()
		o.beforeWrite = nil
	}
	if o.keepLinesWhole && len(p)+len(end) > o.buf.Available() && o.flush() != nil {
		return o.err
	}
	wasEmpty := o.buf.Buffered() == 0
	_, err := o.buf.Write(p)
	if err == nil {
		_, err = o.buf.WriteString(end)
	}
	// A block of many lines gains nothing from the buffer. Left there, it would delay the exit after a signal.
	if err == nil && o.keepLinesWhole && len(p) >= outputBuffer/4 {
		err = o.buf.Flush()
	}
	if err == nil && o.live && wasEmpty && o.buf.Buffered() > 0 {
		err = o.flushSoon()
	}
	return o.setErr(err)
}

// flushSoon handles the first write into the empty buffer while following. After an idle moment,
// that write goes out at once. Those that follow it, such as the rest of its batch, go out together
// as soon as the timer can run. Only then does the output wait for more.
func (o *Output) flushSoon() error {
	if o.bursts.Due() {
		o.delay = 0
		return o.buf.Flush()
	}
	o.timer.Reset(o.delay)
	o.delay = flushDelay
	return nil
}

// Flush writes what is buffered.
func (o *Output) Flush() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.flush()
}

// KeepLinesWhole ends each write to stdout between two lines, so that a kill seldom cuts one.
func (o *Output) KeepLinesWhole() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.keepLinesWhole = true
}

// Sync is like Flush, and also makes the output durable if it is a regular file.
func (o *Output) Sync() error {
	if err := o.Flush(); err != nil || !o.IsFile() {
		return err
	}
	err := o.Raw.(*os.File).Sync()
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.setErr(err)
}

func (o *Output) flush() error {
	if o.err != nil {
		return o.err
	}
	return o.setErr(o.buf.Flush())
}

// setErr records the first error and passes it to the callback of Follow.
func (o *Output) setErr(err error) error {
	if err != nil && o.err == nil {
		o.err = &OutputError{err}
		if o.failed != nil {
			o.failed(o.err)
		}
	}
	return o.err
}

// Follow makes the output flush at once after an idle moment, and otherwise within
// milliseconds of each write. It bypasses a pager that has not started. failed is called
// as soon as a write fails.
func (o *Output) Follow(failed func(error)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.live, o.failed = true, failed
	if o.pager != nil && !o.pager.started() && o.flush() == nil {
		_ = o.setErr(o.pager.release()) // do not wait for a full screen
	}
	// Errors are sticky and reach failed.
	o.timer = time.AfterFunc(flushDelay, func() { _ = o.Flush() })
}

// WaitForSpace makes writes to a regular file wait while its disk is full, until ctx ends. logger is told of each pause.
func (o *Output) WaitForSpace(ctx context.Context, logger *slog.Logger) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.IsFile() && o.flush() == nil {
		o.buf.Reset(&patientWriter{ctx, o.Raw, shortage.Pause{Logger: logger, Log: "stdout"}})
	}
}

// patientWriter continues a write that has filled the disk, once there is space again.
type patientWriter struct {
	ctx   context.Context
	to    io.Writer
	pause shortage.Pause
}

func (w *patientWriter) Write(p []byte) (written int, err error) {
	for {
		n, err := w.to.Write(p[written:])
		written += n
		if err == nil {
			w.pause.End()
			return written, nil
		}
		// Even after a signal, the error is that of the write, because output is missing.
		if w.pause.Wait(w.ctx, err) != nil {
			return written, err
		}
	}
}

// BeforeWrite calls do once, before the next byte is written.
func (o *Output) BeforeWrite(do func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.beforeWrite = do
}

// Following reports whether Follow was called.
func (o *Output) Following() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.live
}

// Paged reports whether a pager was started.
func (o *Output) Paged() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.pager.started()
}

// Show is like Flush, but also writes output that is held for a possible pager.
func (o *Output) Show() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	err := o.flush()
	if err == nil && o.pager != nil && !o.pager.started() && len(o.pager.held) > 0 {
		err = o.setErr(o.pager.release())
	}
	return err
}

// Close flushes, waits for the pager and closes stdout. Some file systems report
// write errors only on close.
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

// IsFile reports whether stdout is a regular file.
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
// On Windows it does nothing, and the next write fails.
func (o *Output) OnHangup(gone func(error)) {
	watchHangup(o.Raw, func() { gone(&OutputError{syscall.EPIPE}) })
}

// Columns returns the width of a terminal, or 80 if it is unknown.
func Columns(stream any) int {
	if f, ok := stream.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width
		}
	}
	return 80
}
