package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/notice"
)

const failOnWarning = "fail-on-warning"

// addFailOnWarning registers the flag that settleWarnings applies.
func addFailOnWarning(cmd *cobra.Command) {
	cmd.Flags().Bool(failOnWarning, false, "also exit with code 4 if a hint says that the result may be wrong or incomplete (see 'jlq help warnings')")
}

// stopsBeforeChange is the annotation of a --fail-on-warning that the command applies itself, with stopIfWarned.
const stopsBeforeChange = "stops-before-change"

// addStopIfWarned registers --fail-on-warning for a command that cannot be undone. It is on by default.
func addStopIfWarned(cmd *cobra.Command, given *bool) {
	cmd.Flags().BoolVar(given, failOnWarning, true, "if a warning says that too much may be deleted, change nothing and exit with code 4; =false proceeds anyway")
	cmd.Flags().Lookup(failOnWarning).Annotations = map[string][]string{stopsBeforeChange: nil}
}

// errWarned ends a command that a warning has stopped before any change.
var errWarned = &codeError{exitInvalid, errors.New("nothing was changed, because of the warning; to proceed despite it, add --fail-on-warning=false")}

// stopIfWarned applies --fail-on-warning between a dry run and a change. Any message up to then is a warning, such as
// one about an argument. Of the notices of a search, only damage counts, because it can make offsets name other records.
// A doubtful time only keeps more records.
func (a *app) stopIfWarned() error {
	if a.reported.Load() || a.ui.Notices.Damaged() {
		return errWarned
	}
	return nil
}

// failAtGap turns err, the result of a read, into a failure if a notice has reported a gap.
func (a *app) failAtGap(err error) error {
	gap := a.ui.Notices.Gaps.Cause()
	// That nothing matched is a result too. A query that has met a gap or a bad record itself ends without a message.
	code := exitCode(err)
	concluded := code == exitOK || code == exitMissing || code == exitInvalid && quiet(err)
	if gap == nil || !a.failsAtGaps || !concluded {
		return err
	}
	a.complain(err)
	code = exitInvalid
	if notice.IsInaccessible(gap) {
		code = exitUsage
	}
	return &codeError{code, withRemedies(fmt.Errorf("the result is incomplete or wrong (%s)", gap.Code), "", skipRemedy("accept such a result"))}
}

// settleWarnings reports how many warnings were left out. It then applies the gaps and --fail-on-warning to err, the
// result of cmd.
func (a *app) settleWarnings(cmd *cobra.Command, err error) error {
	for _, omission := range a.ui.Notices.Omitted() {
		a.report("%v", omission)
	}
	err = a.failAtGap(err)
	flag := cmd.Flags().Lookup(failOnWarning)
	if flag == nil || flag.Value.String() != "true" || !a.ui.Notices.Affected() {
		return err
	}
	if _, ok := flag.Annotations[stopsBeforeChange]; ok { // Exit code 4 would say that nothing was changed.
		return err
	}
	// That nothing matched is a result too, and may be just as wrong.
	if code := exitCode(err); code != exitOK && code != exitMissing {
		return err
	}
	a.complain(err)
	return &codeError{exitInvalid, errors.New("the result may be wrong or incomplete, and --fail-on-warning is set")}
}
