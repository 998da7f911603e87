package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/browse"
	"example.com/jlq/internal/service/browse/screen"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

const browseLong = `browse shows a log on the whole screen, at its end or at a position: N, -N, start, @TIME, a
record ID or a percentage. It never changes the log. LOG is anything that cat reads. Several
LOGs are merged by time, and a bare offset at the : prompt refers to the selected record's log.

` + browse.KeyHelp + `

Records with levels or timed messages have the log format. If most records consist mainly of
text in nested arrays, as in a chat, each row is a summary; press w to see the fields instead.
Other records get columns, and there too w gives each field a line.
A row holds about 16 KiB of its record; Enter reads the rest.
The strip counts the selected records by time, with a separate scale for each line. For more
than 100,000 records at a URL it waits for H, because it downloads them all.

A filter that starts with a dot, !, ( or a function is an expression (see 'jlq help filter').
Any other filter is words that the stored record must all contain, ignoring case. A pair as
rows show it, such as http.method=GET, compares a field. Double quotes make a phrase, and
WORDS && EXPR combines both kinds. The web console takes the same filters, and --where takes
those without words. --where and --level are the first filter, and --related applies until that
is replaced. --grep applies throughout. Prompts have readline's editing keys and a history.

A large file without an index opens at once, and gets its offsets when its lines are counted.
A pipe, a compressed file or an --input format is decoded to a private file in $TMPDIR, which
is removed at exit. At --spool-limit, browse stops reading, and the writer of a pipe then waits.
After a rotation, browse shows the old file until you press G. While it follows the log, the new
file continues the old one. A truncated or replaced log is opened again. G also updates decoded
files, --latest and --related, which use memory as in cat. If merged logs are not in time order,
their interleaving depends on the direction in which you scroll.

y copies up to 512 KiB with the escape sequence OSC 52 and, except over SSH, with pbcopy.
tmux needs 'set -g set-clipboard on'. Hold Shift to select text with the mouse. NO_COLOR turns
colors off. Color codes in records are neither shown nor searched.

The exit code is 2 if stdout is not a terminal, and 130 if Ctrl-C ends a pipeline.`

// browseHeap is the soft limit of the Go runtime's memory. It makes the buffers of large records short-lived.
const browseHeap = 56 << 20

type browseCommand struct {
	*app
	selectFlags
	order      choice
	columns    []string
	follow     bool
	spoolLimit int64
}

func (a *app) browseCmd() *cobra.Command {
	c := &browseCommand{app: a, order: newChoice("time", "partition"), spoolLimit: 1 << 30}
	cmd := &cobra.Command{
		Use:        "browse LOG… [OFFSET|@TIME|ID]",
		SuggestFor: []string{"less", "lnav", "tui", "ui"},
		Short:      "scroll, search and filter a log in the terminal",
		Long:       browseLong,
		Example: `  jlq browse app.jsonl
  jlq browse orders orders-0@42
  jlq browse --level warn --since -1d app.jsonl*
  kubectl logs -f pod | jlq browse`,
		Args: func(cmd *cobra.Command, args []string) error {
			return wantArgs(1, -1, "a LOG or piped input")(cmd, a.orStdin(args))
		},
		RunE: c.run,
	}
	c.addRange(cmd, "the range to show")
	c.addMatch(cmd)
	c.addValueFlags(cmd)
	flags := cmd.Flags()
	flags.Var(&c.order, "order", "merge partitions and LOGs by time, or show one after another")
	flags.BoolVarP(&c.follow, "follow", "f", false, "show new records as they arrive, as the key F does")
	flags.Var(parsed("FIELDS", func(text string) (err error) {
		c.columns, err = recordfmt.SplitFields(text)
		return err
	}), "fields", "show these comma-separated fields as columns")
	flags.Var(&parsedFlag{typ: "BYTES", text: human.Size(c.spoolLimit), set: func(text string) (err error) {
		c.spoolLimit, err = human.ParseSize(text, 1, math.MaxInt64)
		return err
	}}, "spool-limit", "the maximum size of the temporary copies of pipes and decoded files")
	return cmd
}

func (c *browseCommand) run(cmd *cobra.Command, args []string) (err error) {
	config, err := c.config(cmd, args)
	if err != nil {
		return err
	}
	if !c.out.Terminal || os.Getenv("TERM") == "dumb" {
		return &usageError{errors.New("browse needs a terminal"), "use 'jlq cat' to print the records"}
	}
	if os.Getenv("GOMEMLIMIT") == "" && c.valueFlag() == "" {
		debug.SetMemoryLimit(browseHeap)
	}
	// The screen handles signals itself, because Ctrl-C in the editor must not end the viewer.
	c.shutdown.mu.Lock()
	c.shutdown.drain = 0
	c.shutdown.mu.Unlock()
	model, err := browse.New(context.WithoutCancel(cmd.Context()), config)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, model.Close()) }()
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	var received os.Signal
	if err, _ = c.shutdown.poll(); err == nil { // a signal may have arrived while the logs were opened
		received, err = screen.Run(model, signals)
	}
	signal.Ignore(syscall.SIGHUP) // a closed terminal sends two, and the temporary files must still be removed
	signal.Stop(signals)
	if number, ok := received.(syscall.Signal); ok {
		err = signalError{number}
	} else if errors.Is(err, query.ErrNoPartition) {
		err = ambiguousOffset(store.Resolve(nil, config.Logs[0]), c.offsets.text)
	}
	return err
}

// config converts the command line.
func (c *browseCommand) config(cmd *cobra.Command, logs []string) (config browse.Config, _ error) {
	q, err := c.query(cmd)
	if err != nil {
		return config, err
	}
	if c.follow && c.valueFlag() != "" {
		return config, &usageError{fmt.Errorf("browse: %s cannot be combined with -f, because it reads the log twice", c.valueFlag()), "remove -f"}
	}
	if q.Range.From.Kind == query.AtEnd {
		return config, &usageError{errors.New("browse: a range that starts at the end has no records"), "remove -o; browse opens at the end"}
	}
	if !c.offsets.given {
		q.Range = query.Range{}
	}
	if c.order.value == "partition" {
		q.Order = query.ByPartition
	}
	start := ""
	if n := len(logs) - 1; (n > 0 || n == 0 && c.piped()) && !exists(logs[n]) {
		if err := browse.CheckPosition(logs[n]); err == nil {
			logs, start = logs[:n], logs[n]
		} else if strings.HasPrefix(logs[n], "@") || strings.HasSuffix(logs[n], "%") {
			return config, badUsage(cmd, "%w", err)
		}
	}
	logs, err = c.selectLogs(c.orStdin(logs))
	if err != nil {
		return config, err
	}
	logs = c.withoutNonLogs(logs)
	if c.recursive {
		found, err := c.findLogs(logs, c.readFlags, false)
		if err != nil {
			return config, err
		}
		logs = found.Paths
	}
	c.hintAtUnmatchedPatterns()
	logs = c.withoutCopies(logs)
	switch i := slices.Index(logs, stdinArg); {
	case i >= 0 && slices.Contains(logs[i+1:], stdinArg):
		return config, errStdinTwice
	case i >= 0 && c.isStdin(stdinArg) && ui.IsTerminal(c.stdin):
		return config, badUsage(cmd, "stdin is the keyboard; name a LOG, or pipe one in")
	}
	return browse.Config{
		Logs: logs, Query: *q, Where: c.where.Text(), Range: c.offsets.text, Flags: c.catFlags(cmd, len(logs)), Start: start, Columns: c.columns,
		Follow: c.follow, Zone: zoneOf(cmd).location(), SpoolLimit: c.spoolLimit, Console: c.ui,
		Open: c.openLog, Edit: c.edit,
	}, nil
}

// catFlags returns the flags with which cat reads the same records, apart from the filter and -o.
func (c *browseCommand) catFlags(cmd *cobra.Command, logs int) (args []string) {
	if logs > 1 || c.order.value != "time" {
		args = []string{"--order", c.order.value}
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		value := f.Value.String()
		switch f.Name {
		case "order", "offset", "where", "level", "related", "recursive", "exclude", "fields", "follow", "spool-limit", "s3-header": // a header may hold a key
			return
		case "grep":
			for _, pattern := range c.patterns {
				args = append(args, "--grep", pattern)
			}
			return
		case "since", "until": // a relative time would move
			value = zoneOf(cmd).stamp(f.Value.(*momentFlag).time)
		}
		if f.Value.Type() != "bool" {
			args = append(args, "--"+f.Name, value)
		} else if value == "true" {
			args = append(args, "--"+f.Name)
		}
	})
	return args
}

func (c *browseCommand) openLog(path string, counting func(position, size int64)) (*query.Source, func() error, error) {
	flags := c.readFlags
	flags.onMismatch.value = "warn" // The viewer marks such records.
	flags.counting = counting
	s, err := c.open(path, c.offsets.Partition, flags)
	if err != nil {
		return nil, nil, err
	}
	return s.Source, s.close, nil
}

// edit runs the editor while the viewer has released the terminal.
func (c *browseCommand) edit(ctx context.Context, in query.Input, offset uint64, position int64) (err error) {
	keyboard := c.stdin
	if !ui.IsTerminal(keyboard) {
		file, openErr := os.OpenFile(screen.Keyboard, os.O_RDWR, 0)
		if openErr != nil {
			return openErr
		}
		defer func() { err = cmp.Or(err, file.Close()) }()
		keyboard = file
	}
	// The viewer would show a message about the editor too late, and the editor would cover a printed one.
	var promptErr error
	console := ui.New(c.out.Raw, c.ui.Stderr)
	restore := console.Divert(func(message string) {
		if _, promptErr = fmt.Fprintf(c.out.Raw, "jlq: %s\nPress Enter to continue. ", ui.Visible(message)); promptErr == nil {
			answer := bufio.NewScanner(keyboard)
			answer.Scan()
			promptErr = answer.Err()
		}
	})
	defer restore()
	err = c.editRecord(ctx, console, keyboard, in, offset, position, nil)
	return cmp.Or(err, promptErr)
}
