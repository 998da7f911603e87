package integrity

import (
	"cmp"
	"fmt"
	"slices"

	"example.com/jlq/internal/base/human"
)

// Report is the plan or the result of [Log.Repair]. The fields up to Edited are documented in partition.RepairReport.
type Report struct {
	Actions      []Action
	Shifts, Left []string
	Missing      []uint64
	Begun, Done  bool
	Edited       bool

	// Renumbers is set if offsets may change, and FirstShift is then the first of them. Shifts can be non-empty
	// without it, because it also lists the lines that may be erased records.
	Renumbers  bool
	FirstShift uint64

	// Unaccepted holds the base offsets of the segments whose changed records are in Left for want of AcceptEdits.
	Unaccepted []uint64

	// NeedsCopy is set if the repair of a partition gives up records or their offsets, which a copy could restore.
	NeedsCopy bool
	// CopyHoldsMore is set by a restore whose copy has further records, which it can supply after an ordinary repair.
	CopyHoldsMore bool
	// OnlyGapsLeft is set by a restore if an earlier repair has accepted the loss of all records that it leaves.
	OnlyGapsLeft bool
}

// Action is one step of a repair. All fields but Cause are documented in partition.RepairAction.
type Action struct {
	Action, Path                string
	Offset, Records, Kept, Lost uint64
	Position, Length            int64
	Reason, Saved               string
	Done                        bool
	Cause                       Cause
}

// report describes the plans. done says whether they were applied.
func (r *repairer) report(done bool) Report {
	report := Report{Done: done, Missing: slices.Clone(r.missing)}
	change := "change"
	if done {
		change = "have changed"
	}
	for _, base := range r.missing {
		report.Left = append(report.Left, r.missingError(base).Error())
	}
	if r.journal.Needed() {
		report.Actions = append(report.Actions, r.journalAction())
	}
	mayLose := false
	for _, p := range r.plans {
		if p.refusal != "" {
			report.Unaccepted = append(report.Unaccepted, p.Base)
		}
		if left := cmp.Or(p.unrepairable, p.refusal); left != "" {
			report.Left = append(report.Left, p.path+": "+left)
		}
		if p.unrepairable != "" {
			if p.missingNext > 0 {
				report.Missing = append(report.Missing, p.missingNext)
			}
			continue
		}
		report.Actions = append(report.Actions, p.recordActions()...)
		keepsOldChecksums := p.awaitsRoot && r.audit.left != ""
		if !keepsOldChecksums {
			report.Actions = append(report.Actions, p.checksumActions()...)
		}
		if p.renumbers() {
			if !report.Renumbers {
				report.Renumbers, report.FirstShift = true, p.Base+p.renumbering.from
			}
			report.Shifts = append(report.Shifts, fmt.Sprintf("%s: %s may %s: %s", p.Records, p.shifted(), change, p.renumbering.reason))
		}
		if (len(p.changed) > 0 || p.linesEdited) && !r.audited && !r.Local.Plain {
			report.Edited = true
		}
		// Only an intact index shows that the bytes of a tail were never acknowledged.
		mayLose = mayLose || p.tail != nil && p.indexReason != ""
	}
	slices.Sort(report.Missing)
	report.Actions = slices.Concat(report.Actions, r.metaActions(), r.auditActions(), r.erasurePlan.actions)
	report.Shifts = append(report.Shifts, r.erasurePlan.doubts...)
	report.Left = append(report.Left, r.erasurePlan.left...)
	if r.audit.left != "" {
		report.Left = append(report.Left, r.audit.left)
	}
	for i := range report.Actions {
		a := &report.Actions[i]
		a.Done = done
		mayLose = mayLose || a.Lost > 0 || a.Cause == LostEnd
	}
	report.NeedsCopy = !r.Local.Plain && (mayLose || report.Edited || report.Renumbers)
	return report
}

// recordActions describes the changes to the records file and the index, in the order of execution.
func (p *plan) recordActions() (actions []Action) {
	add := func(a Action) { actions = append(actions, a) }
	if p.stalePlain != nil {
		add(Action{Action: "remove", Path: p.Records, Offset: p.Base, Length: p.stalePlain.Size, Reason: stalePlainReason(p.Pair)})
	}
	if p.resaved != nil {
		add(Action{Action: "compress", Path: p.Compressed(), Offset: p.Base, Records: p.records, Length: p.info.Size, Reason: resavedReason})
	}
	for _, d := range p.damages {
		add(Action{Action: "fill", Path: p.path, Offset: p.Base + d.first, Records: d.slots, Kept: d.kept, Lost: d.lost,
			Position: d.start, Length: d.end - d.start, Reason: d.reason, Cause: d.cause, Saved: d.saved})
	}
	for _, s := range p.splices {
		a := Action{Action: "fill", Path: p.path, Offset: p.Base + uint64(s.old.from), Records: uint64(s.old.len()), Lost: uint64(s.old.len()) - s.erased,
			Position: s.to, Reason: "an edit deleted " + human.Count(s.old.len(), "line"), Saved: s.saved}
		if s.size == 0 {
			a.Action, a.Position, a.Length = "surplus", s.start, s.end-s.start
			a.Reason = "an edit inserted " + human.Count(s.now.len(), "line") + ", for which a sealed segment has no offset"
		}
		add(a)
	}
	if p.newline {
		add(Action{Action: "newline", Path: p.Records, Offset: p.next() - 1, Position: p.end - 1})
	}
	if d := p.tail; d != nil {
		add(Action{Action: "cut", Path: p.Records, Offset: p.next(), Records: p.lostTail, Lost: p.lostTail,
			Position: p.end, Length: d.end - d.start, Reason: d.reason, Cause: d.cause, Saved: d.saved})
	} else if p.lostTail > 0 {
		add(Action{Action: "lost", Path: p.Records, Offset: p.next(), Records: p.lostTail, Lost: p.lostTail,
			Position: p.end, Reason: cmp.Or(p.endReason, p.indexReason)})
	}
	if p.indexReason != "" {
		add(Action{Action: "index", Path: p.Index, Offset: p.Base, Records: p.records, Reason: p.indexReason})
	}
	return actions
}

// checksumActions describes the content that the new checksums accept.
func (p *plan) checksumActions() (actions []Action) {
	for _, b := range p.changed {
		actions = append(actions, Action{Action: "checksum", Path: p.Checksums(), Offset: p.Base + b.First, Records: b.Next - b.First,
			Position: b.Start, Length: b.Len(), Reason: "checksum mismatch"})
	}
	if p.unchecksummed > 0 {
		actions = append(actions, Action{Action: "checksum", Path: p.Checksums(), Offset: p.Base, Records: p.records,
			Length: p.end, Reason: bytesText(p.unchecksummed) + " without a checksum", Cause: NoChecksum})
	}
	return actions
}

// auditActions describes the changes to the hashes and the checkpoint of an audit log.
func (r *repairer) auditActions() (actions []Action) {
	for _, f := range r.audit.damaged {
		actions = append(actions, Action{Action: "hashes", Path: f.Path, Offset: f.Offset, Records: f.Records,
			Reason: "hashes are damaged or missing, but the records lead to the signed root"})
	}
	if ahead := r.audit.ahead; ahead != nil {
		signed, end := r.audit.rebuild.Head.Next(), r.plans[len(r.plans)-1].next()
		actions = append(actions, Action{Action: "rewind", Path: r.checkpointPath(), Offset: signed, Records: end - signed, Lost: ahead.Next() - end,
			Saved: r.aheadPath(ahead), Reason: "the log lacks the signed " + human.RecordRange(end, ahead.Next()-end)})
	}
	return actions
}
