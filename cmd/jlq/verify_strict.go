package main

import (
	"errors"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/store"
)

const strictLong = `--strict also fails for every change that the key holder did not authorize. These have the kinds
trimmed, unsigned, adopted, after-close, deleted and hidden. It waits up to three seconds for a
running writer to sign the last lines. Without --strict, they are listed on stderr, and in the
key unauthorized of the "audit" object. See 'jlq help audit accept' and 'jlq help config'.

A signed erasure passes, also with --strict, and is listed on stderr and in the key erasures of
the "audit" object. Each has the keys time, reason, records (a list of ranges) and remaining
(how many are still readable). An audit log's notes of the kind "erased" come from its signed
history, and remain after a trim. Records that a backup or restored log still holds are notes
of the kind "erasure" instead. A line that was blanked without the key is a changed record.

A copy has the signed policy of its source. If it is to keep more, as in object storage, add
--retained-from with its first offset. That also fails if a record from there on is erased.`

// strictKinds are the kinds of problems whose reason names the records, if there are any.
var strictKinds = []string{
	audit.KindTrimmed, audit.KindUnsigned, audit.KindAdopted, audit.KindAfterClose, audit.KindDeleted, audit.KindHidden, audit.KindStale,
}

func (c *verifyCommand) addStrictFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.strict, "strict", false, "fail for any change that the key holder did not authorize; needs --public-key")
	c.addLimitFlags(cmd)
}

// addLimitFlags adds the flags that limit the age of the signature and the start of the log.
func (c *verifyCommand) addLimitFlags(cmd *cobra.Command) {
	cmd.Flags().Var(parsed("DURATION", func(text string) (err error) {
		c.signedWithin, err = human.ParseAge(text)
		return err
	}), "signed-within", "fail if the latest signature is older than `DURATION`; needs --public-key")
	cmd.Flags().Var(parsed("OFFSET", func(text string) error {
		offset, err := strconv.ParseUint(text, 10, 63)
		if err != nil {
			return errors.New("want an offset, such as 0")
		}
		c.retainedFrom = &offset
		return nil
	}), "retained-from", "fail if a partition lacks a record from `OFFSET` on, whatever was signed; needs --public-key")
}

func (c *verifyCommand) checkStrictFlags(cmd *cobra.Command) error {
	switch {
	case cmd.Flags().Changed("signed-within") && c.signedWithin == 0:
		return badUsage(cmd, "--signed-within must be greater than 0")
	case (c.strict || c.signedWithin > 0 || c.retainedFrom != nil) && len(c.publicKeys) == 0:
		return badUsage(cmd, "--strict, --signed-within and --retained-from need --public-key, because anyone can sign a log with another key")
	}
	return nil
}

// reportUnauthorized lists the unauthorized changes, unless --strict has made them problems.
func (c *verifyCommand) reportUnauthorized(loc store.Location, report audit.Report) {
	var changes []audit.Problem
	for _, p := range report.Partitions {
		changes = append(changes, p.Unauthorized...)
	}
	changes = append(changes, report.Unauthorized...)
	if !c.strict && len(changes) > 0 {
		for _, change := range changes {
			c.report("%s: not authorized: %s", change.Path, change.Reason)
		}
		c.hint("add --strict to fail for changes that the key holder did not authorize")
	}
	if c.strict && loc.Can(store.Signing) && slices.ContainsFunc(changes, func(p audit.Problem) bool { return p.Kind != audit.KindMember }) {
		c.hint(acceptHint(loc))
	}
}

// acceptHint says how to authorize the changes of a local log.
func acceptHint(loc store.Location) string {
	return "if these changes are legitimate, the key holder can run 'jlq audit accept " + human.ShellPath(loc.Given()) + "'; " +
		"if this is a mirror, do not sign it: accept them in its source, or mirror to a new destination"
}
