package writer

import (
	"errors"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// watchInterval is how often an idle writer checks whether an editor saved its file.
// Until the writer notices, records that the save dropped exist only in its process.
const watchInterval = 500 * time.Millisecond

// reconcile handles the result of a file check. It returns nil if the check passed, or
// if an editor's save changed nothing and the file is complete again; see
// [segment.Active.Reconcile]. The caller excludes all other writes.
func (w *Writer) reconcile(checkErr error, unaccepted []byte) error {
	if !errors.Is(checkErr, segment.ErrReplaced) && !errors.Is(checkErr, segment.ErrForeignWrite) {
		return checkErr
	}
	report, err := w.active.Reconcile(checkErr, w.live, unaccepted)
	if err != nil {
		// The checksums of the original records let Verify find the edit.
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

// checkFiles pauses appends, checks the files and reconciles them. An error poisons
// the writer. The caller holds syncMu.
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

// edited is [segment.Active.Edited] for a writer that can still append.
func (w *Writer) edited() (vfs.Info, bool) {
	w.mu.Lock()
	active, end, stopped := w.active, int64(0), w.err != nil
	if !w.shared() { // otherwise the end changes without mu
		end = active.End()
	}
	w.mu.Unlock()
	if stopped {
		return vfs.Info{}, false
	}
	return active.Edited(end)
}

// watcher reconciles an editor's save when no append does.
func (w *Writer) watcher() {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	var handled vfs.Info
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
	}
}
