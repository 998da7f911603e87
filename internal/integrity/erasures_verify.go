package integrity

import (
	"fmt"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
)

// This file reports the erasures of a partition, and their problems.

// maxErasedRanges is the number of notes, and of problems, that a verification gives about single ranges of erased
// records. One more finding of each kind counts the rest.
const maxErasedRanges = 100

// erasedReport joins and limits the findings about erased records.
type erasedReport struct {
	run   Problem        // adjacent findings that are not reported yet
	entry *erasure.Entry // the entry of the list that names those records; nil if there is none

	notes, problems erasedTally
}

// erasedTally limits either the notes or the problems about erased records.
type erasedTally struct {
	shown int     // the number of ranges that were reported
	rest  Problem // one finding that counts the records of all later ranges
}

// checkErasures reads the list of erasures, and reports if it is damaged or has an unfinished entry.
func (v *verifier) checkErasures() error {
	if err := v.loadErasures(); err != nil {
		return err
	}
	p := Problem{Kind: kindErasure, Path: v.erasuresPath()}
	if err := v.erasures.damaged; err != nil {
		p.Reason = fmt.Sprintf("the list of erasures is damaged (%v)", err)
		p.Advice.Repair = "restore the file from a copy, or " + segment.PreviewAdvice(v.Local.Path)
		v.report(p)
	}
	if pending := v.erasures.Pending(); pending != nil {
		all := pending.Within(0, pending.End())
		changed := all.Changed()
		p.Offset, p.Records = changed[0].From, erasure.Count(changed)
		p.Reason = fmt.Sprintf("an erasure of %s from offset %d on is unfinished", human.Count(p.Records, "record"), p.Offset)
		p.Advice.Repair = "unless it is still running, repeat it, or finish it with 'jlq repair --execute " + human.ShellPath(v.Local.Path) + "'"
		v.report(p)
	}
	return nil
}

// takeErased reports whether p is about an erased or masked record. If so, it counts p and holds it back, so that
// adjacent records of one erasure become one finding.
func (v *verifier) takeErased(p Problem) bool {
	r := &v.erasedReport
	tally := &r.notes
	switch {
	case p.Kind == kindErasure:
		tally = &r.problems
	case p.Kind != kindErased:
		return false
	case p.Cause == recordErased:
		v.totals.Erased++
	default:
		v.totals.Masked++
	}
	lists := func(e erasure.Entry) bool {
		e = e.Within(p.Offset, p.Offset+1)
		return len(e.Records) > 0 || len(e.Masks) > 0 && p.Cause != recordErased
	}
	switch run := &r.run; {
	case p.Cause == run.Cause && p.Path == run.Path && p.Position == run.Position+run.Length && (r.entry == nil || lists(*r.entry)):
		run.Records++
		run.Length += p.Length
	case tally.shown < maxErasedRanges:
		v.flushErased()
		v.flushGap()
		tally.shown++
		r.run, r.entry = p, nil
		entries := v.erasures.Entries()
		if i := slices.IndexFunc(entries, lists); i >= 0 {
			r.entry = &entries[i]
		}
	case tally.rest.Records == 0:
		tally.rest = Problem{Kind: p.Kind, Path: v.erasuresPath(), Offset: p.Offset, Records: 1, Note: p.Note}
	default:
		tally.rest.Records++
	}
	return true
}

// flushErased reports the adjacent findings that takeErased has joined.
func (v *verifier) flushErased() {
	p, e := v.erasedReport.run, v.erasedReport.entry
	if p.Kind == "" {
		return
	}
	v.erasedReport.run = Problem{}
	if !p.Note {
		p.Advice = v.repairAdvice()
	} else if e != nil {
		p.Reason += " " + e.When()
	}
	v.stopped = v.stopped || !v.yield(p)
}

// finishErasures reports the findings that exceeded the limit, and a list that reaches past the end of the log.
func (v *verifier) finishErasures() {
	v.flushErased()
	if p := v.erasedReport.notes.rest; p.Records > 0 {
		p.Reason = fmt.Sprintf("erasures have changed %s from offset %d on; this file lists them", human.Count(p.Records, "more record"), p.Offset)
		v.report(p)
	}
	if p := v.erasedReport.problems.rest; p.Records > 0 {
		p.Reason = fmt.Sprintf("the log differs from this list in %s from offset %d on", human.Count(p.Records, "more record"), p.Offset)
		p.Advice = v.repairAdvice()
		v.report(p)
	}
	// If the last segment is missing, that has been reported, and explains why the list reaches too far.
	if end := max(v.byLines, v.byIndex); v.erasures.first.End() > end && (v.meta == nil || v.has(v.meta.Synced.Base)) {
		v.report(Problem{Kind: kindErasure, Path: v.erasuresPath(), Offset: end, Reason: pastTheEnd, Advice: v.restoreOrRepair()})
	}
}

const pastTheEnd = "erased records are listed past the end of the log"
