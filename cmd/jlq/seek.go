package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

const seekLong = `seek prints the offset of the first record at or after TIME. For a topic it prints a record
ID for each partition. For @T1:T2 it prints a range that -o accepts. If all records are
earlier, it prints the offset of the next append and exits with code 1. The @ is optional;
see 'jlq help time' for the syntax. A stream or compressed file is first decoded into a
temporary file.

The offset is a position. If the log is not in time order, older records can follow it, and
seek prints a note. In a query, -o @TIME, --since and --until select each record by its own
timestamp instead.

The result is exact in any order. With --slack, seek trusts the stated order and uses binary
search.

--check reads the whole log and reports how far its records are out of order, which is the
value for --slack. If --slack is given and too small, it exits with code 4.`

type seekCommand struct {
	*app
	selectFlags
	check, verbose bool
	zone           *zoneFlag
}

func (a *app) seekCmd() *cobra.Command {
	c := &seekCommand{app: a}
	cmd := &cobra.Command{
		Use:        "seek LOG @TIME…",
		SuggestFor: []string{"at", "time"},
		Short:      "find the first record at or after a time",
		Long:       seekLong,
		Example: `  jlq seek orders @-3h
  jlq cat -o $(jlq seek --zone Europe/Berlin app.jsonl \
    "@2026-01-02 09:00:2026-01-02 17:00") app.jsonl
  jlq seek --check --time-field event.created app.jsonl`,
		Args: func(cmd *cobra.Command, args []string) error {
			if c.check {
				return wantArgs(1, 1, "one LOG and no TIME with --check")(cmd, args)
			}
			return wantArgs(2, -1, "a LOG and at least one @TIME")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c.zone = zoneOf(cmd)
			if c.check {
				return c.eachPartition(cmd.Context(), store.Resolve(nil, args[0]), false, c.checkOrder)
			}
			return c.run(cmd, args[0], args[1:])
		},
	}
	a.stdinFirst(cmd)
	c.addTimeSearch(cmd)
	c.addInput(cmd)
	c.addOnMismatch(cmd)
	addFailOnWarning(cmd)
	cmd.Flags().BoolVar(&c.check, "check", false, "read all records and report those that are out of time order")
	cmd.Flags().BoolVarP(&c.verbose, "verbose", "v", false, "print the parsed TIME and the timestamp of the record to stderr")
	return cmd
}

func (c *seekCommand) run(cmd *cobra.Command, path string, args []string) (err error) {
	now := c.zone.now()
	ranges := make([]query.Range, len(args))
	for i, arg := range args {
		ranges[i], err = query.ParseRange("@"+strings.TrimPrefix(arg, "@"), now)
		if err != nil {
			return &usageError{fmt.Errorf("seek: %w", errors.Unwrap(err)), seeHelp(cmd)}
		}
	}
	s, err := c.openSeekable(cmd.Context(), path, nil, c.readFlags)
	if err != nil {
		return err
	}
	noTime := map[int]error{} // by partition, each of which needs an offset
	var bar *ui.Progress
	var scanned int64
	size := sync.OnceValue(s.size)
	q := &query.Query{Times: c.times(), Notify: func(e query.Event) {
		if e.Kind == query.Scanned {
			scanned += e.Bytes
			bar.Set(scanned, size())
		} else if errors.Is(e.Err, reader.ErrNoTime) {
			noTime[e.ID.Partition] = errors.Unwrap(e.Notice().Err)
		} else if e.Kind == query.Warning {
			c.ui.Warn(e.Notice())
		}
	}}
	result := silent(exitMissing)
	for i, r := range ranges {
		q.Range = r
		bar, scanned = c.ui.Progress("search "+s.path), 0
		spans, err := s.Spans(cmd.Context(), q)
		bar.Finish()
		if err != nil && !errors.Is(err, reader.ErrNoTime) {
			return s.finish(err)
		}
		for _, in := range s.inputs {
			span := spans[in.ID.Partition]
			_, next, err := in.Log.Bounds(cmd.Context())
			if err = cmp.Or(noTime[in.ID.Partition], err); err != nil {
				return s.finish(err)
			}
			if span.From < next {
				result = nil
			}
			if span.From >= next {
				c.report("%s: no record at or after %s", in.Path, c.zone.stamp(r.From.Time))
			} else if c.verbose {
				c.report("%s: %s is %s; offset %d has %s", in.Path, args[i], c.zone.stamp(r.From.Time), span.From, c.timestampAt(cmd.Context(), s, in.ID, span.From))
			}
			if c.verbose && r.To.Kind == query.AtTime {
				c.report("%s: up to %s, offset %d", in.Path, c.zone.stamp(r.To.Time), span.To)
			}
			text := ui.Int(span.From)
			in.ID.Offset = span.From
			if s.Topic() != nil {
				text = in.ID.String()
			}
			if !r.Single {
				text += ":" + ui.Int(span.To)
			}
			if err := c.out.WriteText(text); err != nil {
				return s.finish(err)
			}
		}
	}
	return s.finish(result)
}

func (c *seekCommand) timestampAt(ctx context.Context, s *source, id topic.ID, offset uint64) string {
	rec, err := s.Get(ctx, &query.Query{Range: query.Range{From: query.Bound{Kind: query.AtOffset, N: offset}, Partition: &id}}, nil)
	if err != nil {
		return "no readable timestamp: " + err.Error()
	}
	if t, ok := (*jsonl.Origin)(&rec.Origin).TimeOf(rec.Data, c.field.TimeField); ok {
		return c.zone.stamp(t)
	}
	return "no timestamp"
}

// checkOrder implements seek --check for one log.
func (c *seekCommand) checkOrder(ctx context.Context, loc store.Location) error {
	path := loc.Given()
	s, err := c.openSeekable(ctx, path, nil, c.readFlags)
	if err != nil {
		return err
	}
	path = s.inputs[0].Path
	bar, size := c.ui.Progress("check "+path), s.size()
	order, err := s.inputs[0].Log.CheckOrder(ctx, c.field.timeRange(), func(done, total uint64) {
		bar.Set(int64(float64(size)*float64(done)/float64(total)), size)
	})
	bar.Finish()
	if err != nil {
		return s.finish(err)
	}

	text := fmt.Sprintf("log       %s\nrecords   %d, %d without a time\n", path, order.Records, order.Timeless)
	if order.Records > order.Timeless {
		text += fmt.Sprintf("times     %s to %s\n", c.zone.stamp(order.First), c.zone.stamp(order.Last))
	}
	text += fmt.Sprintf("late      %d\n", order.Late)
	if order.Late > 0 {
		text += fmt.Sprintf("most      out of order by %s and by %s\n", ui.Records(order.MostRecords), order.MostTime)
	}
	for _, late := range order.Places {
		text += fmt.Sprintf("  offset %d has %s: out of order by %s, and %s before %s\n",
			late.Offset, c.zone.stamp(late.Time), ui.Records(late.Behind), late.Latest.Sub(late.Time).Round(time.Microsecond), c.zone.stamp(late.Latest))
	}
	if more := order.Late - uint64(len(order.Places)); more > 0 {
		text += fmt.Sprintf("  and %d more\n", more)
	}
	err = c.out.WriteText(text)

	enough := fmt.Sprintf("--slack %d or --slack %s", max(order.MostRecords, 1), max(order.MostTime+time.Second-1, time.Second).Truncate(time.Second))
	slack, exact := ui.Int(c.slack.Slack), order.MostRecords <= c.slack.Slack
	if d := c.slack.SlackTime; d > 0 {
		slack, exact = d.String(), order.MostTime <= d
	}
	switch {
	case c.slack.Slack == 0 && c.slack.SlackTime == 0:
		c.report("%s: a binary search is exact with %s", path, enough)
	case exact:
		c.report("%s: searches by time are exact with --slack %s", path, slack)
	default:
		c.report("%s: --slack %s is too small; for exact results, omit it, or use %s", path, slack, enough)
		err = cmp.Or(err, silent(exitInvalid))
	}
	return s.finish(err)
}
