package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/ui"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

type countCommand struct {
	*app
	selectFlags
	next bool
}

func (a *app) countCmd() *cobra.Command {
	c := &countCommand{app: a}
	cmd := &cobra.Command{
		Use:   "count LOG",
		Short: "print the number of records",
		Long: `count prints the number of records in a log or in a range. With an index it reads no
records. For a topic it counts all partitions that are visible to consumers.

A file without an index is read completely. Every line of a plain file is a record, even a
blank one. A last line without a newline counts if it is a complete JSON object or array.

--where reads the range and counts the matches (see 'jlq help filter').

--next prints the offset of the next append instead. After a trim, this is larger than the
count. For a topic it prints a record ID for each partition, including hidden ones.`,
		Example: `  jlq count orders
  jlq count -o @2026-01-02:2026-01-03 app.jsonl
  jlq count --where '.level == "error"' app.jsonl
  jlq append --expect-offset $(jlq count --next orders) orders more.jsonl`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: c.run,
	}
	c.add(cmd, "the range to count")
	c.where.add(cmd)
	cmd.Flags().BoolVar(&c.next, "next", false, "print the offset of the next append")
	return cmd
}

func (c *countCommand) run(cmd *cobra.Command, args []string) error {
	switch {
	case c.next && (c.ranged() || c.where.given()):
		return usagef("count: --next cannot be combined with -o, --since, --until or --where")
	case !c.where.given() && cmd.Flags().Changed("on-bad"):
		return usagef("count: --on-bad requires --where")
	}
	q, err := c.query(cmd)
	if err != nil {
		return err
	}
	return c.runQuery(args[0], &c.selectFlags, q, false, func(s *source) error {
		if c.next {
			return c.printNext(cmd.Context(), s)
		}
		n, err := s.Count(cmd.Context(), q)
		if err != nil && err != query.ErrSkipped {
			return err
		}
		return cmp.Or(c.out.WriteText(ui.Int(n)), err)
	})
}

func (c *countCommand) printNext(ctx context.Context, s *source) error {
	printEnd := func(prefix string, log *reader.Log) error {
		_, next, err := log.Bounds(ctx)
		if err != nil {
			return err
		}
		return c.out.WriteText(prefix + ui.Int(next))
	}
	if s.Topic() == nil {
		return printEnd("", s.inputs[0].Log)
	}
	meta := s.Topic().Meta()
	for _, i := range meta.All() {
		p, err := s.Topic().Partition(i)
		if err == nil {
			err = printEnd(fmt.Sprintf("%s-%d@", meta.Name, i), p.Log())
		}
		if err != nil {
			return err
		}
	}
	return nil
}
