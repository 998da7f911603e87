package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/partition"
)

const trimLong = `trim drops the oldest segments of a partition. By default it is a dry run that shows
which segments would be dropped and why. --execute takes the writer lock and drops them.
To trim while a writer is running, use 'jlq append --keep-bytes' or a related flag.

Without --before, --max-age or a --keep flag, trim uses the limits that 'jlq config'
stored. With any of them, it ignores all stored settings. Byte limits count the
uncompressed size of the records.

If several limits are set, the strictest applies. Only whole segments are dropped, so
up to one segment more than the limit can remain. If the limits keep none of the active
segment, it is sealed and dropped too. Offsets never change and are never reused.

--max-age counts from the last append to each segment, which it takes from the times of
the segment's files. Saving or touching the records file does not change it. Copying all
files of a segment without their times (cp without -p), or repairing it, resets it. A time
in the future is replaced by that of the next segment with a valid time. If there is none,
the segment does not expire.

To use the timestamps in the records, pass --before @TIME; see --time-field.
trim then reads the records that it would drop and stops at the first one at or after
TIME, so it is safe on a log that is not in time order.

trim keeps records that a registered consumer group has not consumed, and names the
group. --max-held-bytes and --max-held-age limit this protection, and --force disables
it. The dry run shows how many records each group would lose. If offsets.json cannot be
read, nothing is dropped without --force.

On a topic, the limits apply to each partition separately. --before takes a time or a
record ID. With an ID, only that partition is trimmed.

A reader that is already inside a dropped segment can finish it. Later reads report the
number of dropped records and the new first offset.

Dead letters, including dismissed ones, quarantine files such as BASE.torn-POSITION, and
trimmed segments that were restored from a backup keep their copies of dropped records. trim
names them, with a command that deletes them, also if there is nothing more to drop. With
--json, the key "copies" lists them.

The exit code is 1 if there is nothing to drop, and 6 if a writer holds the lock.`

type trimCommand struct {
	*app
	readFlags
	keep    settingFlags
	before  beforeFlags
	execute bool
	force   bool
	json    bool
	network bool
}

func (a *app) trimCmd() *cobra.Command {
	c := &trimCommand{app: a}
	cmd := &cobra.Command{
		Use:   "trim LOG",
		Short: "drop the oldest segments (dry run unless --execute is given)",
		Long:  trimLong,
		Example: `  jlq trim --keep-bytes 20G orders
  jlq trim --before @-30d --execute orders
  jlq trim --max-age 7d --max-held-age 30d --execute orders
  jlq trim --keep-records 0 --execute orders`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: c.run,
	}
	c.readFlags.add(cmd)
	f := cmd.Flags()
	c.before.add(cmd, "drop segments that end before `OFFSET|@TIME`")
	c.keep.add(cmd, partition.RetentionLimits|holdLimits)
	f.BoolVar(&c.execute, "execute", false, "drop the segments instead of showing a dry run")
	f.BoolVar(&c.force, "force", false, "also drop records that a consumer group has not consumed")
	f.BoolVar(&c.json, "json", false, "print one JSON object")
	f.BoolVar(&c.network, "allow-network", false, networkUsage)
	return cmd
}

func (c *trimCommand) run(cmd *cobra.Command, args []string) (err error) {
	path := args[0]
	for _, s := range []partition.Setting{partition.SettingMaxBytes, partition.SettingMaxAge} {
		if c.keep.zero(s) {
			return &usageError{err: fmt.Errorf("trim: --%v must be greater than 0", s), hint: "to drop all records, use --keep-records 0"}
		}
	}
	if c.before.text == "" && c.keep.given&partition.RetentionLimits == 0 {
		stored, _, err := partition.ReadConfig(path, nil)
		if err = cmp.Or(err, c.keep.overlay(&stored)); err != nil {
			return noLog(path, err)
		}
		if c.keep.values = settings.Values(stored); !c.keep.values.Has(partition.RetentionLimits) {
			return &usageError{err: errors.New("trim: no limit is set"), hint: "add --before, --keep-records, --keep-bytes, --keep-segments or --max-age, or store a limit with 'jlq config'"}
		}
	}
	if path, err = c.before.parse(cmd, path); err != nil {
		return err
	}
	return c.eachPartition(cmd.Context(), path, true, func(path string) error { return c.trim(cmd.Context(), path) })
}

func (c *trimCommand) trim(ctx context.Context, path string) error {
	plan, policy, err := c.plan(ctx, path)
	if err != nil {
		return named(path, err)
	}
	if n, _, _ := plan.Dropped(); c.execute && n > 0 {
		var p *partition.Partition
		if p, err = private.Of(&partition.Options{Logger: c.logger(), AllowNetwork: c.network}).Reopen(path); err == nil {
			plan, err = p.ApplyTrim(policy)
			err = cmp.Or(err, p.Close())
		}
		if errors.Is(err, partition.ErrLocked) {
			return &usageError{err, "stop the writer first, or let it trim: store limits with 'jlq config' and restart it"}
		}
		if err != nil && !plan.Done {
			return damaged(path, err)
		}
	}
	if err := c.printPlan(ctx, path, &plan); err != nil {
		return err
	}
	if n, _, _ := plan.Dropped(); n == 0 && err == nil {
		return silent(exitMissing)
	}
	return err // If set, the segments are dropped but some of their files remain.
}

// plan is the dry run. It does not take the writer lock.
func (c *trimCommand) plan(ctx context.Context, path string) (plan partition.TrimPlan, policy partition.TrimPolicy, err error) {
	p, err := c.openReadOnly(path, c.readFlags, nil)
	if err != nil {
		return plan, policy, err
	}
	defer p.Close()
	policy = partition.TrimPolicy{Retention: retentionOf(c.keep.values), Force: c.force}
	if policy.Before, err = c.before.offset(ctx, p.Log()); err != nil {
		return plan, policy, err
	}
	if c.keep.zero(partition.SettingMaxRecords) || c.keep.zero(partition.SettingMaxSegments) {
		policy.Before = math.MaxUint64
	}
	plan, err = p.PlanTrim(policy)
	return plan, policy, err
}
