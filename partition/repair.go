package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/restore"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// RepairOptions control [Repair]. The zero value is a dry run.
type RepairOptions struct {
	// Execute applies the repair. Without it, Repair only reports the plan.
	Execute bool

	// AcceptEdits accepts records that were changed, inserted or deleted since they were written, and gives them new
	// checksums. From can then no longer undo the change. A flipped bit looks the same as an edit, so set AcceptEdits
	// only if you know the cause.
	//
	// Without AcceptEdits, Repair keeps each mismatching checksum, lists it in RepairReport.Left, and repairs the rest.
	// If lines have changed their length or number, it leaves their whole segment unchanged. Invalid lines, NUL bytes
	// and a lost end do not need AcceptEdits, and neither does a plain file, which has no checksums.
	AcceptEdits bool

	// Renumber allows a repair that may change the offsets of records. That happens if
	// lines were moved or were inserted into the last segment, if the old index and checksums do
	// not show which lines were deleted, or if the number of lost records is unknown.
	// It also allows Repair to keep a line at an erased offset that may be another record, and to unlist that erasure.
	// Without Renumber, such a log is left unchanged.
	//
	// There is one exception. If a segment ends with lines of equal length, deleting one
	// of them can look like a truncation, and inserting one like an append. Repair then
	// proceeds without Renumber. For a possible deletion, it logs a warning.
	//
	// A truncated sealed segment that has lost its index can need Renumber too. Without Renumber,
	// Repair lists that segment in RepairReport.Left, and repairs the others.
	Renumber bool

	// AddChecksums computes checksums for the records of a partition that have
	// none, such as those written by an earlier version.
	AddChecksums bool

	// Rewind is for a copy of an audit log that was made while the log was being written.
	// If the records end before the log's checkpoint, Repair replaces that checkpoint with
	// the latest earlier one that they match, and the records after it become unsigned.
	// The candidates are the log's spare checkpoint and those in Checkpoint. A truncated log looks the same as such a
	// copy, so set Rewind only if you know how the copy was made. Repair does not rewind if one of those records
	// differs from its stored hash or checksum.
	Rewind bool

	// Checkpoint holds earlier results of [example.com/jlq/audit.Checkpoint], for Rewind.
	Checkpoint string

	// From is the path or URL of a copy of the partition, such as a mirror. If it is set, Repair accepts no loss and no
	// edit. It restores damaged, changed and missing records from the copy, keeps those that are newer, and rebuilds
	// what is derived from them. Records that it cannot restore stay as they are, and the report's Left lists them.
	//
	// The new bytes must match the log's checksums, and in an audit log its signed hashes. Where neither survives, the copy must
	// have the log's ID and match its index and the neighboring records, and the action is [ActionUnconfirmed]. The
	// blank lines of an earlier repair may have any length, and Left omits them if the copy lacks their records. Erased
	// records stay erased. Even a dry run needs room for the restored bytes of one segment in [os.TempDir].
	//
	// Dead letters are separate partitions, which need their own calls.
	//
	// From may also name a file BASE.unsaved-OFFSET. The error matches [io/fs.ErrInvalid] if From is another log or
	// the log itself, or if AcceptEdits, Renumber, AddChecksums or Rewind is set too.
	From string
}

// RepairReport is the plan or the result of [Repair].
type RepairReport struct {
	Actions []RepairAction // in the order of execution
	Shifts  []string       // which offsets may change, and why; see RepairOptions.Renumber
	Left    []string       // damage that cannot be repaired, and edits that are not accepted
	Missing []uint64       // base offsets of the segments that appear to be missing, in order; see Left
	Edited  bool           // the repair accepts an edit, whose old content dead letters, quarantine files and copies may still hold
	Begun   bool           // Repair started to change files
	Done    bool           // all actions were applied
}

// RepairAction is one planned or completed step of [Repair].
type RepairAction struct {
	Action   string `json:"action"`          // one of the Action constants
	Path     string `json:"path"`            // the file to change
	Offset   uint64 `json:"offset"`          // first affected offset
	Records  uint64 `json:"records"`         // number of affected offsets
	Kept     uint64 `json:"kept"`            // how many of them keep their record
	Lost     uint64 `json:"lost"`            // number of records known to be lost
	Position int64  `json:"position"`        // byte position in the records file
	Length   int64  `json:"length"`          // number of affected bytes
	Reason   string `json:"reason"`          // the diagnosis; the wording may change
	Saved    string `json:"saved,omitempty"` // the copy of the damaged bytes; the name is final once Done is set
	Done     bool   `json:"done"`            // the action was applied
}

// Values of [RepairAction.Action].
const (
	ActionFill     = "fill"     // replace lost records with blank lines
	ActionSurplus  = "surplus"  // move lines that were inserted before Offset from a sealed segment to a quarantine file
	ActionCut      = "cut"      // truncate damage at the end of the log
	ActionLost     = "lost"     // give up records that are missing from the end of the log
	ActionNewline  = "newline"  // add the missing newline to the last record
	ActionIndex    = "index"    // rebuild the index from the records
	ActionPromise  = "promise"  // correct the start offset or durable watermark in partition.json
	ActionMeta     = "meta"     // replace a damaged partition.json, or the missing one of an audit log
	ActionChecksum = "checksum" // compute checksums from the current records
	ActionRemove   = "remove"   // remove an uncompressed file that holds only the beginning of the compressed one
	ActionCompress = "compress" // add a zstd seek table to a segment that another program compressed
	ActionHashes   = "hashes"   // rebuild stored hashes of an audit log from its records
	ActionRewind   = "rewind"   // return an audit log to the checkpoint that ends before Offset
	ActionGroup    = "group"    // move a consumer group to Offset, or keep it there although its last record has changed
	ActionBatches  = "batches"  // forget idempotency keys whose records or journal entries are lost
	ActionErase    = "erase"    // finish an erasure, or erase records again that an old copy has brought back
	ActionErasures = "erasures" // correct the list of erasures, or replace a damaged one
	ActionSearch   = "search"   // rebuild a file of the search index

	ActionRestore     = "restore"     // replace records with those of a copy, which match a checksum or a signed hash
	ActionUnconfirmed = "unconfirmed" // the same for records that have neither
)

// Repair plans the repair of a damaged log, and applies it if how.Execute is set. It
// works on logs that [Open] rejects. It takes the writer's lock, and returns [ErrLocked]
// if that is held. It is safe to interrupt Repair and to run it again. It refuses a
// file of another format with [ErrForeignFormat].
//
// Repair first copies all damaged bytes to files named <base>.torn-<position>. It then
// replaces each lost record with a blank line, so later records keep their positions.
// They also keep their offsets if the index or the next segment shows how many records
// were lost. Damage at the end of the last segment is truncated. An index that does not
// match the records is rebuilt. A checksum block that has lost a record gets a new checksum,
// so a change to its other records goes unnoticed. A repaired segment loses its search index.
//
// With how.AcceptEdits, valid records that do not match their checksums get new ones. A line that an edit has deleted
// is replaced with a blank line too, and one that it has added to a sealed segment is moved to a quarantine file.
// A consumer group whose last record was changed or moved is set to an offset at which it skips no record.
//
// A partly written atomic batch is dropped, as in recovery. The idempotency keys of lost,
// changed or renumbered records are forgotten, as are those in damaged parts of their journal.
//
// Erased records stay as they are. Repair finishes an interrupted erasure, and erases records again that an old
// copy has brought back. It erases only lines that the checksums, the index or a signed hash identify, and reports others
// in Shifts, or for an audit log in Left. If offsets change, so does the list of erasures.
// A damaged list is rebuilt from the blank lines.
//
// A compressed segment whose records must change is decompressed first, and the original
// is kept as <base>.zst.bad. A compressed segment that another program has saved without a zstd seek table is
// compressed again, if all of it can be decoded. Even a dry run then needs room for a compressed copy in [os.TempDir].
// Any other segment with a damaged seek table is left unchanged. An incomplete uncompressed file beside the intact
// compressed one is removed.
//
// The stored hashes of an audit log are rebuilt if its records lead to the signed root.
// Otherwise they are kept, as are the checksums of unrepaired records, and the report's
// Left explains why the log will not verify.
//
// If no damage remains in a partition, Repair also rebuilds wrong files of its search
// index, and moves consumer groups that are past the end of the log back to the end. A mismatching checksum alone
// does not keep it from moving the groups.
func Repair(ctx context.Context, path string, opts *Options, how RepairOptions) (report RepairReport, err error) {
	report, _, err = (*privateOptions)(opts).Repair(ctx, path, how)
	return report, err
}

// Repair is like the function [Repair]. It also returns the report of package integrity, which has the causes that the
// public report lacks. If how.From is set, that report has only CopyHoldsMore and OnlyGapsLeft.
func (v *privateOptions) Repair(ctx context.Context, path string, how RepairOptions) (report RepairReport, r integrity.Report, err error) {
	o := (*Options)(v).withDefaults()
	t, err := locate(store.Resolve(o.FS, path), o)
	if err != nil {
		return report, r, err
	}
	if err := t.refuseSegment(); err != nil {
		return report, r, err
	}
	if err := t.refuseNetwork(); err != nil {
		return report, r, err
	}
	if how.From != "" {
		return t.repairFrom(ctx, store.Resolve(o.FS, how.From), how)
	}
	var derived RepairReport
	groups := editedGroups{t: t}
	checker := t.checker()
	checker.Bookmarks, checker.Placed = groups.bookmarks, groups.move
	checker.Repaired = func(next uint64, applied bool) error {
		return resetGroupsPastEnd(t, next, applied, groups.moves, &derived)
	}
	r, err = checker.Repair(ctx, integrity.RepairOptions{
		Execute: how.Execute, AcceptEdits: how.AcceptEdits, Renumber: how.Renumber, AddChecksums: how.AddChecksums,
		Rewind: how.Rewind, Checkpoint: how.Checkpoint,
	})
	if r.Renumbers {
		groups.warnOfShift(r.FirstShift)
	}
	// The search index is repaired last, and only if no damage remains, because it is compared with
	// the records. It has its own locks, so the writer's lock is not needed.
	if err == nil && !t.local.Plain && len(r.Left) == 0 && (r.Done || len(r.Actions) == 0) {
		err = repairSearch(ctx, t, r.Done, &derived)
	}
	report = RepairReport{Shifts: r.Shifts, Left: r.Left, Missing: r.Missing, Edited: r.Edited,
		Actions: slices.Concat(groups.actions, publicActions(r.Actions), derived.Actions),
		Begun:   r.Begun || derived.Begun, Done: r.Done && err == nil}
	return report, r, err
}

// publicActions converts actions to the public type, which has no field for their causes.
func publicActions(actions []integrity.Action) (public []RepairAction) {
	for _, a := range actions {
		public = append(public, RepairAction{a.Action, a.Path, a.Offset, a.Records, a.Kept, a.Lost, a.Position, a.Length, a.Reason, a.Saved, a.Done})
	}
	return public
}

// editedGroups keeps the consumer groups of a partition on their records while a repair accepts an edit.
type editedGroups struct {
	t       *target
	store   offsets.Paths
	groups  []editedGroup
	actions []RepairAction
}

// editedGroup holds the committed offset of a group, and the end of its later acks and nacks.
type editedGroup struct {
	name                string
	committed, furthest *integrity.Bookmark
}

// bookmarks reads the positions of the groups. Files that are damaged or inaccessible do not block the repair of
// the records, and [resetGroupsPastEnd] reports them afterwards.
func (e *editedGroups) bookmarks() (all []*integrity.Bookmark, err error) {
	var file offsets.File
	e.store, err = offsets.Locate(e.t.loc)
	if err == nil {
		file, _, err = offsets.Read(e.store)
	}
	if errors.Is(err, offsets.ErrDamaged) || errors.Is(err, fs.ErrPermission) || isDamagedTopic(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(file.Groups)) {
		if entry, ok := file.Lookup(name, e.store.Key(e.store.Partition)); ok {
			g := editedGroup{name, &integrity.Bookmark{Saved: entry.Position()}, &integrity.Bookmark{Saved: entry.Furthest()}}
			e.groups, all = append(e.groups, g), append(all, g.committed, g.furthest)
		}
	}
	return all, nil
}

// move saves the new positions if execute is set, and otherwise only describes them.
func (e *editedGroups) move(execute bool) error {
	affected := slices.DeleteFunc(slices.Clone(e.groups), func(g editedGroup) bool { return g.committed.Reason == "" && g.furthest.Reason == "" })
	for _, g := range affected {
		a := RepairAction{Action: ActionGroup, Path: e.store.File, Offset: g.committed.Next}
		reason := g.committed.Reason
		if reason == "" {
			a.Offset, reason = g.committed.Saved.Offset, "later records that it has acked were changed, so it gets them again"
		}
		a.Reason = fmt.Sprintf("group %s is at offset %d of %s, and %s", g.name, g.committed.Saved.Offset, e.t.local.Path, reason)
		e.actions = append(e.actions, a)
	}
	if len(affected) == 0 || !execute {
		return nil
	}
	key := e.store.Key(e.store.Partition)
	_, err := offsets.Update(e.store, e.t.opts.Mode.Perm(), func(f *offsets.File) error {
		for i, g := range affected {
			entry, ok := f.Lookup(g.name, key)
			if !ok || entry.Next != g.committed.Saved.Offset {
				return fmt.Errorf("group %s has moved during the repair; stop its consumers, and repair again", g.name)
			}
			if g.committed.Reason != "" {
				entry = offsets.Entry{Next: e.actions[i].Offset, Check: g.committed.Check, Gen: entry.Gen, Log: entry.Log}
			}
			entry.Progress, entry.Suspects = offsets.Progress{}, offsets.Suspects{}
			entry.Gen++ // a new generation makes the commits of a still running consumer fail
			f.Set(g.name, key, entry)
		}
		return nil
	})
	for i := range e.actions {
		e.actions[i].Done = err == nil
	}
	return err
}

// moves reports whether the repair sets the committed offset of the named group.
func (e *editedGroups) moves(name string) bool {
	return slices.ContainsFunc(e.groups, func(g editedGroup) bool { return g.name == name && g.committed.Reason != "" })
}

// warnOfShift names the groups that have consumed the first offset that may change, but need not move.
func (e *editedGroups) warnOfShift(first uint64) {
	for _, g := range e.groups {
		if at := g.committed.Saved.Offset; at > first && g.committed.Reason == "" {
			e.t.warn(fmt.Sprintf("group %s has consumed records whose offsets may change; its own offset, %d, stays right", g.name, at))
		}
	}
}

// resetGroupsPastEnd moves the consumer groups that are past offset next, the end of the
// repaired log, back to it. They have consumed every record that remains, and would
// otherwise refuse to run. The caller holds the writer's lock. The offsets file is
// replaced atomically, so after a crash the next repair finds the same groups or none.
//
// moves reports whether the repair of an edit gives a group a new offset. A preview leaves such a group out, because
// the file still has its old offset.
func resetGroupsPastEnd(t *target, next uint64, execute bool, moves func(group string) bool, report *RepairReport) error {
	groupStore, err := offsets.Locate(t.loc)
	if isDamagedTopic(err) {
		t.warn(fmt.Sprintf("consumer groups were not checked: %v", err)) // a damaged topic.json does not block a partition
		return nil
	} else if err != nil {
		return err
	}
	file, _, err := offsets.Read(groupStore)
	if errors.Is(err, offsets.ErrDamaged) { // the log itself is usable without its groups
		t.warn(fmt.Sprintf("consumer groups were not checked: %v", err))
		return nil
	} else if err != nil {
		return err
	}
	key := groupStore.Key(groupStore.Partition)
	var actions []RepairAction
	change := func(f *offsets.File) error {
		actions = nil
		for _, group := range slices.Sorted(maps.Keys(f.Groups)) {
			e, _ := f.Lookup(group, key)
			reached := max(e.Next, e.Progress.End())
			if reached <= next || !execute && moves(group) {
				continue
			}
			if e.Next > next {
				e = offsets.Entry{Next: next, Gen: e.Gen, Log: e.Log}
			}
			e.Progress, e.Suspects = offsets.Progress{}, offsets.Suspects{}
			e.Gen++ // a new generation makes the commits of a still running consumer fail
			f.Set(group, key, e)
			actions = append(actions, RepairAction{Action: ActionGroup, Path: groupStore.File, Offset: e.Next, Done: execute,
				Reason: fmt.Sprintf("group %s has consumed records up to %d, but %s ends at offset %d", group, reached-1, t.local.Path, next)})
		}
		return nil
	}
	err = change(&file)
	if len(actions) > 0 && execute {
		report.Begun = true
		_, err = offsets.Update(groupStore, t.opts.Mode.Perm(), change)
	}
	if err == nil {
		report.Actions = append(report.Actions, actions...)
	}
	return err
}

// isDamagedTopic reports whether err is about the content of topic.json.
func isDamagedTopic(err error) bool {
	pe, ok := errors.AsType[*fs.PathError](err)
	return ok && !errors.As(pe, new(syscall.Errno)) && filepath.Base(pe.Path) == filename.Topic
}

// repairSearch adds the stale or damaged files of the search index to report, and rebuilds them if
// execute is set. It leaves those that have only times to the next writer.
func repairSearch(ctx context.Context, t *target, execute bool, report *RepairReport) (err error) {
	if _, searchable, err := t.searchSettings(); !searchable || err != nil {
		return err
	}
	log, err := reader.Open(t.local.Path, t.opts.storedReader())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	status, err := skipindex.Check(ctx, log)
	if err == nil && len(status.Wrong) > 0 && execute {
		report.Begun = true
		_, err = skipindex.Update(ctx, log, &skipindex.Options{Verify: true, TimeField: skipindex.TimeField(t.opts.FS, log), Progress: t.opts.Progress})
	}
	if err != nil {
		return err
	}
	for _, wrong := range status.Wrong {
		report.Actions = append(report.Actions, RepairAction{Action: ActionSearch, Path: wrong.Path, Reason: wrong.Err.Error(), Done: execute})
	}
	return nil
}

// repairFrom is Repair with how.From. It restores the records, and then runs an ordinary repair for the files that are
// derived from them. It holds the writer's lock throughout, and moves no consumer group.
func (t *target) repairFrom(ctx context.Context, from store.Location, how RepairOptions) (report RepairReport, details integrity.Report, err error) {
	if how.AcceptEdits || how.Renumber || how.AddChecksums || how.Rewind || how.Checkpoint != "" {
		return report, details, fmt.Errorf("%w: a repair from a copy cannot accept edits, renumber records, add checksums or rewind", fs.ErrInvalid)
	} else if t.local.Plain {
		return report, details, &fs.PathError{Op: "repair from a copy", Path: t.local.Path, Err: ErrNoSegments}
	}
	var locks segment.Locks
	defer func() { err = errors.Join(err, locks.Release()) }()
	if err := locks.Take(t.opts.FS, t.local.Path); err != nil {
		return report, details, err
	}
	// A rewrite discards the segment's search index, which may be the only one that names the time field.
	timeField, searchable, err := t.searchSettings()
	if err != nil {
		return report, details, err
	}
	result, err := t.restoreRecords(ctx, from, how)
	if how.Execute { // After an error, a repeat would not mention the segments that are restored already.
		t.warnOfPassedGaps(result.Changes)
	}
	report.Left, report.Begun = result.Left, result.Begun
	var changed []affectedSegment
	for _, c := range result.Changes {
		a := RepairAction{Action: ActionRestore, Path: c.Path, Offset: c.Offset, Records: c.Records, Kept: c.Records,
			Position: c.Position, Length: c.Length, Reason: c.Reason, Saved: c.Saved, Done: how.Execute && err == nil}
		if c.Index {
			a.Action, a.Kept = ActionIndex, 0
		} else if c.Unconfirmed {
			a.Action = ActionUnconfirmed
		}
		report.Actions = append(report.Actions, a)
		changed = append(changed, affectedSegment{Pair: t.segments().Pair(c.Segment)})
	}
	// A preview of the other files would describe them as they are without the restored records.
	if err == nil && len(result.Left) == 0 && (how.Execute || len(changed) == 0) {
		err = t.repairDerived(ctx, how.Execute, &report)
	}
	if err == nil && how.Execute && len(changed) > 0 && len(report.Left) == 0 {
		if err := t.rebuildSearchIndex(ctx, changed, timeField, searchable); err != nil {
			t.warn(fmt.Sprintf("the records are restored, but the search index is not: %v; run 'jlq index --search %s'", err, human.ShellPath(t.local.Path)))
		}
	}
	details.CopyHoldsMore, details.OnlyGapsLeft = result.Again, len(report.Left) == 0
	report.Left, report.Done = append(report.Left, result.Gaps...), how.Execute && err == nil
	return report, details, err
}

// warnOfPassedGaps names each consumer group that is past records which have replaced blank lines. It moves no group,
// because a group may have consumed those records before they were lost.
func (t *target) warnOfPassedGaps(changes []restore.Change) {
	i := slices.IndexFunc(changes, func(c restore.Change) bool { return c.Refills })
	if i < 0 {
		return
	}
	first := changes[i].Offset
	var file offsets.File
	groupStore, err := offsets.Locate(t.loc)
	if err == nil {
		file, _, err = offsets.Read(groupStore)
	}
	if err != nil {
		t.warn(fmt.Sprintf("consumer groups were not checked, and may have skipped the restored records: %v", err))
		return
	}
	for _, name := range slices.Sorted(maps.Keys(file.Groups)) {
		entry, ok := file.Lookup(name, groupStore.Key(groupStore.Partition))
		// The group of a mirror only holds back retention, so a reset would copy nothing.
		if ok && max(entry.Next, entry.Progress.End()) > first && !strings.HasPrefix(name, "mirror-") {
			t.warn(fmt.Sprintf("group %s has passed the restored records from offset %d on; if it skipped them, run 'jlq group reset %s %s %d', which also repeats the later records",
				name, first, human.ShellPath(t.local.Path), human.ShellQuote(name), min(first, entry.Next)))
		}
	}
}

// restoreRecords runs the restore. It excludes erasures, because it could write the old bytes after one has passed.
func (t *target) restoreRecords(ctx context.Context, from store.Location, how RepairOptions) (restore.Result, error) {
	if how.Execute {
		lock, err := t.lockErasures(ctx)
		if err != nil {
			return restore.Result{}, err
		}
		defer lock.Close() // The file is empty, and the lock ends even if this fails.
	}
	job := restore.Job{Set: t.segments(), From: from, Execute: how.Execute,
		MaxLine: t.lineLimit(nil), Perm: t.opts.Mode.Perm(), Progress: t.opts.Progress, Warn: t.warn}
	return job.Run(ctx)
}

// repairDerived rebuilds the files that are derived from the records, by running an ordinary repair. If that repair
// would accept a loss or an edit, repairDerived changes nothing, and lists the damage in report.Left.
func (t *target) repairDerived(ctx context.Context, execute bool, report *RepairReport) error {
	checker := t.checker()
	checker.Locked = true
	r, err := checker.Repair(ctx, integrity.RepairOptions{})
	if err != nil {
		return err
	}
	left := slices.Concat(r.Left, r.Shifts)
	for _, a := range r.Actions {
		if givesUp(a) {
			left = append(left, fmt.Sprintf("%s: from offset %d on: %s", a.Path, a.Offset, a.Reason))
		}
	}
	if len(left) > 0 {
		report.Left = left
		return nil
	}
	if execute && len(r.Actions) > 0 {
		r, err = checker.Repair(ctx, integrity.RepairOptions{Execute: true})
		report.Left, report.Begun = r.Left, report.Begun || r.Begun
	}
	report.Actions = append(report.Actions, publicActions(r.Actions)...)
	if err != nil {
		return err
	}
	return repairSearch(ctx, t, execute, report)
}

// givesUp reports whether a accepts a loss or an edit, or forgets something.
func givesUp(a integrity.Action) bool {
	switch a.Action {
	case ActionNewline, ActionIndex, ActionMeta, ActionRemove, ActionCompress, ActionHashes, ActionErase:
		return false
	case ActionPromise:
		return a.Length > 0
	case ActionChecksum:
		return a.Cause != integrity.NoChecksum
	}
	return true
}

// String describes the action in one line, in the past tense if it is done.
func (a RepairAction) String() string {
	tense := func(planned, done string) string {
		if a.Done {
			return done
		}
		return planned
	}
	records, write := human.RecordRange(a.Offset, max(a.Records, 1)), tense("write", "wrote")
	save := fmt.Sprintf("%s from position %d: %s; %s the bytes in %s and ",
		human.Count(a.Length, "byte"), a.Position, a.Reason, tense("save", "saved"), filepath.Base(a.Saved))
	if a.Length == 0 {
		save = fmt.Sprintf("position %d: %s; %s the loss with %s and ", a.Position, a.Reason, tense("mark", "marked"), filepath.Base(a.Saved))
	}
	lost := fmt.Sprintf("; %s lost, and the next append reuses offset %d", human.Count(a.Lost, "record"), a.Offset)
	// The fields of a RepairAction are fixed, and only Reason shows these two causes. They select words, and nothing else.
	lostEnd, badStart := strings.HasPrefix(a.Reason, integrity.LostEndText), strings.HasPrefix(a.Reason, integrity.BadStartText)
	var text string
	switch a.Action {
	case ActionFill:
		text = records + ", " + save + write
		if a.Kept == a.Records {
			text += " the missing newlines; no record is lost"
		} else {
			text += " " + human.Count(a.Records-a.Kept, "blank line")
			if a.Kept > 0 {
				text += "; " + human.Count(a.Kept, "record") + " kept"
			}
		}
	case ActionSurplus:
		text = fmt.Sprintf("before record %d, %s%s them", a.Offset, save, tense("remove", "removed"))
	case ActionCut:
		text = save + tense("truncate", "truncated") + " the file"
		if a.Lost > 0 {
			text += lost
		}
	case ActionLost:
		text = a.Reason + lost
		if lostEnd {
			count := "any records in it are"
			if a.Lost > 0 {
				count = "at least " + human.Count(a.Lost, "record")
			}
			text = fmt.Sprintf("%s; %s lost, and the next append reuses offset %d", a.Reason, count, a.Offset)
		}
	case ActionNewline:
		text = fmt.Sprintf("record %d, position %d: %s the missing newline", a.Offset, a.Position, write)
	case ActionIndex:
		text = fmt.Sprintf("%s; %s the index from %s", a.Reason, tense("rebuild", "rebuilt"), human.Count(a.Records, "record"))
	case ActionChecksum:
		text = fmt.Sprintf("%s: %s: %s the current content", records, a.Reason, tense("accept", "accepted"))
	case ActionMeta:
		text = a.Reason + "; "
		if a.Saved != "" {
			text += fmt.Sprintf("%s the file to %s and ", tense("rename", "renamed"), filepath.Base(a.Saved))
		}
		text += write + " a new one"
	case ActionCompress:
		text = fmt.Sprintf("%s; %s its content again", a.Reason, tense("compress", "compressed"))
	case ActionRemove:
		text = fmt.Sprintf("%s; %s the file", a.Reason, tense("remove", "removed"))
	case ActionHashes, ActionSearch:
		text = fmt.Sprintf("%s; %s the file", a.Reason, tense("rebuild", "rebuilt"))
	case ActionRewind:
		text = fmt.Sprintf("%s; %s the checkpoint in %s and %s to the one that ends at offset %d, which leaves %s unsigned",
			a.Reason, tense("save", "saved"), filepath.Base(a.Saved), tense("return", "returned"), a.Offset, human.Count(a.Records, "record"))
	case ActionBatches:
		text = fmt.Sprintf("%s; %s the affected idempotency keys, so repeating those appends stores their records again", a.Reason, tense("forget", "forgot"))
	case ActionErase:
		text = fmt.Sprintf("%s; %s the listed bytes of %s from offset %d on", a.Reason, tense("erase", "erased"), human.Count(a.Records, "record"), a.Offset)
	case ActionErasures:
		text = fmt.Sprintf("from offset %d on: %s; %s the list", a.Offset, a.Reason, tense("correct", "corrected"))
		if a.Saved != "" {
			text = fmt.Sprintf("%s; %s it as %s and %s %s as erased; erased text is not listed again, so a repeated keyed load can bring it back",
				a.Reason, tense("save", "saved"), filepath.Base(a.Saved), tense("list", "listed"), human.Count(a.Records, "blank line"))
		}
	case ActionRestore, ActionUnconfirmed:
		text = fmt.Sprintf("%s, position %d: %s; ", records, a.Position, a.Reason)
		if a.Saved != "" {
			text += fmt.Sprintf("%s %s in %s and ", tense("save", "saved"), human.Count(a.Length, "byte"), filepath.Base(a.Saved))
		}
		switch {
		case a.Records > 0:
			text += tense("restore", "restored") + " " + human.Count(a.Records, "record")
		case a.Length == 0:
			text += tense("create", "created") + " an empty file"
		default:
			text += tense("remove", "removed") + " the bytes"
		}
	case ActionGroup:
		text = fmt.Sprintf("%s; reset the group to offset %d", a.Reason, a.Offset)
	default:
		text = fmt.Sprintf("%s; set the synced position to %d", a.Reason, a.Position)
		if badStart {
			text += fmt.Sprintf(" and the start offset to %d", a.Offset)
		} else if lostEnd {
			text += " in the last segment that does"
		}
	}
	return a.Path + ": " + text
}
