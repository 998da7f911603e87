package writer

import (
	"cmp"
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/storage/hooks"
	"example.com/jlq/internal/storage/segment"
)

// Writer appends records to one log. It is safe for concurrent use. Get one from
// [example.com/jlq/partition.Partition.Writer]. The partition holds the locks of
// the log and closes the Writer.
type Writer struct {
	writerKey //lint:ignore U1000 private.Of uses it

	opts       Options
	batchLimit int64         // largest size of one batch, in bytes
	live       *segment.Live // offsets and recent records, shared with the readers of this process
	owner      hooks.Owner   // callbacks into the partition, which owns the directory and the locks

	durable    atomic.Uint64 // offset below which records survive a power loss
	noSpace    atomic.Bool   // a batch has met a full disk; a later one may clear this
	publishDue atomic.Bool   // the next append must publish the pending index entries

	// committing is held while a group of concurrent appends is written and accepted. It is taken after
	// tasks.syncMu and before mu.
	committing sync.Mutex

	mu             sync.Mutex      // guards the fields below, and the active segment
	changed        *sync.Cond      // wakes callers that wait for exclusive access, space or a sync
	active         *segment.Active // the open files of the segment that receives appends
	stats          counts
	err            error         // why the writer has failed permanently or is closed; never cleared
	publishErr     error         // the error of the last index write, which the next append retries
	tickets        tickets       // the queue for exclusive access
	blockedAppends int           // number of appends that wait for exclusive access to end
	atomics        []*atomicCall // the queue of atomic appends
	leading        bool          // one of the callers is committing a group of appends
	forming        *group        // the appends that are gathering for the next commit; nil if there are none
	spare          groupBuffers  // memory for the next group
	buf            []byte        // the lines of an ungrouped batch that does not fit in the cache of recent records
	ends           []int64       // the end position of each record of an ungrouped batch
	synced         syncPoint     // the records and the index are durable up to here
	dirty          dirty         // the age of the unsynced writes
	// bursts detects the first append after a pause, which writes its index entries at once instead of waiting for
	// others.
	bursts  idle.Bursts
	rolling rolling

	tasks tasks
}

// Append stores one record and returns its offset. It does not retain data. If the
// outcome is unknown, the error is a [*BatchError].
func (w *Writer) Append(data []byte) (offset uint64, err error) {
	one := [1][]byte{data}
	first, err := w.append(one[:], nil)
	if err == nil {
		return first, nil
	}
	if batch, ok := errors.AsType[*BatchError](err); ok && !batch.Unknown {
		return 0, batch.Err
	}
	return first, err
}

// AppendBatch stores records at consecutive offsets and returns the first offset.
// It does not retain data. Any error is a [*BatchError]. If a record is invalid,
// nothing is stored; in a batch of several records, a wrapped [*RecordError]
// identifies it.
func (w *Writer) AppendBatch(data [][]byte) (first uint64, err error) {
	return w.append(data, nil)
}

// AppendAt stores records only if the next offset is expect. Otherwise it returns
// a [*ConflictError]. Use it to retry after an unknown outcome without storing
// duplicates.
func (w *Writer) AppendAt(expect uint64, data ...[]byte) error {
	_, err := w.append(data, &expect)
	return err
}

func (w *Writer) append(data [][]byte, expect *uint64) (uint64, error) {
	data, err := w.opts.prepare(data)
	if err != nil {
		return 0, &BatchError{Err: err}
	}
	return w.appendValid(data, nil, expect)
}

// appendValid stores records that passed validation. If lines is not nil, it holds the same records, each followed by a
// newline, and may be written without a copy.
func (w *Writer) appendValid(data [][]byte, lines []byte, expect *uint64) (uint64, error) {
	var r result
	switch {
	case len(data) == 0 && expect == nil:
		r = result{first: w.Next(), err: w.checkWritable()}
	case expect != nil || lineBytes(data) > w.batchLimit || w.opts.SegmentRecords > 0 && uint64(len(data)) > w.opts.SegmentRecords:
		r = w.appendExclusive(data, expect)
	case w.opts.Sync == SyncAlways || w.shared():
		r = w.appendGrouped(data, lines)
	default:
		r = w.appendDirect(data)
	}
	if r.err == nil {
		return r.first, nil
	}
	if conflict, ok := errors.AsType[*ConflictError](r.err); ok {
		return r.first, conflict
	}
	return r.first, &BatchError{First: r.first, Stored: r.stored, Unknown: r.unknown, Err: r.err}
}

// checkWritable returns the error that an append would get before it writes anything, or nil.
func (w *Writer) checkWritable() error {
	if err := w.Err(); err != nil {
		return err
	}
	return w.checkOwner()
}

// checkOwner asks the partition that owns the writer whether appends are allowed, and returns its
// reason to refuse them, or nil.
func (w *Writer) checkOwner() error {
	if w.owner.Admit == nil {
		return nil
	}
	return w.owner.Admit()
}

// lineBytes returns the size of data in a file, including the newlines.
func lineBytes(data [][]byte) int64 {
	n := int64(len(data))
	for _, rec := range data {
		n += int64(len(rec))
	}
	return n
}

// result is the outcome of an append.
type result struct {
	first   uint64 // offset of the first record
	stored  int    // number of leading records that were stored
	unknown bool   // more records may have been stored
	err     error
}

// poison stops the writer permanently, and returns the first error that did so. The caller holds
// mu.
func (w *Writer) poison(err error) error {
	if w.err == nil {
		w.err = &PoisonedError{Err: err}
		w.changed.Broadcast()
	}
	return w.err
}

// Next returns the offset that the next record will get.
func (w *Writer) Next() uint64 { return w.live.Next() }

// Durable returns the durable watermark. Every record below this offset survives a
// power loss.
func (w *Writer) Durable() uint64 { return w.durable.Load() }

// Err returns the error that stopped the writer, or nil if it can still append.
func (w *Writer) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

// Sync blocks until every record acknowledged before the call is durable.
func (w *Writer) Sync() error { return w.syncAll() }

// Close syncs and closes the files. Appends in progress complete, and later ones
// fail with [fs.ErrClosed]. If the writer has failed permanently, Close returns that error.
// If another process holds the locks of a shared log, Close syncs this writer's
// records and leaves the metadata to that process.
//
// Close does not release the locks. If the Writer came from a partition, close the
// partition instead.
func (w *Writer) Close() error {
	// Stop the goroutines that take exclusive access before Close takes it, or they would wait for each other.
	// Those are the one that rolls old segments and, if other processes share the log, the one that syncs.
	w.rolling.timer.stop()
	if w.shared() {
		w.tasks.stop()
	}
	w.mu.Lock()
	w.beginExclusive()
	if errors.Is(w.err, fs.ErrClosed) {
		w.endExclusive()
		w.mu.Unlock()
		return w.err
	}
	w.mu.Unlock()
	w.tasks.stop()
	err := w.syncAtClose()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = fs.ErrClosed
	w.endExclusive()
	w.live.Close()
	return errors.Join(err, w.active.Close())
}

// tickets is the queue for exclusive access to a Writer, during which no other append runs. Callers are served in the
// order of arrival. Otherwise a goroutine that asks for access in a loop could starve Close.
type tickets struct {
	next    uint64 // the ticket of the next caller
	serving uint64 // the ticket that has exclusive access, or gets it next
}

// busy reports whether a caller has exclusive access or waits for it.
func (t *tickets) busy() bool { return t.next != t.serving }

// beginExclusive waits for the running appends, and blocks all other appends of this process until
// endExclusive. The caller holds mu, and may release it in between.
func (w *Writer) beginExclusive() {
	ticket := w.tickets.next
	w.tickets.next++
	for w.tickets.serving != ticket || w.leading || w.forming != nil {
		w.changed.Wait()
	}
}

// endExclusive admits other appends again. The caller holds mu.
func (w *Writer) endExclusive() {
	w.tickets.serving++
	w.changed.Broadcast()
}

// dirty holds the times of the oldest unsynced writes.
type dirty struct {
	since   time.Time // the oldest write that no running sync covers; zero if none
	syncing time.Time // the oldest write that the running sync covers; zero if none
}

// age returns how long the oldest unsynced write has waited.
func (d *dirty) age() time.Duration {
	if oldest := cmp.Or(d.syncing, d.since); !oldest.IsZero() {
		return time.Since(oldest)
	}
	return 0
}
