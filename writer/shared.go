package writer

import (
	"time"

	"example.com/jlq/internal/storage/hooks"
)

// A shared writer holds the locks of its log only for one turn: from lockShared to
// unlockShared. Only a group leader or a caller with exclusive access takes a turn. It
// first loads the changes of other processes, and publishes all of its records before it
// ends. Between turns the files are therefore complete, and a crash leaves nothing to
// recover. After a crash within a turn, the kernel releases the locks:
//
//	crash before       the next turn of any process finds
//	the write          nothing new
//	the fdatasync      unacknowledged lines after the index, and recovers as Open does
//	the index entries  the same
//	the unlock         published records, and loads them
//
// Every acknowledged record is published, and with SyncAlways it is also durable.

// shared reports whether other processes may append to the log.
func (w *Writer) shared() bool { return w.owner.Enter != nil }

// lockShared takes the locks of a shared log and loads what other processes have appended. It does
// nothing for other logs. The caller excludes all other appends of this process, and does not hold
// mu.
func (w *Writer) lockShared() error {
	if !w.shared() {
		return nil // the caller itself checks later whether the writer has stopped
	}
	if err := w.Err(); err != nil {
		return err
	}
	t, err := w.owner.Enter(w.active)
	if err != nil {
		return err
	}
	w.loadShared(t)
	return nil
}

// lockSharedWithMu is lockShared for a caller that holds mu. It releases mu while it waits.
func (w *Writer) lockSharedWithMu() error {
	if !w.shared() {
		return w.err
	}
	w.mu.Unlock()
	defer w.mu.Lock()
	return w.lockShared()
}

// unlockShared releases the locks that a successful lockShared took.
func (w *Writer) unlockShared() {
	if w.shared() {
		w.owner.Leave()
	}
}

// Turn provides the operations that are allowed inside [Writer.Alone], where
// calling the Writer directly could deadlock. It is valid until the callback
// returns.
type Turn struct{ w *Writer }

// Roll is like [Writer.Roll].
func (t Turn) Roll() error {
	if !t.w.shared() {
		return t.w.Roll()
	}
	t.w.mu.Lock()
	defer t.w.mu.Unlock()
	return t.w.rollExclusive()
}

// sync is like [Writer.Sync].
func (t Turn) sync() error { return t.w.syncNow() }

// SyncRecords blocks until every accepted record is durable. It does not update
// partition.json, so it needs no free disk space for that file.
func (t Turn) SyncRecords() error { return t.w.syncRecords() }

// CheckNames returns an error if the paths of the active segment no longer refer to the open files, for example because
// the directory was replaced. Call it before changing other files in that directory.
func (t Turn) CheckNames() error {
	t.w.mu.Lock()
	defer t.w.mu.Unlock()
	if t.w.err != nil {
		return t.w.err
	}
	return t.w.active.CheckNames()
}

// Alone calls do while no other process can append, and returns its error. On a log that several processes append to,
// it also blocks appends from this process.
func (w *Writer) Alone(do func(Turn) error) error {
	if !w.shared() {
		return do(Turn{w})
	}
	w.mu.Lock()
	w.beginExclusive()
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.endExclusive()
	}()
	if err := w.lockShared(); err != nil {
		return err
	}
	defer w.unlockShared()
	return do(Turn{w})
}

// loadShared updates the writer's state to include the changes of other processes.
func (w *Writer) loadShared(t hooks.Taken) {
	old := w.active
	if t.Active != old {
		// Wait for a running sync of the old segment before its files are closed.
		w.tasks.syncMu.Lock()
		defer w.tasks.syncMu.Unlock()
		defer w.owner.Retire(old)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if t.Active.Base != old.Base {
		w.stats.seal(old.Base)
		w.rolling.created = time.Now()
		w.rolling.syncedAhead = false
		w.rolling.retryAt = time.Time{}
		w.synced = syncPoint{0, t.Active.Base}
	}
	if t.Active != old {
		// Assign only on a change. syncMu is held only then, and a running sync reads w.active without mu.
		w.active = t.Active
	}
	w.live.Restart(t.Active.Base, t.Next, t.Active.End())
	if end := t.Active.End(); t.Recovered || t.Position == end {
		w.synced, w.dirty = syncPoint{end, t.Next}, dirty{}
		w.raiseDurable(t.Next)
	} else if t.Position > w.synced.position {
		w.synced.position = t.Position
	}
	if t.Recovered {
		w.durable.Store(t.Next) // recovery may have shortened the log
	} else if w.opts.Sync == SyncAlways {
		w.raiseDurable(t.Next) // the other writers synced their records before they published them
	}
	if w.opts.SegmentAge > 0 {
		if c := t.Created; !c.IsZero() && c.Before(time.Now()) {
			w.rolling.created = c
		}
		w.updateExpired()
	}
}

// syncInBackground, which the background goroutine calls, makes the accepted records durable. If other processes also
// append to the log, it syncs most of the data before it takes the log's locks, so that they wait only for the rest.
func (w *Writer) syncInBackground() error {
	if !w.shared() {
		return w.syncAll()
	}
	// Find out whether anything is unsynced. Compare offsets and not byte positions, because the end position may
	// be read only under the log's locks, which are not held yet.
	w.mu.Lock()
	idle := w.live.Next() == w.synced.next
	w.mu.Unlock()
	if idle {
		return nil // nothing is unsynced, so do not take the locks from other writers
	}
	if err := w.presync(); err != nil {
		return err
	}
	return w.syncAll()
}

// presync syncs any records that are not durable, without taking the locks that exclude other writing processes, so that
// a later sync under those locks has little left to do. It does not advance [Writer.Durable]. It holds syncMu, so that the
// file is not closed meanwhile.
func (w *Writer) presync() error {
	w.tasks.syncMu.Lock()
	defer w.tasks.syncMu.Unlock()
	if err := w.Err(); err != nil || w.Durable() == w.Next() {
		return err
	}
	if err := w.fsync(); err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.poison(err)
	}
	return nil
}

// syncAll makes every record that was accepted before the call durable.
func (w *Writer) syncAll() error { return w.Alone(Turn.sync) }

// syncAtClose makes this writer's records durable before its files are closed. The caller has
// exclusive access.
func (w *Writer) syncAtClose() error {
	if !w.shared() {
		return w.syncNow()
	}
	// Another process may hold the log's locks for a long time, so sync the active segment without them first.
	// That makes all records of this writer durable, because earlier segments were synced when they were sealed.
	if err := w.presync(); err != nil {
		return err
	}
	if w.lockShared() != nil {
		// The records are already durable, so failing to get the locks is no error. Their next holder notes in
		// partition.json how much is synced.
		return w.Err()
	}
	defer w.unlockShared()
	return w.syncNow()
}

// syncBacklog syncs a log that other processes also append to, if too much of it is unsynced. The caller holds the
// locks of such a log. For any kind of log, it returns an error if the writer has stopped.
func (w *Writer) syncBacklog() error {
	w.mu.Lock()
	err, full := w.err, w.shared() && w.backlogFull()
	w.mu.Unlock()
	if err != nil || !full {
		return err
	}
	return w.syncNow()
}
