package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
)

const (
	rateFormat   = "%-8s %12s %12s %12s %14s %12s %8s\n"
	headingEvery = 20 // rows between headings on a terminal
)

var watchEvents = map[inspect.Event]string{
	inspect.Removed:  "the log is missing; waiting for it",
	inspect.Restored: "the log has reappeared",
	inspect.Replaced: "the log was replaced or truncated; restarting the counts",
}

// showRates implements stat --watch.
func (c *statCommand) showRates(ctx context.Context, path string) error {
	w, err := inspect.Watch(store.Resolve(nil, path), c.inspectOptions(), func(path string, e inspect.Event) { c.report("%s: %s", path, watchEvents[e]) })
	if err != nil {
		return noLog(path, err)
	}
	unit, printed := "segment", 0
	if w.Topic {
		unit = "partition"
	}
	return c.watch.repeat(ctx, c.out, false, func(context.Context) error {
		rows, err := w.Sample()
		if err != nil {
			return err
		}
		if c.json {
			return printRows(c.out, true, rows, nil)
		}
		var b strings.Builder
		for _, g := range rows {
			if c.out.Terminal && printed%headingEvery == 0 {
				fmt.Fprintf(&b, rateFormat, "time", unit, "records/s", "bytes/s", "next", "size", "age")
			}
			printed++
			b.WriteString(growthText(g, c.out.Terminal))
		}
		return c.out.WriteText(b.String())
	})
}

// growthText formats one row, with units for a terminal and plain numbers otherwise.
func growthText(g inspect.Growth, units bool) string {
	name, records, next := "total", "-", "-"
	if g.Partition != nil {
		name = ui.Int(*g.Partition)
	} else if g.Segment != nil {
		name = ui.Int(*g.Segment)
	}
	if g.RecordsPerSecond != nil {
		records = fmt.Sprintf("%.1f", *g.RecordsPerSecond)
	}
	if g.Next != nil {
		next = ui.Int(*g.Next)
	}
	age := fmt.Sprintf("%.1f", g.AgeSeconds)
	if !units {
		return fmt.Sprintf(rateFormat, g.Time.Format(time.RFC3339), name, records, fmt.Sprintf("%.1f", g.BytesPerSecond), next, ui.Int(g.Size), age)
	}
	age += "s"
	if d := inspect.Duration(g.AgeSeconds); d >= time.Minute {
		age = d.Round(time.Second).String()
	}
	return fmt.Sprintf(rateFormat, g.Time.Local().Format(time.TimeOnly), name, records, ui.Bytes(int64(g.BytesPerSecond)), next, ui.Bytes(g.Size), age)
}
