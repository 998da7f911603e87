package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"example.com/jlq/internal/storage/hooks"
	"example.com/jlq/internal/storage/segment"
)

// This file implements Options.Shared. Package writer describes the crash states,
// and handoff decides which process gets the lock next.

// checkShared rejects options that conflict with Shared.
func (o *Options) checkShared() error {
	if o.Shared && o.Sync == SyncBuffered {
		return fmt.Errorf("%w: a shared log cannot use SyncBuffered, because other processes cannot see buffered records; use another sync mode", fs.ErrInvalid)
	}
	return nil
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

// lockShared takes the locks for one batch and finds the current end of the log.
func (o *fileOwner) lockShared(active *segment.Active) (taken hooks.Taken, err error) {
	err = o.handoff.wait(o.releaseOnError(func() (err error) {
		var ok bool
		if taken, ok, err = o.catchUp(active); err != nil || ok {
			return err
		}
		if err := o.refuseEmptied(); err != nil {
			return err
		}
		// A file that differs from the log is left to recovery, as in Open.
		if report, err := active.ReconcileShared(); errors.Is(err, ErrReplaced) {
			o.warn(err.Error())
		} else if err != nil {
			return err
		} else if report != "" {
			o.warn(report)
		}
		// Recovery replaces the segment and the checksums that it holds in memory.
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

// refuseEmptied applies Options.NoCreate to a directory whose files were deleted while the log
// was open. Recovery would begin a new log there, without the settings of the old one.
func (o *fileOwner) refuseEmptied() error {
	if o.plain || !o.opts.NoCreate {
		return nil
	}
	if meta, err := o.readMeta(); err != nil || meta != nil && meta.Synced != (segment.Mark{}) {
		return err // recovery reports the loss of a segment that was synced
	}
	if found, err := o.segments().List(); err != nil || len(found) > 0 {
		return err
	}
	return o.loc.Error("append", fmt.Errorf("the files of the log were deleted: %w", fs.ErrNotExist))
}

// saveChecksums saves the checksums that a shared writer holds in memory, unless
// another process has sealed or repaired the segment.
func (o *fileOwner) saveChecksums(active *segment.Active) error {
	if o.plain || active.End() == 0 || active.CheckIndexName() != nil {
		return nil
	}
	if meta, err := o.readMeta(); meta == nil || meta.Synced.Base != active.Base {
		return err
	}
	if o.opts.Sync != SyncAlways {
		if err := active.SyncRecords(); err != nil {
			return err // the next attempt recovers, which writes these bytes again
		}
	}
	active.StageChecksums(o.live.Next())
	if err := active.SaveChecksums(false); err != nil {
		o.warn(err.Error())
	}
	return nil
}

// unlockShared signs a batch of an audit log, and releases the locks.
func (o *fileOwner) unlockShared() {
	if err := o.audit.signing.sign(); err != nil {
		o.warn(err.Error()) // the records are stored, and the next batch adopts them
	}
	if err := o.locks.Release(); err != nil {
		// Even a failed close releases the lock, and no record depends on it.
		o.opts.Logger.Warn("cannot release a lock cleanly", "log", o.path, "error", err)
	}
	o.handoff.released = time.Now()
}

// retire closes a segment that another process has sealed or replaced.
func (o *fileOwner) retire(old *segment.Active) {
	if err := old.Close(); err != nil {
		o.opts.Logger.Warn("the files of a segment could not be closed", "log", o.path, "base", old.Base, "error", err)
	}
}

// catchUp takes the locks and accounts for the records of other writers. ok is
// false if the log needs recovery: its files were replaced, partition.json
// records other guarantees, or a writer crashed while it held the lock.
func (o *fileOwner) catchUp(active *segment.Active) (taken hooks.Taken, ok bool, err error) {
	taken = hooks.Taken{Active: active}
	if o.plain {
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
		o.unlistedRolls = 0 // the other process may have left the files of a failed roll
	}
	taken.Next = o.live.Next() + records
	if o.plain {
		return taken, true, nil
	}
	if s := o.audit.signing; s != nil && (s.needsRecovery || s.signer.Next() != taken.Next) {
		s.needsRecovery = true
		return taken, false, nil
	}
	// A roll may have been interrupted before partition.json named the next segment.
	// Records appended here would overlap that segment.
	begun, err := active.RollStarted(o.path, taken.Next)
	return taken, !begun, err
}

// lockPlain locks a plain file, and reports whether it is still the open one.
func (o *fileOwner) lockPlain(active *segment.Active) (ok bool, err error) {
	for _, name := range []string{active.Index, active.Records} { // the records may be missing while an editor saves them
		if ok, err := o.lockFile(name); err != nil || !ok {
			return false, err
		}
	}
	return active.LockedBy(&o.locks) == nil && active.IndexLockedBy(&o.locks) == nil, nil
}

// lockDir locks the directory and reads partition.json. If that still names active as the active
// segment, it locks its records too.
func (o *fileOwner) lockDir(active *segment.Active, taken *hooks.Taken) (ok bool, err error) {
	if err := o.locks.Take(o.opts.FS, o.path); err != nil {
		return false, err
	}
	meta, exists, err := o.turnMeta.Read(o.opts.FS, o.path)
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
	taken.Position, taken.Created = meta.Synced.Position, meta.Created
	return active.LockedBy(&o.locks) == nil, nil
}

// lockFile locks a file. ok is false if the file does not exist.
func (o *fileOwner) lockFile(name string) (ok bool, err error) {
	err = o.locks.Take(o.opts.FS, name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// metaMatches reports whether partition.json names the open segment and this writer's guarantees.
// Otherwise recovery would assume the wrong guarantees for its records.
func (o *fileOwner) metaMatches(meta *segment.Meta, active *segment.Active) bool {
	mode := o.mode()
	return meta.Sync == mode.Sync && meta.Validate == mode.Validate && meta.Batch >= mode.Batch &&
		meta.Audit == mode.Audit && meta.Synced.Base == active.Base
}
