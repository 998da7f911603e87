package erase

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/query"
)

// ErrWarned is matched by the error of a [Run] that has erased nothing, because the selection may not be what was meant.
// Options.IgnoreWarnings prevents it.
var ErrWarned = errors.New("nothing was changed")

// refuseSlips rejects the selections that an empty or wrong variable turns into one of every record.
func (j *job) refuseSlips() error {
	refuseFuture := func(t time.Time) error {
		if t.After(time.Now()) {
			return fmt.Errorf("%w: %s is in the future, so it includes the newest records", ErrWarned, t.Format(time.RFC3339))
		}
		return nil
	}
	for _, r := range j.Ranges {
		if !r.Single && r.From == (query.Bound{}) && r.To == (query.Bound{}) {
			return fmt.Errorf("%w: both ends of the range are empty, so it selects every record; if you mean that, use query.AtStart and query.AtEnd", ErrWarned)
		}
		if err := refuseFuture(r.To.Time); err != nil {
			return err
		}
	}
	if j.Where == nil {
		return nil
	}
	compiled := private.Of(j.Where).Compiled()
	if compiled.SearchesEmpty() {
		return fmt.Errorf("%w: the filter searches for an empty text, which is in every string", ErrWarned)
	}
	for text, t := range compiled.Cutoffs() {
		if human.EndsInZeroAge(text) {
			return fmt.Errorf("%w: %s has an age of zero, so it includes the newest records; if you mean that, write @now", ErrWarned, text)
		}
		if err := refuseFuture(t); err != nil {
			return err
		}
	}
	return nil
}

// warn logs a notice about the search, and remembers whether it casts doubt on the selection. Records that a running
// writer has just trimmed, or has not indexed yet, do not.
func (j *job) warn(n *notice.Notice) {
	switch {
	case !n.AffectsResult, n.Code == notice.RecordsTrimmed, n.Code == notice.LinesUnindexed:
	case onlyOmits(n.Code):
		j.mayHaveMissed = true
	default:
		j.doubt = cmp.Or(j.doubt, n.Code)
	}
	if j.Logger != nil {
		notice.Log(j.Logger, n)
	}
}

// onlyOmits reports whether a warning with the given code can only mean that records were left out. The search fails
// if a record is selected because of a field, a type, a time or a level that is in doubt.
func onlyOmits(code notice.Code) bool {
	switch code {
	case notice.FieldAbsent, notice.FilterDoubtful, notice.TimeUncertain, notice.LevelUncertain, notice.LevelUnusable, notice.ValuesOmitted:
		return true
	}
	return false
}

// heedWarnings returns an error if the search of parts may have selected the wrong records, or if the erasure would
// sign a backup. If the search may only have missed some records, the job goes on, but counts as incomplete. None of this
// applies if no record is selected, because the repeat of an interrupted erasure must reach the dead letters, although
// the search may then warn that the erased fields are absent.
func (j *job) heedWarnings(parts scope) error {
	if j.IgnoreWarnings || !slices.ContainsFunc(parts, func(p *part) bool { return !p.entry.Empty() }) {
		return nil
	}
	if j.doubt != "" {
		return fmt.Errorf("%w, because the selection caused the warning %s", ErrWarned, j.doubt)
	}
	if j.SigningKey != nil {
		_, isBackup, err := mirrorfile.FindBackup(j.paths.Dir)
		if err != nil {
			return err
		}
		if isBackup {
			return fmt.Errorf("%w, because this is a backup, and a signature would fork it from its source, so that mirror could no longer update it; "+
				"if the source has the records, erase them there, and run 'jlq mirror --erasures'", ErrWarned)
		}
	}
	j.incomplete = j.incomplete || j.mayHaveMissed
	return nil
}
