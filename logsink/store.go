package logsink

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"io/fs"
	"strings"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/partition"
)

// retryInterval is the pause between attempts to open a damaged log that has not
// changed. Each attempt reads the log and takes the lock that a repair needs.
const retryInterval = time.Second

var seed = maphash.MakeSeed()

// failedOpen is the last attempt to open a damaged log.
type failedOpen struct {
	err   error
	at    time.Time
	stamp vfs.Stamp // the state of the log's directory or plain file at that time, to detect a repair
}

// store appends or reports each of lines. It reopens a stopped log once.
func (w *Writer) store(lines [][]byte) {
	for retried := false; len(lines) > 0; {
		if err := w.reopen(); err != nil {
			w.report(err, lines...)
			return
		}
		first, err := w.log.AppendBatch(lines)
		if err == nil {
			w.advance(first, lines)
			return
		}
		if bad, ok := errors.AsType[*partition.RecordError](err); ok {
			w.store(lines[:bad.Index])
			w.report(bad.Err, lines[bad.Index])
			lines = lines[bad.Index+1:]
			continue
		}
		unknown := false
		if batch, ok := errors.AsType[*partition.BatchError](err); ok {
			w.advance(batch.First, lines[:batch.Stored])
			lines, unknown, err = lines[batch.Stored:], batch.Unknown, batch.Err
		}
		if !unknown && !errors.Is(err, partition.ErrPoisoned) {
			w.report(err, lines...)
			return
		}
		w.release(err)
		if len(lines) == 0 {
			return
		}
		if unknown {
			stored, err := w.findInterrupted(lines)
			if err != nil {
				w.report(fmt.Errorf("%w: %w", ErrUncertain, err), lines...)
			}
			if stored || err != nil {
				return
			}
		}
		if retried {
			w.report(err, lines...)
			return
		}
		retried = true
	}
}

// advance records that lines are stored from offset first.
func (w *Writer) advance(first uint64, lines [][]byte) {
	if n := len(lines); n > 0 {
		w.next, w.lastHash = first+uint64(n), maphash.Bytes(seed, lines[n-1])
	}
}

// findInterrupted reopens the log and reports whether recovery kept all or none
// of an interrupted append. Any other outcome is an error. It compares content,
// because an edit can shift offsets in either direction.
func (w *Writer) findInterrupted(lines [][]byte) (stored bool, err error) {
	expected, previous := w.next, w.lastHash
	if err := w.reopen(); err != nil {
		return false, err
	}
	hashes := make(map[uint64]bool, len(lines))
	for _, line := range lines {
		hashes[maphash.Bytes(seed, line)] = true
	}
	start, next := w.log.Bounds()
	from := max(start, min(expected, next-min(next, uint64(len(lines)))))
	found, inOrder := false, 0
	for rec, err := range w.log.Records(from) {
		if err != nil {
			return false, err
		}
		found = found || hashes[maphash.Bytes(seed, rec.Data)]
		if inOrder < len(lines) && bytes.Equal(rec.Data, lines[inOrder]) {
			inOrder++
		}
	}
	// If the logger repeats itself, a match may be an earlier line.
	if found && (inOrder < len(lines) || hashes[previous]) {
		return false, errors.New("the reopened log ends with some of them or with identical lines")
	}
	return found, nil
}

// release closes the log and reports cause, if any, and a failure to close.
func (w *Writer) release(cause error) {
	if err := w.log.Close(); !errors.Is(err, cause) {
		cause = errors.Join(cause, err)
	}
	w.log = nil
	if cause != nil {
		w.report(cause)
	}
}

// reopen opens the log if it was released.
func (w *Writer) reopen() error {
	if w.log != nil {
		return nil
	}
	stamp, err := vfs.StampFile(w.opts.Log.FS, w.path) // open reports why this fails
	if err == nil && stamp == w.lastFailed.stamp && time.Since(w.lastFailed.at) < retryInterval {
		return w.lastFailed.err
	}
	w.lastFailed = failedOpen{}
	err = w.open()
	if _, damaged := errors.AsType[*partition.CorruptError](err); damaged {
		err = fmt.Errorf("%w; logging resumes after a repair; restore the records with 'jlq repair --from COPY', or run 'jlq repair' to preview one", err)
		w.lastFailed = failedOpen{err, time.Now(), stamp}
	} else if errors.Is(err, partition.ErrAuditMismatch) {
		err = fmt.Errorf("%w; logging resumes after the signed files are restored", err)
		w.lastFailed = failedOpen{err, time.Now(), stamp}
	}
	if err != nil {
		return err
	}
	// Recovery may have quarantined lines that were stored earlier.
	if actions := w.log.Recovery().Lines(); len(actions) > 0 {
		w.report(fmt.Errorf("reopened: %s", strings.Join(actions, "; ")))
	}
	return nil
}

func (w *Writer) open() error {
	o := &w.opts.Log
	if _, err := o.FS.Lstat(w.path); errors.Is(err, fs.ErrNotExist) && !o.NoCreate {
		if err := vfs.MakeDirs(o.FS, vfs.Parent(w.path), vfs.DirPerm(cmp.Or(o.Mode.Perm(), 0o600))); err != nil {
			return err
		}
	}
	p, err := partition.Open(w.path, o)
	if err != nil {
		return err
	}
	if _, err := p.AppendBatch(nil); errors.Is(err, partition.ErrNoKey) {
		return errors.Join(errors.Unwrap(err), p.Close())
	}
	w.log = p
	_, w.next = w.log.Bounds()
	// A last record that is missing or unreadable cannot match a new line.
	if last, err := w.log.Get(w.next - 1); err == nil {
		w.lastHash = maphash.Bytes(seed, last)
	}
	return nil
}
