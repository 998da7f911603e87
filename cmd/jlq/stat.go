package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/record/fieldstats"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
	"example.com/jlq/query"
)

// shownProblems is the number of problems printed for each partition.
const shownProblems = 20

const statLong = `stat shows the status of a log: its offsets, size, index state, durability settings,
segments and consumer groups (see 'jlq help group show'). For a topic it prints one row per
partition, like 'jlq topic show'.

The ID tells a partition from an earlier one with its name. Copies and mirrors share it.
For a topic, --json shows the ID of each partition. A plain file has none.

Record sizes are in bytes and exclude the newline. They come from the index, and are
sampled above 16 million records. A file without an index is scanned. A segment is active
(the last one), sealed, or missing ("away" in JSON). Its index is ok, missing, behind (some
lines are not indexed) or damaged. Its last append is the modification time of its file.
Sizes count uncompressed bytes. If segments are compressed, "stored" is the size of the
records on disk. For an audit log, stat shows the offsets that the checkpoint covers.
"search" is the size of the search index, if there is one; see 'jlq help index'.
"erased" counts the records that 'jlq erase' has blanked, and those in which it has erased text.

For a log on a cluster, stat shows its stream, the leader, and how many of the configured
replicas are current. Its size is what one replica stores, including the server's overhead
for each record. It has no segments, index or record sizes, and --watch shows one total.

For a log in object storage, stat shows the number and size of its objects, and the time of
the last upload. It reads only the catalog; use 'jlq verify' to check the objects.

For a compressed file or other stream (see 'jlq help input'), stat describes the decoded
records.

If the log is damaged, stat prints what it can, reports the problems and exits with code 4.
Only 'jlq verify' checks every byte.

--fields reads all records, or those selected by -o and --where, and describes each field:
how many records have it, its types, and its number of distinct values. From 256 values on,
that number is an estimate with an error of about 6%. If there are few values they are
listed; otherwise the minimum and maximum are shown. Numbers are compared exactly and
strings by their first 64 bytes. If all strings of a field are timestamps, they are compared
as times. Different spellings of a value count separately. The path .a.b[] stands for the
elements of an array. Lines that are not JSON are skipped and counted, and the exit code is
then 4. To bound memory, stat shows the first 10,000 fields with paths of up to 1,024 bytes,
and counts the values that it skips. With --fields, stat accepts several LOGs.

--watch prints a row for each segment that grew in the interval: records and bytes per
second, next offset, size, and time since the last append. It shows the last segment if
none grew, and adds a total if several did. For a topic it shows each partition that grew
and a total. Its cost does not depend on the size of the log, and it continues when the log is
rolled, trimmed or replaced. Record counts come from the index, and are shown as - if the index
does not grow with the file. Units and headings appear only on a terminal.`

type statCommand struct {
	*app
	selectFlags
	watch                  watchFlags
	fields, json, segments bool
}

func (a *app) statCmd() *cobra.Command {
	c := &statCommand{app: a}
	cmd := &cobra.Command{
		Use:   "stat LOG",
		Short: "show a log's status, fields or append rate",
		Long:  statLong,
		Example: `  jlq stat orders
  jlq stat --json app.jsonl | jq .records
  jlq stat --fields -o -10000: orders
  jlq stat --watch 1s orders
  jlq stat --watch 10s -n 6 --json orders | jq .bytes_per_second`,
		Args: func(cmd *cobra.Command, args []string) error {
			if c.fields {
				return a.wantLogs(cmd, args)
			}
			return wantArgs(1, 1, "one LOG")(cmd, args)
		},
		RunE: c.run,
	}
	a.stdinFirst(cmd)
	c.selectFlags.add(cmd, "with --fields, read only this range")
	c.addMatch(cmd)
	cmd.Flags().BoolVar(&c.fields, "fields", false, "read the records and describe their fields")
	cmd.Flags().BoolVar(&c.json, "json", false, "print one JSON object, or one per line with --watch")
	cmd.Flags().BoolVar(&c.segments, "segments", false, "list all segments, even on a terminal")
	c.watch.add(cmd, "print append rates")
	return cmd
}

// fieldsFlags are the flags that stat refuses without --fields.
var fieldsFlags = []string{"exclude", "grep", "level", "offset", "on-bad", "on-mismatch", "recursive", "scan", "since", "slack", "time-field", "time-layout", "until", "where", "zone"}

func (c *statCommand) run(cmd *cobra.Command, args []string) error {
	if c.fields && (cmd.Flags().Changed("watch") || c.segments) {
		return usagef("stat: --fields cannot be combined with --watch or --segments")
	}
	for _, name := range fieldsFlags {
		if !c.fields && c.onCommandLine(cmd, name) {
			hint := "use 'jlq count' to count the records of a range"
			if name == "recursive" || name == "exclude" {
				hint = "to list the logs with their counts, run: jlq count --recursive --by 'source()' DIR"
			}
			return &usageError{fmt.Errorf("stat: --%s requires --fields", name), hint}
		}
	}
	if c.fields {
		return c.showFields(cmd, args)
	}
	if err := c.watch.check(cmd, "watch"); err != nil {
		return err
	}
	if err := c.refuseOutput(args[0]); err != nil {
		return err
	}
	c.keepPrefixes = true
	loc := store.Resolve(nil, args[0])
	if c.watch.interval > 0 && c.isStream(args[0], c.readFlags) {
		return usagef("stat: %s: --watch requires a log that is stored as plain lines", args[0])
	} else if c.watch.interval > 0 {
		return c.showRates(cmd.Context(), loc)
	}
	return c.showStatus(cmd.Context(), loc)
}

func (a *app) topicShowCmd() *cobra.Command {
	c := &statCommand{app: a}
	cmd := &cobra.Command{
		Use:   "show TOPIC",
		Short: "show the status of a topic and its partitions",
		Long: `show prints each partition of a topic with its offsets, size, last append time and
visibility, followed by the lag of the consumer groups. It is the same as 'jlq stat TOPIC'.
Run 'jlq stat TOPIC/0' for the details of one partition. If a partition is damaged, show
reports the problems on stderr and exits with code 4.`,
		Example: "  jlq topic show orders\n  jlq topic show --json orders | jq .records",
		Args:    wantArgs(1, 1, "one TOPIC"),
		RunE: func(cmd *cobra.Command, args []string) error {
			loc := store.Resolve(nil, args[0])
			if _, err := topicfile.Read(loc); err != nil {
				return topicError(loc, err)
			}
			return c.showStatus(cmd.Context(), loc)
		},
	}
	c.readFlags.add(cmd)
	cmd.Flags().BoolVar(&c.json, "json", false, "print one JSON object")
	return cmd
}

func (c *statCommand) inspectOptions() *inspect.Options {
	return &inspect.Options{MaxRecordBytes: int(c.max), Logger: c.logger()}
}

// status describes the log at loc or, for a stream, its decoded records.
func (c *statCommand) status(ctx context.Context, loc store.Location) (*inspect.Status, error) {
	if !c.isStream(loc.Given(), c.readFlags) {
		status, err := inspect.Stat(ctx, loc, c.inspectOptions())
		return status, noLog(loc, err)
	}
	s, err := c.openSeekable(ctx, loc.Given(), nil, c.readFlags)
	if err != nil {
		return nil, err
	}
	status, err := inspect.Stat(ctx, private.Of(s.inputs[0].Log).Location(), c.inspectOptions())
	if err == nil {
		log := status.Partitions[0].Log
		status.Path, log.Path, log.Kind, log.Segments = s.path, s.path, "stream", log.Segments[:0]
	}
	return status, s.finish(err)
}

func (c *statCommand) showStatus(ctx context.Context, loc store.Location) error {
	s, err := c.status(ctx, loc)
	if err != nil {
		return err
	}
	if c.json {
		err = c.out.WriteJSON(s)
	} else {
		err = c.out.WriteText(statusText(s, c.out.Terminal && !c.segments))
	}
	if err != nil {
		return err
	}

	if s.Bucket != nil && slices.ContainsFunc(s.Partitions, func(p inspect.Partition) bool { return p.Stream.Replicas > s.Bucket.Replicas }) {
		c.report("%s: the bucket has fewer replicas than the log, so its topic and groups are less safe than its records", loc.Given())
		c.hint("the next append or commit adds replicas, if enough servers are running")
	}
	code, repairable, missingHint := exitOK, false, ""
	for _, err := range s.Errors {
		c.complain(groupError(err, loc))
		code = max(code, exitCode(err))
	}
	for _, p := range s.Partitions {
		if p.Outside.Segments > 0 {
			c.report("%s", p.Outside.Text(ui.Bytes))
		}
		for i, problem := range p.Problems {
			if i < shownProblems {
				c.report("%v", problem.Err)
			}
			code = max(code, exitUsage)
			if hasType[*partition.CorruptError](problem.Err) {
				code, repairable = max(code, exitInvalid), true
			}
			if hasType[*partition.SegmentAwayError](problem.Err) || errors.Is(problem.Err, partition.ErrAuditMismatch) {
				code = max(code, exitInvalid)
			}
		}
		if more := len(p.Problems) - shownProblems; more > 0 {
			c.report("… and %d more; use --json to list all", more)
		}
		if i := slices.IndexFunc(p.Segments, inspect.Segment.Missing); i >= 0 && missingHint == "" {
			missingHint = render.MissingSegmentHint(p.Path, p.Segments[i].Base)
		}
	}
	if repairable && s.Archive == nil {
		c.hint(integrity.LossAdvice(loc.Given()))
	}
	c.hint(missingHint)
	if code != exitOK {
		return silent(code)
	}
	return nil
}

// showFields implements stat --fields.
func (c *statCommand) showFields(cmd *cobra.Command, logs []string) error {
	filtered := c.matches()
	if len(c.where.Exprs) == 0 {
		c.where.Exprs = []string{"true"} // a filter validates the records, which a profile requires
	}
	q, err := c.query(cmd)
	if err != nil {
		return err
	}
	var invalid uint64 // lines that are not JSON, as opposed to damage that the reader skips
	q.Notify = func(e query.Event) {
		if e.Kind == query.Invalid || e.Err == jsonl.ErrNUL || e.Kind == query.TooLarge && q.OnBad != query.Skip {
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
		if report.Unpathed > 0 {
			c.warn(notice.FieldsOmitted, s.path, "left out %s, because the fields are too many or their paths too long", ui.Count(report.Unpathed, "value"))
		}
		report.Invalid = invalid
		if c.json {
			return cmp.Or(c.out.WriteJSON(report), err)
		}
		return cmp.Or(c.out.WriteText(report.Text()), err)
	})
}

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
func (c *statCommand) showRates(ctx context.Context, loc store.Location) error {
	w, err := inspect.Watch(loc, c.inspectOptions(), func(path string, e inspect.Event) { c.report("%s: %s", path, watchEvents[e]) })
	if err != nil {
		return noLog(loc, err)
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
