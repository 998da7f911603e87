package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/position"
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
	if err := o.locks.TakeUnclaimed(o.opts.FS, o.local.Path); err != nil {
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
	o.locks.Claim()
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

// chain selects from the slice found the segments that recovery must check: the one that partition.json names, and any
// later ones. Earlier segments are sealed and are not read. For a new log, it returns the segment to create. meta is the
// content of partition.json, or nil if that is missing.
func (o *fileOwner) chain(meta *segment.Meta, found []segment.Files) ([]segment.Files, error) {
	if len(found) == 0 && (meta == nil || meta.Synced == segment.Boundary{} && meta.Start == 0) {
		// The log is new, or its files never reached the disk.
		if first := o.opts.mirror.first; first > 0 && meta == nil {
			// The log is a new mirror (a copy of another log), so its first segment starts at the first offset of the
			// original. If partition.json already exists, the log starts at 0 instead, to agree with the start offset
			// in that file.
			return []segment.Files{{Pair: o.segments().Pair(first)}}, o.refuseForeign(nil)
		}
		return []segment.Files{{Pair: o.segments().Pair(0)}}, o.refuseForeign(meta)
	}
	from, err := o.chainFrom(meta, found)
	if err != nil {
		return nil, err
	}
	// A compressed segment is sealed, even if partition.json is lost or out of date.
	inMeta := meta != nil
	for i := from; i < len(found); i++ {
		if found[i].HasCompressed && !found[i].HasPlain {
			from, inMeta = i+1, false
		}
	}
	if from == len(found) {
		last := found[from-1]
		return nil, &segment.CorruptError{Path: last.Compressed(), Offset: last.Base, Err: fmt.Errorf(
			"the last segment is compressed; restore any later segments, or run: jlq compress --undo %s", human.ShellPath(filepath.Dir(last.Records)))}
	}
	return found[from:], o.checkOverlap(found[:from], found[from].Base, inMeta)
}

// refuseForeign returns an error if a directory without segments must not become a new partition.
// That is so if it holds unrelated files, as after a mistyped path, if it is a topic that lost its
// topic.json, or if it is a topic's partition that lost its files. A directory with a
// partition.json, given as meta, is always accepted.
func (o *fileOwner) refuseForeign(meta *segment.Meta) error {
	if meta != nil {
		return nil
	}
	if err := segment.CheckTopicLost(o.opts.FS, o.local.Path); err != nil {
		return err
	}
	names, err := o.opts.FS.List(o.local.Path)
	if err != nil {
		return err
	}
	for _, name := range names {
		if filename.Classify(name).BeforePartition() {
			continue
		}
		return &fs.PathError{Op: "append", Path: o.local.Path,
			Err: fmt.Errorf("%w: the directory holds other files (%s); use an empty or new directory", ErrNotLog, name)}
	}
	return o.refuseLost(o.created)
}

// chainFrom returns the index, in the slice found, of the segment that partition.json names. If meta is nil because that
// file is missing, it returns the index of the last segment that has records.
func (o *fileOwner) chainFrom(meta *segment.Meta, found []segment.Files) (int, error) {
	if meta == nil {
		// Segments after the last one with records can only be left over from an interrupted roll.
		for i := len(found) - 1; i > 0; i-- {
			if !found[i].HasRecords {
				continue
			}
			if info, err := o.segments().Stat(found[i].Pair); err != nil || info.Size > 0 {
				return i, err
			}
		}
		return 0, nil
	}
	if meta.Start > meta.Synced.Base && (len(found) == 0 || found[len(found)-1].Base < meta.Start) {
		// The segment at meta.Start is missing. Appending to an earlier one is no remedy, because readers ignore
		// offsets below meta.Start.
		return 0, o.missingSegment(meta.Start)
	}
	// A segment's files are durable before partition.json names it, so a missing one
	// was moved or lost.
	from, ok := segment.FindBase(found, meta.Synced.Base)
	if ok {
		return from, nil
	}
	if err := o.checkOverlap(found[:from], meta.Synced.Base, true); err != nil {
		return 0, err // An earlier segment overlaps the missing one, and that is the more useful error.
	}
	return 0, o.missingSegment(meta.Synced.Base)
}

// checkOverlap returns an error if the segment at base begins before the last of the sealed segments ends, because offsets
// would be assigned twice. A gap between them is an error too, unless inMeta is set, which means that partition.json names
// the segment at base.
func (o *fileOwner) checkOverlap(sealed []segment.Files, base uint64, inMeta bool) error {
	for len(sealed) > 0 && !sealed[len(sealed)-1].HasRecords {
		sealed = sealed[:len(sealed)-1]
	}
	if len(sealed) == 0 || !sealed[len(sealed)-1].HasIndex {
		return nil
	}
	before := sealed[len(sealed)-1]
	info, err := o.segments().StatIndex(before.Pair)
	if err != nil {
		return ignoreMissing(err) // the segment may have just been moved
	}
	next := before.Base + index.Count(info.Size)
	if next > base {
		return segment.BaseMismatch(o.segments().Pair(base), next)
	}
	if next == base || inMeta {
		return nil
	}
	// The index ends before base. That proves a gap only if the index covers its whole records
	// file.
	h, err := o.segments().Open(before.Pair)
	if err != nil {
		return err
	}
	defer h.Close() // closing a read-only file cannot lose data
	end, err := index.Entry(h.Idx, next-before.Base)
	if next > before.Base && (err != nil || end < h.RecInfo.Size) {
		return nil // the index is incomplete, so trust the next segment's name
	}
	return o.missingSegment(next)
}

// lockRecords locks the last two existing records files among the segments in chain. After an interrupted roll, either may
// become the active segment.
func (o *fileOwner) lockRecords(chain []segment.Files) error {
	locked := 0
	for i := len(chain) - 1; i >= 0 && locked < 2; i-- {
		if !chain[i].HasRecords {
			continue
		}
		if err := o.locks.Take(o.opts.FS, chain[i].Records); err != nil {
			return err
		}
		locked++
	}
	return nil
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

// SetParentSynced says that the caller syncs the directory above the log before the first append, so that the
// partitions of a topic can share that sync.
func (o *privateOptions) SetParentSynced() { o.parentSynced = true }

// identifyNew durably stores the ID of a log that has no segments yet. A mirror, which is a copy of another log, gets
// that log's ID. The caller holds the lock of the directory, and creates the first segment afterwards:
//
//	a crash before this step   leaves                        the next Open
//	store the ID               no log, maybe an earlier ID   stores a new ID
//	create the first segment   an ID and no log              stores a new ID
//
// A segment of the new log therefore never lies beside the ID of a deleted log, which older
// releases leave behind. The directory is synced between the two steps even if no earlier ID is
// visible. Otherwise a power loss could keep the segment, and lose its ID or restore one that was
// just removed.
func (o *fileOwner) identifyNew() error {
	id := position.NewID()
	if o.opts.mirror.on {
		id = cmp.Or(o.opts.mirror.id, position.NewProvisionalID())
	}
	// Remove what a deleted log has left. Its ID file would pass its owner and mode to the new one,
	// and its idempotency keys and erasures do not apply to this log.
	for _, name := range []string{filename.ID, filename.Batches, filename.Erasures, filename.Unapplied} {
		if err := ignoreMissing(o.opts.FS.Remove(filepath.Join(o.local.Path, name))); err != nil {
			return err
		}
	}
	return position.WriteID(o.opts.FS, o.local.Path, id, o.opts.Mode.Perm())
}

// listedAsErased returns the function for [segment.RecoverOptions.Erased]. That reads the list at its first call.
func (o *fileOwner) listedAsErased() func(offset uint64) (bool, error) {
	load := sync.OnceValues(func() (*erasure.List, error) { return erasure.Load(o.loc) })
	return func(offset uint64) (bool, error) {
		list, err := load()
		return list.Changes(offset, offset+1), err
	}
}

// refuseErasedOffsets returns an error if the list of erasures reaches past next, where the recovered log ends. New
// records would get listed offsets, and a repair would erase them.
func (o *fileOwner) refuseErasedOffsets(next uint64) error {
	if o.opts.mirror.on { // A copy gets the list before the records that it names.
		return nil
	}
	exceeds, err := erasure.Exceeds(o.loc, next)
	advice := "run 'jlq repair " + human.ShellPath(o.local.Path) + "'"
	if _, damaged := errors.AsType[*CorruptError](err); damaged {
		o.warn(fmt.Sprintf("%v; %s", err, advice)) // appends do not depend on the list
		return nil
	} else if !exceeds {
		return err
	}
	return &CorruptError{Path: o.loc.Join(filename.Erasures).Path(), Offset: next, Err: notice.Advise(
		errors.New("erased records are listed past the end of the log"), notice.Remedyf("restore its last segments, or %s to accept their loss", advice))}
}

// lockActive unlocks the records files of all segments in chain except the active one, a. It locks the active segment's
// records file if recovery has just created it, and checks that the locked file is the one that the segment has open.
func (o *fileOwner) lockActive(chain []segment.Files, a *segment.Active) error {
	created := true
	for _, f := range chain {
		if f.Base == a.Base {
			created = !f.HasRecords
			continue
		}
		if err := o.locks.Unlock(f.Records); err != nil {
			return err
		}
	}
	if created {
		if err := o.locks.Take(o.opts.FS, a.Records); err != nil {
			return err
		}
	}
	return a.LockedBy(&o.locks)
}

// identifyExisting gives a recovered log an ID if it has none. The ID is marked as provisional, because the log did
// not get it at its creation. A failure is only a warning, because the log works without an ID, and a full disk must
// not prevent a trim. After a failure or a crash, the next Open tries again.
func (o *fileOwner) identifyExisting() {
	id, err := position.ReadID(o.opts.FS, o.local.Path)
	if id == "" && err == nil {
		err = position.WriteID(o.opts.FS, o.local.Path, position.NewProvisionalID(), o.opts.Mode.Perm())
	}
	if err != nil {
		o.warn(fmt.Sprintf("cannot give the log an ID: %v", err))
	}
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

// logRecovery reports what a recovery did, if anything.
func (o *fileOwner) logRecovery(report *RecoveryReport) {
	if o.opts.mirror.on {
		report.WasChecked = "" // A mirror changes the mode by itself, so the user has nothing to learn from that.
	}
	if lines := report.Lines(); len(lines) > 0 {
		level := slog.LevelInfo
		// Records that were found unsigned deserve a warning, because someone may have added them by hand.
		if report.UnsignedTo > 0 || report.Warning != "" {
			level = slog.LevelWarn
		}
		o.opts.Logger.Log(context.Background(), level, strings.Join(lines, "; "), "log", o.local.Path)
	}
}

// PostponeSyncs lets a log that needs no repair open without a sync of its files, for a caller that may never change
// it. Open still locks and checks the log, and starts its background jobs.
func (o *privateOptions) PostponeSyncs() { o.postpone = true }

// postponedSyncs holds syncs that recovery has left until the log is first changed. They guard against a killed writer
// or an editor that has renamed or truncated a file without a sync. It is safe for concurrent use.
//
//	a power loss       leaves
//	before the syncs   what it would have left if the log had not been opened
//	between them       the same as during a recovery that postpones nothing
//	after them         the files on which the append, roll or trim relies
type postponedSyncs struct {
	mu    sync.Mutex
	syncs []func() error
	err   error // why a sync failed; it is never retried
}

// set replaces the syncs of any earlier recovery.
func (p *postponedSyncs) set(syncs []func() error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.syncs = syncs
}

// run does the remaining syncs. An error is permanent and matches [segment.ErrUncertain], unless a sync could not even
// start for lack of a file descriptor.
func (p *postponedSyncs) run() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for ; len(p.syncs) > 0 && p.err == nil; p.syncs = p.syncs[1:] {
		if err := p.syncs[0](); vfs.Exhausted(err) {
			return err
		} else if err != nil {
			p.err = segment.Uncertain(err)
		}
	}
	return p.err
}
