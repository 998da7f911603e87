package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/inspect"
	"example.com/jlq/internal/render"
	"example.com/jlq/internal/segment"
	"example.com/jlq/internal/ui"
	"example.com/jlq/topic"
)

// logStat is what stat prints; its JSON names are those of --json.
type logStat struct {
	Log      string             `json:"log"`
	Kind     string             `json:"kind"` // partition or file
	Start    uint64             `json:"start"`
	Next     uint64             `json:"next"`
	Records  uint64             `json:"records"`
	Bytes    int64              `json:"bytes"`
	IdxBytes int64              `json:"index_bytes"`
	BOM      bool               `json:"bom,omitempty"`
	Sizes    *sizeStat          `json:"sizes,omitempty"`
	Index    string             `json:"index"`            // of the last segment, or incomplete where it is that of another
	Behind   uint64             `json:"behind,omitempty"` // whole lines that no index entry describes
	Ahead    uint64             `json:"ahead,omitempty"`  // index entries at its end that fit no line
	Promise  *segment.Meta      `json:"promise,omitempty"`
	Segments []segmentStat      `json:"segments"`
	Groups   []inspect.GroupLag `json:"groups,omitempty"`
	Problems []string           `json:"problems,omitempty"` // what is wrong with it, as far as stat looks

	outside  segment.Outside
	metaErr  error // why partition.json does not tell
	failed   int   // exit code
	mendable bool  // repair can do something about it: more is wrong than that a segment is away
}

// sizeStat tells about record sizes in bytes.
type sizeStat struct {
	P50     int64 `json:"p50"`
	P99     int64 `json:"p99"`
	Max     int64 `json:"max"`
	Sampled bool  `json:"sampled,omitempty"` // of some of the records
}

// shownProblems is how many problems are told one by one.
const shownProblems = 20

const statLong = `stat shows the status of a log: its offsets, size, index state, durability settings,
segments and consumer groups (see 'jlq group show'). For a topic it prints one row per
partition, like 'jlq topic show'.

Record sizes are in bytes and exclude the newline. They come from the index, and are
sampled above 16 million records. A file without an index is scanned. A segment is active
(the last one), sealed, or missing ("away" in JSON). Its index is ok, missing, behind (some
lines are not indexed) or damaged. Its last append is the modification time of its file.

If the log is damaged, stat prints what it can, reports the problems and exits with code 4.
Only 'jlq verify' checks every byte.

--fields reads all records, or those selected by -o and --where, and describes each field:
how many records have it, its types, and its number of distinct values. From 256 values on,
that number is an estimate with an error of about 6%. If there are few values they are
listed; otherwise the minimum and maximum are shown. Numbers are compared exactly and
strings by a prefix. If all strings of a field are timestamps, they are compared as times.
Different spellings of a value count separately. The path .a.b[] stands for the elements
of an array. Lines that are not JSON are skipped and counted, and the exit code is then 4.
To bound memory, stat shows the first 10,000 fields with paths of up to 1,024 bytes, and
counts the values that it skips.

--watch prints a row for each segment that grew in the interval: records and bytes per
second, next offset, size, and time since the last append. It shows the last segment if
none grew, and adds a total if several did. For a topic it shows each partition that grew
and a total. It reads only file metadata and the last index entry, so its cost does not
depend on the size of the log. It continues when the log is rolled, trimmed or replaced.
Record counts come from the index, and are shown as - if the index does not grow with the
file. Units and headings appear only on a terminal. Stop it with -n or an interrupt (exit
code 130).`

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
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := c.fieldsOnly(cmd); err != nil {
				return err
			}
			if c.fields {
				return c.showFields(cmd, args[0])
			}
			if err := cmp.Or(c.watch.check(cmd, "watch"), checkPlain(args[0])); err != nil {
				return err
			}
			if c.watch.interval > 0 {
				return c.showRates(cmd.Context(), args[0])
			}
			return c.showStatus(cmd.Context(), args[0])
		},
	}
	c.selectFlags.add(cmd, "with --fields, read only this range: "+offsetsHelp)
	c.where.add(cmd)
	cmd.Flags().BoolVar(&c.fields, "fields", false, "read the records and describe their fields")
	cmd.Flags().BoolVar(&c.json, "json", false, "print one JSON object, or one per line with --watch")
	cmd.Flags().BoolVar(&c.segments, "segments", false, "list all segments, even on a terminal")
	c.watch.add(cmd, "print append rates")
	return cmd
}

func (c *statCommand) inspectOptions() *inspect.Options {
	return &inspect.Options{MaxRecordBytes: int(c.max), Logger: c.logger()}
}

func (c *statCommand) showStatus(ctx context.Context, path string) error {
	if topic.IsTopic(path, nil) {
		return c.topicShow(ctx, path, c.readFlags, c.json)
	}
	p, err := c.openReadOnly(path, c.readFlags, nil)
	if err != nil {
		return err
	}
	defer p.Close() // it was only read
	s, err := examine(ctx, p, path)
	if err != nil {
		return err
	}
	s.Groups, err = c.lag(ctx, path)
	s.problem(err)
	if err := c.print(s); err != nil {
		return err
	}
	if s.outside.Segments > 0 {
		c.report("%s", s.outside.Text(ui.Bytes))
	}
	if len(s.Problems) == 0 {
		return nil
	}
	for _, problem := range s.Problems[:min(len(s.Problems), shownProblems)] {
		c.report("%s", problem)
	}
	if more := len(s.Problems) - shownProblems; more > 0 {
		c.report("… and %d more; --json lists all", more)
	}
	if s.mendable {
		c.hint("jlq repair " + path + " shows how to mend it")
	}
	if s.failed == exitInvalid {
		for _, seg := range s.Segments {
			if seg.State == stateAway {
				c.hint(render.MissingSegmentHint(path, seg.Base))
				break
			}
		}
	}
	return silent(s.failed)
}

func (c *statCommand) print(s *logStat) error {
	if c.json {
		return c.out.WriteJSON(s)
	}
	most := len(s.Segments)
	if c.out.Terminal && !c.segments {
		most = shownSegments
	}
	return c.out.WriteText(s.text(most))
}
