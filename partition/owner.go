package partition

import (
	"errors"
	"time"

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
	return segment.Meta{
		Format: segment.Format, Sync: w.Sync.String(), Validate: w.Validate.String(), Batch: w.BatchBytes(),
		Audit: o.audit.audited.Load(),
	}
}

// save writes to partition.json that the active segment is durable up to the given byte position. It also stores created,
// the time of that segment's first record, unless that is zero.
func (o *fileOwner) save(position int64, created time.Time) error {
	return o.meta.change(func(m *segment.Meta) {
		m.Synced.Position = position
		if !created.IsZero() {
			m.Created = segment.Timestamp(created)
		}
	})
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
