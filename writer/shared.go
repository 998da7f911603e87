package writer

import (
	"time"

	"example.com/jlq/internal/storage/hooks"
)

// A log that other processes append to as well is shared: its locks are held for
// a turn only, by whoever keeps all others of this process from appending, the
// caller that has the turn or the leader of a group. A turn begins with what
// the others have left (Owner.Enter) and ends when nothing of its own is left to
// do: whatever was written is published. So between turns the files say all
// there is to know, and a process that dies then leaves nothing to recover. In
// one that dies within its turn:
//
//	it dies before     the next turn, of any process, finds
//	the write          nothing new
//	the fdatasync      lines behind the index: recovers as at opening
//	the entries        the same; nobody was told that they are stored
//	the unlock         all of them published, and takes them in
//
// The kernel gives up the locks of a process that dies. What it was told of
// before is published, and under SyncAlways on the disk.

// shared reports whether others append to the log as well.
func (w *Writer) shared() bool { return w.owner.Enter != nil }

// enter begins a turn, for a caller that keeps all others of this process from
// appending. It does not hold mu.
func (w *Writer) lockShared() error {
	if !w.shared() {
		return nil // what it does sees whether the writer is poisoned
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

// lockSharedWithMu is enter for a caller that holds mu, which is not held on the way.
func (w *Writer) lockSharedWithMu() error {
	if !w.shared() {
		return w.err
	}
	w.mu.Unlock()
	defer w.mu.Lock()
	return w.lockShared()
}

// leave ends a turn that has begun.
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

// Sync is like [Writer.Sync].
func (t Turn) Sync() error { return t.w.syncNow() }

// SyncRecords blocks until every accepted record is durable. It does not update
// partition.json, so it needs no free disk space for that file.
func (t Turn) SyncRecords() error { return t.w.syncRecords() }

// CheckNames is like [Writer.CheckNames].
func (t Turn) CheckNames() error { return t.w.CheckNames() }

// Alone calls do while no other process can append, and returns its error. On a
// shared log it also blocks appends from this process.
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

// loadShared makes the state of the writer that of the log.
func (w *Writer) loadShared(t hooks.Taken) {
	old := w.active
	if t.Active != old {
		// A sync of the old one may be under way, and ends before it is closed.
		w.tasks.syncMu.Lock()
		defer w.tasks.syncMu.Unlock()
		defer w.owner.Retire(old)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if t.Active.Base != old.Base {
		w.stats.seal(old.Base)
		w.rolling.created, w.rolling.syncedAhead, w.rolling.retryAt = time.Now(), false, time.Time{}
		w.synced = syncPoint{0, t.Active.Base}
	}
	if t.Active != old { // a sync reads it without mu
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

// syncInBackground is what the goroutine that syncs does. Where others append as
// well, the bulk of it comes before the turn, so that they wait for the rest
// only.
func (w *Writer) syncInBackground() error {
	if !w.shared() {
		return w.syncAll()
	}
	// By offsets: where the segment ends belongs to whoever has the turn.
	w.mu.Lock()
	idle := w.live.Next() == w.synced.next
	w.mu.Unlock()
	if idle {
		return nil // and nobody is kept waiting
	}
	if err := w.presync(); err != nil {
		return err
	}
	return w.syncAll()
}

// presync brings to the disk what is written, and says so to nobody. It holds
// syncMu, so that the file is not closed meanwhile.
func (w *Writer) presync() error {
	w.tasks.syncMu.Lock()
	defer w.tasks.syncMu.Unlock()
	if err := w.Err(); err != nil {
		return err
	}
	if err := w.fsync(); err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.poison(err)
	}
	return nil
}

// syncAll makes everything durable that is accepted when it begins.
func (w *Writer) syncAll() error { return w.Alone(Turn.Sync) }

// syncAtClose is that of Close, which has the turn.
func (w *Writer) syncAtClose() error {
	if !w.shared() {
		return w.syncNow()
	}
	// Others may have the locks for long. Everything that this process has
	// written is in this file, or in one that was synced before it was sealed.
	if err := w.presync(); err != nil {
		return err
	}
	if w.lockShared() != nil {
		return w.Err() // the next one who has the locks says how far it is synced
	}
	defer w.unlockShared()
	return w.syncNow()
}

// syncBacklog syncs within a turn where so much is unsynced that appends must wait,
// and returns why nothing may be written, if so.
func (w *Writer) syncBacklog() error {
	w.mu.Lock()
	err, full := w.err, w.shared() && w.backlogFull()
	w.mu.Unlock()
	if err != nil || !full {
		return err
	}
	return w.syncNow()
}
