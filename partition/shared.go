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
func (p *Partition) releaseOnError(try func() error) func() error {
	return func() error {
		err := try()
		if err != nil {
			err = errors.Join(err, p.locks.Release())
		}
		return err
	}
}

// lockShared takes the locks for one batch and finds the current end of the log.
func (p *Partition) lockShared(active *segment.Active) (t hooks.Taken, err error) {
	err = p.handoff.wait(p.releaseOnError(func() (err error) {
		var ok bool
		if t, ok, err = p.catchUp(active); err != nil || ok {
			return err
		}
		if err := p.refuseEmptied(); err != nil {
			return err
		}
		// A file that differs from the log is left to recovery, as in Open.
		if report, err := active.ReconcileShared(); errors.Is(err, ErrReplaced) {
			p.warn(err.Error())
		} else if err != nil {
			return err
		} else if report != "" {
			p.warn(report)
		}
		// Recovery replaces the segment and the checksums that it holds in memory.
		if err := p.saveChecksums(active); err != nil {
			return err
		}
		// Recovery takes the locks itself. If it fails, the next batch retries.
		if err := p.locks.Release(); err != nil {
			return err
		}
		a, next, report, err := p.recover()
		p.pairs = nil
		if err != nil {
			t = hooks.Taken{}
			return err
		}
		p.handoff.contended = time.Now()
		p.logRecovery(&report)
		t = hooks.Taken{Active: a, Next: next, Recovered: true}
		if p.meta != nil {
			t.Created = p.meta.current().Created
		}
		return nil
	}))
	return t, err
}

// refuseEmptied applies Options.NoCreate to a directory whose files were deleted while the log
// was open. Recovery would begin a new log there, without the settings of the old one.
func (p *Partition) refuseEmptied() error {
	if p.place.Bare || !p.opts.NoCreate {
		return nil
	}
	if meta, err := p.readMeta(); err != nil || meta != nil && meta.Synced != (segment.Mark{}) {
		return err // recovery reports the loss of a segment that was synced
	}
	if found, err := p.store().List(); err != nil || len(found) > 0 {
		return err
	}
	return p.loc.Error("append", fmt.Errorf("the files of the log were deleted: %w", fs.ErrNotExist))
}

// saveChecksums saves the checksums that a shared writer holds in memory, unless
// another process has sealed or repaired the segment.
func (p *Partition) saveChecksums(active *segment.Active) error {
	if p.place.Bare || active.End() == 0 || active.CheckIndexName() != nil {
		return nil
	}
	if meta, err := p.readMeta(); meta == nil || meta.Synced.Base != active.Base {
		return err
	}
	if p.opts.Sync != SyncAlways {
		if err := active.SyncRecords(); err != nil {
			return err // the next attempt recovers, which writes these bytes again
		}
	}
	active.StageChecksums(p.live.Next())
	if err := active.SaveChecksums(false); err != nil {
		p.warn(err.Error())
	}
	return nil
}

// unlockShared signs a batch of an audit log, and releases the locks.
func (p *Partition) unlockShared() {
	if err := p.signing.sign(); err != nil {
		p.warn(err.Error()) // the records are stored, and the next batch adopts them
	}
	if err := p.locks.Release(); err != nil {
		// Even a failed close releases the lock, and no record depends on it.
		p.opts.Logger.Warn("cannot release a lock cleanly", "log", p.place.Path, "error", err)
	}
	p.handoff.released = time.Now()
}

// retire closes a segment that another process has sealed or replaced.
func (p *Partition) retire(old *segment.Active) {
	if err := old.Close(); err != nil {
		p.opts.Logger.Warn("the files of a segment could not be closed", "log", p.place.Path, "base", old.Base, "error", err)
	}
}

// catchUp takes the locks and accounts for the records of other writers. ok is
// false if the log needs recovery: its files were replaced, partition.json
// records other guarantees, or a writer crashed while it held the lock.
func (p *Partition) catchUp(active *segment.Active) (t hooks.Taken, ok bool, err error) {
	t = hooks.Taken{Active: active}
	if p.place.Bare {
		ok, err = p.lockPlain(active)
	} else {
		ok, err = p.lockDir(active, &t)
	}
	if err != nil || !ok {
		return t, false, err
	}
	records, ok, err := active.Adopt()
	if err != nil || !ok {
		return t, false, err
	}
	if records > 0 {
		p.handoff.contended = time.Now()
		p.unlistedRolls = 0 // the other process may have left the files of a failed roll
	}
	t.Next = p.live.Next() + records
	if p.place.Bare {
		return t, true, nil
	}
	if s := p.signing; s != nil && (s.needsRecovery || s.signer.Next() != t.Next) {
		s.needsRecovery = true
		return t, false, nil
	}
	// A roll may have been interrupted before partition.json named the next segment.
	// Records appended here would overlap that segment.
	begun, err := active.RollStarted(p.place.Path, t.Next)
	return t, !begun, err
}

// lockPlain locks a plain file, and reports whether it is still the open one.
func (p *Partition) lockPlain(active *segment.Active) (ok bool, err error) {
	for _, name := range []string{active.Index, active.Records} { // the records may be missing while an editor saves them
		if ok, err := p.lockFile(name); err != nil || !ok {
			return false, err
		}
	}
	return active.LockedBy(&p.locks) == nil && active.IndexLockedBy(&p.locks) == nil, nil
}

// lockDir locks the directory and reads partition.json. If that still names active as the active
// segment, it locks its records too.
func (p *Partition) lockDir(active *segment.Active, t *hooks.Taken) (ok bool, err error) {
	if err := p.locks.Take(p.opts.FS, p.place.Path); err != nil {
		return false, err
	}
	meta, exists, err := p.turnMeta.Read(p.opts.FS, p.place.Path)
	if err != nil || !exists || !p.metaMatches(&meta, active) {
		return false, err
	}
	if ok, err := p.lockFile(active.Records); err != nil || !ok {
		return false, err
	}
	if err := p.loadSigner(&meta); err != nil {
		return false, err
	}
	if err := p.signing.observeStart(meta.Start); err != nil {
		return false, err
	}
	p.meta.restart(meta)
	t.Position, t.Created = meta.Synced.Position, meta.Created
	return active.LockedBy(&p.locks) == nil, nil
}

// lockFile locks a file. ok is false if the file does not exist.
func (p *Partition) lockFile(name string) (ok bool, err error) {
	err = p.locks.Take(p.opts.FS, name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// metaMatches reports whether partition.json names the open segment and this writer's guarantees.
// Otherwise recovery would assume the wrong guarantees for its records.
func (p *Partition) metaMatches(meta *segment.Meta, active *segment.Active) bool {
	mode := p.mode()
	return meta.Sync == mode.Sync && meta.Validate == mode.Validate && meta.Batch >= mode.Batch &&
		meta.Audit == mode.Audit && meta.Synced.Base == active.Base
}
