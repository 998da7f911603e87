package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

type tailCommand struct {
	*app
	printFlags
	nth                  uint64 // the N of -n +N, or 0
	idle                 ageFlag
	follow, atEnd, retry bool
}

func (a *app) tailCmd() *cobra.Command {
	c := &tailCommand{app: a, printFlags: printFlags{limit: -1}}
	cmd := &cobra.Command{
		Use:   "tail LOG…",
		Short: "print the last records and optionally follow the log",
		Long: `tail prints the last 10 records of a log or of a range. With --where or --grep it searches
backward for the last 10 matches; -n 0 avoids that search. For a topic it prints the newest
records (see --order). It starts no pager unless --pager asks for one. On a terminal, it
summarizes long records that it would print as JSON. --format raw prints them whole;
see 'jlq help formats'.

-n +N prints everything from the Nth record of one file, stream or partition. It counts from 1,
and includes records that were trimmed or do not match, so it starts at offset N-1. If that
record was trimmed, tail prints the others and exits with code 4. If it is beyond the end, tail
warns, and with -f and no cursor waits for it.
-n +1 prints all records, also of a topic, several LOGs or a range. Without -n, tail says if it
leaves out the start of a range.

With -f, tail then prints each new record once its line is complete. It follows new
segments and new partitions. If retention removes unread records, tail reports their offsets
and continues. With -o or --since, -f prints everything from that position. With
--cursor-file, tail continues where its last run stopped; see 'jlq help cat'. tail fails if the
log is replaced, or restored to an earlier state.

-f reads a busy local partition in batches, so that followers do not slow its writer. That
delays a record by at most 100 ms.

If a plain file is rotated, tail finishes it, reads any files that were rotated after it, and
continues with the new one. It also prints lines that are added to the old file later. If lines
may have been missed, for example because the file was truncated without a copy, tail warns.
If records were certainly lost, it also goes on, but exits with code 4 once it ends by itself.

An interrupt ends -f with exit code 130. --idle-timeout and -e end it with exit code 0, or
1 if --where or --grep matched nothing.

` + logsHelp + `

tail reads several LOGs from last to first, and stops when it has enough, so it does not notice
damage in an earlier one. With --order time, context or a pipe, it reads every compressed file.
For a stream, tail reads to the end and holds N records in memory. With -f, it prints every
record of a pipe as it arrives. New records of several LOGs are printed in order of arrival.
To follow a rotated set, name only its current file, or quote a wildcard: 'app*.log'.
With a quoted wildcard or --recursive, -f also prints each new file from its first record.
With --retry, it does so for each LOG that was missing, and follows the others meanwhile.`,
		Example: `  jlq tail -n 3 orders
  jlq tail -n +101 app.jsonl
  jlq tail -f app.jsonl
  jlq tail -f --grep 'timed? out' app.jsonl
  jlq tail app.jsonl*
  jlq tail -f --retry --idle-timeout 1m \
    --where 'level() == "error"' -B 5 app.jsonl
  jlq tail -f --cursor-file ship.cursor orders | consumer`,
		Args: a.wantLogs,
		RunE: c.run,
	}
	c.add(cmd, "the range to read; with -f, the position to start at", "print the last N records (default 10), or with +N all from the Nth")
	c.addMatch(cmd)
	c.context.add(cmd, "match")
	c.addValueFlags(cmd)
	c.addCursor(cmd)
	flags := cmd.Flags()
	flags.Lookup("number").Value = parsed("N", c.setNumber)
	// A pager starts at the top, and would hide the newest records.
	c.pager, flags.Lookup("pager").DefValue = "never", "never"
	flags.BoolVarP(&c.follow, "follow", "f", false, "wait for new records")
	flags.Var(&c.idle, "idle-timeout", "with -f, exit when no record arrives for this long")
	flags.BoolVarP(&c.atEnd, "exit-at-end", "e", false, "with -f, exit at the current end of the log")
	flags.BoolVar(&c.retry, "retry", false, "with -f, wait for the log to be created")
	return cmd
}

// setNumber parses the N or +N of -n. As in GNU and BSD tail, +0 means +1.
func (c *tailCommand) setNumber(text string) error {
	c.nth, c.limit = 0, -1
	digits, fromStart := strings.CutPrefix(text, "+")
	if !fromStart {
		return c.limit.Set(text)
	}
	n, err := strconv.ParseUint(digits, 10, 63)
	if err != nil {
		return fmt.Errorf("%q is not the number of a record", text)
	}
	c.nth = max(n, 1)
	return nil
}

func (c *tailCommand) run(cmd *cobra.Command, args []string) error {
	switch {
	case c.follow && c.valueFlag() != "":
		return &usageError{fmt.Errorf("tail: %s cannot be combined with -f, because it reads the log twice", c.valueFlag()), "remove -f"}
	case c.nth > 1 && c.ranged():
		return &usageError{errors.New("tail: -n +N cannot be combined with -o, --since or --until"), "use -n +1 to print all records of a range"}
	case c.follow && (c.ranged() && c.limit >= 0 || c.offsets.To.Kind != query.AtEnd || c.until.text != ""):
		return &usageError{errors.New("tail: -f takes -n, or --since, or -o with a range that has no end"), seeHelp(cmd)}
	case !c.follow && (c.idle > 0 || c.retry):
		return &usageError{errors.New("tail: --idle-timeout and --retry require -f"), seeHelp(cmd)}
	case c.limit < 0:
		c.limit = defaultRecords
		if hasStart := c.since.text != "" || c.offsets.From.Kind != query.AtStart; hasStart && !c.follow && c.nth == 0 && c.cursorFile == "" {
			c.printed = c.reportLeftOut
		}
	}
	if c.retry {
		if err := c.awaitLogs(cmd.Context(), args); err != nil {
			return err
		}
	}
	single, endless := c.limit == 1, c.follow && !c.atEnd
	c.shortening = &shortening{app: c.app, whole: single && !endless, wholeFirst: single && endless && !c.matches(), shown: int(c.limit)}
	defer c.shortening.hint()
	return c.printLogs(cmd, args, &c.printFlags, func(q *query.Query) {
		q.Take = query.Last(uint64(c.limit))
		if c.nth > 0 || c.follow && c.ranged() {
			q.Take = query.Take{}
		}
		if !c.ranged() {
			private.Of(q).StartAtNth(c.nth)
		}
		q.Follow = c.follow && !c.atEnd
		if q.Follow {
			q.IdleTimeout = time.Duration(c.idle)
		}
	})
}

// reportLeftOut says if the default limit has left out the first records of the range. Other programs print everything
// since a time, and so does -f.
func (c *tailCommand) reportLeftOut(ctx context.Context, s *source, q query.Query, shown query.Stats) {
	if shown.Matched < defaultRecords {
		return
	}
	if !s.Streamed() { // A pipe cannot be read again, and a compressed file would take twice as long.
		q.Take, q.Context, q.Explain, q.Notify = query.Last(defaultRecords+1), nil, false, func(query.Event) {}
		// The first read has reported any error that affects the result.
		if more, _ := s.Run(ctx, &q, func(*query.Record) error { return nil }); more.Matched <= defaultRecords {
			return
		}
	}
	c.report("tail shows at most the last %d records of the range; for all of them, add -n +1", defaultRecords)
}

// awaitLogs waits until one of the logs exists, and sets c.awaited if others do not. A query can take in a log later only
// if it reads no pipe and does not end at once, so otherwise awaitLogs waits for all.
func (c *tailCommand) awaitLogs(ctx context.Context, logs []string) error {
	logs = c.withoutExcluded(logs)
	for first := true; ; first = false {
		missing := 0
		for _, path := range logs {
			found, err := c.logExists(path)
			if err != nil {
				return err
			} else if !found {
				missing++
			}
			if !found && first {
				c.report("%s: the log does not exist yet; waiting for it", path)
			}
		}
		c.awaited = missing > 0
		if missing == 0 || missing < len(logs) && !c.atEnd && !slices.ContainsFunc(logs, c.isPipe) {
			return nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// logExists reports whether path is a file, or a directory with the first file of a log.
func (c *tailCommand) logExists(path string) (bool, error) {
	isLogFile := func(name string) bool {
		// Any records file ends the wait, so that a directory of plain files is reported.
		kind := filename.Classify(name).Kind
		return kind == filename.TopicMeta || kind == filename.PartitionMeta || filepath.Ext(strings.TrimSuffix(name, filename.ZstdExt)) == filename.RecordsExt
	}
	var err error
	switch {
	case path == stdinArg:
	case isWildcard(path):
		return len(slices.DeleteFunc(c.filesOfSet(path), c.isOutput)) > 0, nil
	case !hasFiles(path):
		var log *query.Source
		if log, err = query.Open(path, nil); err == nil {
			return true, log.Close()
		}
	default:
		var info fs.FileInfo
		if info, err = os.Stat(path); err == nil && info.IsDir() && !c.recursive {
			names, err := store.Local(nil, path).List()
			return slices.ContainsFunc(names, isLogFile), err
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return true, err
}
