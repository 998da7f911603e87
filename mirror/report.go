package mirror

import (
	"fmt"

	"example.com/jlq/internal/base/human"
)

// maxFindings is the number of findings that a report keeps for each verdict.
const maxFindings = 1000

// Verdict is the outcome of [Check]. A higher one is worse.
type Verdict int

// Values of [Verdict].
const (
	Identical Verdict = iota + 1 // the destination holds all that the source had when the check began
	Behind                       // the destination is an earlier state of the source, or still holds what the source has erased
	Different                    // the logs differ in another way, or one of them is damaged
)

// Report is the result of [Check].
type Report struct {
	Verdict  Verdict   // the worst of the findings, or Identical; 0 if the check failed
	Compared uint64    // records that were read from both logs
	Findings []Finding // in the order of partitions; at most 1,000 for each verdict
	// Omitted is the number of findings that were left out of Findings because of its limit.
	Omitted int
}

// Finding is a difference, damage, or a range that could not be compared. A range that is not compared because the
// source has trimmed or deleted it has the verdict [Identical], unless that keeps the copy from being continued.
type Finding struct {
	Verdict         Verdict
	Path            string // the log, partition or file
	Offset, Records uint64 // the affected range; Records is 0 if there is none or it is unknown
	Reason          string
}

// String returns the finding as one line.
func (f Finding) String() string {
	if f.Records == 0 {
		return f.Path + ": " + f.Reason
	}
	return fmt.Sprintf("%s: %s: %s", f.Path, human.RecordRange(f.Offset, f.Records), f.Reason)
}

// findings collects a report.
type findings struct {
	Report
	kept []*Finding // the findings for the report
	// recent holds the latest findings, kept or not, which the next one may extend. It has several,
	// because damage in both logs can alternate with differences.
	recent [4]*Finding
	counts [Different + 1]int // number of findings for each verdict
}

// add records a finding, or extends a recent one that it continues.
func (r *findings) add(f Finding) {
	r.Verdict = max(r.Verdict, f.Verdict)
	for i, old := range r.recent {
		if old != nil && old.Path == f.Path && old.Reason == f.Reason && old.Offset+old.Records == f.Offset {
			old.Records += f.Records
			copy(r.recent[1:i+1], r.recent[:i])
			r.recent[0] = old
			return
		}
	}
	copy(r.recent[1:], r.recent[:])
	r.recent[0] = &f
	r.counts[f.Verdict]++
	if r.counts[f.Verdict] > maxFindings {
		r.Omitted++
	} else {
		r.kept = append(r.kept, &f)
	}
}

// addRange records a finding about the records [first, next), unless there are none.
func (r *findings) addRange(v Verdict, path string, first, next uint64, reason string) {
	if first < next {
		r.add(Finding{v, path, first, next - first, reason})
	}
}

// merge adds the findings of another check.
func (r *findings) merge(other Report) {
	for _, f := range other.Findings {
		r.add(f)
	}
	r.Verdict, r.Omitted = max(r.Verdict, other.Verdict), r.Omitted+other.Omitted
}

// report returns the result of a check that ended with err.
func (r *findings) report(err error) (Report, error) {
	for _, f := range r.kept {
		r.Findings = append(r.Findings, *f)
	}
	r.Verdict = max(r.Verdict, Identical)
	if err != nil {
		r.Verdict = 0
	}
	return r.Report, err
}
