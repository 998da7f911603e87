package writer

import (
	"errors"
	"time"

	"example.com/jlq/internal/storage/segment"
)

// A roll seals the active segment and starts the next one. Package segment specifies the order of its steps. All
// appends wait during a roll. To keep that wait short, most of the segment is synced in the background beforehand.

// rollRetry is the delay after a failed roll.
const rollRetry = time.Second

// A segment is synced when only 1/syncAheadDivisor of Options.SegmentBytes is still free, so that the roll has little left
// to sync.
const syncAheadDivisor = 8

// ErrEmpty is returned by [Writer.Roll] when the active segment holds no
// record.
var ErrEmpty = errors.New("the active segment is empty; there is nothing to seal")

// ErrNoSegments is returned by [Writer.Roll] if the log is a plain file.
var ErrNoSegments = errors.New("a plain file has no segments; use a partition directory")

// rolling holds the state that decides when to roll. Writer.mu guards it.
type rolling struct {
	created     time.Time  // when the active segment got its first record
	expired     bool       // the first record is at least SegmentAge old
	unsaved     bool       // created is not yet in partition.json, where other processes that append need it
	syncedAhead bool       // a sync was requested because the segment is nearly full
	retryAt     time.Time  // when to retry a deferred roll; zero if there is none
	timer       goroutines // the goroutine that rolls an expired segment
}

// Roll seals the active segment and starts a new one. It returns [ErrEmpty] if the
// active segment is empty. After any other failure, appends continue in the old
// segment, unless the writer has stopped permanently with a [PoisonedError].
func (w *Writer) Roll() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.beginExclusive()
	defer w.endExclusive()
	if err := w.lockSharedWithMu(); err != nil {
		return err
	}
	defer w.unlockShared()
	return w.rollExclusive()
}

// rollExclusive is Roll for a caller that has already blocked all other appends, and holds mu.
func (w *Writer) rollExclusive() error {
	switch {
	case w.err != nil:
		return w.err
	case w.owner.Next == nil:
		return ErrNoSegments
	case w.activeRecords() == 0:
		return ErrEmpty
	}
	return w.roll()
}

// activeRecords returns the number of records in the active segment.
func (w *Writer) activeRecords() uint64 { return w.live.Next() - w.active.Base }

// rollDue reports whether a batch of size bytes needs a new segment. The caller holds mu.
func (w *Writer) rollDue(records int, size int64) bool {
	o := &w.opts
	if !o.rolls() || w.activeRecords() == 0 || w.err != nil {
		return false
	}
	due := w.rolling.expired ||
		o.SegmentBytes > 0 && w.end()+size > o.SegmentBytes ||
		o.SegmentRecords > 0 && w.activeRecords()+uint64(records) > o.SegmentRecords
	return due && !time.Now().Before(w.rolling.retryAt)
}

// rollIfDue rolls if a batch needs a new segment. If that fails, the batch goes to the old segment,
// unless the failure has stopped the writer permanently. The caller excludes all other appends and holds mu, which is
// released during the roll.
func (w *Writer) rollIfDue(records int, size int64) {
	if w.rollDue(records, size) {
		_ = w.roll() // roll has reported the error, or stopped the writer with it
	}
}

// lockAndRollIfDue blocks all other appends, and rolls if a batch still needs a new segment. Another
// caller may have rolled during the wait. The caller holds mu.
func (w *Writer) lockAndRollIfDue(records int, size int64) {
	w.beginExclusive()
	defer w.endExclusive()
	if err := w.lockSharedWithMu(); err != nil {
		w.rolling.retryAt = time.Now().Add(rollRetry)
		// The log's locks could not be taken. The process that holds them will roll, or a later append will.
		return
	}
	defer w.unlockShared()
	w.rollIfDue(records, size)
}

// roll starts a new segment, or, if that fails, keeps the old one and sets a time to try again. The caller excludes all
// other appends and holds mu, which roll releases while it works.
func (w *Writer) roll() error {
	w.mu.Unlock()
	defer w.mu.Lock()
	err := w.rollFiles()
	if err == nil || w.Err() != nil {
		return err
	}
	if w.owner.PutOff != nil {
		w.owner.PutOff(err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rolling.retryAt = time.Now().Add(rollRetry)
	w.stats.deferredRolls++
	w.stats.rollError = err.Error()
	return err
}

// rollFiles seals the active segment and switches to a new one. It holds syncMu, so a sync of the
// old segment ends before its files are closed, and no sync starts during the switch.
func (w *Writer) rollFiles() error {
	w.tasks.syncMu.Lock()
	defer w.tasks.syncMu.Unlock()
	if err := w.seal(); err != nil {
		return err
	}
	base := w.live.Next()
	next, err := w.owner.Next(w.active, base)
	w.mu.Lock()
	defer w.mu.Unlock()
	if errors.Is(err, segment.ErrUncertain) {
		return w.poison(err)
	}
	if err != nil {
		return err
	}
	// Appends to the new segment start only after this point.
	w.stats.seal(w.active.Base)
	w.active = next
	w.live.Roll()
	w.synced, w.dirty = syncPoint{0, base}, dirty{}
	w.rolling.created = time.Now()
	w.rolling.expired = false
	w.rolling.syncedAhead = false
	w.rolling.retryAt = time.Time{}
	w.stats.rolls++
	w.stats.rollError = ""
	w.changed.Broadcast()
	if w.owner.Rolled != nil {
		w.owner.Rolled()
	}
	return nil
}

// seal writes the pending index entries of the active segment and syncs its files. It also checks that no other
// program has changed them, because the writer never checks a sealed segment again. The caller holds syncMu.
func (w *Writer) seal() error {
	to, unpublished, err := w.beginSync()
	if err != nil {
		return err
	}
	if unpublished == nil {
		err = w.sealFiles(to)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		return w.poison(err)
	}
	if unpublished != nil {
		// The index could not be written, so nothing was synced. Restore the time of the oldest unsynced write,
		// which beginSync cleared.
		w.dirty.since = w.dirty.syncing
	}
	w.dirty.syncing = time.Time{}
	return unpublished
}

// sealFiles checks the files of the active segment, and then syncs its records, its checksums and its index. The parameter
// to is the end of the segment.
func (w *Writer) sealFiles(to syncPoint) error {
	if err := w.checkFiles(); err != nil {
		return err
	}
	if err := w.fsync(); err != nil {
		return err
	}
	w.raiseDurable(to.next)
	w.saveChecksums(true)
	return w.active.SyncIndex()
}

// syncAhead reports, once for each segment, that the size limit is near. A sync at that point
// leaves little for the roll to sync. The caller holds mu.
func (w *Writer) syncAhead() bool {
	limit := w.opts.SegmentBytes
	if limit < defaultBatch || w.end() < limit-limit/syncAheadDivisor || w.rolling.syncedAhead {
		return false
	}
	w.rolling.syncedAhead = true
	return true
}

// rolls reports whether a segment limit is set.
func (o *Options) rolls() bool {
	return o.SegmentBytes > 0 || o.SegmentRecords > 0 || o.SegmentAge > 0
}
