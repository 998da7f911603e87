package writer

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/segment"
)

// Atomic appends wait in a queue. Its first caller takes exclusive access, and commits as many of
// them as fit in one group, so they share the syncs of the journal and of the records. Package
// batches has the crash table.

// atomicCall is a request in the queue. One without records only looks up its key.
type atomicCall struct {
	batches.Request
	size int64
	lead chan bool // receives true if the caller must commit the queue, or false once it has a result

	stored  batches.Entry
	entries []batches.Entry // the result of a lookup
	err     error
	decided bool // the result holds even if its group fails
}

// AppendAtomic durably stores all records of r or none. They must be valid. The error is
// [batches.ErrStale], a [*ConflictError] or a [*BatchError].
func (w *privateWriter) AppendAtomic(r batches.Request) (batches.Entry, error) {
	c := &atomicCall{Request: r, size: lineBytes(r.Records)}
	(*Writer)(w).runAtomic(c)
	return c.stored, c.err
}

// Entries returns the entries that the journal has for a key, oldest first. An error is a [*BatchError].
func (w *privateWriter) Entries(key batches.Key) ([]batches.Entry, error) {
	c := &atomicCall{Request: batches.Request{Input: batches.Input{Key: key}}}
	(*Writer)(w).runAtomic(c)
	return c.entries, c.err
}

// Prepare validates records, and returns them as they are to be stored.
func (w *privateWriter) Prepare(data [][]byte) ([][]byte, error) { return w.opts.prepare(data) }

// Fit returns how many leading records of data fit in one write and one segment. That is at least one.
func (w *privateWriter) Fit(data [][]byte) int { return (*Writer)(w).fit(data) }

// Paused calls do with the next offset while no append runs, so that it can use the journal. The
// caller is within [Writer.Alone].
func (v *privateWriter) Paused(do func(next uint64) error) error {
	w := (*Writer)(v)
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.shared() { // otherwise Alone has exclusive access
		w.beginExclusive()
		defer w.endExclusive()
	}
	if w.err != nil { // an intent may be waiting for recovery
		return w.err
	}
	w.mu.Unlock()
	defer w.mu.Lock()
	return do(w.live.Next())
}

// runAtomic queues c, and returns when it has a result.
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
	for w.excluded > 0 && !w.tickets.busy() {
		w.changed.Wait() // a busy queue must not starve ordinary appends
	}
	w.beginExclusive()
	defer w.endExclusive()
	lockErr := w.lockSharedWithMu()
	calls := w.atomics[:w.fitAtomics()]
	r := result{err: lockErr}
	if lockErr == nil {
		w.publish() // the mark must follow the entries of all earlier records
		r.err = w.admit(true)
		w.mu.Unlock()
		if r.err == nil {
			r = w.commitAtomics(calls)
		}
		w.unlockShared()
		w.mu.Lock()
	}
	for _, call := range calls {
		if r.err != nil && !call.decided { // this also replaces a conflict with records that were not stored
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

// fitAtomics returns how many queued calls form the next group. The caller holds mu.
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

// commitAtomics stores the calls whose conditions hold as one group, and sets the errors of the
// others. The caller has exclusive access, and does not hold mu.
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
			w.warn(err.Error()) // everything that matters was synced
		}
	}()
	g := w.newGroup()
	g.journal = journal
	for _, c := range calls {
		c.err = g.checkKey(c)
		if c.err != nil || len(c.Records) == 0 {
			c.decided = true // after ErrStale, the caller looks the key up
			continue
		}
		if c.Expect != nil && *c.Expect != next {
			c.err = &ConflictError{Expect: *c.Expect, Next: next}
			continue
		}
		start := len(g.buf)
		g.add(c.Records)
		c.stored = batches.Entry{Input: c.Input, First: next, Count: uint32(len(c.Records))}
		if next = c.stored.Next(); c.Key != (batches.Key{}) {
			c.stored.Sum = batches.Sum(g.buf[start:])
			g.entries = append(g.entries, c.stored)
		}
	}
	if len(g.ends) == 0 {
		w.spare = groupBuffers{g.buf, g.ends}
		return result{}
	}
	// If a power loss took earlier records, the watermark could stay below the intent after a recovery.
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

// checkKey answers a lookup, or tests the condition on the key of an append.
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
	} else if lookup {
		return nil
	}
	inGroup := slices.ContainsFunc(g.entries, func(e batches.Entry) bool { return e.Key == c.Key })
	if inGroup || !batches.Last(c.entries).Same(c.After) {
		return batches.ErrStale
	}
	return nil
}

// storeAtomic is store for a group that must be stored whole. The caller holds syncMu, so that the
// watermark stays where it is.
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
