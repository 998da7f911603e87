package main

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/monitor"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

const monitorLong = `monitor is for cron. It verifies a partition or topic as 'jlq verify' does, and
compares it with every checkpoint in the FILE of --checkpoint. If the log passes, monitor adds
the checkpoint that it has verified to FILE, unless FILE ends with it. It needs no secret key
and no write access to the log. Run it as a user other than the writer.

monitor prints nothing while all is well. It prints each signed erasure and each note once, and
an erasure again if a restore brings its records back. The run that creates FILE says so.
After a kill or a failed write to stdout, the next run may repeat a report, but loses none.

If monitor finds only work in progress, such as an unfinished append, roll, upload or erasure,
it repeats the verification for up to ten seconds, and then reports what remains. In a mirror's
copy, that includes records and new partitions whose checkpoint has not arrived. A mirror that
is far behind can need longer, so monitor such a copy after 'jlq mirror' has ended.

If the log fails, monitor prints every problem and its remedy, at every run. It saves nothing,
so it also repeats new erasures and notes until the log passes. The exit codes are those of
verify: 4 for a problem, and 2 for an error such as a missing log.

FILE has the format of 'jlq audit checkpoint', and FILE.seen lists what has been reported. If
FILE is missing but FILE.seen exists, monitor fails with code 2, because a rollback would go
unnoticed. Restore FILE, or remove FILE.seen to trust the log as it is now.

monitor replaces FILE by a longer copy, so that no crash leaves part of a checkpoint. It needs
write access to the directory, so give a container that directory and not FILE alone. If FILE
has the attribute of 'chattr +a', monitor appends to it instead, which a crash or a full disk
can cut short. Runs take turns through FILE.lock. A run that has waited for a minute exits with
code 6.

With --json, each event has the keys of a problem of 'jlq verify --json'. A problem also has
remedy, and every other event has "note":true. A signed erasure has the kind "erased", or
"erasure" if some of its records are readable, and an "erasure" object with the keys time,
reason, records and remaining. The kind "created" is for a new FILE, "seen" for a damaged
FILE.seen, and "omitted" counts problems that are not shown.`

// monitorCommand has the flags of verify, because it verifies with the same code.
type monitorCommand struct{ verifyCommand }

func (a *app) auditMonitorCmd() *cobra.Command {
	c := &monitorCommand{verifyCommand{app: a}}
	cmd := &cobra.Command{
		Use:   "monitor LOG",
		Short: "verify from cron, save the checkpoint and print what is new",
		Long:  monitorLong,
		Example: `  jlq audit monitor ledger --public-key shop.key.pub \
    --checkpoint saved.checkpoint --signed-within 1h
  jlq audit monitor ledger --public-key shop.key.pub \
    --checkpoint saved.checkpoint --json >> events.jsonl`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case args[0] == stdinArg:
				return badUsage(cmd, "LOG must be a partition or topic, not stdin (-)")
			case len(c.publicKeys) == 0:
				return badUsage(cmd, "--public-key is required, because anyone can sign a log with another key")
			case len(c.checkpoints) != 1 || c.checkpoints[0] == stdinArg || c.checkpoints[0] == "":
				return badUsage(cmd, "--checkpoint must name one file, to which each run adds the checkpoint that it has verified")
			}
			if err := cmp.Or(c.refuseSmall(a, cmd), c.checkStrictFlags(cmd), c.refuseOutput(c.checkpoints[0])); err != nil {
				return err
			}
			return c.check(cmd.Context(), store.Resolve(nil, args[0]))
		},
	}
	c.readFlags.add(cmd)
	c.addLimitFlags(cmd)
	cmd.Flags().BoolVar(&c.json, "json", false, "print one JSON object per line")
	cmd.Flags().StringArrayVar(&c.publicKeys, "public-key", nil, "require an audit log signed by the key in `FILE` (required; repeatable)")
	cmd.Flags().StringArrayVar(&c.checkpoints, "checkpoint", nil, "compare the log with the checkpoints in `FILE`, and add the new one (required)")
	return cmd
}

// check runs the monitor once.
func (c *monitorCommand) check(ctx context.Context, loc store.Location) error {
	keys, err := loadPublicKeys(c.publicKeys)
	if err != nil {
		return err
	}
	err = monitor.Monitor{
		File: c.checkpoints[0],
		Verify: func(opts *audit.VerifyOptions) (audit.Report, error) {
			opts.PublicKeys = keys
			return c.verifyAudit(ctx, loc, opts)
		},
		Deliver: func(events []monitor.Event) error { return c.showEvents(loc, events) },
	}.Run(ctx)
	if errors.Is(err, monitor.ErrFailed) {
		c.report("%s: verification failed", loc.Given())
		return silent(exitInvalid)
	}
	return err
}

// showEvents writes events and their remedies to stdout. Unlike a write to stderr, that fails if they do not arrive.
func (c *monitorCommand) showEvents(loc store.Location, events []monitor.Event) error {
	var remedies []string
	for _, e := range events {
		var remedy string
		if !e.Note {
			remedy = remedyOf(loc, e)
			if !slices.Contains(remedies, remedy) {
				remedies = append(remedies, remedy)
			}
		}
		if e.Erasure != nil {
			e.Reason = erasureText(*e.Erasure)
			if e.Erasure.Remaining > 0 && loc.Can(store.Segments) { // Records in object storage cannot be erased.
				e.Reason += "; to finish the erasure, repeat the 'jlq erase' command, or run 'jlq mirror --erasures' if this is a mirror's copy"
			}
		}
		var err error
		switch {
		case c.json:
			err = c.out.WriteJSON(struct {
				audit.Problem
				Erasure *audit.Erasure `json:"erasure,omitempty"`
				Remedy  string         `json:"remedy,omitempty"`
			}{e.Problem, e.Erasure, remedy})
		case e.Erasure != nil, e.Kind == monitor.KindCreated, e.Kind == monitor.KindSeen, e.Kind == monitor.KindOmitted: // These have no position.
			err = c.out.WriteText(e.Path + ": " + e.Reason)
		default:
			err = c.show(e.Problem)
		}
		if err != nil {
			return err
		}
	}
	if !c.json {
		for _, remedy := range remedies { // One cause can have a thousand problems, so each remedy is printed once.
			if err := c.out.WriteText("remedy: " + remedy); err != nil {
				return err
			}
		}
	}
	return c.out.Sync()
}

// otherLogRemedy is for a log that is not the one that the key and the checkpoints describe.
const otherLogRemedy = "check that the path, the public key and the checkpoint file belong to the same log; " +
	"if they do, stop the writers, keep a copy of the log as evidence, and restore it from a backup that passes this check"

// remedyOf says what to do about a problem of the log at loc.
func remedyOf(loc store.Location, e monitor.Event) string {
	// A restore would bring back the records that the key holder wants erased.
	if e.Unfinished && (e.Kind == partition.KindErasure || e.Kind == audit.KindChanged) {
		return "finish the erasure: if it is still running, wait for it; otherwise repeat the 'jlq erase' command, or run 'jlq repair --execute " + human.ShellPath(e.Partition.Path) + "'"
	}
	switch e.Kind {
	case audit.KindStale:
		return "check the clocks, and that the writer and any mirror are running; to have an idle log signed, see --sign-interval in 'jlq help config'"
	case audit.KindTrimmed, audit.KindUnsigned, audit.KindAdopted, audit.KindAfterClose, audit.KindDeleted, audit.KindHidden:
		return acceptHint(loc)
	case audit.KindSignature:
		return "if the log's owner has rotated the key, get the new public key from them, and give it to --public-key; otherwise " + otherLogRemedy
	case audit.KindOrigin, audit.KindRollback, audit.KindFork, audit.KindMember:
		return otherLogRemedy
	case audit.KindCold:
		return "restore the objects from cold storage, or monitor a copy that can be read"
	}
	if p := e.Partition; p != nil && lacksSignedRecords(*p) {
		return restoreHint(*p) + textIf(p.EndsEarly, "; "+rewindHint)
	}
	return "keep a copy of the log as evidence; then follow the advice in the problem, or else restore the log from a backup"
}
