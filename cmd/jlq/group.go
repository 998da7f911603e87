package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
	groupfiles "example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
)

func (a *app) groupCmd() *cobra.Command {
	return a.withCommands(&cobra.Command{
		Use:   "group COMMAND LOG",
		Short: "show, reset and delete consumer groups",
		Long: `group manages the consumer groups of a log. For each partition, a group has a committed
offset: the next record that it will read. Offsets are stored in offsets.json inside a
topic or partition, and in FILE.offsets.json next to a plain file.

Retention keeps the records that a group has not consumed, so delete unused groups.`,
		Example: `  jlq group show orders
  jlq group reset orders billing @-1h`,
	}, a.groupListCmd(), a.groupShowCmd(), a.groupWatchCmd(), a.groupCommitCmd(), a.groupResetCmd(), a.groupDeleteCmd(), a.groupExportCmd())
}

func (a *app) groupDeleteCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "delete LOG GROUP",
		Short: "delete a consumer group",
		Long: `delete removes a group's offsets and prints them. Retention no longer keeps records for
the group, and a later consumer with the same name starts a new group. The group's dead
letters are kept.

If the group has an active consumer, delete changes nothing, names that process and exits
with code 6.`,
		Example: `  jlq group delete orders billing
  jlq group export orders >offsets-before.json; jlq group delete orders billing`,
		Args: wantArgs(2, 2, "a LOG and a GROUP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			path, name := args[0], args[1]
			loc := store.Resolve(nil, path)
			rows, err := a.lag(cmd.Context(), loc, name)
			if err != nil {
				return err
			}
			g, err := a.openGroup(loc, name, group.Options{})
			if err != nil {
				return err
			}
			if err := g.Unregister(cmd.Context()); err != nil {
				return notice.WithPath(path, groupError(err, loc, name))
			}
			if err := printRows(a.out, false, rows, lagTable(rows)); err != nil {
				return err
			}
			a.report("%s: deleted group %s", path, name)
			return nil
		},
	}
}

func (a *app) groupExportCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "export LOG",
		Short: "print the offsets of all groups in EQueue's format",
		Long: `export prints the offsets of all groups as one JSON object, in the format of EQueue's
offsets file. Each value is the last consumed offset of a partition, or -1 for none. That
is one less than the committed offset in 'jlq group show'. A log outside a topic uses its
own name as the topic name. 'jlq import' reads this format.`,
		Example: `  jlq group export orders >offsets.json
  jlq group export orders | jq .billing`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(_ *cobra.Command, args []string) error {
			loc := store.Resolve(nil, args[0])
			data, err := inspect.ExportOffsets(loc, a.warner())
			if err != nil {
				return groupError(err, loc)
			}
			_, err = a.out.Write(data)
			return err
		},
	}
}

func (a *app) openGroup(loc store.Location, name string, opts group.Options) (*group.Group, error) {
	opts.Logger = a.warner()
	g, err := group.Open(loc.Given(), name, &opts)
	return g, groupError(err, loc)
}

// lag returns the progress of the named group, or of all groups.
func (a *app) lag(ctx context.Context, loc store.Location, name ...string) ([]inspect.GroupLag, error) {
	rows, err := inspect.Lag(ctx, loc, a.warner(), name...)
	if i := slices.IndexFunc(rows, func(l inspect.GroupLag) bool { return errors.Is(l.Err, store.ErrUnavailable) }); i >= 0 {
		return nil, rows[i].Err // the totals would omit that partition
	}
	return rows, groupError(err, loc, name...)
}

// groupError adds a hint and an exit code to an error about the groups of a log.
// name is the group that the user asked for, if any.
func groupError(err error, loc store.Location, name ...string) error {
	path := loc.Given()
	switch {
	case err == nil:
		return nil
	case errors.Is(err, group.ErrNotRegistered) && len(name) > 0:
		unknown := &usageError{err: fmt.Errorf("%s: %w: %s", path, group.ErrNotRegistered, name[0])}
		names, _ := group.List(path, nil) // an error only loses the suggestion
		if near := human.Nearest(name[0], names); near != "" {
			unknown.hint = "did you mean " + near + "?"
		}
		return &codeError{exitMissing, unknown}
	case errors.Is(err, groupfiles.ErrDamaged):
		// The error names the files to restore or remove.
		return &usageError{err: err, hint: fmt.Sprintf("if you remove the files, recreate each group with 'jlq group reset --create %s GROUP OFFSET'", human.ShellPath(path))}
	}
	return noLog(loc, err)
}

// printRows prints rows as JSON lines, or their table if there are any.
func printRows[R any](out *ui.Output, asJSON bool, rows []R, table *ui.Table) error {
	if asJSON {
		for i := range rows {
			if err := out.WriteJSON(&rows[i]); err != nil {
				return err
			}
		}
	} else if len(rows) > 0 {
		if err := out.WriteText(table.Text("")); err != nil {
			return err
		}
	}
	return out.Flush()
}

// partitionFlag adds --partition. The default, -1, selects all partitions.
func partitionFlag(cmd *cobra.Command, partition *int) {
	cmd.Flags().IntVar(partition, "partition", -1, "select only partition `N` (default all)")
	cmd.Flags().Lookup("partition").DefValue = "0" // hides the default
}

func (a *app) groupListCmd() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "list LOG",
		Short: "list the consumer groups of a log",
		Long: `list prints each consumer group of a log with its number of partitions, unconsumed
records (lag) and active consumers (members). It marks each group that is ordered.`,
		Example: `  jlq group list orders
  jlq group list --json app.jsonl | jq -r .group`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			rows, err := a.lag(cmd.Context(), store.Resolve(nil, args[0]))
			if err != nil {
				return err
			}
			groups := inspect.Summarize(rows)
			t := ui.NewTable("lrrrl")
			t.Add("group", "partitions", "lag", "members", "")
			for _, g := range groups {
				t.Add(g.Group, ui.Int(g.Partitions), ui.Int(g.Lag), ui.Int(g.Members), textIf(g.Ordered, "ordered"))
			}
			return printRows(a.out, asJSON, groups, t)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object per line")
	return cmd
}

func (a *app) groupShowCmd() *cobra.Command {
	var asJSON bool
	var watch watchFlags
	cmd := &cobra.Command{
		Use:   "show LOG [GROUP]",
		Short: "show committed offsets and lag by partition",
		Long: `show prints, for each partition of a group, the offset of the first unfinished record
(committed), the next offset of the log, the number of unfinished records (lag), the age
of the oldest one, and the consuming process. The age comes from the record's time field,
or else from the last append to its segment, which gives a lower bound. Without GROUP it
shows all groups. A partition that is hidden from consumers is marked, and counts as well.
A group that is ordered is marked too (see 'jlq help consume').

With --watch it repeats until it is interrupted or has printed -n updates.`,
		Example: `  jlq group show orders billing
  jlq group show --watch 10s --json orders | jq -c '[.group, .partition, .lag]'`,
		Args: wantArgs(1, 2, "a LOG and an optional GROUP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := watch.check(cmd, "watch"); err != nil {
				return err
			}
			loc := store.Resolve(nil, args[0])
			return watch.repeat(cmd.Context(), a.out, true, func(ctx context.Context) error {
				rows, err := a.lag(ctx, loc, args[1:]...)
				if err != nil {
					return err
				}
				return printRows(a.out, asJSON, rows, lagTable(rows))
			})
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object per line")
	watch.add(cmd, "print an update")
	return cmd
}

func lagTable(rows []inspect.GroupLag) *ui.Table {
	t := ui.NewTable("lrrrrrrl")
	t.Add("group", "partition", "committed", "next", "lag", "oldest", "member", "")
	for _, r := range rows {
		age, pid, note := "-", "-", r.Problem
		if r.Lag > 0 {
			age = durationText(inspect.Duration(r.AgeSeconds))
		}
		if r.Member != nil && r.Member.PID > 0 {
			pid = ui.Int(r.Member.PID)
		}
		if note == "" && r.Hidden {
			note = "hidden from consumers"
		}
		if note == "" && r.Acked > 0 {
			note = ui.Records(r.Acked) + " acknowledged above the committed offset"
		}
		if r.Ordered {
			note = "ordered" + textIf(note != "", "; "+note)
		}
		t.Add(r.Group, ui.Int(r.Partition), ui.Int(r.Committed), ui.Int(r.Next), ui.Int(r.Lag), age, pid, note)
	}
	return t
}

// durationText formats d in its two largest units: 3d4h, 5m12s.
func durationText(d time.Duration) string {
	switch {
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < time.Hour:
		return d.Round(time.Second).String()
	case d < 24*time.Hour:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d/time.Minute%60)
	}
	return fmt.Sprintf("%dd%dh", d/time.Hour/24, d/time.Hour%24)
}
