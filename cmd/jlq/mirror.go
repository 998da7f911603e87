package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/mirror"
)

const mirrorLong = `mirror copies a partition, a plain file or a topic, with its offsets and bytes unchanged.
It creates TO if necessary. Either log can be on a cluster, as nats://HOST:PORT/NAME. A
local TO is a directory. To resume or update a copy, run the same command again.

Only durable records are copied. If the writer of FROM does not use --sync always, mirror
syncs the file itself. The checkpoints of an audit log are copied too, without a key.
Consumer groups, dead letters and stored settings are not copied.

mirror checks each record before it stores it. It stops with exit code 4 at a record that
fails its checksum, and if the records of an audit log do not lead to the signed root.
Restore FROM and run it again. Records that no writer signs within 3 seconds, as after a
crash, are copied unsigned, with a warning.

TO must be an earlier state of FROM. mirror exits with code 4 if TO is longer, if FROM was
trimmed past the end of TO, or if the last 1,000 records that both hold differ.

With --check, mirror changes nothing. It reads all of both logs, and prints each range that
differs, is damaged or is missing. Writers and another mirror may be running. The exit code is:

  0  identical: TO holds every record that FROM had when the check began
  1  behind: TO lacks only the latest records or changes, which mirror can copy
  4  different: records differ, TO has others or lacks earlier ones, or a log is damaged

With -f, mirror also copies new records and partitions until it is interrupted. It registers
a consumer group named mirror-ID with a local FROM, so that retention keeps the records that
are not copied yet. The group outlives the command. Run 'jlq group delete' to remove it.`

// longCheck is the size in bytes from which a check interrupts the progress bar of a copy.
const longCheck = 64 << 20

func (a *app) mirrorCmd() *cobra.Command {
	var opts mirror.Options
	var check bool
	cmd := &cobra.Command{
		Use:        "mirror FROM TO",
		SuggestFor: []string{"backup", "restore", "replicate"},
		Short:      "copy a log to another directory, or to or from a cluster",
		Long:       mirrorLong,
		Example: `  jlq mirror orders orders-backup
  jlq mirror --check orders orders-backup
  jlq mirror app.jsonl app-backup`,
		Args: wantArgs(2, 2, "FROM and TO"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case !check:
				return a.mirror(cmd.Context(), args[0], args[1], opts)
			case opts.Follow:
				return badUsage(cmd, "--check compares the logs once, so it cannot be combined with --follow")
			}
			return a.checkMirror(cmd.Context(), args[0], args[1], opts)
		},
	}
	cmd.Flags().BoolVarP(&opts.Follow, "follow", "f", false, "keep copying new records and partitions")
	cmd.Flags().BoolVar(&check, "check", false, "compare the logs completely, and change nothing")
	cmd.Flags().BoolVar(&opts.AllowNetwork, "allow-network", false, networkUsage)
	return cmd
}

func (a *app) mirror(ctx context.Context, from, to string, opts mirror.Options) error {
	if err := checkNewName(to); err != nil {
		return err
	}
	// An audit log is read twice, and each pass gets its own bar.
	var bar *ui.Progress
	var phase string
	var copied time.Time // when the last batch was stored
	show := func(label string, done, total int64) {
		if label != phase {
			bar.Finish()
			bar, phase = a.ui.Progress(label), label
		}
		bar.Set(done, total)
	}
	opts.Logger = a.logger()
	opts.Checking = func(done, total int64) {
		if copied.IsZero() || total-done > longCheck && time.Since(copied) > time.Second {
			show("checking", done, total)
		}
	}
	opts.Progress = func(r mirror.Result) {
		total := int64(0) // a follower that has caught up has no end to show
		if r.Behind > 0 || !opts.Follow {
			total = r.Bytes + int64(float64(r.Bytes)/float64(r.Records)*float64(r.Behind))
		}
		copied = time.Now()
		show("copying", r.Bytes, total)
	}
	r, err := mirror.Copy(ctx, from, to, &opts)
	bar.Finish()
	if err == nil || r.Records > 0 {
		a.report("%s: %s copied", to, ui.Records(r.Records))
	}
	if r.Group != "" {
		a.report("%s: group %s keeps the records that are not copied yet; to release them, run 'jlq group delete %s %[2]s'", from, r.Group, human.ShellQuote(from))
	}
	if err == nil && r.Records > 0 && store.Resolve(nil, to).Can(store.Replication) && !store.Resolve(nil, from).Can(store.Replication) {
		// An error only loses the hint.
		had, _ := group.List(from, nil)
		if has, _ := group.List(to, nil); len(has) == 0 && slices.ContainsFunc(had, func(name string) bool { return !strings.HasPrefix(name, "mirror-") }) {
			a.hint("consumer groups are not copied; before you move a consumer, set its offsets with 'jlq group reset --create'")
		}
	}
	if errors.As(err, new(*mirror.DivergedError)) {
		return &codeError{exitInvalid, &usageError{err: err, hint: "check the order of FROM and TO; --check lists the differences; to start over, mirror to a new destination"}}
	}
	return noLog(from, err)
}

func (a *app) checkMirror(ctx context.Context, from, to string, opts mirror.Options) error {
	bar := a.ui.Progress("checking")
	opts.Logger, opts.Checking = a.logger(), bar.Set
	r, err := mirror.Check(ctx, from, to, &opts)
	bar.Finish()
	for _, f := range r.Findings {
		if f.Verdict == mirror.Identical {
			a.report("%s", f)
		} else if err := a.out.WriteLine([]byte(ui.Visible(f.String())), "\n"); err != nil {
			return err
		}
	}
	if err := a.out.Flush(); err != nil {
		return err
	}
	if r.Omitted > 0 {
		a.report("%d more findings are not shown", r.Omitted)
	}
	switch compared := ui.Records(r.Compared) + " compared"; {
	case err != nil:
		return noLog(to, noLog(from, err))
	case r.Verdict == mirror.Identical:
		a.report("%s is identical to %s: %s", to, from, compared)
		return nil
	case r.Verdict == mirror.Behind:
		return missing("%s is behind %s, and otherwise identical: %s", to, from, compared)
	default:
		return &codeError{exitInvalid, &usageError{
			err:  fmt.Errorf("%s is different from %s, or one of them is damaged: %s", to, from, compared),
			hint: "restore a damaged file from the other log; if only TO is wrong, mirror to a new destination",
		}}
	}
}
