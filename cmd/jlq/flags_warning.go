package main

import (
	"errors"

	"github.com/spf13/cobra"
)

const failOnWarning = "fail-on-warning"

// addFailOnWarning registers the flag that settleWarnings applies.
func addFailOnWarning(cmd *cobra.Command) {
	cmd.Flags().Bool(failOnWarning, false, "exit with code 4 if a warning says that the result may be wrong or incomplete (see 'jlq help warnings')")
}

// settleWarnings reports how many warnings were left out, and applies --fail-on-warning to
// err, the result of cmd.
func (a *app) settleWarnings(cmd *cobra.Command, err error) error {
	for _, omission := range a.ui.Notices.Omitted() {
		a.report("%v", omission)
	}
	flag := cmd.Flags().Lookup(failOnWarning)
	if flag == nil || flag.Value.String() != "true" || !a.ui.Notices.Affected() {
		return err
	}
	// That nothing matched is a result too, and may be just as wrong.
	if code := exitCode(err); code != exitOK && code != exitMissing {
		return err
	}
	a.complain(err)
	return &codeError{exitInvalid, errors.New("the result may be wrong or incomplete, and --fail-on-warning is set")}
}
