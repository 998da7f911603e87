package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/store"
)

const strictLong = `An audit log also fails for every change that the key holder did not authorize. These have the
kinds trimmed, unsigned, adopted, after-close, deleted and hidden, and are also in the key
unauthorized of the "audit" object. See 'jlq help audit accept' and 'jlq help config'. verify
waits for a running writer to sign the last lines. It gives up after three seconds in which no
record is signed.

With --strict=false, these changes pass. Without --public-key, the signature is then checked
with the key that the log itself names, which finds damage but not a replaced log.

A signed erasure passes, and is listed on stderr and in the key erasures of the "audit" object.
Each has the keys time, reason, records (a list of ranges) and remaining (how many are still
readable). An audit log's notes of the kind "erased" come from its signed history, and remain
after a trim. Records that a backup or restored log still holds are notes of the kind "erasure"
instead. A line that was blanked without the key is a changed record.

A copy has the signed policy of its source. If it is to keep more, as in object storage, add
--retained-from with its first offset. That also fails if a record from there on is erased.`

// strictKinds are the kinds of problems whose reason names the records, if there are any.
var strictKinds = []string{
	audit.KindTrimmed, audit.KindUnsigned, audit.KindAdopted, audit.KindAfterClose, audit.KindDeleted, audit.KindHidden, audit.KindStale,
}

func (c *verifyCommand) addStrictFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.strict, "strict", true, "in an audit log, require --public-key and fail for unauthorized changes; --strict=false checks only for damage")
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
	// The default applies only to audit logs. A user who asks for --strict expects a signature in any log.
	askedForStrict := c.strict && cmd.Flags().Changed("strict")
	switch {
	case cmd.Flags().Changed("signed-within") && c.signedWithin == 0:
		return badUsage(cmd, "--signed-within must be greater than 0")
	case (askedForStrict || c.signedWithin > 0 || c.retainedFrom != nil) && len(c.publicKeys) == 0:
		return badUsage(cmd, "--strict, --signed-within and --retained-from need --public-key, because anyone can sign a log with another key")
	}
	return nil
}

// needsPublicKey returns the refusal to judge the audit log at loc by the key that it names itself.
func needsPublicKey(loc store.Location) error {
	command := "jlq verify " + human.ShellPath(loc.Given())
	return &usageError{
		fmt.Errorf("%s: not verified: an audit log needs --public-key, because anyone can sign a log with another key", loc.Given()),
		"run '" + command + " --public-key FILE.pub' with the key of the log's owner, or '" + command + " --strict=false' to check only for damage",
	}
}

// hasAcceptable reports whether the report has a change that the key holder can accept.
func hasAcceptable(report audit.Report) bool {
	acceptable := func(p audit.Problem) bool { return p.Kind != audit.KindMember }
	return len(report.Unauthorized) > 0 ||
		slices.ContainsFunc(report.Partitions, func(p audit.PartitionReport) bool { return slices.ContainsFunc(p.Unauthorized, acceptable) })
}

// acceptHint says how to authorize the changes of a log.
func acceptHint(loc store.Location) string {
	if !loc.Can(store.Signing) {
		return "run the mirror again; if these changes remain and are legitimate, the key holder can run 'jlq audit accept' on the source"
	}
	return "if these changes are legitimate, the key holder can run 'jlq audit accept " + human.ShellPath(loc.Given()) + " --signing-key FILE --execute'; " +
		"if this is a mirror, do not sign it: accept them in its source, or mirror to a new destination"
}
