package writer

import (
	"errors"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// watchInterval is how often an idle writer checks whether an editor saved its records file. Such a save can drop
// the newest records, which are lost if the writer exits before it has noticed and restored them.
const watchInterval = 500 * time.Millisecond

// idleAfter is how long a writer must have had no append before it releases its buffers. It is a little under two
// intervals of the watcher, so that a late tick does not add a third.
const idleAfter = 900 * time.Millisecond

// reconcile handles checkErr, the result of checking that no other program has changed the records
// file. It returns nil if the check passed, or if an editor saved the file without changing a
// record and any records that the save dropped were restored. unaccepted holds the lines of a batch
// that is written but not yet acknowledged. The caller excludes all other writes.
func (w *Writer) reconcile(checkErr error, unaccepted []byte) error {
	if !errors.Is(checkErr, segment.ErrReplaced) && !errors.Is(checkErr, segment.ErrForeignWrite) {
		return checkErr
	}
	report, err := w.active.Reconcile(checkErr, w.live, unaccepted)
	if err != nil {
		// The file was really changed and could not be restored. Save the checksums of the records as they were
		// appended, so that a later verification finds the edit. Sync the records first, because a checksum must
		// not reach the disk before its record.
		if w.opts.Sync != SyncAlways {
			if syncErr := w.active.SyncRecords(); syncErr != nil {
				return errors.Join(err, syncErr)
			}
		}
		w.active.StageChecksums(w.live.Next())
		w.saveChecksums(true)
		return err
	}
	w.warn(report)
	if w.owner.Relock != nil {
		if err := w.owner.Relock(w.active.Records); err != nil {
			return segment.Uncertain(err)
		}
	}
	return nil
}

// checkFiles pauses appends and checks whether another program has changed the files. If an editor saved the
// records file without changing a record, it restores any records that the save dropped. Any other change or error
// stops the writer permanently. The caller holds syncMu.
func (w *Writer) checkFiles() error {
	w.committing.Lock()
	defer w.committing.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil || w.flush() != nil {
		return w.err
	}
	if err := w.reconcile(w.active.Check(0), nil); err != nil {
		return w.poison(err)
	}
	return nil
}

// edited reports whether an editor seems to have saved the records file, and describes the file
// that is now at its path. It reports false once the writer has stopped.
func (w *Writer) edited() (vfs.Info, bool) {
	w.mu.Lock()
	active, end, stopped := w.active, int64(0), w.err != nil
	if !w.shared() {
		// If other processes share the log, its end changes without mu and cannot be read here, so end stays 0.
		end = active.End()
	}
	w.mu.Unlock()
	if stopped {
		return vfs.Info{}, false
	}
	return active.Edited(end)
}

// watcher runs in the background and checks whether an editor has saved the records file, which an
// idle writer would not otherwise notice. It then starts a sync, which examines the file. It also
// releases the buffers of a writer that has become idle.
func (w *Writer) watcher() {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	var handled vfs.Info
	seen, lastAppend := w.live.Next(), time.Now() // lastAppend is zero while there is nothing to release
	for {
		select {
		case <-ticker.C:
		case <-w.tasks.quit:
			return
		}
		if file, edited := w.edited(); edited && file != handled {
			handled = file
			if err := w.syncAll(); err != nil {
				w.warn(err.Error())
			}
		}
		if next := w.live.Next(); next != seen {
			seen, lastAppend = next, time.Now()
		} else if !lastAppend.IsZero() && time.Since(lastAppend) >= idleAfter && w.releaseBuffers() {
			lastAppend = time.Time{}
		}
	}
}

// releaseBuffers releases the memory that only speeds up appends, and shrinks a cache of recent records whose size the
// caller did not choose. It does nothing and returns false if an append is in progress.
func (w *Writer) releaseBuffers() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.leading || w.tickets.busy() || len(w.live.Pending()) > 0 {
		return false
	}
	w.spare, w.buf, w.ends = groupBuffers{}, nil, nil
	w.active.ReleaseBuffer()
	w.live.ReleaseBuffer()
	if w.opts.TailCache <= 0 {
		w.live.Shrink()
	}
	return true
}
