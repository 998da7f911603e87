package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
)

func (a *app) groupListCmd() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "list LOG",
		Short: "list the consumer groups of a log",
		Long: `list prints each consumer group of a log with its number of partitions, unconsumed
records (lag) and active consumers (members).`,
		Example: `  jlq group list orders
  jlq group list --json app.jsonl | jq -r .group`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			rows, err := a.lag(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			groups := inspect.Summarize(rows)
			t := ui.NewTable("lrrr")
			t.Add("group", "partitions", "lag", "members")
			for _, g := range groups {
				t.Add(g.Group, ui.Int(g.Partitions), ui.Int(g.Lag), ui.Int(g.Members))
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
or else from the last append to its segment. Without GROUP it shows all groups.

With --watch it repeats until it is interrupted or has printed -n updates.`,
		Example: `  jlq group show orders billing
  jlq group show --watch 10s --json orders | jq -c '[.group, .partition, .lag]'`,
		Args: wantArgs(1, 2, "a LOG and an optional GROUP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := watch.check(cmd, "watch"); err != nil {
				return err
			}
			return watch.repeat(cmd.Context(), a.out, true, func(ctx context.Context) error {
				rows, err := a.lag(ctx, args[0], args[1:]...)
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
		if note == "" && r.Acked > 0 {
			note = ui.Records(r.Acked) + " acknowledged above the committed offset"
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
