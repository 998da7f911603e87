package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
)

// deadCommand holds the flags of one dead subcommand.
type deadCommand struct {
	*app
	group     string
	partition int
	all, json bool
}

const deadNameHelp = `NAME is a name that 'jlq dead list' shows, such as orders-0@42/7. The record's ID (orders-0@42)
or offset (42) is enough if only one pending dead letter has it. Otherwise the command changes
nothing, prints the names and exits with code 2.`

func (a *app) deadCmd() *cobra.Command {
	c := &deadCommand{app: a}
	list := &cobra.Command{
		Use:   "list LOG",
		Short: "list pending dead letters",
		Long: `list prints the pending dead letters of one group or all groups, oldest first. Each row
shows the record's offset, the number of attempts, the time of the last failure, the name
that redrive and skip take, the record and the last error. Dead letters that were skipped or
redriven successfully are omitted; run 'jlq cat' on the dead-letter partition to read those.`,
		Example: `  jlq dead list -g billing orders
  jlq dead list --json orders | jq -c '[.name, .error]'`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: c.list,
	}
	list.Flags().StringVarP(&c.group, "group", "g", "", "list only the dead letters of `GROUP` (default all)")
	list.Flags().BoolVar(&c.json, "json", false, "print one JSON object per line")

	redrive := &cobra.Command{
		Use:   "redrive LOG -g GROUP {NAME… | --all}",
		Short: "deliver dead letters to their group again",
		Long: `redrive delivers dead letters again, to the group's current or next consumers. Each record
keeps its original offset and gets as many attempts as a new record. If they fail, it
becomes a dead letter again, with a new name. Nothing is appended to the log. To stop a
redrive, run 'jlq dead skip'. A record that a filter could not judge is delivered only if the
consumer's filter now selects it.

` + deadNameHelp,
		Example: `  jlq dead redrive -g billing --all orders
  jlq dead redrive -g billing orders orders-0@42/7`,
	}
	skip := &cobra.Command{
		Use:   "skip LOG -g GROUP {NAME… | --all}",
		Short: "dismiss dead letters without delivering them",
		Long: `skip dismisses dead letters, so that they are no longer listed or redriven. That also stops
their redrive and its retries. A consumer that has already received one may still finish it.
Nothing is removed from the log or from the dead-letter partition. To delete dead letters,
run 'jlq trim' on that partition.

` + deadNameHelp,
		Example: `  jlq dead skip -g billing orders 42
  jlq dead skip -g billing --all orders`,
	}
	for _, cmd := range []*cobra.Command{redrive, skip} {
		cmd.Args, cmd.RunE = wantArgs(1, -1, "a LOG, and NAMEs or --all"), c.redriveOrSkip
		cmd.Flags().StringVarP(&c.group, "group", "g", "", "consumer `GROUP` (required)")
		cmd.Flags().BoolVar(&c.all, "all", false, "select all pending dead letters")
		partitionFlag(cmd, &c.partition)
	}
	return a.withCommands(&cobra.Command{
		Use:   "dead COMMAND LOG",
		Short: "list, redrive or skip dead letters",
		Long: `dead manages dead letters: copies of the records that a consumer group failed to process,
with the error and the number of attempts. They are stored in a separate partition that
'jlq cat' can read: LOG/dead/GROUP/PARTITION, or FILE.dead/GROUP/0 for a plain file. The
original records stay in the log. 'jlq erase' on the log also erases or masks these copies.
An erased dead letter is no longer listed or redriven.

Offsets repeat in the partitions of a topic, and after a rotation, a restore or a repair. Each
dead letter therefore has a name, such as orders-0@42/7: the ID of its record, and its own
offset in the dead-letter partition.`,
		Example: `  jlq dead list orders
  jlq dead redrive -g billing --all orders`,
	}, list, redrive, skip)
}

// groups returns the group given with -g, or all groups with dead letters. It
// rejects an unknown group, because an empty list would hide a misspelled name.
func (c *deadCommand) groups(loc store.Location) ([]string, error) {
	if c.group != "" {
		return []string{c.group}, groupError(inspect.CheckDeadLetterGroup(loc, c.group, c.warner()), loc, c.group)
	}
	names, err := inspect.DeadLetterGroups(loc)
	return names, groupError(err, loc)
}

func (c *deadCommand) list(cmd *cobra.Command, args []string) error {
	loc := store.Resolve(nil, args[0])
	names, err := c.groups(loc)
	if err != nil {
		return err
	}
	t := ui.NewTable("lrrrlllll")
	t.Add("group", "partition", "offset", "attempts", "time", "name", "record", "error")
	lines := json.NewEncoder(c.out)
	lines.SetEscapeHTML(false) // keep records as stored
	for _, name := range names {
		g, err := c.openGroup(loc, name, group.Options{})
		if err != nil {
			return err
		}
		for l, err := range g.DeadLetters(cmd.Context()) {
			if err != nil {
				return err
			}
			if !c.json {
				t.Add(deadRow(l)...)
			} else if err := lines.Encode(&l); err != nil {
				return err
			}
		}
	}
	if t.Len() == 1 { // only the heading
		return nil
	}
	return c.out.WriteText(t.Text(""))
}

func deadRow(l group.DeadLetter) []string {
	shorten := func(text string) string {
		const width = 60
		if text = ui.Visible(text); utf8.RuneCountInString(text) > width {
			return fmt.Sprintf("%.*s…", width-1, text)
		}
		return text
	}
	record, state := shorten(string(l.Data())), ""
	if l.Lost > 0 {
		record = ui.Records(l.Lost) + " lost"
	} else if l.Left {
		record = "(too large to show)"
	}
	if l.Redriving {
		state = "redriving"
	}
	return []string{l.Group, ui.Int(l.From), ui.Int(l.Offset), ui.Int(l.Attempts), l.Time.Local().Format(time.RFC3339), ui.Visible(l.Name), record, shorten(l.Error), state}
}

func (c *deadCommand) redriveOrSkip(cmd *cobra.Command, args []string) error {
	path, names := args[0], args[1:]
	switch {
	case c.group == "":
		return badUsage(cmd, "-g GROUP is required")
	case c.all == (len(names) > 0):
		return badUsage(cmd, "specify either NAMEs or --all")
	}
	for _, name := range names {
		if !inspect.IsDeadLetterName(name) {
			return badUsage(cmd, "%q is not an offset, a record ID or a name that 'jlq dead list' shows", name)
		}
	}
	loc := store.Resolve(nil, path)
	if _, err := c.groups(loc); err != nil {
		return err
	}
	g, err := c.openGroup(loc, c.group, group.Options{})
	if err != nil {
		return err
	}
	apply, result := g.Redrive, "%s: %s will be delivered to group %s again"
	if cmd.Name() == "skip" {
		apply, result = g.DropDead, "%s: %s will no longer be listed for group %s"
	}
	named, missing, err := inspect.FindDeadLetters(cmd.Context(), g, c.partition, names)
	if errors.Is(err, inspect.ErrAmbiguous) {
		hint := fmt.Sprintf("nothing was changed; 'jlq dead list -g %s %s' shows their records", c.group, human.ShellPath(path))
		return &usageError{fmt.Errorf("%s: %w", path, err), hint}
	} else if err != nil {
		return notice.WithPath(path, err)
	}
	n, err := apply(cmd.Context(), func(l group.DeadLetter) bool {
		inPartition := c.partition < 0 || l.From == c.partition
		return inPartition && (c.all || named[l.Name])
	})
	if n > 0 || err == nil {
		c.report(result, path, ui.Records(n), c.group)
	}
	if err != nil {
		return notice.WithPath(path, err)
	}
	for _, name := range missing {
		c.report("%s: %s is not a dead letter of group %s", path, name, c.group)
		err = silent(exitMissing)
	}
	return err
}
