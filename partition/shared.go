package partition

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"sync"
	"time"

	"example.com/jlq/internal/storage/hooks"
	"example.com/jlq/internal/storage/segment"
)

// This file implements Options.Shared, with which several processes append to one log. Each takes
// the locks for one batch, catches up with the others, writes, and releases the locks.

// checkShared rejects options that conflict with Shared.
func (o *Options) checkShared() error {
	if o.Shared && o.Sync == SyncBuffered {
		return fmt.Errorf("%w: a shared log cannot use SyncBuffered, because other processes cannot see buffered records; use another sync mode", fs.ErrInvalid)
	}
	return nil
}

// lockShared takes the locks for one batch of a shared writer, and returns the current end of the
// log. active is the segment that this writer last appended to. If it cannot simply continue there,
// as after another process has rolled the log or crashed, lockShared runs recovery.
func (o *fileOwner) lockShared(active *segment.Active) (taken hooks.Taken, err error) {
	err = o.handoff.wait(o.releaseOnError(func() (err error) {
		var ok bool
		taken, ok, err = o.catchUp(active)
		if err != nil {
			return err
		} else if ok {
			o.locks.Claim()
			return nil
		}
		if err := o.refuseEmptied(); err != nil {
			return err
		}
		// If an editor has saved an outdated version of the records file, restore the records that it lacks. Any other
		// replacement is left to recovery, as in Open.
		if report, err := active.ReconcileShared(); errors.Is(err, ErrReplaced) {
			o.warn(err.Error())
		} else if err != nil {
			return err
		} else if report != "" {
			o.warn(report)
		}
		// Recovery reopens the segment, which would lose the checksums that are only in memory.
		if err := o.saveChecksums(active); err != nil {
			return err
		}
		// Recovery takes the locks itself. If it fails, the next batch retries.
		if err := o.locks.Release(); err != nil {
			return err
		}
		r, err := o.recover()
		if err != nil {
			taken = hooks.Taken{}
			return err
		}
		o.handoff.contended = time.Now()
		o.logRecovery(&r.report)
		taken = hooks.Taken{Active: r.active, Next: r.next, Recovered: true}
		if o.meta != nil {
			taken.Created = o.meta.current().Created
		}
		return nil
	}))
	return taken, err
}

// unlockShared releases the locks after a batch of a shared writer. In an audit log, it first signs
// the batch.
func (o *fileOwner) unlockShared() {
	if err := o.audit.signing.sign(); err != nil {
		o.warn(err.Error()) // the records are stored, and the next writer to take the locks signs them
	}
	if err := o.locks.Release(); err != nil {
		// Even a failed close releases the lock, and no record depends on it.
		o.opts.Logger.Warn("cannot release a lock cleanly", "log", o.local.Path, "error", err)
	}
	o.handoff.released = time.Now()
}

// retire closes a segment that another process has sealed or replaced.
func (o *fileOwner) retire(old *segment.Active) {
	if err := old.Close(); err != nil {
		o.opts.Logger.Warn("the files of a segment could not be closed", "log", o.local.Path, "base", old.Base, "error", err)
	}
}

// releaseOnError wraps try so that it releases all locks if it fails.
func (o *fileOwner) releaseOnError(try func() error) func() error {
	return func() error {
		err := try()
		if err != nil {
			err = errors.Join(err, o.locks.Release())
		}
		return err
	}
}

// catchUp takes the locks and accounts for the records of other writers. ok is
// false if the log needs recovery: its files were replaced, partition.json
// records other guarantees, or a writer crashed while it held the lock.
func (o *fileOwner) catchUp(active *segment.Active) (taken hooks.Taken, ok bool, err error) {
	taken = hooks.Taken{Active: active}
	if o.local.Plain {
		ok, err = o.lockPlain(active)
	} else {
		ok, err = o.lockDir(active, &taken)
	}
	if err != nil || !ok {
		return taken, false, err
	}
	records, ok, err := active.Adopt()
	if err != nil || !ok {
		return taken, false, err
	}
	if records > 0 {
		o.handoff.contended = time.Now()
		// Make the next roll list the directory, because the other process may have left the files of a failed roll.
		o.unlistedRolls = 0
	}
	taken.Next = o.live.Next() + records
	if o.local.Plain {
		return taken, true, nil
	}
	if s := o.audit.signing; s != nil && (s.needsRecovery || s.signer.Next() != taken.Next) {
		s.needsRecovery = true
		return taken, false, nil
	}
	// A roll may have been interrupted before partition.json named the next segment.
	// Records appended to active would overlap that segment, so recovery must finish the roll first.
	begun, err := active.RollStarted(o.local.Path, taken.Next)
	return taken, !begun, err
}

// lockPlain locks a plain file and its index, and reports whether their paths still name the files that this writer has
// open.
func (o *fileOwner) lockPlain(active *segment.Active) (ok bool, err error) {
	for _, name := range []string{active.Index, active.Records} {
		// The index is locked first, because the records file may be missing while an editor saves
		// it.
		if ok, err := o.lockFile(name); err != nil || !ok {
			return false, err
		}
	}
	return active.LockedBy(&o.locks) == nil && active.IndexLockedBy(&o.locks) == nil, nil
}

// lockDir locks the directory of a shared log, and reports whether the writer can continue in the
// segment active. If so, it also locks that segment's records, loads the metadata and checkpoint
// that other writers have saved, and stores the durable watermark and the segment's creation time
// in taken.
func (o *fileOwner) lockDir(active *segment.Active, taken *hooks.Taken) (ok bool, err error) {
	if err := o.locks.TakeUnclaimed(o.opts.FS, o.local.Path); err != nil {
		return false, err
	}
	meta, exists, err := o.turnMeta.Read(o.opts.FS, o.local.Path)
	if err != nil || !exists || !o.metaMatches(&meta, active) {
		return false, err
	}
	if ok, err := o.lockFile(active.Records); err != nil || !ok {
		return false, err
	}
	if err := o.audit.loadSigner(&meta); err != nil {
		return false, err
	}
	if err := o.audit.signing.observeStart(meta.Start); err != nil {
		return false, err
	}
	o.meta.restart(meta)
	taken.Position = meta.Synced.Position
	taken.Created = meta.Created
	return active.LockedBy(&o.locks) == nil, nil
}

// metaMatches reports whether meta, the content of partition.json, names active as the active
// segment and records this writer's modes. If it did not, a later recovery would assume the wrong
// guarantees for this writer's records.
func (o *fileOwner) metaMatches(meta *segment.Meta, active *segment.Active) bool {
	mode := o.mode()
	return meta.Sync == mode.Sync && meta.Validate == mode.Validate && meta.Batch >= mode.Batch &&
		meta.Audit == mode.Audit && meta.Mirror == mode.Mirror && meta.Synced.Base == active.Base
}

// lockFile locks a file. ok is false if the file does not exist.
func (o *fileOwner) lockFile(name string) (ok bool, err error) {
	err = o.locks.Take(o.opts.FS, name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// refuseEmptied returns an error if Options.NoCreate is set and the files of the partition were
// deleted while it was open. Recovery would otherwise begin a new log there, without the settings of the old
// one.
func (o *fileOwner) refuseEmptied() error {
	if o.local.Plain || !o.opts.NoCreate {
		return nil
	}
	if meta, err := o.readMeta(); err != nil || meta != nil && meta.Synced != (segment.Boundary{}) {
		return err // If partition.json names synced records, recovery reports their loss instead of beginning a new log.
	}
	if found, err := o.segments().List(); err != nil || len(found) > 0 {
		return err
	}
	return o.loc.Error("append", fmt.Errorf("the files of the log were deleted: %w", fs.ErrNotExist))
}

// saveChecksums saves the checksums that a shared writer holds in memory, unless
// another process has sealed or repaired the segment.
func (o *fileOwner) saveChecksums(active *segment.Active) error {
	if o.local.Plain || active.End() == 0 || active.CheckIndexName() != nil {
		return nil
	}
	if meta, err := o.readMeta(); meta == nil || meta.Synced.Base != active.Base {
		return err
	}
	if o.opts.Sync != SyncAlways {
		if err := active.SyncRecords(); err != nil {
			return err // the next batch runs recovery, which rewrites the unsynced bytes
		}
	}
	active.StageChecksums(o.live.Next())
	if err := active.SaveChecksums(false); err != nil {
		o.warn(err.Error())
	}
	return nil
}

const (
	// defaultLockWait is the default of Options.LockWait. It is longer than any batch takes, even
	// on a disk that stalls.
	defaultLockWait = time.Minute

	// pollLock is the interval between attempts to lock. Writers poll because a
	// blocking lock call cannot be canceled.
	pollLock = 500 * time.Microsecond
	// pollLong replaces pollLock after longWait, because by then the holder is probably a writer that keeps the lock, not
	// one that takes it for each batch.
	pollLong = 5 * time.Millisecond
	longWait = time.Second

	// contentionWindow is how long another writer is assumed to be waiting after it
	// was last seen.
	contentionWindow = 100 * time.Millisecond
	// yieldInterval is how often a writer leaves the lock free even if it has seen no other writer.
	// Other writers are noticed only once they have had the lock, so without this pause one could wait forever.
	yieldInterval = 100 * time.Millisecond

	// closeWait is how long a writer that is closing still waits for the lock. It is short, because
	// Close can finish without the lock.
	closeWait = 20 * time.Millisecond
)

// handoff passes the lock of a shared log fairly between processes. A free lock goes
// to the first caller, which is nearly always the process that just released it. Under
// contention, that process therefore pauses for one poll interval. There is no queue,
// so a process that dies needs no cleanup.
//
// Only stop is safe for concurrent use.
type handoff struct {
	timeout    time.Duration // how long to wait for the lock; negative means no limit
	onLongWait func(error)   // is called once in a wait that has lasted longWait
	quit       chan struct{} // is closed by stop
	stop       func()        // ends current and future waits

	released time.Time // when this process last released the lock
	paused   time.Time // when it last left the lock free for a poll interval
	// contended is when this process last noticed another writer, by finding the lock taken or records that it had not
	// written.
	contended time.Time
}

func newHandoff(timeout time.Duration, onLongWait func(error)) *handoff {
	h := &handoff{timeout: cmp.Or(timeout, defaultLockWait), onLongWait: onLongWait, quit: make(chan struct{})}
	h.stop = sync.OnceFunc(func() { close(h.quit) })
	return h
}

// wait calls try, which attempts to take the lock, until it returns anything but ErrLocked or the
// timeout expires. If this process has only just released the lock, wait may first pause to let
// another one take it.
func (h *handoff) wait(try func() error) error {
	if now := time.Now(); now.Sub(h.released) >= pollLock {
		h.paused = now
	} else if now.Sub(h.contended) < contentionWindow || now.Sub(h.paused) >= yieldInterval {
		h.sleep(pollLock)
		h.paused = time.Now()
	}
	begin, reported := time.Now(), false
	for {
		err := try()
		if !errors.Is(err, ErrLocked) {
			return err
		}
		waited := time.Since(begin)
		delay := pollLock/2 + rand.N(pollLock/2) // a random delay keeps waiting processes from polling in step
		if waited >= longWait {
			if !reported {
				h.onLongWait(err)
			}
			delay = pollLong
			reported = true
		}
		h.contended = time.Now()
		switch stopped := !h.sleep(delay); {
		case stopped && waited >= closeWait:
			return fmt.Errorf("%w; %w", errClosed, err)
		case stopped:
			time.Sleep(pollLock)
		case h.timeout >= 0 && waited >= h.timeout:
			return fmt.Errorf("%w; timed out after %v", err, h.timeout)
		}
	}
}

// sleep waits for d. It returns false as soon as stop has been called.
func (h *handoff) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-h.quit:
		return false
	}
}
