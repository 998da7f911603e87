package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"example.com/jlq/topic"
)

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
members. cat, tail and count skip it when they read the topic.

To retire a partition, hide it from producers and wait until every group has consumed
it. Then hide it from consumers and delete it.`,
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
					return topicError(args[0], err)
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
