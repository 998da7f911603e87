package integrity

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"sort"
	"strings"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
)

// This file makes the list of erasures and the records agree in a repair. The planner never takes a listed line for
// damage, so a preview is the same as if the list had been applied. The order of the steps is:
//
//	interrupted step                     what the next repair finds
//	copy a damaged list                  the same list
//	store the corrected list             the old or the new list; the classifier accepts both offsets of a moved line
//	repair the segments                  records to erase again, which are now a pending entry
//	apply the pending entries            the same
//	store them as finished               the same
//
// The list is corrected first, because otherwise a later repair could erase a record that has moved to a listed offset.

// eraseAgain is the advice for erased data that a repair cannot locate. The old offsets may now name other records.
const eraseAgain = "remove any data that is back with 'jlq erase --where' or 'jlq erase --text'"

// segmentErasures says how the lines of one segment compare with the list of erasures.
type segmentErasures struct {
	intact  []movedRun // the lines that are erased or masked as listed
	differs bool       // a listed line is not intact
	moved   bool       // an intact line is not at its listed offset
	stray   bool       // a blank line is not listed

	// These hold, in Records, the offsets at which the list would change a line of the repaired segment.
	identified erasure.Entry // the line is the record that was erased
	unknown    erasure.Entry // it may be another record
	unfit      erasure.Entry // its masks would make it invalid
	unsigned   erasure.Entry // the key holder of the audit log has not signed its erasure

	provisional erasure.Entry // the part of identified that holds only if no line has come from another segment

	damaged bool // an invalid line at a listed offset remains after this repair, which neither erases nor replaces it
}

// movedRun is n consecutive lines. The list of erasures has the first at the offset from, and the repair gives it the
// offset to.
type movedRun struct{ from, to, n uint64 }

// erasurePlan is the repair of the list and of the listed records.
type erasurePlan struct {
	locked  bool          // the repair holds the lock that excludes erasures
	list    *erasure.List // the list to store; its pending entries are to be applied
	pending *erasure.List // the pending entries of list; in an audit log, only their signed part
	actions []Action
	left    []string // the problems that the repair cannot fix
	doubts  []string // descriptions of lines that may be erased records, but are kept and unlisted; that needs Renumber

	signed      merkle.Erased // the erasures that the key holder of an audit log has signed
	historyRead bool          // the log is an audit log whose history could be read, so signed is complete
}

// lockErasures takes the lock that excludes erasures, and reads their list. A log that never had an erasure has no lock
// file, and a repair creates none. A second call, after the planning, fails if that file has appeared meanwhile.
func (r *repairer) lockErasures() error {
	if r.Local.Plain || r.erasurePlan.locked {
		return nil
	}
	path := r.erasuresPath() + filename.LockExt
	err := r.locks.Take(r.FS, path)
	r.erasurePlan.locked = err == nil
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case !r.erasures.loaded:
		return r.loadErasures()
	case r.erasurePlan.locked:
		return &vfs.LockedError{Path: path}
	}
	return nil
}

// takeErased notes how the line that was counted last compares with the list of erasures.
func (p *planner) takeErased() {
	s, origin := &p.listed, p.erased.origin
	switch p.erased.state {
	case stray:
		s.stray = true
	case unerased, unfit:
		s.differs = true
	case blanked, masked:
		to := p.next() - 1
		s.moved = s.moved || to != origin
		if n := len(s.intact) - 1; n >= 0 && s.intact[n].from+s.intact[n].n == origin && s.intact[n].to+s.intact[n].n == to {
			s.intact[n].n++
		} else if n < 0 || s.intact[n].from+s.intact[n].n <= origin {
			s.intact = append(s.intact, movedRun{origin, to, 1})
		}
	}
}

// hasErased reports whether an erasure has changed one of the segment's records at the offsets [from, to).
func (p *planner) hasErased(from, to uint64) bool {
	runs := p.listed.intact
	i := sort.Search(len(runs), func(i int) bool { return runs[i].to+runs[i].n > from })
	return p.erasures.Changes(from, to) || p.erasures.damaged != nil && i < len(runs) && runs[i].to < to
}

// located returns the erased and masked lines whose offsets after the repair are certain. It leaves out those that follow
// a damaged range whose number of records was decided only after they had been given offsets.
func (p *plan) located() []movedRun {
	i := slices.IndexFunc(p.damages, func(d damage) bool { return d.evidence == byCount })
	return slices.DeleteFunc(slices.Clone(p.listed.intact), func(run movedRun) bool { return i >= 0 && run.to >= p.Base+p.damages[i].first })
}

// planErasures decides how the list changes, and which records are erased again.
func (r *repairer) planErasures() error {
	if err := r.lockErasures(); err != nil {
		return err
	}
	plan := &r.erasurePlan
	if r.erasures.damaged != nil {
		r.planNewList()
		return nil
	} else if r.erasures.List == nil {
		return nil
	}
	r.doubtProvisional()
	entries := r.erasures.Entries()
	// correct passes the listed offsets [from, to) through move, and adds an action if that changes any.
	correct := func(from, to uint64, reason string, move func(uint64) (uint64, bool)) {
		a := Action{Action: "erasures", Path: r.erasuresPath(), Offset: math.MaxUint64, Reason: reason}
		for i, e := range entries {
			entries[i] = e.Moved(from, to, func(offset uint64) (uint64, bool) {
				now, ok := move(offset)
				if !ok || now != offset {
					a.Offset, a.Records = min(a.Offset, offset), a.Records+1
				}
				return now, ok
			})
		}
		if a.Records > 0 {
			plan.actions = append(plan.actions, a)
		}
	}
	unlist := func(lines erasure.Entry, reason string) {
		if listed := erasure.NewList(lines); listed != nil {
			correct(lines.Records[0].From, listed.End(), reason, func(offset uint64) (uint64, bool) { return offset, !listed.Erased(offset) })
		}
	}
	check := "; " + eraseAgain
	var again []erasure.Range
	for i, p := range r.plans {
		end := uint64(math.MaxUint64)
		if i+1 < len(r.plans) {
			end = r.plans[i+1].Base
		}
		switch {
		case p.unrepairable != "" || !r.erasures.Changes(p.Base, end):
		case p.movesErasures():
			runs := p.located()
			correct(p.Base, min(end, max(p.next(), p.Base+p.wasIndexed)), "an edit has moved or removed erased records", func(offset uint64) (uint64, bool) {
				i := sort.Search(len(runs), func(i int) bool { return runs[i].from+runs[i].n > offset })
				if i == len(runs) || runs[i].from > offset {
					return 0, false
				}
				return runs[i].to + offset - runs[i].from, true
			})
			if p.listed.differs {
				r.Warn(p.path + ": some lines may hold erased records again, but their offsets are in doubt" + check)
			}
		default:
			if plan.historyRead {
				unlist(p.listed.unsigned, "records are listed as erased, but the key holder did not sign that")
			}
			unlist(p.listed.unfit, "records were edited after text was erased in them"+check)
			unlist(p.listed.unknown, "the lines at listed offsets may be other records, so they are kept"+check)
			again = append(again, p.listed.identified.Records...)
			if !p.listed.unknown.Empty() {
				plan.doubts = append(plan.doubts, fmt.Sprintf("%s: %s; %s, or keep the lines with --renumber, and then %s",
					p.path, unknownText+rangesText(p.listed.unknown.Records), segment.RestoreAdvice(r.Local.Path), eraseAgain))
			}
		}
		if p.listed.damaged && p.unrepairable == "" {
			plan.left = append(plan.left, p.path+": an invalid line was in the place of an erased record; run 'jlq repair' again after this repair")
		}
	}
	list := erasure.NewList(entries...)
	if end := r.knownEnd(); list.End() > end {
		// New records will reuse these offsets, so the list cannot keep them for a later restore.
		dropped := list.Within(end, list.End())
		plan.actions = append(plan.actions, Action{Action: "erasures", Path: r.erasuresPath(), Offset: end,
			Reason: pastTheEnd + "; after a restore from a copy, repeat the erasure of " + rangesText(dropped.Changed())})
		list = list.Clip(0, end)
	}

	// Records that an old copy has brought back are erased like those of an interrupted erasure. They get an extra
	// pending entry, which disappears when it is finished.
	came := erasure.NewList(erasure.Entry{Records: again})
	entries = list.Entries()
	for _, e := range list.Entries() {
		if came != nil && !e.Pending {
			e = e.Moved(again[0].From, came.End(), func(offset uint64) (uint64, bool) { return offset, came.Erased(offset) }).Within(again[0].From, came.End())
			e.Pending = true
			entries = append(entries, e)
		}
	}
	plan.list = erasure.NewList(entries...)
	entries = plan.list.Pending().Entries()
	for i := 0; r.audited && i < len(entries); i++ {
		entries[i].Masks = nil
		entries[i] = entries[i].Moved(0, r.erasures.End(), func(offset uint64) (uint64, bool) {
			_, signed := plan.signed.Leaf(offset)
			return offset, signed
		})
	}
	plan.pending = erasure.NewList(entries...)
	r.describeErasures()
	return nil
}

// unknownText precedes the listed offsets whose lines are not identified.
const unknownText = "cannot tell whether erased data has come back, or other records have moved to the place of "

// rangesText names the records of the first runs, and counts the others.
func rangesText(runs []erasure.Range) string {
	const shown = 20
	var names []string
	for i, run := range runs {
		if i == shown {
			names = append(names, fmt.Sprintf("and %d more", erasure.Count(runs[i:])))
			break
		}
		names = append(names, human.RecordRange(run.From, run.To-run.From))
	}
	return strings.Join(names, ", ")
}

// describeErasures adds the actions that apply the pending entries.
func (r *repairer) describeErasures() {
	plan, before := &r.erasurePlan, len(r.erasurePlan.actions)
	unfinished := r.erasures.Pending()
	for _, p := range r.plans {
		interrupted := unfinished.Changes(p.Base, p.next())
		mayHoldErased := p.listed.differs || interrupted
		rewritten := p.changesRecords() || growth(p.splices) < 0 || interrupted && len(p.splices) > 0
		if p.unrepairable == "" && mayHoldErased && rewritten {
			r.Warn(fmt.Sprintf("segment %d, or the bytes that repair saves from it, may still hold erased records; afterwards, %s", p.Base, eraseAgain))
		}
		listed := plan.pending.Within(p.Base, p.next())
		if p.unrepairable != "" || listed.Empty() {
			continue
		}
		changed, reason := listed.Changed(), "the file still holds what was erased, as after an old copy was put back"
		if interrupted {
			reason = "an erasure was interrupted"
		}
		plan.actions = append(plan.actions, Action{Action: "erase", Path: p.path, Offset: changed[0].From, Records: erasure.Count(changed), Reason: reason})
	}
	if plan.list.Pending() != nil && len(plan.actions) == before {
		// The erasure must be marked as finished, or it would block later ones. If its records are restored later,
		// they are still listed, so the next repair erases them.
		plan.actions = append(plan.actions, Action{Action: "erasures", Path: r.erasuresPath(), Reason: "an interrupted erasure has no record left that can be erased now"})
	}
}

// planNewList plans to replace a damaged list of erasures with a list of the blank lines that the segments have.
func (r *repairer) planNewList() {
	found := erasure.Entry{Time: time.Now().UTC().Truncate(time.Second), Reason: "found by repair"}
	for _, p := range r.plans {
		if p.unrepairable != "" {
			continue
		}
		for _, run := range p.located() {
			found.Records = append(found.Records, erasure.Range{From: run.to, To: run.to + run.n})
		}
	}
	found.Records = found.Changed()
	r.erasurePlan.list = erasure.NewList(found)
	r.erasurePlan.actions = []Action{{Action: "erasures", Path: r.erasuresPath(), Records: erasure.Count(found.Records),
		Saved: r.erasuresPath() + filename.BadExt, Reason: fmt.Sprintf("the list of erasures is damaged (%v)", r.erasures.damaged)}}
}

// readSignedErasures reads the erasures in the history of an audit log. Only those may be applied, because anyone who
// can write to the log can change the list.
func (r *repairer) readSignedErasures() error {
	if !r.audited || r.erasures.List == nil {
		return nil
	}
	var authority merkle.Authority
	head, err := merkle.ReadCheckpoint(r.FS, r.Local.Path)
	if err == nil {
		authority, err = merkle.AuthorityAt(r.location(), head)
	}
	if errors.Is(err, merkle.ErrMismatch) {
		return nil // The check of the audit files reports this damage.
	}
	r.erasurePlan.signed, r.erasurePlan.historyRead = authority.Erased, err == nil
	return err
}

// saveErasures stores the corrected list, if the repair needs it.
func (r *repairer) saveErasures() error {
	if len(r.erasurePlan.actions) == 0 {
		return nil
	}
	r.begun = true
	if r.erasures.damaged != nil {
		// The file is copied and not renamed, because without a list the erased lines would be taken for damage.
		data, err := vfs.ReadFile(r.FS, r.erasuresPath(), math.MaxInt32)
		if err != nil {
			return err
		}
		if err := vfs.ReplaceFile(vfs.Like(r.FS, r.erasuresPath()), r.erasuresPath()+filename.BadExt, data, r.Perm); err != nil {
			return err
		}
	}
	return r.erasurePlan.list.Save(r.location(), r.Perm)
}

// finishErasures applies the pending entries to the repaired segments.
func (r *repairer) finishErasures() error {
	plan := &r.erasurePlan
	if plan.list.Pending() == nil {
		return nil
	}
	for _, p := range r.plans {
		if p.unrepairable != "" || !plan.pending.Changes(p.Base, p.next()) {
			continue
		}
		if err := r.locks.UnlockRecords(p.Pair); err != nil {
			return err
		}
		rewrite, err := r.LockRewrite(p.Pair)
		if err != nil {
			return err
		}
		r.done, r.total = 0, p.end
		rewrite.Step, rewrite.Check = r.step, func() error { return nil } // No trim can remove the segment, because the repair holds the writer's lock.
		err = errors.Join(plan.pending.ApplyTo(rewrite), rewrite.Close())
		if _, damaged := errors.AsType[*segment.CorruptError](err); damaged {
			plan.left = append(plan.left, fmt.Sprintf("cannot erase in segment %d: %v; %s", p.Base, err, segment.RestoreAdvice(r.Local.Path)))
			plan.actions = slices.DeleteFunc(plan.actions, func(a Action) bool { return a.Action == "erase" && a.Offset >= p.Base && a.Offset < p.next() })
		} else if err != nil {
			return err
		}
	}
	return plan.list.Finished().Save(r.location(), r.Perm)
}
