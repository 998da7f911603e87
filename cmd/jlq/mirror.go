package main

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/group"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/shellword"
	"example.com/jlq/internal/ui"
	"example.com/jlq/mirror"
)

const mirrorLong = `mirror copies a partition, a plain file or a topic, with its offsets and bytes unchanged.
It creates TO if necessary. Either log can be on a cluster, as nats://HOST:PORT/NAME. A
local TO is a directory. To resume or update a copy, run the same command again.

Only durable records are copied. If the writer of FROM does not use --sync always, mirror
syncs the file itself. The checkpoints of an audit log are copied too, without a key.
Consumer groups, dead letters and stored settings are not copied.

TO must be an earlier state of FROM. mirror exits with code 4 if TO is longer, if FROM was
trimmed past the end of TO, or if the last 1,000 records that both hold differ.

With -f, mirror also copies new records and partitions until it is interrupted. It registers
a consumer group named mirror-ID with a local FROM, so that retention keeps the records that
are not copied yet. The group outlives the command. Run 'jlq group delete' to remove it.`

func (a *app) mirrorCmd() *cobra.Command {
	var opts mirror.Options
	cmd := &cobra.Command{
		Use:        "mirror FROM TO",
		SuggestFor: []string{"backup", "restore", "replicate"},
		Short:      "copy a log to another directory, or to or from a cluster",
		Long:       mirrorLong,
		Example: `  jlq mirror orders orders-backup
  jlq mirror app.jsonl app-backup`,
		Args: wantArgs(2, 2, "FROM and TO"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.mirror(cmd.Context(), args[0], args[1], opts)
		},
	}
	cmd.Flags().BoolVarP(&opts.Follow, "follow", "f", false, "keep copying new records and partitions")
	cmd.Flags().BoolVar(&opts.AllowNetwork, "allow-network", false, networkUsage)
	return cmd
}

func (a *app) mirror(ctx context.Context, from, to string, opts mirror.Options) error {
	if err := checkNewName(to); err != nil {
		return err
	}
	bar := a.ui.Progress("copying")
	opts.Logger = a.logger()
	opts.Progress = func(r mirror.Result) {
		total := int64(0) // a follower that has caught up has no end to show
		if r.Behind > 0 || !opts.Follow {
			total = r.Bytes + int64(float64(r.Bytes)/float64(r.Records)*float64(r.Behind))
		}
		bar.Set(r.Bytes, total)
	}
	r, err := mirror.Copy(ctx, from, to, &opts)
	bar.Finish()
	if err == nil || r.Records > 0 {
		a.report("%s: %s copied", to, ui.Records(r.Records))
	}
	if r.Group != "" {
		a.report("%s: group %s keeps the records that are not copied yet; to release them, run 'jlq group delete %s %[2]s'", from, r.Group, shellword.Quote(from))
	}
	if err == nil && r.Records > 0 && remote.IsURL(to) && !remote.IsURL(from) {
		// An error only loses the hint.
		had, _ := group.List(from, nil)
		if has, _ := group.List(to, nil); len(has) == 0 && slices.ContainsFunc(had, func(name string) bool { return !strings.HasPrefix(name, "mirror-") }) {
			a.hint("consumer groups are not copied; before you move a consumer, set its offsets with 'jlq group reset --create'")
		}
	}
	if errors.As(err, new(*mirror.DivergedError)) {
		return &codeError{exitInvalid, &usageError{err: err, hint: "check the order of FROM and TO; to start over, mirror to a new destination"}}
	}
	return noLog(from, err)
}
