package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

const topicLong = `A topic is a directory of partitions, numbered from 0. Each partition is a separate log.

  orders/topic.json   the name, the partition count and the hidden partitions
  orders/0/ …         the partitions

'jlq append --key FIELD' sends records with the same field value to the same partition,
in order. Without --key, records are distributed round-robin. cat, head, tail, filter
and count read a topic as one log. verify, stat, trim, roll and repair process each
partition. A record ID, such as orders-0@42, gives the partition and the offset.

You can use a partition wherever a LOG is expected, as in 'jlq cat orders/0'.

If the directory of a partition is empty or missing, writers fail instead of starting it again.
Mount its disk, or restore it with 'jlq mirror COPY/1 TOPIC/1'. If its records are gone for
good, create an empty file there, such as TOPIC/1/00000000000001000000.jsonl. Its 20 digits
become the next offset. Choose one above the lost records, so that no record ID is used twice.
Readers report the gap as trimmed. In an audit topic, delete the partition instead.`

func (a *app) topicCmd() *cobra.Command {
	return a.withCommands(&cobra.Command{
		Use:   "topic COMMAND",
		Short: "manage topics, which are logs with several partitions",
		Long:  topicLong,
		Example: `  jlq topic create orders --partitions 4
  jlq append orders --key customer input.jsonl
  jlq topic show orders`,
	}, a.topicCreateCmd(), a.topicListCmd(), a.topicShowCmd(), a.topicAddCmd(),
		a.topicHideCmd(false), a.topicHideCmd(true), a.topicDeleteCmd())
}

func (a *app) topicCreateCmd() *cobra.Command {
	var (
		n          int
		name, mode string
		network    bool
		keyFile    signingKeyFlag
	)
	cmd := &cobra.Command{
		Use:   "create TOPIC",
		Short: "create a topic",
		Long: `create makes a topic directory with empty partitions. The topic name is part of every
record ID and defaults to the directory name. It has 1 to 63 characters from a-z, 0-9,
dot, underscore and hyphen, and starts with a letter or digit.

If the directory is already a topic or contains other files, create changes nothing and
exits with code 2. To complete an interrupted create, run it again.

With --signing-key, the topic is an audit log; see 'jlq help audit'.`,
		Example: `  jlq topic create orders --partitions 4
  jlq topic create /var/log/shop --name orders -p 8`,
		Args: wantArgs(1, 1, "one TOPIC"),
		RunE: func(_ *cobra.Command, args []string) error {
			perm, err := parseMode("topic create", mode)
			if err != nil {
				return err
			}
			key, err := keyFile.load(a)
			if err != nil {
				return err
			}
			opts := &topic.Options{Name: name, Partition: partition.Options{Mode: perm, AllowNetwork: network, SigningKey: key, Logger: a.logger()}}
			switch err := topic.Create(args[0], n, opts); {
			case errors.Is(err, topic.ErrName):
				return &usageError{err: err, hint: "use --name to choose a valid topic name"}
			case errors.Is(err, topic.ErrExists):
				return &usageError{err: err, hint: fmt.Sprintf("run 'jlq topic show %s' to inspect it or 'jlq topic add-partition %[1]s' to extend it", human.ShellPath(args[0]))}
			case err != nil:
				return err
			}
			a.report("%s: created with %s", args[0], ui.Count(n, "partition"))
			if key != nil {
				a.report("%s: now an audit log, signed by %s", args[0], key.Public().ID())
			}
			return nil
		},
	}
	cmd.Flags().IntVarP(&n, "partitions", "p", 1, "create `N` partitions")
	cmd.Flags().StringVar(&name, "name", "", "topic `NAME` (default: the directory name)")
	cmd.Flags().StringVar(&mode, "mode", "", "`OCTAL` permissions of new files (default 0600); directories also get search permission")
	cmd.Flags().BoolVar(&network, "allow-network", false, networkUsage)
	keyFile.add(cmd)
	return cmd
}

func (a *app) topicAddCmd() *cobra.Command {
	n := 1
	var keyFile signingKeyFlag
	cmd := &cobra.Command{
		Use:   "add-partition TOPIC",
		Short: "add partitions to a topic",
		Long: `add-partition adds empty partitions. They are numbered after all earlier partitions,
including deleted ones. Running processes start to use them within one second.

Adding partitions maps most keys to a different partition. New records may then be
consumed before older records with the same key.

An audit topic requires --signing-key, and its new partitions are audit logs too.`,
		Example: "  jlq topic add-partition orders\n  jlq topic add-partition orders -n 4",
		Args:    wantArgs(1, 1, "one TOPIC"),
		RunE: func(_ *cobra.Command, args []string) error {
			key, err := keyFile.load(a)
			if err != nil {
				return err
			}
			loc := store.Resolve(nil, args[0])
			m, err := topic.AddPartitions(args[0], n, &topic.Options{Partition: partition.Options{SigningKey: key, Logger: a.logger()}})
			if err != nil {
				return damaged(loc, topicError(loc, err))
			}
			a.report("%s: added %s starting at number %d; the topic now has %d", args[0], ui.Count(n, "partition"), m.Partitions-n, len(m.All()))
			return nil
		},
	}
	cmd.Flags().IntVarP(&n, "number", "n", 1, "add `N` partitions")
	keyFile.add(cmd)
	return cmd
}

func (a *app) topicListCmd() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "list [DIR]",
		Short:   "list the topics in a directory",
		Long:    "list prints the topics directly inside DIR, which defaults to the current directory.\nDIR may be the URL of a cluster, or of a prefix in a bucket.\nThe exit code is 1 if there are no topics, and 4 if a topic.json is damaged.",
		Example: "  jlq topic list /var/lib/jlq\n  jlq topic list --json | jq -r .name",
		Args:    wantArgs(0, 1, "at most one DIR"),
		RunE: func(_ *cobra.Command, args []string) error {
			root := "."
			if len(args) > 0 {
				root = args[0]
			}
			found, err := topic.List(root, nil)
			if err != nil {
				return err
			}
			t := ui.NewTable("lrrrl")
			t.Add("topic", "partitions", "hidden", "deleted", "path")
			failed := exitOK
			for _, l := range found {
				out := struct {
					Path string `json:"path"`
					topic.Meta
					Error string `json:"error,omitempty"`
				}{Path: l.Dir, Meta: l.Meta}
				if l.Err != nil {
					out.Error = l.Err.Error()
					a.complain(l.Err)
					failed = max(failed, exitCode(l.Err))
				}
				if asJSON {
					if err := a.out.WriteJSON(out); err != nil {
						return err
					}
				} else if l.Err == nil {
					hidden := slices.Concat(l.Meta.Hidden.Producers, l.Meta.Hidden.Consumers)
					slices.Sort(hidden)
					t.Add(l.Meta.Name, ui.Int(len(l.Meta.All())), ui.Int(len(slices.Compact(hidden))), ui.Int(len(l.Meta.Deleted)), l.Dir)
				}
			}
			switch {
			case len(found) == 0:
				return missing("%s: no topics", root)
			case !asJSON && t.Len() > 1:
				if err := a.out.WriteText(t.Text("")); err != nil {
					return err
				}
			}
			if failed != exitOK {
				return silent(failed)
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object per topic")
	return cmd
}

func (a *app) topicHideCmd(undo bool) *cobra.Command {
	from := newChoice("both", "producers", "consumers")
	use, short, change := "hide", "hide partitions from producers or consumers", topic.Hide
	if undo {
		use, short, change = "unhide", "make hidden partitions visible again", topic.Unhide
	}
	cmd := &cobra.Command{
		Use:   use + " TOPIC PARTITION…",
		Short: short,
		Long: `hide makes partitions invisible to producers, consumers or both (see --from). unhide makes them
visible again. Neither deletes records. Running processes apply the change within one
second.

A partition that is hidden from producers receives no new records. Its keys are sent to
the other partitions. A partition that is hidden from consumers is not assigned to group
members, but its unconsumed records still count as lag. cat, tail and count skip it when they
read the topic.

To retire a partition, hide it from producers and wait until every group has consumed
it. Redrive or skip its dead letters. Then hide it from consumers and delete it.`,
		Example: fmt.Sprintf("  jlq topic %s orders 2 --from producers\n  jlq topic %s orders 2 3", use, use),
		Args:    wantArgs(2, -1, "a TOPIC and at least one PARTITION"),
		RunE: func(_ *cobra.Command, args []string) error {
			numbers, err := partitionArgs(args[1:])
			if err != nil {
				return err
			}
			audience := map[string]topic.Audience{"both": topic.Producers | topic.Consumers, "producers": topic.Producers, "consumers": topic.Consumers}[from.value]
			for _, i := range numbers {
				m, err := change(args[0], i, audience, nil)
				if err != nil {
					return topicError(store.Resolve(nil, args[0]), err)
				}
				state := map[bool]string{true: "hidden from", false: "visible to"}
				a.report("%s: partition %d is %s producers and %s consumers", args[0], i,
					state[slices.Contains(m.Hidden.Producers, i)], state[slices.Contains(m.Hidden.Consumers, i)])
			}
			return nil
		},
	}
	cmd.Flags().Var(&from, "from", "the clients that the change applies to")
	return cmd
}

// partitionArgs parses partition numbers. It returns nil if there are none.
func partitionArgs(args []string) ([]int, error) {
	var out []int
	for _, arg := range args {
		id, err := topic.ParseKey(arg)
		if err != nil || id.Topic != "" {
			return nil, usagef("topic: invalid partition number %q", arg)
		}
		out = append(out, id.Partition)
	}
	return out, nil
}
