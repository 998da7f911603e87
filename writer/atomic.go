package writer

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/segment"
)

// Atomic appends wait in a queue. The caller at its head takes exclusive access and commits as many
// queued appends as fit in one group, so that they share the syncs of the batch journal and of the
// records. The comment of package batches lists what a crash at each step leaves.

// atomicCall is a queued atomic append, with its result. A call without records stores nothing, and
// only looks up its idempotency key in the batch journal.
type atomicCall struct {
	batches.Request
	size int64 // bytes of the records, including their newlines
	// lead wakes the goroutine that waits for this call. It receives true if that goroutine must store the queued calls
	// itself, or false if another has set this call's result.
	lead chan bool

	stored  batches.Entry   // the offsets and the key of the stored records
	entries []batches.Entry // the journal's entries for the key
	err     error
	decided bool // the result is final, even if the write of the other calls fails
}

// AppendAtomic durably stores all records of r or none. They must be valid. The error is
// [batches.ErrStale], a [*ConflictError] or a [*BatchError].
func (w *privateWriter) AppendAtomic(r batches.Request) (batches.Entry, error) {
	c := &atomicCall{Request: r, size: lineBytes(r.Records)}
	(*Writer)(w).runAtomic(c)
	return c.stored, c.err
}

// Entries returns what the batch journal, the file that describes atomic appends, has stored under an idempotency
// key, oldest first. An error is a [*BatchError].
func (w *privateWriter) Entries(key batches.Key) ([]batches.Entry, error) {
	c := &atomicCall{Request: batches.Request{Input: batches.Input{Key: key}}}
	(*Writer)(w).runAtomic(c)
	return c.entries, c.err
}

// Prepare validates records, and returns them as they are to be stored.
func (w *privateWriter) Prepare(data [][]byte) ([][]byte, error) { return w.opts.prepare(data) }

// Fit returns how many leading records of data fit in one batch and one segment. The result is at least 1.
func (w *privateWriter) Fit(data [][]byte) int { return (*Writer)(w).fit(data) }

// Paused blocks appends and calls do with the next offset. do may then use the batch journal, the file that
// describes atomic appends. Call Paused only from the callback of [Writer.Alone].
func (v *privateWriter) Paused(do func(next uint64) error) error {
	w := (*Writer)(v)
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.shared() { // for a shared log, Alone already has exclusive access
		w.beginExclusive()
		defer w.endExclusive()
	}
	// A stopped writer may have left an unfinished append in the journal. Recovery needs that entry, so return without
	// calling the callback, which could change it.
	if w.err != nil {
		return w.err
	}
	w.mu.Unlock()
	defer w.mu.Lock()
	return do(w.live.Next())
}

// runAtomic queues c and returns when c has a result. If c reaches the head of the queue, this
// caller commits it together with the calls behind it, and then wakes their callers.
func (w *Writer) runAtomic(c *atomicCall) {
	w.mu.Lock()
	w.atomics = append(w.atomics, c)
	if len(w.atomics) > 1 {
		c.lead = make(chan bool, 1)
		w.mu.Unlock()
		if !<-c.lead {
			return
		}
		w.mu.Lock()
	}
	defer w.mu.Unlock()
	for w.blockedAppends > 0 && !w.tickets.busy() {
		// Let the blocked ordinary appends go first, or a steady flow of atomic appends would starve them.
		w.changed.Wait()
	}
	w.beginExclusive()
	defer w.endExclusive()
	lockErr := w.lockSharedWithMu()
	calls := w.atomics[:w.fitAtomics()]
	r := result{err: lockErr}
	if lockErr == nil {
		// Write the pending index entries of earlier records now. An atomic append begins by adding a partial
		// entry to the index, which flags it as unfinished, and no other entry can be written after that.
		w.publish()
		r.err = w.admit(true)
		w.mu.Unlock()
		if r.err == nil {
			r = w.commitAtomics(calls)
		}
		w.unlockShared()
		w.mu.Lock()
	}
	for _, call := range calls {
		// If the common write failed, every call that depended on it gets that error. It even replaces a
		// ConflictError, whose Next may count records of earlier calls that were not stored after all.
		if r.err != nil && !call.decided {
			call.err = &BatchError{Unknown: r.unknown && call.stored.Count > 0, Err: r.err}
			call.stored = batches.Entry{}
		}
		if call != c {
			call.lead <- false
		}
	}
	w.atomics = slices.Delete(w.atomics, 0, len(calls))
	if len(w.atomics) > 0 {
		w.atomics[0].lead <- true
	}
}

// fitAtomics returns how many of the queued atomic appends fit in one batch. The caller holds mu.
func (w *Writer) fitAtomics() int {
	records, size := 0, int64(0)
	for i, c := range w.atomics {
		records, size = records+len(c.Records), size+c.size
		if i > 0 && !w.fits(records, size) || i == batches.MaxPending {
			return i
		}
	}
	return len(w.atomics)
}

// commitAtomics stores, in one batch, the calls whose idempotency key and expected offset allow it.
// It sets the errors of the other calls. The caller has exclusive access, and does not hold mu.
func (w *Writer) commitAtomics(calls []*atomicCall) result {
	if err := w.checkOwner(); err != nil {
		return result{err: err}
	}
	next := w.live.Next()
	journal, err := w.owner.Journal(next)
	if err != nil {
		return result{err: w.poisonIfUncertain(err)}
	}
	defer func() {
		if err := journal.Close(); err != nil {
			w.warn(err.Error()) // the journal was already synced, so no append fails
		}
	}()
	g := w.newGroup()
	g.journal = journal
	for _, c := range calls {
		c.err = g.checkKey(c)
		if c.err != nil || len(c.Records) == 0 {
			c.decided = true // this answer does not depend on the write below
			continue
		}
		if c.Expect != nil && *c.Expect != next {
			c.err = &ConflictError{Expect: *c.Expect, Next: next}
			continue
		}
		start := len(g.buf)
		g.add(c.Records)
		c.stored = batches.Entry{Input: c.Input, First: next, Count: uint32(len(c.Records))}
		next = c.stored.Next()
		g.entries = append(g.entries, c.Copied...)
		if c.Key != (batches.Key{}) {
			c.stored.Sum = batches.Sum(g.buf[start:])
			g.entries = append(g.entries, c.stored)
		}
	}
	if len(g.ends) == 0 {
		w.spare = groupBuffers{g.buf, g.ends}
		return result{}
	}
	// Sync the earlier records first. If a power loss removed them, the recovered log would end
	// before the offset at which the journal says that this batch begins.
	if w.Durable() < w.live.Next() {
		if err := w.syncRecords(); err != nil {
			return result{err: err}
		}
	}
	w.commit(g)
	if g.result.stored == len(g.ends) {
		w.raiseDurable(next)
	}
	return g.part(0, len(g.ends))
}

// checkKey reads the journal's entries for the idempotency key of c into c.entries. If c has records to append, it
// returns [batches.ErrStale] when another append has used the key since the caller looked it up. That other append
// may be in the journal or earlier in g.
func (g *group) checkKey(c *atomicCall) (err error) {
	if c.Key == (batches.Key{}) {
		return nil
	}
	lookup, limit := len(c.Records) == 0, 1
	if lookup {
		limit = math.MaxInt
	}
	c.entries, err = g.journal.Entries(c.Key, limit)
	if err != nil {
		return &BatchError{Err: err}
	}
	if lookup {
		return nil
	}
	inGroup := slices.ContainsFunc(g.entries, func(e batches.Entry) bool { return e.Key == c.Key })
	if inGroup || !batches.Last(c.entries).Same(c.After) {
		return batches.ErrStale
	}
	return nil
}

// storeAtomic stores all records of g or none. It first notes durably in the batch journal which records it is
// about to write, so that recovery can drop an incomplete write. The caller holds syncMu, so that no sync changes
// w.synced meanwhile.
func (w *Writer) storeAtomic(g *group) (stored int, err error) {
	first := w.live.Next()
	intent, err := w.active.Announce(first, g.buf, len(g.ends), w.syncedTo().position == w.active.End())
	if err == nil {
		err = g.journal.Begin(intent, first+uint64(len(g.ends)), g.entries)
	}
	if err == nil {
		if stored, err = w.store(g); err == nil {
			if err := g.journal.Commit(); err != nil {
				w.warn(fmt.Sprintf("cannot update the batch journal, which the next append corrects: %v", err))
			}
			return stored, nil
		}
		if !errors.Is(err, segment.ErrUncertain) {
			err = errors.Join(err, g.journal.Abort())
		}
	}
	if !errors.Is(err, segment.ErrUncertain) {
		err = errors.Join(err, w.active.Withdraw())
	}
	return 0, err
}

// poisonIfUncertain stops the writer if err leaves its files in an unknown state. The caller does not hold mu.
func (w *Writer) poisonIfUncertain(err error) error {
	if !errors.Is(err, segment.ErrUncertain) {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.poison(err)
}
