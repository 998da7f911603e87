package writer

import "time"

// checksumDelay is how long a SyncAlways writer gathers checksums before it saves
// them. In the other modes they wait for the sync that makes their records durable.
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
		if _, _, err := w.beginSync(); err == nil { // appends report a poisoned writer
			w.saveChecksums(false)
		}
		w.tasks.syncMu.Unlock()
	}
}

// saveChecksums saves the checksums of the staged records, which must be durable.
// A failure loses no record, so it does not stop the writer.
func (w *Writer) saveChecksums(sync bool) {
	if err := w.active.SaveChecksums(sync); err != nil {
		w.warn(err.Error())
	}
}

// warn reports an event that fails no append.
func (w *Writer) warn(message string) {
	if w.owner.Warn != nil {
		w.owner.Warn(message)
	}
}
