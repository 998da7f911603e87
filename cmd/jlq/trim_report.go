package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// printPlan prints the plan on stdout and a summary on stderr.
func (c *trimCommand) printPlan(ctx context.Context, path string, plan *partition.TrimPlan) (err error) {
	n, records, bytes := plan.Dropped()
	copies, copiesErr := inspect.Copies(ctx, store.Resolve(nil, path), plan.NewStart)
	var copiesUnknown string
	if copiesErr != nil {
		copiesUnknown = copiesErr.Error()
	}
	if c.json {
		err = c.out.WriteJSON(struct {
			Log      string `json:"log"`
			Segments int    `json:"dropped_segments"`
			Records  uint64 `json:"dropped_records"`
			Bytes    int64  `json:"dropped_bytes"`
			*partition.TrimPlan
			Copies        []inspect.Copy `json:"copies,omitempty"`
			CopiesUnknown string         `json:"copies_unknown,omitempty"`
		}{path, n, records, bytes, plan, copies, copiesUnknown})
	} else {
		err = cmp.Or(c.out.WriteText(trimTable(plan.Segments)), c.out.Flush())
	}
	if err != nil {
		return err
	}
	for _, h := range plan.Held {
		c.report("%s: group %s still needs offset %d; use --force to drop it anyway", path, h.Name, h.Offset)
	}
	lost := "would lose"
	if plan.Done {
		lost = "lost"
	}
	for _, l := range plan.Lost {
		c.report("%s: group %s %s %s starting at offset %d", path, l.Name, lost, ui.Records(l.Records), l.Offset)
	}
	if plan.HoldsUnknown != "" {
		c.report("%s: cannot determine which groups %s records: %s", path, lost, plan.HoldsUnknown)
	}
	for _, kept := range copies {
		if kept.Kind != inspect.CopyDeadLetters {
			what := "a quarantine file"
			if kept.Kind == inspect.CopySegment {
				what = "a segment that was trimmed and then restored"
			}
			c.report("%s: %s keeps data from below offset %d; to delete it, run: %s", path, what, plan.NewStart, kept.Remove)
			continue
		}
		others := ""
		if kept.Others > 0 {
			others = " and " + ui.Count(kept.Others, "other dead letter")
		}
		c.report("%s: the dead letters of group %s, including dismissed ones, keep %s from below offset %d; to delete those%s, stop the group's consumers and run: %s",
			path, kept.Group, ui.Records(kept.Records), plan.NewStart, others, kept.Remove)
	}
	if copiesErr != nil {
		c.report("%s: cannot determine whether dead letters or other files keep dropped records: %v", path, copiesErr)
	}
	size, onDisk := ui.Bytes(bytes), int64(0)
	for _, s := range plan.Segments[:n] {
		onDisk += cmp.Or(s.CompressedBytes, s.Bytes)
	}
	if onDisk != bytes {
		size += ", " + ui.Bytes(onDisk) + " on disk"
	}
	dropped := fmt.Sprintf("%s, %s (%s)", ui.Count(n, "segment"), ui.Records(records), size)
	switch {
	case len(plan.Segments) == 0:
		c.report("%s: nothing to drop: there are no segments", path)
	case n == 0:
		c.report("%s: nothing to drop: segment %d %s", path, plan.Segments[0].Base, plan.Segments[0].Reason)
	case plan.Done:
		c.report("%s: dropped %s; the log now starts at offset %d", path, dropped, plan.NewStart)
	default:
		c.report("%s: would drop %s; the log would start at offset %d; add --execute to apply", path, dropped, plan.NewStart)
	}
	return nil
}

// trimTable lists segments. It omits the middle of a long run with the same action.
func trimTable(segments []partition.TrimSegment) string {
	const shown = 10
	t := ui.NewTable("llllll")
	t.Add("segment", "records", "bytes", "last append", "action", "reason")
	for len(segments) > 0 {
		run := 1
		for run < len(segments) && segments[run].Action == segments[0].Action {
			run++
		}
		for i := 0; i < run; i++ {
			s := &segments[i]
			size, last := ui.Bytes(s.Bytes), "-"
			if s.Away {
				size = "missing"
			} else if s.CompressedBytes > 0 {
				size += " (" + ui.Bytes(s.CompressedBytes) + " on disk)"
			}
			if !s.LastAppend.IsZero() {
				last = s.LastAppend.Local().Format(time.RFC3339)
			}
			t.Add(ui.Int(s.Base), ui.Int(s.Records), size, last, s.Action, s.Reason)
			if omitted := run - i - 1 - shown; i == shown && omitted > shown {
				t.Add("…", "", "", "", s.Action, fmt.Sprintf("%d more segments; use --json to list all", omitted))
				i += omitted
			}
		}
		segments = segments[run:]
	}
	return t.Text("")
}
