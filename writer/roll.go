package writer

import (
	"errors"
	"time"

	"example.com/jlq/internal/storage/segment"
)

// A roll seals the active segment and begins the next; the order of its steps
// is in package internal/storage/segment. It is done by whoever keeps all others from
// appending: the caller that has the turn, or the leader of a group. So
// appends wait for it, which is why most of a segment is synced in the
// background before.

// rollRetry is the time between attempts to roll where one failed.
const rollRetry = time.Second

// syncAheadDivisor is how much of a segment's limit may be left to sync by the roll.
const syncAheadDivisor = 8

// ErrEmpty is returned by [Writer.Roll] when the active segment holds no
// record.
var ErrEmpty = errors.New("the active segment is empty; there is nothing to seal")

// ErrNoSegments is returned by [Writer.Roll] if the log is a plain file.
var ErrNoSegments = errors.New("a plain file has no segments; use a partition directory")

// rolling is the state of rolling. The writer's mu guards it.
type rolling struct {
	created     time.Time // since when the active segment holds records
	expired     bool      // that is longer ago than SegmentAge
	unsaved     bool      // created is not in partition.json, where others look for it
	syncedAhead bool      // a sync ahead of the roll was asked for
	retryAt     time.Time // a roll was put off until then; zero where none was
	timer       goroutines
}

// Roll seals the active segment and starts a new one. It returns [ErrEmpty] if the
// active segment is empty. After any other failure, appends continue in the old
// segment unless the writer is poisoned.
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

// rollExclusive is Roll for a caller that has the turn, and holds mu.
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

// activeRecords is how many records the active segment holds.
func (w *Writer) activeRecords() uint64 { return w.live.Next() - w.active.Base }

// rollDue reports whether a batch of that many records and bytes must go to a
// new segment. The caller holds mu.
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

// rollIfDue makes room for a batch, for a caller that keeps all others from
// appending. Where that fails, the batch goes to the old segment, or the
// writer is poisoned. The caller holds mu, which is not held on the way.
func (w *Writer) rollIfDue(records int, size int64) {
	if w.rollDue(records, size) {
		_ = w.roll() // told to the owner, and kept in the statistics or as what poisoned the writer
	}
}

// lockAndRollIfDue is rollIfDue for a caller that holds mu only. Somebody else may
// have rolled by the time that it is his turn.
func (w *Writer) lockAndRollIfDue(records int, size int64) {
	w.beginExclusive()
	defer w.endExclusive()
	if err := w.lockSharedWithMu(); err != nil {
		w.rolling.retryAt = time.Now().Add(rollRetry)
		return // whoever has the locks rolls, or the next append does
	}
	defer w.unlockShared()
	w.rollIfDue(records, size)
}

// roll does it. The caller keeps all others from appending, and holds mu,
// which is not held on the way.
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

// rollFiles holds syncMu: a sync of the old segment ends before its files are
// closed, and none of the new one begins before it is the active one.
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
	// Only from here on is anything appended to the new segment.
	w.stats.seal(w.active.Base)
	w.active = next
	w.live.Roll()
	w.synced, w.dirty = syncPoint{0, base}, dirty{}
	w.rolling.created, w.rolling.expired, w.rolling.syncedAhead, w.rolling.retryAt = time.Now(), false, false, time.Time{}
	w.stats.rolls++
	w.stats.rollError = ""
	w.changed.Broadcast()
	if w.owner.Rolled != nil {
		w.owner.Rolled()
	}
	return nil
}

// seal publishes and syncs everything, and makes sure that the files are ours
// alone: nothing looks at a sealed segment again. The caller holds syncMu.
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
		w.dirty.since = w.dirty.syncing // they wait for the next sync as before
	}
	w.dirty.syncing = time.Time{}
	return unpublished
}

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

// syncAhead asks for a sync as a segment comes near its limit, so that a roll
// has little left to sync. The caller holds mu.
func (w *Writer) syncAhead() bool {
	limit := w.opts.SegmentBytes
	if limit < defaultBatch || w.end() < limit-limit/syncAheadDivisor || w.rolling.syncedAhead {
		return false
	}
	w.rolling.syncedAhead = true
	return true
}

// rolls reports whether anything limits a segment.
func (o *Options) rolls() bool {
	return o.SegmentBytes > 0 || o.SegmentRecords > 0 || o.SegmentAge > 0
}

// bound is the most bytes of a batch: calls that are larger are several, and
// so fit the segments that they go to.
func (o *Options) batchLimit() int64 {
	if o.SegmentBytes > 0 {
		return min(o.BatchBytes(), o.SegmentBytes)
	}
	return o.BatchBytes()
}
