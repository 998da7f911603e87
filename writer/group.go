package writer

import (
	"errors"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/segment"
)

// group is a batch of records from concurrent callers. They share one fdatasync, or one
// acquisition of the locks of a shared log. One caller, the leader, commits it.
type group struct {
	buf    []byte
	ends   []int64   // where each record ends in buf; commit converts them to file positions
	since  time.Time // when the first caller added its records
	result result    // outcome for all callers; valid once done is closed

	borrowed bool // buf may be a caller's memory, so no later group can reuse it

	// A group of atomic appends has the open batch journal, and an entry to store in it for each
	// append with an idempotency key. Both are nil in other groups.
	journal *batches.Journal
	entries []batches.Entry

	// The first caller that has to wait creates these channels, so a lone caller allocates neither.
	done chan struct{} // closed when the group has been committed
	lead chan struct{} // the caller that receives from it becomes the leader
}

// groupBuffers holds the buffers of a batch that has been committed, for reuse by the next batch.
type groupBuffers struct {
	buf  []byte
	ends []int64
}

func (w *Writer) newGroup() *group {
	g := &group{buf: w.spare.buf[:0], ends: w.spare.ends[:0], since: time.Now()}
	w.spare = groupBuffers{}
	return g
}

// add appends the lines of data to the group.
func (g *group) add(data [][]byte) {
	g.buf, g.ends = slices.Grow(g.buf, int(lineBytes(data))), slices.Grow(g.ends, len(data))
	for _, rec := range data {
		g.buf = append(append(g.buf, rec...), '\n')
		g.ends = append(g.ends, int64(len(g.buf)))
	}
}

// borrow is add for an empty group and for records that are already joined as lines, which it does not copy. lines must
// have no spare capacity, so that a later add moves them instead of writing past them.
func (g *group) borrow(data [][]byte, lines []byte) {
	g.buf, g.borrowed = lines, true
	g.ends = slices.Grow(g.ends, len(data))
	end := int64(0)
	for _, rec := range data {
		end += int64(len(rec)) + 1
		g.ends = append(g.ends, end)
	}
}

// part returns the outcome of the n records that start at index at of the group.
func (g *group) part(at, n int) result {
	r := g.result
	r.first += uint64(at)
	r.stored = min(max(r.stored-at, 0), n)
	if r.stored == n {
		r.err, r.unknown = nil, false
	}
	return r
}

// appendGrouped adds data to the group of concurrent appends that will be written next, and waits until that group
// is stored. One group is written at a time, by one of its callers, while the next one collects records. lines is
// data as it is to be stored, or nil if the caller does not have that.
func (w *Writer) appendGrouped(data [][]byte, lines []byte) result {
	w.mu.Lock()
	g, at, err := w.join(data, lines)
	if err != nil {
		w.mu.Unlock()
		return result{err: err}
	}
	leader := !w.leading
	w.leading = true
	if !leader && g.done == nil {
		g.done, g.lead = make(chan struct{}), make(chan struct{}, 1)
	}
	w.mu.Unlock()
	if !leader {
		select {
		case <-g.done:
			return g.part(at, len(data))
		case <-g.lead:
		}
	}
	w.commitForming(g)
	return g.part(at, len(data))
}

// join adds data to the group that will be committed next, and waits if that group is full. It
// returns the group and the index in it of the first record of data. The caller holds mu.
func (w *Writer) join(data [][]byte, lines []byte) (g *group, at int, err error) {
	size := lineBytes(data)
	for {
		if err := w.admit(false); err != nil {
			return nil, 0, err
		}
		if w.forming == nil {
			w.forming = w.newGroup()
		}
		g = w.forming
		if len(g.buf) == 0 || w.fits(len(g.ends)+len(data), int64(len(g.buf))+size) {
			break
		}
		w.changed.Wait()
	}
	at = len(g.ends)
	if at == 0 && lines != nil {
		g.borrow(data, lines)
	} else {
		g.add(data)
	}
	return g, at, nil
}

// fits reports whether one batch can hold this many records, whose lines have size bytes in total.
func (w *Writer) fits(records int, size int64) bool {
	limit := w.opts.SegmentRecords
	return size <= w.batchLimit && (limit == 0 || uint64(records) <= limit)
}

// commitForming stops further appends from joining the batch g, and commits it. If appends are waiting in the next
// batch, it then wakes one of their callers to commit that batch.
func (w *Writer) commitForming(g *group) {
	lockErr := w.lockShared() // other callers can still add records to g during this wait
	w.mu.Lock()
	w.forming = nil
	w.changed.Broadcast()
	w.mu.Unlock()

	if lockErr == nil {
		w.commit(g)
		w.unlockShared()
	} else {
		g.result = result{err: lockErr}
	}

	w.mu.Lock()
	if w.forming != nil {
		w.forming.lead <- struct{}{}
	} else {
		w.leading = false
	}
	w.changed.Broadcast()
	w.mu.Unlock()
	if g.done != nil {
		close(g.done)
	}
}

// commit stores g, a batch of records from concurrent appends, after a roll if one is due, and sets g.result. The
// caller was chosen to commit for all those appends, or has exclusive access, so one commit runs at a time. The caller
// does not hold mu.
func (w *Writer) commit(g *group) {
	err := w.checkOwner()
	if err == nil && w.owner.Storing != nil {
		err = w.owner.Storing()
	}
	if err != nil {
		g.result = result{err: err}
		return
	}
	if w.opts.rolls() {
		w.mu.Lock()
		w.rollIfDue(len(g.ends), int64(len(g.buf)))
		w.mu.Unlock()
	}
	start := w.active.End()
	for i := range g.ends {
		g.ends[i] += start
	}
	if err := w.syncBacklog(); err != nil {
		// The sync failed, or the writer had already stopped. Nothing of g was written, so the result is a
		// definite failure and not an unknown outcome.
		g.result = result{err: err}
		return
	}
	store := w.store
	if g.journal != nil {
		store = w.storeAtomic
		w.tasks.syncMu.Lock()
	}
	w.committing.Lock()
	stored, err := 0, w.Err() // a background check of the files may have stopped the writer
	if err == nil {
		stored, err = store(g)
	}
	if stored > 0 && w.owner.Stored != nil {
		w.owner.Stored(w.active.Base, g.buf[:g.ends[stored-1]-start])
	}
	w.finishGroup(g, stored, err)
	w.committing.Unlock()
	if g.journal != nil {
		w.tasks.syncMu.Unlock()
	}
	if err := w.saveAge(); err != nil && g.result.err == nil {
		// Saving the segment's age failed, which has stopped the writer. Report that although the records are
		// stored.
		g.result.unknown, g.result.err = true, err
	}
}

// finishGroup sets the result of g, and adds its stored records to the writer's state. If it is
// uncertain what was stored, it stops the writer permanently.
func (w *Writer) finishGroup(g *group, stored int, err error) {
	start := w.active.End()
	w.mu.Lock()
	defer w.mu.Unlock()
	g.result = result{first: w.live.Next(), stored: stored, err: err}
	if errors.Is(err, segment.ErrUncertain) {
		g.result.unknown, g.result.err = true, w.poison(err)
	}
	w.noSpace.Store(vfs.NoSpace(err))
	if stored > 0 {
		w.accept(g.ends[:stored], g.buf, start)
		w.stats.group.observe(uint64(max(0, time.Since(g.since))))
	}
	if g.borrowed {
		w.spare = groupBuffers{ends: g.ends}
	} else if cap(g.buf) <= defaultBatch { // larger buffers are released
		w.spare = groupBuffers{g.buf, g.ends}
	} else {
		w.spare = groupBuffers{}
	}
}

// accept adds records to the writer's state once they and their index entries are written. lines holds the
// records, start is the file position of the first, and ends has the position at which each one ends. The caller
// holds mu.
func (w *Writer) accept(ends []int64, lines []byte, start int64) {
	n := ends[len(ends)-1] - start
	w.startAgeIfEmpty()
	w.active.Accept(n)
	w.active.AddChecksums(w.live.Next(), lines[:n], ends, w.opts.Validate == Strict)
	signal(w.tasks.checksums)
	w.live.Extend(ends, lines[:n])
	w.live.SetPublished(len(ends))
	if w.opts.Sync == SyncAlways {
		w.durable.Store(w.live.Next())
	} else if w.dirty.since.IsZero() {
		w.dirty.since = time.Now()
	}
	w.stats.batch(len(ends), int(n))
	w.stats.indexEntries.observe(uint64(len(ends)))
	w.syncIfDue()
}

// store writes one batch, syncs it, checks the file and publishes the batch in the index. It returns the number of
// records stored. If the error matches [segment.ErrUncertain], more may have been stored.
func (w *Writer) store(g *group) (stored int, err error) {
	a, buf, ends := w.active, g.buf, g.ends
	write := a.Write
	if w.syncs(g) {
		write = a.WriteBeforeSync
	}
	if err := write(buf); err != nil {
		return 0, w.syncRollback(g, err)
	}
	if err := w.syncBatch(g); err != nil {
		return 0, err
	}
	// The batch is written, and synced if required, but not yet in the index. Before indexing it, check that no
	// other program has replaced or changed the file in the meantime.
	if err := w.reconcile(a.Check(int64(len(buf))), buf); err != nil {
		return 0, err
	}
	k, err := a.Publish(ends)
	if err == nil {
		return k, nil
	}
	if g.journal != nil && k > 0 {
		// Only some records of an atomic append were indexed. Readers may have seen those, so they cannot be
		// rolled back. Stop the writer, and let recovery index the rest.
		return 0, segment.Uncertain(err)
	}
	return k, w.syncRollback(g, w.rollBackUnpublished(ends, k, err))
}

// syncs reports whether the records of g must be synced before their index entries are written. That is so with
// SyncAlways, and for atomic appends.
func (w *Writer) syncs(g *group) bool { return w.opts.Sync == SyncAlways || g.journal != nil }

// syncBatch makes a written batch durable, if the sync mode or an atomic append requires it.
func (w *Writer) syncBatch(g *group) error {
	if !w.syncs(g) {
		return nil
	}
	if err := w.reconcile(w.active.CheckRecords(int64(len(g.buf))), g.buf); err != nil {
		return err
	}
	if err := w.fsync(); err != nil {
		// A failed fsync is never retried: the kernel may have dropped the unwritten pages, so a second fsync
		// could succeed without storing them.
		return segment.Uncertain(err)
	}
	return nil
}

// syncRollback syncs the truncation that has undone a failed write, and returns err, the error of that write. Without
// the sync, a power loss could bring back the failed write after records that were acknowledged later.
func (w *Writer) syncRollback(g *group, err error) error {
	if errors.Is(err, segment.ErrUncertain) || !w.syncs(g) {
		return err
	}
	if syncErr := w.fsync(); syncErr != nil {
		return segment.Uncertain(errors.Join(err, syncErr))
	}
	return err
}

// rollBackUnpublished truncates a batch to the k records whose index entries were written. The caller is told that
// the other records were not stored. If they stayed in the file, recovery would add them to the log.
func (w *Writer) rollBackUnpublished(ends []int64, k int, err error) error {
	if errors.Is(err, segment.ErrUncertain) {
		return err
	}
	keep := int64(0)
	if k > 0 {
		keep = ends[k-1] - w.active.End()
	}
	if truncateErr := w.active.CutTo(ends[len(ends)-1]-w.active.End(), keep); truncateErr != nil {
		return errors.Join(err, truncateErr)
	}
	return err
}
