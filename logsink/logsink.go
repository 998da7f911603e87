// Package logsink stores the output of a JSON logger in a jlq log.
//
// Start with [Open], give the [Writer] to a logger, and call [Writer.Close] at the end.
// A Writer works with log/slog, zap and zerolog:
//
//	slog.New(slog.NewJSONHandler(w, nil))
//	zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(config), w, zap.InfoLevel))
//	zerolog.New(w)
//
// # Failures
//
// Loggers handle write errors badly: slog discards them, and a buffered zap
// logger stops permanently after the first. A Writer therefore passes every
// failure to [Options.OnError], with the lines that it could not store, and
// returns the error from the next [Writer.Sync] or [Writer.Close].
//
// If the log's writer stops, for example because an editor changed the file,
// the Writer reports the cause, reopens the log and completes the interrupted
// write. If the log needs "jlq repair", the Writer releases its lock, reports
// each write as failed, and resumes after the repair. It never stores a line
// after passing it to OnError.
//
// # Audit logs
//
// Set Options.Log.SigningKey to create or continue an audit log; see package audit.
// Keep the default sync mode. Lines are signed within a second, and on Sync and Close.
package logsink

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// ErrUncertain marks reported lines that may be in the log despite the failure.
// Search the log for them before appending them again.
var ErrUncertain = errors.New("lines may or may not be stored")

// Options configure a [Writer]. A nil *Options selects the defaults.
type Options struct {
	// Log configures the log. By default each write waits for an fsync. Log.Logger must not write to this Writer. If it
	// is nil, warnings go to standard error, such as that the log was restored after an editor saved over it.
	Log partition.Options

	// OnError receives every failure. lines holds the lines that were not stored,
	// each with its newline, and may be retained. It is empty if the error
	// concerns the log as a whole. The default prints both to standard error.
	//
	// OnError runs with the Writer locked, so it must not use the Writer or a
	// logger that writes to it.
	OnError func(err error, lines []byte)
}

// Writer stores each line written to it as one record. It is safe for concurrent
// use if every call writes whole lines. It must be closed.
type Writer struct {
	path string
	opts Options

	// mu guards the next four fields. It is not held during an append, so that lines can gather during an fsync.
	mu       sync.Mutex
	closed   bool   // Close also holds storing to set it, so either lock allows a read
	partial  []byte // the start of a line whose newline has not arrived
	overlong bool   // the current line is too large to store, so its remaining bytes also go to OnError
	forming  *batch // the lines that will be stored next; nil if there are none

	reporting sync.Mutex // serializes the calls of OnError, and guards failure; it is taken last
	failure   error      // the first failure since the last Sync

	storing    sync.Mutex           // guards the fields below; it is taken before mu
	log        *partition.Partition // nil while the log cannot be opened
	next       uint64               // the offset after the last record known to be stored
	lastHash   uint64               // the hash of that record
	lastFailed failedOpen
}

// batch holds the lines of concurrent calls of Write, which share one append and its fsync. The lines are the
// callers' memory, so each caller waits until the batch is done.
type batch struct {
	lines [][]byte
	done  sync.WaitGroup
}

// Open opens or creates the log at path, and creates any missing parent directories
// unless Options.Log.NoCreate is set. Its errors are those of [partition.Open].
// For an audit log without Options.Log.SigningKey, it fails with [partition.ErrNoKey].
// It refuses a URL.
func Open(path string, opts *Options) (*Writer, error) {
	if loc := store.Resolve(nil, path); !loc.Can(store.Segments) {
		return nil, cmp.Or(loc.Writable("open"), loc.Error("open", errors.New("a logger must not wait for a cluster; log to a local path, and copy it with 'jlq mirror -f'")))
	}
	w := &Writer{path: path, opts: *cmp.Or(opts, &Options{})}
	// Reopening must find the same log after a change of working directory.
	w.opts.Log.FS = vfs.Anchor(w.opts.Log.FS, path)
	if w.opts.Log.Logger == nil {
		w.opts.Log.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
	if w.opts.OnError == nil {
		w.opts.OnError = func(err error, lines []byte) { fmt.Fprintf(os.Stderr, "jlq: %v\n%s", err, lines) }
	}
	if err := w.open(); err != nil {
		return nil, err
	}
	return w, nil
}

// Write stores the lines in p and does not retain p. It skips blank lines and
// holds an incomplete line until the rest arrives. A line that is not a valid
// record does not affect the others. Concurrent calls share one fsync, and each
// returns when its own lines are stored or reported.
//
// Write returns an error, [fs.ErrClosed], only after Close. All failures go to
// [Options.OnError].
func (w *Writer) Write(p []byte) (int, error) {
	b, first, err := w.join(p)
	if err != nil {
		// Wait for Close to finish, which would otherwise return this failure as its own.
		w.storing.Lock()
		defer w.storing.Unlock()
		w.report(err, bytes.TrimSuffix(p, []byte("\n")))
		return 0, err
	}
	if first {
		// Other callers add their lines to b while this one waits for the previous batch.
		w.storing.Lock()
		defer w.storing.Unlock()
		w.storeForming()
	} else if b != nil {
		b.done.Wait()
	}
	return len(p), nil
}

// join adds the lines that p completes to the batch that will be stored next, and returns that batch, or nil if there
// are no such lines. If first is true, the batch is new and the caller must store it.
func (w *Writer) join(p []byte) (b *batch, first bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil, false, fs.ErrClosed
	}
	lines := w.split(p)
	switch {
	case len(lines) == 0:
		return nil, false, nil
	case w.forming != nil:
		w.forming.lines = append(w.forming.lines, lines...)
		return w.forming, false, nil
	}
	w.forming = &batch{lines: lines}
	w.forming.done.Add(1)
	return w.forming, true, nil
}

// storeForming stores the batch that has gathered, unless Close has done so, and wakes its callers. The caller holds
// w.storing.
func (w *Writer) storeForming() {
	w.mu.Lock()
	b := w.forming
	w.forming = nil
	w.mu.Unlock()
	if b != nil {
		defer b.done.Done() // even if OnError panics
		w.store(b.lines)
	}
}

// split returns the lines that p completes, without their line endings.
func (w *Writer) split(p []byte) (lines [][]byte) {
	limit := w.opts.Log.MaxRecordBytes
	if limit <= 0 {
		limit = jsonl.DefaultMaxBytes
	}
	for line := range bytes.Lines(p) {
		line, complete := bytes.CutSuffix(line, []byte("\n"))
		if len(w.partial) > 0 || !complete {
			line, w.partial = append(w.partial, line...), nil
		}
		record := bytes.TrimSuffix(line, []byte("\r"))
		switch {
		case w.overlong || len(record) > limit:
			// Reporting it in parts bounds the memory for a line that never ends.
			w.report(fmt.Errorf("%w: MaxRecordBytes is %d", partition.ErrTooLarge, limit), line)
			w.overlong = !complete
		case !complete:
			w.partial = line
		case !jsonl.IsBlank(record):
			lines = append(lines, record)
		}
	}
	return lines
}

// Sync makes the stored lines durable. It returns the first failure since the
// previous Sync, so nil means that every complete line written in between is durable.
func (w *Writer) Sync() error {
	w.storing.Lock()
	defer w.storing.Unlock()
	if w.closed {
		return fs.ErrClosed
	}
	if w.log != nil {
		if err := w.log.Sync(); err != nil {
			w.release(err)
		}
	}
	return w.takeFailure()
}

// takeFailure returns the first failure since its previous call.
func (w *Writer) takeFailure() error {
	w.reporting.Lock()
	defer w.reporting.Unlock()
	err := w.failure
	w.failure = nil
	return err
}

// Close stores a final line that lacks its newline, syncs and closes the log. It
// returns the first failure since the last Sync. Flush a buffered logger first.
func (w *Writer) Close() error {
	w.storing.Lock()
	defer w.storing.Unlock()
	if w.closed {
		return fs.ErrClosed
	}
	w.mu.Lock()
	w.closed = true // From here no Write changes the batch or the partial line.
	w.mu.Unlock()
	w.storeForming()
	if len(w.partial) > 0 {
		w.store(w.split([]byte("\n")))
	}
	if w.log != nil {
		w.release(nil)
	}
	return w.takeFailure()
}

func (w *Writer) report(err error, lines ...[]byte) {
	var text []byte
	for _, line := range lines {
		text = append(append(text, line...), '\n')
	}
	if len(lines) > 0 && !errors.Is(err, ErrUncertain) {
		err = fmt.Errorf("lines not stored: %w", err)
	}
	err = fmt.Errorf("log %s: %w", w.path, err)
	w.reporting.Lock()
	defer w.reporting.Unlock()
	if w.failure == nil {
		w.failure = err
	}
	w.opts.OnError(err, text)
}
