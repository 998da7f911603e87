package audit

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// maxErasedRanges is how many ranges of one erasure get a note each. A limit for the whole log would let old erasures
// hide a new one.
const maxErasedRanges = 100

// Erasure is a signed event that allows blank lines to replace records. The log keeps the hash of each of those records,
// so anyone who can read the log can confirm a guess of one.
type Erasure struct {
	Time    time.Time `json:"time"` // when it was signed, by the writer's clock
	Reason  string    `json:"reason,omitempty"`
	Records []Range   `json:"records"` // ascending; they may have been trimmed since
	// Remaining counts the verified ones among those records that are not blank, as in a mirror that has not applied the
	// erasure.
	Remaining uint64 `json:"remaining"`
}

// loadErasures reads the unsigned list of erasures, which readers use. It treats an invalid list as empty, because the
// ordinary checks report it.
func (v *verifier) loadErasures() (*erasure.List, error) {
	if !v.loc.Can(store.Segments) {
		return nil, nil
	}
	list, err := erasure.Load(v.loc)
	if errors.As(err, new(*segment.CorruptError)) {
		return nil, nil
	}
	return list, err
}

// erasedMeanwhile reports whether an erasure began or ended after v.listed was read.
func (v *verifier) erasedMeanwhile() (bool, error) {
	now, err := v.loadErasures()
	return len(now.Entries()) != len(v.listed.Entries()) || (now.Pending() == nil) != (v.listed.Pending() == nil), err
}

// reportErasures lists the signed erasures, and compares the unsigned list with them.
func (v *verifier) reportErasures(scan *scanner) {
	blank := scan.blank
	// A record that was erased before the log became an audit log was signed as a blank line, and has no event.
	v.Totals.Erased = erasure.Count(v.erased.Lacking(v.listed.Within(v.Trimmed.To, max(v.Trimmed.To, v.PreInit.To)).Records))
	for _, run := range blank {
		v.Totals.Erased += run.To() - run.From
	}
	var held [][]erasure.Range // for each erasure, its records that are not blank
	for _, e := range v.erasures {
		found := Erasure{Time: e.Time, Reason: e.Reason}
		var all erasure.Entry
		for _, run := range e.Erased {
			found.Records = append(found.Records, Range{run.From, run.To()})
			all.Records = append(all.Records, erasure.Range{From: run.From, To: run.To()})
		}
		remaining := blank.Lacking(all.Within(v.Verified.From, v.Verified.To).Records)
		found.Remaining, held = erasure.Count(remaining), append(held, remaining)
		v.Erasures = append(v.Erasures, found)
	}
	if from := v.opts.RetainedFrom; from != nil {
		if lost := blank.From(*from); len(lost) > 0 {
			first := Range{max(*from, lost[0].From), lost[0].To()}
			v.fail(KindMissing, first, "erased with a signature, but the log must retain the records from offset %d on", *from)
		}
	}

	// Readers, mirrors and repairs apply the list, so an unsigned entry could hide a record that is intact. Only those
	// that were finished before the log became an audit log need no signature.
	unsigned := v.erased.Unauthorized(v.listed.Pending().Within(v.Trimmed.To, math.MaxUint64))
	if len(unsigned) == 0 {
		unsigned = v.erased.Unauthorized(v.listed.Within(max(v.Trimmed.To, v.PreInit.To), math.MaxUint64))
	}
	if len(unsigned) > 0 {
		first := Range(unsigned[0])
		reason := "the erasure of " + human.RecordRange(first.From, first.Len()) + " is listed, but not signed"
		if v.intact { // otherwise a repair would overwrite evidence
			reason += "; run 'jlq repair " + human.ShellPath(v.dir) + "' to preview removing it from the list" + behindAdvice
		}
		v.Problems = append(v.Problems, Problem{Kind: KindAuditFile, Path: v.loc.Join(filename.Erasures).Path(), Offset: first.From, Records: first.Len(), Reason: reason})
	}
	for i, e := range v.Erasures {
		v.noteErasure(e, held[i], scan.located)
	}
}

// noteErasure adds the notes about a signed erasure, of which the log still holds the records in held. Once it holds none,
// the offsets and reasons of the notes depend on e alone, so that an auditor can recognize them in a later run, even
// after a trim. located supplies the file and bytes of some ranges.
func (v *verifier) noteErasure(e Erasure, held []erasure.Range, located []Problem) {
	gone := erasure.Entry{Time: e.Time, Reason: e.Reason}
	for _, r := range e.Records {
		gone.Records = append(gone.Records, erasure.Range(r))
	}
	signed := "with a signature " + gone.When()
	gone = erasure.NewList(erasure.Entry{Records: held}).Unlisted(gone)
	v.noteRanges(partition.KindErased, gone.Records, "erased "+signed, located)
	v.noteRanges(partition.KindErasure, held, "still readable here, despite an erasure "+signed, nil)
}

// noteRanges adds a note for each of the first ranges, and one for the rest.
func (v *verifier) noteRanges(kind string, ranges []erasure.Range, reason string, located []Problem) {
	shown := min(len(ranges), maxErasedRanges)
	for _, r := range ranges[:shown] {
		note := Problem{Kind: kind, Path: v.dir, Offset: r.From, Records: r.To - r.From, Note: true}
		if i := slices.IndexFunc(located, func(p Problem) bool { return p.Offset == note.Offset && p.Records == note.Records }); i >= 0 {
			note.Path, note.Position, note.Length = located[i].Path, located[i].Position, located[i].Length
		}
		note.Reason = human.RecordRange(note.Offset, note.Records) + ": " + reason
		v.Problems = append(v.Problems, note)
	}
	if rest := ranges[shown:]; len(rest) > 0 {
		note := Problem{Kind: kind, Path: v.dir, Offset: rest[0].From, Records: erasure.Count(rest), Note: true}
		note.Reason = fmt.Sprintf("%s from offset %d on: %s", human.Count(note.Records, "more record"), note.Offset, reason)
		v.Problems = append(v.Problems, note)
	}
}
