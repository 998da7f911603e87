package writer

import (
	"errors"
	"sync"
	"time"
)

const (
	// publishDelay is how long the index entries of consecutive appends are collected before they are written. A
	// record stays invisible to other processes for at most twice as long. That leaves a margin for late timers
	// within the documented limit of 2 ms. In the weaker sync modes, appends can also succeed for that long after
	// another program has deleted the records file, and are then lost.
	publishDelay = 800 * time.Microsecond
	// flushDelay replaces publishDelay for SyncBuffered, which promises to write a record within 10
	// ms.
	flushDelay = 4500 * time.Microsecond
	// retryDelay is the wait before a failed index write or background sync is tried again, as on a full disk.
	retryDelay = 100 * time.Millisecond
)

// tasks are the writer's goroutines, which write index entries, sync, save checksums, and watch for edits of the files
// by other programs. They run until Close.
type tasks struct {
	goroutines
	publish          chan struct{} // wakes the goroutine that writes index entries
	sync             chan struct{} // wakes the goroutine that syncs
	checksums        chan struct{} // wakes the goroutine that saves checksums; nil if there is none
	publishScheduled bool          // the publishing goroutine is awake; guarded by Writer.mu
	syncMu           sync.Mutex    // serializes syncs, and keeps the active files open during one
}

func (w *Writer) start() {
	t := &w.tasks
	t.publish, t.sync, t.quit = make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{})
	if w.active.Editable() {
		t.running.Go(w.watcher)
		// A writer that shares its log with other processes gets no checksum goroutine, which would have to take
		// the log's locks each time. It saves checksums when it syncs instead.
		if w.opts.Sync == SyncAlways && !w.shared() {
			t.checksums = make(chan struct{}, 1)
			t.running.Go(w.checksummer)
		}
	}
	w.startRoller()
	t.running.Go(w.syncer)
	if w.opts.Sync != SyncAlways && !w.shared() {
		t.running.Go(w.publisher)
	}
}

// goroutines is a set of goroutines that end when quit is closed.
type goroutines struct {
	quit    chan struct{}
	once    sync.Once
	running sync.WaitGroup
}

// stop ends the goroutines and waits for them. It may be called again.
func (g *goroutines) stop() {
	g.once.Do(func() { close(g.quit) })
	g.running.Wait()
}

// wantPublish asks the background goroutine to write the pending index entries soon, unless it has
// been asked already. The caller holds Writer.mu.
func (t *tasks) wantPublish() {
	if !t.publishScheduled {
		t.publishScheduled = true
		signal(t.publish)
	}
}

// wantSync requests a background sync.
func (t *tasks) wantSync() { signal(t.sync) }

// signal wakes the goroutine that receives from c, without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// publisher runs in the background and writes pending index entries shortly after an append. While
// appends keep arriving, it only sets publishDue, and the next append writes the entries. That
// append already holds mu, so it neither waits for this goroutine nor has to wake it.
func (w *Writer) publisher() {
	delay := publishDelay
	if w.opts.Sync == SyncBuffered {
		delay = flushDelay
	}
	timer := time.NewTimer(delay)
	timer.Stop()
	defer timer.Stop()
	seen := uint64(0)
	for {
		select {
		case <-w.tasks.publish:
			seen = w.live.Next()
			timer.Reset(delay)
		case <-timer.C:
			next := w.live.Next()
			switch {
			case next != seen && !w.publishDue.Swap(true):
				seen = next
				timer.Reset(delay)
			case !w.publishNow():
				timer.Reset(retryDelay)
			}
		case <-w.tasks.quit:
			return
		}
	}
}

// publishNow writes the pending index entries, and returns false if that failed and must be retried. After a
// success, the background goroutine that called it sleeps until an append wakes it.
func (w *Writer) publishNow() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.publish()
	if w.publishErr != nil {
		return false
	}
	w.tasks.publishScheduled = false
	return true
}

// syncer syncs on request and, with SyncInterval, after each interval. A failed sync stops the writer permanently, so
// every later call reports it.
func (w *Writer) syncer() {
	var tick <-chan time.Time
	if w.opts.Sync == SyncInterval {
		ticker := time.NewTicker(w.opts.interval())
		defer ticker.Stop()
		tick = ticker.C
	}
	for {
		select {
		case <-w.tasks.sync:
		case <-tick:
		case <-w.tasks.quit:
			return
		}
		if w.syncInBackground() == nil {
			continue
		}
		if w.Err() != nil {
			return
		}
		// The sync failed but can be retried: the index could not be written, as on a full disk, or another
		// process holds the locks. Wake the appends that wait for this sync, so that they return any index error
		// instead of blocking.
		w.changed.Broadcast()
		select {
		case <-time.After(retryDelay):
			w.tasks.wantSync()
		case <-w.tasks.quit:
			return
		}
	}
}

// syncPoint is the end of a record, as a byte position and as the next offset.
type syncPoint struct {
	position int64
	next     uint64
}

// syncNow makes every record that was accepted before the call durable. Appends continue
// meanwhile. It syncs the records, the index, the checksums and partition.json in that order, so
// that no file refers to data that a power loss could remove.
func (w *Writer) syncNow() error {
	w.tasks.syncMu.Lock()
	defer w.tasks.syncMu.Unlock()
	if _, edited := w.edited(); edited {
		if err := w.checkFiles(); err != nil {
			return err
		}
	}
	to, unpublished, err := w.beginSync()
	if err != nil || to == w.syncedTo() {
		return err
	}
	if err := w.syncFiles(to, unpublished == nil); err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.poison(err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if unpublished == nil {
		w.synced = to
	}
	w.dirty.syncing = time.Time{}
	w.changed.Broadcast()
	return errors.Join(unpublished, w.err)
}

// syncRecords makes every accepted record durable by syncing only the records file. After a crash, recovery finds
// the records by scanning. It does not depend on writing the index or partition.json, so a full disk does not stop
// the writer here, although a failed fdatasync does.
func (w *Writer) syncRecords() error {
	w.tasks.syncMu.Lock()
	defer w.tasks.syncMu.Unlock()
	to, _, err := w.beginSync() // ignore a failed index write; the records are synced anyway
	if err != nil {
		return err
	}
	err = w.fsync()
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		return w.poison(err)
	}
	w.raiseDurable(to.next)
	w.dirty.syncing = time.Time{}
	w.changed.Broadcast()
	return nil
}

// beginSync writes the pending index entries and returns the end of the records that a sync will cover. It must be
// called before the fdatasync starts, because that may miss later writes.
//
// unpublished is the error that left the index incomplete, such as a full disk. The caller must
// then still sync the records, as the sync mode promises, but no other file.
func (w *Writer) beginSync() (to syncPoint, unpublished, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil && w.opts.Sync != SyncAlways {
		w.publish()
	}
	if w.err != nil {
		return syncPoint{}, nil, w.err
	}
	w.dirty.syncing, w.dirty.since = w.dirty.since, time.Time{}
	w.active.StageChecksums(w.live.Next())
	return syncPoint{w.active.End(), w.live.Next()}, w.publishErr, nil
}

func (w *Writer) syncedTo() syncPoint {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.synced
}

// syncFiles syncs the records, which end at to. If published is set, which says that they all have their index entries,
// it then syncs the index and the checksums, and saves the synced position.
func (w *Writer) syncFiles(to syncPoint, published bool) error {
	if err := w.fsync(); err != nil {
		return err
	}
	w.raiseDurable(to.next)
	if !published {
		return nil
	}
	if err := w.active.SyncIndex(); err != nil {
		return err
	}
	// Check that the directory was not replaced. partition.json is saved by path below, so it would otherwise tell
	// another log that its records are synced up to this position.
	if w.active.CheckNames() != nil {
		if err := w.checkFiles(); err != nil {
			return err
		}
	}
	if w.owner.Save == nil {
		_ = w.active.MarkSynced(to.position) // a failure only slows the next recovery
		return nil
	}
	w.saveChecksums(true)
	return w.owner.Save(to.position, w.createdAt())
}

// raiseDurable sets w.durable, the offset below which records survive a power loss, to next. It never lowers the
// value, which a concurrent append may have raised further.
func (w *Writer) raiseDurable(next uint64) {
	for {
		old := w.durable.Load()
		if old >= next || w.durable.CompareAndSwap(old, next) {
			return
		}
	}
}

// fsync syncs the records file and measures the latency. The caller does not hold mu.
func (w *Writer) fsync() error {
	start := time.Now()
	err := w.active.SyncRecords()
	took := time.Since(start)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stats.fsync.observe(uint64(took))
	return err
}
