package main

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/service/ui"
	"example.com/jlq/topic"
)

const topicDeleteLong = `delete removes the given partitions. Without partition numbers it removes the whole
topic, including its consumer offsets and dead letters. By default it is a dry run that
shows the affected data and any reasons to refuse. --execute performs the deletion.

A partition must be hidden from producers and consumers, fully consumed by every
registered group, and free of files that jlq did not create. Otherwise the exit code
is 1. --force overrides these checks. If a writer or group member is using the
partition, the exit code is 6, even with --force.

Deleting the last partition keeps the topic, its offsets and its dead letters. Partition
numbers are never reused.`

func (a *app) topicDeleteCmd() *cobra.Command {
	var (
		what            topic.Deletion
		execute, asJSON bool
	)
	cmd := &cobra.Command{
		Use:   "delete TOPIC [PARTITION…]",
		Short: "delete partitions or a topic (dry run unless --execute is given)",
		Long:  topicDeleteLong,
		Example: `  jlq topic delete orders 2
  jlq topic delete --execute orders 2
  jlq topic delete --execute --force orders`,
		Args: wantArgs(1, -1, "a TOPIC"),
		RunE: func(_ *cobra.Command, args []string) (err error) {
			if what.Partitions, err = partitionArgs(args[1:]); err != nil {
				return err
			}
			path := args[0]
			plan, err := topic.PlanDelete(path, what, nil)
			if err != nil {
				return topicError(path, err)
			}
			allowed := len(plan.Against()) == 0 || what.Force
			if execute && allowed {
				a.reportDeletion(path, &plan, "deleting")
				plan, err = topic.Delete(path, what, nil)
				// Delete repeats the checks under its locks, and the topic may have changed.
				if refused, ok := errors.AsType[*topic.RefusedError](err); ok {
					plan, allowed = refused.Plan, false
				} else if err != nil {
					if plan.Done {
						a.report("%s: deleted, but some files remain; the next change to the topic removes them", path)
					}
					return err
				}
			}
			if asJSON {
				err = a.out.WriteJSON(&plan)
			} else {
				t := ui.NewTable("rrrrr")
				t.Add("partition", "start", "next", "records", "bytes")
				for _, p := range plan.Partitions {
					t.Add(ui.Int(p.Partition), ui.Int(p.Start), ui.Int(p.Next), ui.Int(p.Records), ui.Bytes(p.Bytes))
				}
				err = cmp.Or(a.out.WriteText(t.Text("")), a.out.Flush())
			}
			switch {
			case err != nil:
				return err
			case plan.Done:
				a.report("%s: deleted", path)
			case allowed:
				a.reportDeletion(path, &plan, "would delete")
				a.hint("nothing was changed; add --execute to apply")
			default:
				a.reportDeletion(path, &plan, "refusing to delete")
				a.hint("run 'jlq topic hide' and let the groups finish consuming, or use --force")
				return silent(exitMissing)
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&execute, "execute", false, "perform the deletion instead of showing a dry run")
	cmd.Flags().BoolVar(&what.Force, "force", false, "also delete visible or unconsumed partitions")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	return cmd
}

func (a *app) reportDeletion(path string, plan *topic.DeletePlan, verb string) {
	records, bytes := plan.Lost()
	what := ui.Count(len(plan.Partitions), "partition")
	if plan.Whole {
		what = "the topic and its " + what
	}
	a.report("%s: %s %s with %s (%s)", path, verb, what, ui.Records(records), ui.Bytes(bytes))
	for _, reason := range plan.Against() {
		a.report("%s: %s", path, reason)
	}
}
