package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

const groupResetLong = `reset sets a group's committed offsets. OFFSET is start, end, N, -N (the last N records)
or @TIME. Alternatively, --by moves the group forward, or back if N is negative. reset
applies to all visible partitions, unless --partition or a record ID (orders-0@42) selects
one, which may be hidden. It prints the old and new offsets and their effect.

Every record from the new offset on is delivered as new: its acknowledgement and attempt
count are discarded, even if the offset stays the same.

If a consumer holds one of the partitions, reset changes nothing, names that process and
exits with code 6.

An unknown group is an error (exit code 1) unless --create is given. A created group
begins at the first record of any partition that the command does not move.`

const groupCommitLong = `commit marks all records before OFFSET as consumed and prints the change. OFFSET is end,
N, -N, @TIME, or a record ID, which also selects the partition. Use commit if a program
reads the log without 'jlq consume', to store its offset and make retention wait for it.

An unknown group is created. commit never moves a group back; use 'jlq group reset' to
replay or skip records. If a consumer holds one of the partitions, commit changes nothing
and exits with code 6.`

// groupMoveCommand implements group reset and group commit.
type groupMoveCommand struct {
	*app
	commit               bool
	by                   int64
	partition            int
	create, dryRun, json bool
}

func (a *app) groupResetCmd() *cobra.Command {
	c := &groupMoveCommand{app: a}
	cmd := c.bind(&cobra.Command{
		Use:   "reset LOG GROUP {OFFSET | --by N}",
		Short: "set a group's offsets",
		Long:  groupResetLong,
		Example: `  jlq group reset orders billing @-1h
  jlq group reset orders billing orders-3@89055
  jlq group reset --create app.jsonl audit 8000
  jlq group reset --partition 3 --by -100 orders billing
  jlq group reset --dry-run orders billing end`,
		Args: wantArgs(2, 3, "a LOG, a GROUP and an OFFSET (or --by N)"),
	})
	cmd.Flags().Int64Var(&c.by, "by", 0, "move forward by `N` records, or back if N is negative")
	cmd.Flags().BoolVar(&c.create, "create", false, "create the group if it does not exist")
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false, "print the changes without making them")
	return cmd
}

func (a *app) groupCommitCmd() *cobra.Command {
	c := &groupMoveCommand{app: a, commit: true}
	return c.bind(&cobra.Command{
		Use:   "commit LOG GROUP OFFSET",
		Short: "mark the records before an offset as consumed",
		Long:  groupCommitLong,
		Example: `  jlq group commit app.jsonl nightly 8000
  jlq group commit --partition 3 orders etl end`,
		Args: wantArgs(3, 3, "a LOG, a GROUP and an OFFSET"),
	})
}

func (c *groupMoveCommand) bind(cmd *cobra.Command) *cobra.Command {
	cmd.RunE = c.run
	partitionFlag(cmd, &c.partition)
	addTimeFlags(cmd)
	cmd.Flags().BoolVar(&c.json, "json", false, "print one JSON object per line")
	return cmd
}

func (c *groupMoveCommand) run(cmd *cobra.Command, args []string) error {
	path, name := args[0], args[1]
	loc := store.Resolve(nil, path)
	to, err := c.target(cmd, loc, args)
	if err != nil {
		return badUsage(cmd, "%w", err)
	}
	var partitions []int
	if c.partition >= 0 {
		partitions = []int{c.partition}
	}
	g, err := c.openGroup(loc, name, group.Options{CreateOnReset: c.create})
	if err != nil {
		return err
	}
	move := g.Reset
	if c.commit {
		move = g.Commit
	} else if c.dryRun {
		move = g.PlanReset
	}
	moved, err := move(cmd.Context(), to, partitions...)
	if err = groupError(err, loc, name); err != nil {
		if usage, ok := errors.AsType[*usageError](err); ok && errors.Is(err, group.ErrNotRegistered) && !c.commit && !c.create {
			usage.hint = cmp.Or(usage.hint, "use --create to create it")
		}
		if inspect.HeldByServer(err) {
			hint := fmt.Sprintf("the server can move the group: send POST /v1/logs/NAME/groups/%[1]s/seek?to=OFFSET, "+
				"or click Reset on the console's page #/logs/NAME/groups/%[1]s; NAME is the log's name on that server; "+
				"in a topic, that moves every partition, and to=NAME-3@OFFSET only partition 3", url.PathEscape(name))
			return &usageError{err: notice.WithPath(path, err), hint: hint}
		}
		return notice.WithPath(path, err)
	}

	type row struct {
		Group string `json:"group"`
		group.Moved
	}
	var rows []row
	t := ui.NewTable("lrrrl")
	t.Add("group", "partition", "from", "to")
	for _, m := range moved {
		effect := "same offset; any later acks are discarded"
		switch {
		case c.commit:
			effect = ""
		case m.To < m.From:
			effect = ui.Records(m.From-m.To) + " to redeliver"
		case m.To > m.From:
			effect = ui.Records(m.To-m.From) + " skipped"
		}
		rows = append(rows, row{name, m})
		t.Add(name, ui.Int(m.Partition), ui.Int(m.From), ui.Int(m.To), effect)
	}
	if err := printRows(c.out, c.json, rows, t); err != nil {
		return err
	}
	if c.dryRun {
		c.report("%s: dry run; nothing was changed", path)
	}
	return nil
}

// target parses OFFSET or --by. A record ID also sets c.partition.
func (c *groupMoveCommand) target(cmd *cobra.Command, loc store.Location, args []string) (to group.To, err error) {
	if by := cmd.Flags().Changed("by"); by == (len(args) == 3) {
		return to, errors.New("specify either an OFFSET or --by N")
	} else if by {
		return group.ToBy(c.by), nil
	}
	o, err := query.ParseRange(args[2], zoneOf(cmd).now())
	if err != nil {
		return to, err
	}
	if o.Partition != nil {
		if _, _, err := within(loc, o.Partition); err != nil {
			return to, err
		}
		if c.partition >= 0 && c.partition != o.Partition.Partition {
			return to, fmt.Errorf("--partition %d conflicts with a record ID in partition %d", c.partition, o.Partition.Partition)
		}
		c.partition = o.Partition.Partition
	}
	return grammar.GroupOffset(o, args[2], timeSearchOf(cmd))
}
