package partition

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"strings"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// recovered is the state of a log after recovery.
type recovered struct {
	active   *segment.Active // the segment to append to
	next     uint64          // the offset of the next record
	segments []segment.Pair  // all retained segments, oldest first; nil for a plain file
	report   RecoveryReport
}

// recoverAtOpen locks and recovers the log for Open. If another process holds the locks, it waits if Options.Shared is
// set, and otherwise fails.
func (o *fileOwner) recoverAtOpen() (r recovered, err error) {
	try := func() (err error) {
		r, err = o.recover()
		return err
	}
	if o.opts.Shared {
		err = o.handoff.wait(o.releaseOnError(try))
	} else {
		err = try()
	}
	if o.local.Plain {
		// Recovery cannot tell that a plain file is new, because Open has created the file beforehand.
		r.report.Created = o.created
	} else {
		// Only recovery can tell whether a partition is new. Its directory may have existed but been
		// empty, or another process may have been first to fill the directory that Open created.
		o.created = r.report.Created
	}
	return r, err
}

// recover locks the log and recovers it from any crash. It runs in Open. If several processes write the log
// (Options.Shared), it runs again whenever this one finds the log in a state from which it cannot simply continue.
// After an error, the caller must release the locks.
func (o *fileOwner) recover() (recovered, error) {
	if o.local.Plain {
		return o.recoverPlain()
	}
	return o.recoverDir()
}

// recoverDir locks a partition directory and recovers it. [segment.Recover] repairs the records and
// the index. recoverDir adds the steps that concern the whole partition: its ID, its batch journal,
// its signatures and an interrupted trim.
func (o *fileOwner) recoverDir() (recovered, error) {
	// Take the locks, and choose the segments to check.
	if err := o.locks.Take(o.opts.FS, o.local.Path); err != nil {
		return recovered{}, err
	}
	meta, err := o.readMeta()
	if err != nil {
		return recovered{}, err
	}
	found, err := o.segments().List()
	if err != nil {
		return recovered{}, err
	}
	chain, err := o.chain(meta, found)
	if err != nil {
		return recovered{}, err
	}
	if err := o.lockRecords(chain); err != nil {
		return recovered{}, err
	}
	if err := o.audit.detect(meta); err != nil {
		return recovered{}, err
	}
	mode, limit := o.mode(), o.lineLimit(meta)
	if meta == nil {
		// partition.json is missing, and the log may have been trimmed. It therefore starts at its
		// first records file, as readers also assume.
		mode.Start = chain[0].Base // the segment that is created if no records file exists
		if i := slices.IndexFunc(found, func(f segment.Files) bool { return f.HasRecords }); i >= 0 {
			mode.Start = found[i].Base
		}
	} else {
		found = found[len(segment.FilesBelow(found, meta.Start)):]
	}

	// Make the directory durable, and give a new log its ID before it has any segment.
	if err := o.syncDirEntry(meta); err != nil {
		return recovered{}, err
	}
	isNew := meta == nil && len(found) == 0
	if isNew {
		if err := o.identifyNew(); err != nil {
			return recovered{}, err
		}
	}

	// Recover the segments. Recovery learns from the batch journal which atomic append was in flight. Afterwards, the
	// journal is updated to match the records that remain.
	journal := o.journal.file
	if err := o.journal.tolerateDamage(journal.Open()); err != nil {
		return recovered{}, err
	}
	opts := segment.RecoverOptions{
		Meta: meta, Mode: mode, MaxLine: limit, Perm: o.opts.Mode.Perm(),
		Strict: func(rec []byte) error { return jsonl.CheckStrict(rec, limit) },
		Intent: journal.Intent(), Void: journal.Abort, Erased: o.listedAsErased(),
	}
	// The syncs cannot wait if a trim or a signature was interrupted, because Open finishes those.
	var postponed []func() error
	if o.opts.postpone && meta != nil && meta.Dropping == (segment.Span{}) && !o.audit.unsyncedCheckpoint() {
		opts.Postpone = func(sync func() error) { postponed = append(postponed, sync) }
	}
	a, next, report, err := segment.Recover(o.opts.FS, o.local.Path, chain, opts)
	if err != nil {
		return recovered{}, errors.Join(err, journal.Close())
	}
	o.postponed.set(postponed)
	a.Prepare = o.postponed.run
	if err := o.journal.settleAndClose(next); err != nil {
		return recovered{}, errors.Join(err, a.Close())
	}

	if err := o.refuseErasedOffsets(next); err != nil {
		return recovered{}, errors.Join(err, a.Close())
	}

	// Take over the active segment, and sign the records of an audit log that a crash left unsigned.
	if err := o.lockActive(chain, a); err != nil {
		return recovered{}, errors.Join(err, a.Close())
	}
	if err := a.SaveChecksums(true); err != nil {
		o.warn(err.Error())
	}
	report.Created = report.Created && meta == nil
	sealed, _ := segment.FindBase(found, a.Base)
	segments := append(segment.WithRecords(found[:sealed]), a.Pair)
	o.meta.restart(mode.Takeover(meta, segment.Boundary{Base: a.Base, Position: a.End()}))
	if err := o.audit.recover(segments, next, &report); err != nil {
		return recovered{}, errors.Join(err, a.Close())
	}

	// Finish an interrupted trim. Deleting its segments is safe: recovery has synced the directory, so a power loss
	// cannot bring back the old start offset. After a failure, the next trim tries again.
	report.Trimmed, err = o.trimmer.removeDropped()
	if err != nil {
		o.trimmer.logTrim(&TrimPlan{}, err)
	}
	if !isNew {
		o.identifyExisting()
	}
	return recovered{active: a, next: next, segments: segments, report: report}, nil
}

// recoverPlain locks a plain file, checks that it has the right format, and brings its index up to
// date.
func (o *fileOwner) recoverPlain() (recovered, error) {
	pair := segment.PlainPair(o.local.Path)
	// Lock the records and the index. A writer whose records file was replaced still holds the lock
	// of the index, which must not be rebuilt while that writer runs.
	if err := o.locks.Take(o.opts.FS, pair.Records); err != nil {
		return recovered{}, err
	}
	err := ignoreMissing(o.locks.Take(o.opts.FS, pair.Index))
	if err != nil {
		return recovered{}, err
	}
	use := foreign.AppendJSON
	if o.opts.Validate == Frame {
		use = foreign.AppendLines
	}
	if err := foreign.Check(context.Background(), o.opts.FS, pair.Records, pair.Index, use); err != nil {
		return recovered{}, err
	}
	limit := o.lineLimit(nil)
	a, next, report, err := segment.RecoverPlain(o.opts.FS, pair, segment.PlainOptions{
		Complete: func(rec []byte) bool { return jsonl.CheckStrict(rec, limit) == nil },
		MaxLine:  limit, Perm: o.opts.Mode.Perm(), Progress: o.opts.Progress,
	})
	if err != nil {
		return recovered{}, err
	}
	if a.IndexLockedBy(&o.locks) != nil { // recovery has just created the index
		err = o.locks.Take(o.opts.FS, pair.Index)
	}
	if err := errors.Join(err, a.LockedBy(&o.locks), a.IndexLockedBy(&o.locks)); err != nil {
		return recovered{}, errors.Join(err, a.Close())
	}
	return recovered{active: a, next: next, report: report}, nil
}

// syncDirEntry makes the log's directory entry durable before any record is acknowledged. It syncs even if the
// directory has files, because a user, a copy or a killed writer may have created the directory without a sync. If
// partition.json exists, an earlier writer has passed this step, so an unreadable parent is not an error.
func (o *fileOwner) syncDirEntry(meta *segment.Meta) error {
	if o.opts.parentSynced {
		// The target of a symbolic link has another parent than the one that the caller syncs.
		if info, err := o.opts.FS.Lstat(o.local.Path); err != nil || info.Mode.IsDir() {
			return err
		}
	}
	err := vfs.SyncParent(o.opts.FS, o.local.Path)
	if meta != nil && errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// logRecovery reports what a recovery did, if anything.
func (o *fileOwner) logRecovery(report *RecoveryReport) {
	if lines := report.Lines(); len(lines) > 0 {
		level := slog.LevelInfo
		// Records that were found unsigned deserve a warning, because someone may have added them by hand.
		if report.UnsignedTo > 0 || report.Warning != "" {
			level = slog.LevelWarn
		}
		o.opts.Logger.Log(context.Background(), level, strings.Join(lines, "; "), "log", o.local.Path)
	}
}
