package writer

import "time"

// checksumDelay is how long a SyncAlways writer gathers checksums before it saves them. In the other modes,
// checksums are saved by the sync that makes their records durable.
const checksumDelay = 100 * time.Millisecond

// checksummer saves the checksums of a SyncAlways writer shortly after each append.
func (w *Writer) checksummer() {
	for {
		select {
		case <-w.tasks.checksums:
		case <-w.tasks.quit:
			return
		}
		select {
		case <-time.After(checksumDelay):
		case <-w.tasks.quit:
			return
		}
		w.tasks.syncMu.Lock()
		// beginSync selects the checksums to save. It fails only if the writer has stopped, which appends report.
		if _, _, err := w.beginSync(); err == nil {
			w.saveChecksums(false)
		}
		w.tasks.syncMu.Unlock()
	}
}

// saveChecksums writes the checksums that the last call of StageChecksums selected, and syncs their file if sync
// is set. Their records must already be durable. A failure loses no record, so it is only a warning.
func (w *Writer) saveChecksums(sync bool) {
	if err := w.active.SaveChecksums(sync); err != nil {
		w.warn(err.Error())
	}
}

// warn passes the partition a message about a problem that does not fail an append.
func (w *Writer) warn(message string) {
	if w.owner.Warn != nil {
		w.owner.Warn(message)
	}
}
