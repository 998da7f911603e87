package integrity

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"example.com/jlq/internal/storage/segment"
)

// Report is documented as partition.RepairReport.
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

// These texts begin the Reason of an action that corrects partition.json. A partition.RepairAction has no field for a
// cause, so its String method chooses its last words by them. Nothing else may depend on them.
const (
	BadStartText = "no segment begins at the start offset"
	LostEndText  = "the last synced segment"
)

// report describes the plans, before or after they are applied.
func (r *repairer) report(done bool) Report {
	report, change := Report{Done: done, Missing: slices.Clone(r.missing), FirstShift: math.MaxUint64}, "change"
	if done {
		change = "have changed"
	}
	add := func(a Action) {
		a.Done = done
		report.Actions = append(report.Actions, a)
	}
	for _, base := range r.missing {
		report.Left = append(report.Left, r.missingError(base).Error())
	}
	if r.journal.Needed() {
		add(r.journalAction())
	}
	for _, p := range r.plans {
		if p.unrepairable != "" {
			report.Left = append(report.Left, p.path+": "+p.unrepairable)
			if p.missingNext > 0 {
				report.Missing = append(report.Missing, p.missingNext)
			}
			continue
		}
		p.actions(add)
		if !p.awaitsRoot || r.audit.left == "" {
			for _, b := range p.changed {
				add(Action{Action: "checksum", Path: p.Checksums(), Offset: p.Base + b.First, Records: b.Next - b.First,
					Position: b.Start, Length: b.Len(), Reason: "checksum mismatch"})
			}
			if p.unchecksummed > 0 {
				add(Action{Action: "checksum", Path: p.Checksums(), Offset: p.Base, Records: p.records,
					Length: p.end, Reason: bytesText(p.unchecksummed) + " without a checksum", Cause: NoChecksum})
			}
		}
		if p.renumber != "" {
			report.Renumbers = true
			report.FirstShift = min(report.FirstShift, p.Base+p.renumberFrom)
			report.Shifts = append(report.Shifts, fmt.Sprintf("%s: %s may %s: %s", p.Records, p.shifted(), change, p.renumber))
		}
		edited := len(p.changed) > 0 || p.linesEdited
		report.Edited = report.Edited || edited && !r.audited && !r.Local.Plain
	}
	slices.Sort(report.Missing)
	if r.badMeta != nil {
		add(Action{Action: "meta", Path: r.metaPath(), Saved: r.badMetaPath, Reason: r.badMeta.Error()})
	} else if r.replacesMeta() {
		add(Action{Action: "meta", Path: r.metaPath(), Reason: "the file is missing"})
	} else if r.meta != nil {
		if _, fix := r.newMeta(); fix.Reason != "" {
			if last := r.plans[len(r.plans)-1]; r.endLost && r.meta.Synced.Base >= last.Base+last.records {
				// The records between the last segment and the durable watermark are lost. The count is a
				// lower bound, and omits the records that the last segment's plan reports.
				synced, end := r.meta.Synced, last.Base+last.records
				lost := synced.Base - min(synced.Base, end+last.lostTail)
				if synced.Position > 0 {
					lost++
				}
				add(Action{Action: "lost", Path: r.Pair(synced.Base).Records, Offset: end, Records: lost, Lost: lost, Position: last.end, Cause: LostEnd,
					Reason: fmt.Sprintf("%s, %d, does not exist: it was deleted, or the log was copied before it was created", LostEndText, synced.Base)})
			}
			add(fix)
		}
	}
	for _, f := range r.audit.damaged {
		add(Action{Action: "hashes", Path: f.Path, Offset: f.Offset, Records: f.Records, Reason: "hashes are damaged or missing, but the records lead to the signed root"})
	}
	if ahead := r.audit.ahead; ahead != nil {
		last, to := r.plans[len(r.plans)-1], r.audit.rebuild.Head
		end := last.Base + last.records
		add(Action{Action: "rewind", Path: r.checkpointPath(), Offset: to.Next(), Records: end - to.Next(), Lost: ahead.Next() - end, Saved: r.aheadPath(ahead),
			Reason: "the log lacks the signed " + RecordRange(end, ahead.Next()-end)})
	}
	for _, a := range r.erasurePlan.actions {
		add(a)
	}
	report.Shifts = append(report.Shifts, r.erasurePlan.doubts...)
	report.Left = append(report.Left, r.erasurePlan.left...)
	if r.audit.left != "" {
		report.Left = append(report.Left, r.audit.left)
	}
	return report
}

func (p *plan) actions(add func(Action)) {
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
			Position: s.to, Reason: "an edit deleted " + segment.Plural(uint64(s.old.len()), "line"), Saved: s.saved}
		if s.size == 0 {
			a.Action, a.Position, a.Length = "surplus", s.start, s.end-s.start
			a.Reason = "an edit inserted " + segment.Plural(uint64(s.now.len()), "line") + ", for which a sealed segment has no offset"
		}
		add(a)
	}
	if p.newline {
		add(Action{Action: "newline", Path: p.Records, Offset: p.Base + p.records - 1, Position: p.end - 1})
	}
	end := Action{Path: p.Records, Offset: p.Base + p.records, Records: p.lostTail, Lost: p.lostTail, Position: p.end}
	if d := p.tail; d != nil {
		end.Action, end.Length, end.Reason, end.Cause, end.Saved = "cut", d.end-d.start, d.reason, d.cause, d.saved
		add(end)
	} else if p.lostTail > 0 {
		end.Action, end.Reason = "lost", cmp.Or(p.endReason, p.indexReason)
		add(end)
	}
	if p.indexReason != "" {
		add(Action{Action: "index", Path: p.Index, Offset: p.Base, Records: p.records, Reason: p.indexReason})
	}
}
