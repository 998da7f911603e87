package writer

import (
	"errors"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

const (
	// syncBytes is the number of unsynced bytes that starts a background sync.
	syncBytes = 64 << 20
	// syncEntries is the number of unsynced index entries that starts a background sync of a plain file. After a
	// power loss, only the last 524,288 entries of its index are checked for lost writes, so the unsynced ones
	// must stay within those. A partition needs no such limit, because partition.json says what was synced.
	syncEntries = 1 << 18
	// stallBytes is the number of unsynced bytes at which appends block.
	stallBytes = segment.MaxUnsynced
	// bufferBytes is the number of bytes at which SyncBuffered flushes.
	bufferBytes = 256 << 10
	// maxPending is the number of unwritten index entries at which an append writes them at once.
	maxPending = 1 << 16
)

// appendDirect stores a batch with one write under mu. It serves the sync modes in which an append does not wait for an
// fsync.
func (w *Writer) appendDirect(data [][]byte) result {
	w.mu.Lock()
	defer w.mu.Unlock()
	for {
		if err := w.admit(false); err != nil {
			return result{err: err}
		}
		if !w.opts.rolls() || !w.rollDue(len(data), lineBytes(data)) {
			return w.writeBatch(data)
		}
		w.lockAndRollIfDue(len(data), lineBytes(data))
	}
}

// end returns the position of the next record, counting buffered records.
func (w *Writer) end() int64 {
	return w.active.End() + int64(w.live.Unwritten())
}

// writeBatch stores the records of one batch. The caller holds mu.
func (w *Writer) writeBatch(data [][]byte) result {
	size := lineBytes(data)
	// Build the lines directly in the cache of recent records, which saves copying them there later. room is nil
	// if the batch is too large for that cache.
	room := w.live.Room(size, len(data))
	if room == nil && w.opts.Sync == SyncBuffered {
		// A batch that is too large for the cache is written immediately, so the buffered records
		// must be written first.
		if err := w.flush(); err != nil {
			return result{first: w.live.Next(), err: err}
		}
		room = w.live.Room(size, len(data))
	}
	buf := w.encode(room, size, data)
	first := w.live.Next()
	w.startAgeIfEmpty()
	if room != nil && w.opts.Sync == SyncBuffered {
		w.live.Buffer(w.ends, buf)
	} else {
		if err := w.active.Write(buf); errors.Is(err, segment.ErrUncertain) {
			return result{first: first, unknown: true, err: w.poison(err)}
		} else if err != nil {
			w.noSpace.Store(vfs.NoSpace(err))
			return result{first: first, err: err} // the write was rolled back
		}
		w.active.Accept(size)
		w.active.AddChecksums(first, buf, w.ends, w.opts.Validate == Strict)
		w.live.Extend(w.ends, buf)
	}
	w.stats.batch(len(data), len(buf))
	err := w.afterWrite(len(data))
	return result{first: first, stored: len(data), unknown: err != nil, err: err}
}

// encode joins the records of data into lines, which take size bytes. It appends them to room, or
// uses w.buf if room is nil. It sets w.ends to the file position at which each line ends.
func (w *Writer) encode(room []byte, size int64, data [][]byte) []byte {
	buf := room
	if buf == nil {
		if cap(w.buf) > bufferBytes && size <= bufferBytes {
			w.buf = nil // release the memory of an earlier, large batch
		}
		w.buf = slices.Grow(w.buf[:0], int(size))
		buf = w.buf
	}
	w.ends = w.ends[:0]
	at := w.end()
	for _, rec := range data {
		buf = append(append(buf, rec...), '\n')
		w.ends = append(w.ends, at+int64(len(buf)))
	}
	return buf
}

// afterWrite follows up a stored batch of the given number of records. It starts or schedules the sync, the flush
// of buffered records, and the write of the index entries.
func (w *Writer) afterWrite(records int) error {
	if w.opts.Sync == SyncInterval && w.dirty.since.IsZero() {
		w.dirty.since = time.Now()
	}
	w.syncIfDue()
	if w.live.Unwritten() >= bufferBytes {
		if err := w.flush(); err != nil {
			return err
		}
	}
	// Index entries are normally written a little later, so that appends in quick succession share one write. The
	// first append after an idle moment has none to share with, so it writes its entries at once. SyncBuffered
	// never does that, because its appends are meant to avoid system calls.
	pending := len(w.live.Pending())
	alone := pending == records && w.opts.Sync != SyncBuffered && w.bursts.Due()
	if alone || pending >= maxPending || w.publishDue.Load() {
		w.publish()
	} else {
		w.tasks.wantPublish()
	}
	return w.err // publish may have detected a change by another program
}

// syncIfDue requests a background sync if enough data is unsynced, or if the segment is nearly full, so that the roll
// has little left to sync.
func (w *Writer) syncIfDue() {
	plain := w.owner.Save == nil
	if w.end()-w.synced.position >= syncBytes || plain && w.live.Next()-w.synced.next >= syncEntries {
		w.tasks.wantSync()
	} else if w.syncAhead() {
		w.tasks.wantSync()
	}
}

// flush writes the records that SyncBuffered holds in memory. A failure stops the writer permanently, because
// those records were acknowledged and readers may have seen them. The caller holds mu.
func (w *Writer) flush() error {
	for lines := w.live.Buffered(); len(lines) > 0; lines = w.live.Buffered() {
		if err := w.active.Write(lines); err != nil {
			return w.poison(err)
		}
		w.active.Accept(int64(len(lines)))
		first, published := w.live.Written(), w.live.Published()
		w.live.Flushed()
		ends := w.live.Pending()[first-published : w.live.Written()-published]
		w.active.AddChecksums(first, lines, ends, w.opts.Validate == Strict)
	}
	return nil
}

// publish writes the pending index entries, which makes their records visible to other processes.
// Entries that cannot be written stay pending and are retried. The caller holds mu.
func (w *Writer) publish() {
	w.publishErr = nil
	if w.err != nil || w.flush() != nil {
		return
	}
	w.publishDue.Store(false)
	pending := w.live.Pending()
	if len(pending) == 0 {
		return
	}
	if err := w.reconcile(w.active.Check(0), nil); err != nil {
		w.poison(err)
		return
	}
	k, err := w.active.Publish(pending)
	w.live.SetPublished(k)
	if k > 0 {
		w.stats.indexEntries.observe(uint64(k))
	}
	switch {
	case errors.Is(err, segment.ErrUncertain):
		w.poison(err)
	case err != nil:
		w.publishErr = err
		w.publishDue.Store(true)
		w.tasks.wantPublish()
	}
}
