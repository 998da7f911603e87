package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/hooks"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// fileOwner holds the write locks of a local log, and makes the changes that go beyond appending to
// the active segment: it recovers the log, rolls it, and shares the locks with other writers if
// Options.Shared is set.
//
// It has no mutex. Open uses it before the writer starts, the writer then calls it through callbacks,
// and Close releases its locks after the writer has stopped. Only handoff.stop, which Close calls
// first, is meant to interrupt a callback.
type fileOwner struct {
	*target
	audit   *auditor
	trimmer *trimmer      // finishes an interrupted trim during recovery
	meta    *metaWriter   // nil for a plain file
	journal *batchJournal // nil for a plain file
	live    *segment.Live // the writer's progress in the active segment; nil until Open has recovered
	log     *reader.Log   // the partition's reader, which is told of each roll; nil until Open has recovered
	locks   segment.Locks
	created bool // Open created the log; until Open has recovered, this only means that its path was missing

	postponed *postponedSyncs // must run before the log is changed

	handoff  *handoff           // waits for the locks of a shared log
	turnMeta segment.MetaReader // rereads partition.json before each batch of a shared writer

	rollLeftovers []segment.Pair // files that failed rolls may have left
	rollError     string         // why the last roll was deferred; "" if it succeeded
	unlistedRolls int            // how many more rolls may skip listing the directory for overlapping files

	staleWatermark atomic.Bool // the last save found no space, and a warning has said so
}

// hooks returns the callbacks that the writer needs. rolled is signaled after each roll.
func (o *fileOwner) hooks(rolled wakeup) hooks.Owner {
	h := hooks.Owner{Warn: o.warn, Relock: o.relock}
	if o.opts.Shared {
		h.Enter = o.lockShared
		h.Leave = o.unlockShared
		h.Retire = o.retire
	}
	if o.local.Plain {
		return h
	}
	h.Admit = o.audit.admit
	h.Journal = o.journal.open
	h.Save = o.save
	h.Next = o.nextSegment
	h.PutOff = o.logDeferredRoll
	h.Rolled = rolled.signal
	if o.opts.SegmentAge > 0 {
		h.Created = o.activeSince(o.meta.current())
	}
	if s := o.audit.signing; s != nil {
		h.Storing = s.signOpen
		h.Stored = s.add
	}
	return h
}

// mode returns this writer's sync mode, validation mode, batch size and audit flag, in the form in
// which partition.json records them.
func (o *fileOwner) mode() segment.Meta {
	w := o.opts.writer()
	if o.opts.mirror.strict {
		w.Validate = Strict
	}
	return segment.Meta{
		Format: segment.Format, Sync: w.Sync.String(), Validate: w.Validate.String(), Batch: w.BatchBytes(),
		Audit: o.audit.audited.Load(), Mirror: o.opts.mirror.strict,
	}
}

// save writes to partition.json that the active segment is durable up to the given byte position. It also stores created,
// the time of that segment's first record, unless that is zero.
func (o *fileOwner) save(position int64, created time.Time) error {
	err := o.meta.change(func(m *segment.Meta) {
		m.Synced.Position = position
		if !created.IsZero() {
			m.Created = segment.Timestamp(created)
		}
	})
	if !vfs.IsDiskFull(err) {
		o.staleWatermark.Store(false)
		return err
	}
	// An old watermark is harmless, but an error would stop the writer, whose retention must free space.
	if !o.staleWatermark.Swap(true) {
		o.warn("the durable watermark was not updated: " + err.Error())
	}
	return nil
}

// relock moves the lock of the records file to the new file of that name, after another program has
// replaced it. It retries for about 100 ms, because another writer that is waiting to open the same plain file can take
// the new file's lock first. That writer releases it as soon as it fails to lock the index.
func (o *fileOwner) relock(records string) error {
	if err := o.locks.Unlock(records); err != nil {
		return err
	}
	for range 100 {
		if err := o.locks.Take(o.opts.FS, records); !errors.Is(err, ErrLocked) {
			return err
		}
		time.Sleep(time.Millisecond)
	}
	return o.locks.Take(o.opts.FS, records)
}

// metaWriter serializes updates of partition.json. Background syncs, rolls and
// trims change different fields concurrently, and no update may be lost.
type metaWriter struct {
	fs   vfs.FS
	dir  string
	perm fs.FileMode

	mu   sync.Mutex   // guards meta and err, and is held during a write
	meta segment.Meta // the content of partition.json, as last written or read
	err  error        // if set, all further updates fail
}

// change applies do to the metadata and durably replaces partition.json. After an error, the change
// may or may not be on disk, and the next change starts from the old value.
func (w *metaWriter) change(do func(*segment.Meta)) error { return w.changeOver("", do) }

// changeOver applies do to the metadata and replaces partition.json even if the disk is full. spare is the path of an
// existing file that is no longer needed. changeOver overwrites that file and renames it to partition.json, which takes
// no free space.
func (w *metaWriter) changeOver(spare string, do func(*segment.Meta)) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.write(spare, do)
}

// write applies do to the metadata and replaces partition.json. If spare is not "", it is the path of an existing file
// that is overwritten and renamed, in place of a new one. The caller holds w.mu.
func (w *metaWriter) write(spare string, do func(*segment.Meta)) (err error) {
	if w.err != nil {
		return w.err
	}
	m := w.meta
	do(&m)
	if spare == "" {
		err = segment.WriteMeta(w.fs, w.dir, m, w.perm)
	} else {
		err = segment.WriteMetaOver(w.fs, w.dir, m, spare)
	}
	if err == nil {
		w.meta = m
	}
	return err
}

// roll records in partition.json that the segment at base is the active one. If the write fails,
// roll calls read to see what the file now holds. Unless it still names the old segment, either
// segment could be active after a power loss, and the error matches [segment.ErrUncertain]. All later updates then
// fail, because any of them, such as a trim's, would name the old segment as active again.
func (w *metaWriter) roll(base uint64, read func() (*segment.Meta, error)) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	err := w.write("", func(m *segment.Meta) { *m = m.Rolled(base, time.Now()) })
	if err == nil || w.err != nil {
		return err
	}
	stored, readErr := read()
	if readErr == nil && stored != nil && stored.Synced.Base == w.meta.Synced.Base {
		return err
	}
	w.err = segment.Uncertain(errors.Join(fmt.Errorf("roll: cannot determine which segment is active: %w", err), readErr))
	return w.err
}

// restart makes m the current metadata and clears any permanent error, without writing. It is
// called after recovery, and whenever another process may have changed partition.json.
func (w *metaWriter) restart(m segment.Meta) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.meta = m
	w.err = nil
}

// current returns the content of partition.json.
func (w *metaWriter) current() segment.Meta {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.meta
}
