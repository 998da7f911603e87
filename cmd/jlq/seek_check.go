package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"example.com/jlq/internal/service/ui"
)

// checkOrder implements seek --check for one log.
func (c *seekCommand) checkOrder(ctx context.Context, path string) error {
	s, err := c.openSeekable(ctx, path, nil, c.readFlags)
	if err != nil {
		return err
	}
	path = s.inputs[0].Path
	bar, size := c.ui.Progress("check "+path), s.size()
	order, err := s.inputs[0].Log.CheckOrder(ctx, string(c.field), func(done, total uint64) {
		bar.Set(int64(float64(size)*float64(done)/float64(total)), size)
	})
	if bar.Finish(); err != nil {
		return s.finish(err)
	}

	text := fmt.Sprintf("log       %s\nrecords   %d, %d without a time\n", path, order.Records, order.Timeless)
	if order.Records > order.Timeless {
		text += fmt.Sprintf("times     %s to %s\n", stamp(order.First), stamp(order.Last))
	}
	if text += fmt.Sprintf("late      %d\n", order.Late); order.Late > 0 {
		text += fmt.Sprintf("most      out of order by %s and by %s\n", ui.Records(order.MostRecords), order.MostTime)
	}
	for _, late := range order.Places {
		text += fmt.Sprintf("  offset %d has %s: out of order by %s, and %s before %s\n",
			late.Offset, stamp(late.Time), ui.Records(late.Behind), late.Latest.Sub(late.Time).Round(time.Microsecond), stamp(late.Latest))
	}
	if more := order.Late - uint64(len(order.Places)); more > 0 {
		text += fmt.Sprintf("  and %d more\n", more)
	}
	err = c.out.WriteText(text)

	const defaultSlack = 2048 // that of reader.TimeRange
	records := cmp.Or(c.slack.Slack, defaultSlack)
	slack, exact := ui.Int(records), order.MostRecords <= records
	if d := c.slack.SlackTime; d > 0 {
		slack, exact = d.String(), order.MostTime <= d
	}
	if exact {
		c.report("%s: searches by time are exact with --slack %s", path, slack)
		return s.finish(err)
	}
	c.report("%s: --slack %s is too small for binary search; for exact results in a log over 8 MiB, use --scan, --slack %d or --slack %s",
		path, slack, order.MostRecords, (order.MostTime + time.Second - 1).Truncate(time.Second))
	return s.finish(cmp.Or(err, silent(exitInvalid)))
}
