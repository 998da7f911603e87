package main

import (
	"github.com/spf13/cobra"

	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

const topicDeleteLong = `delete removes the given partitions. Without partition numbers it removes the whole
topic, including its consumer offsets and dead letters. By default it is a dry run that
shows the affected data and any reasons to refuse. --execute performs the deletion.

A partition must be hidden from producers and consumers, fully consumed by every
registered group, and free of pending dead letters and of files that jlq did not create.
Otherwise the exit code is 1. --force overrides these checks. The dead letters of a deleted
partition can still be listed and skipped, but not redriven.

If a writer or group member is using the partition, the exit code is 6, even with --force.
On a cluster, a writer is noticed only if it appends during the second before the deletion.

Deleting the last partition keeps the topic, its offsets and its dead letters. Partition
numbers are never reused. 'jlq delete' removes a whole topic that is not hidden, or any
other log.`

func (a *app) topicDeleteCmd() *cobra.Command {
	var (
		what            topic.Deletion
		execute, asJSON bool
	)
	cmd := &cobra.Command{
		Use:   "delete TOPIC [PARTITION…]",
		Short: "delete partitions or a topic (dry run without --execute)",
		Long:  topicDeleteLong,
		Example: `  jlq topic delete orders 2
  jlq topic delete --execute orders 2
  jlq topic delete --execute --force orders`,
		Args: wantArgs(1, -1, "a TOPIC"),
		RunE: func(_ *cobra.Command, args []string) (err error) {
			what.Partitions, err = partitionArgs(args[1:])
			if err != nil {
				return err
			}
			return a.runDeletion(store.Resolve(nil, args[0]), what, execute, asJSON)
		},
	}
	cmd.Flags().BoolVar(&execute, "execute", false, "perform the deletion instead of showing a dry run")
	cmd.Flags().BoolVar(&what.Force, "force", false, "also delete partitions that are visible, unconsumed or have dead letters")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	return cmd
}
