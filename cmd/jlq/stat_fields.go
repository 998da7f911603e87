package main

import (
	"cmp"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/record/fieldstats"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/query"
)

// showFields implements stat --fields.
func (c *statCommand) showFields(cmd *cobra.Command, logs []string) error {
	filtered := c.where.Given()
	if len(c.where.Exprs) == 0 {
		c.where.Exprs = []string{"true"} // a filter validates the records, which a profile requires
	}
	q, err := c.query(cmd)
	if err != nil {
		return err
	}
	var invalid uint64 // lines that are not JSON, as opposed to damage that the reader skips
	q.Notify = func(e query.Event) {
		if e.Kind == query.Invalid || e.Kind == query.Blank || e.Err == jsonl.ErrNUL || e.Kind == query.TooLarge && q.OnBad != query.Skip {
			invalid++
		}
	}
	return c.queryLogs(logs, &c.selectFlags, q, false, func(s *source) error {
		fields, stats, err := query.Aggregate(cmd.Context(), s.Source, q, func() *fieldstats.Profile { return fieldstats.New(fieldstats.MaxPaths) })
		if err == nil && filtered && stats.Matched == 0 {
			err = silent(exitMissing)
		} else if err != nil && exitCode(s.explain(err)) != exitInvalid {
			return err
		}
		// The records before an invalid one are still worth reporting.
		report := render.NewFieldsReport(s.path, fields)
		if report.Invalid = invalid; c.json {
			return cmp.Or(c.out.WriteJSON(report), err)
		}
		return cmp.Or(c.out.WriteText(report.Text()), err)
	})
}
