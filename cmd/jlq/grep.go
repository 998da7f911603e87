package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
)

const grepLong = `grep prints the records that match PATTERN, unchanged and in order. It uses all cores.
PATTERN is an RE2 regular expression (Perl syntax without look-around and back-references),
or a literal string with -F. It is matched against the stored line: a trailing carriage
return is part of the line, and "é" does not match "\u00e9". To test the value of a field,
add --where. For a long list of IDs, use -F -f FILE: their number barely affects its speed.

The flags are those of grep, except -o, which takes a RANGE (use --only-matching), and -r,
which reads backward. Unlike in other commands, -f reads patterns from a file, -F selects
fixed strings (use --format), and -n prints line numbers (use -m N to stop after N).

--offsets and --ids start each line with the offset or record ID, followed by ":" for a
match or "-" for context. In a topic, both print IDs. With several LOGs, each line starts
with the path, and --order time merges the matches. Stdin, compressed files, --where, --jq
and ranges work as in 'jlq cat'. Compose and CRI prefixes are searched and printed too,
unless another flag needs the JSON after them.

-n prints the line of each record in its file, counted from 1. For a partition or topic it
also prints the segment file, unless -h is given. Line numbers are derived from offsets, so
they are too high after damage that destroyed newlines in the same segment. In input whose
records are not lines, such as indented JSON, they count records.

` + vimgrepHelp + `
  :set grepprg=jlq\ grep\ --vimgrep grepformat=%f:%l:%c:%m
  :grep timeout orders

Each record is listed once. COLUMN is the byte at which its first match starts, counted
from 1; with -v or --jq it is 1. --only-matching lists every match.

The exit code is 0 if a record was selected and 1 if none was. It is 2 if PATTERN is invalid
or a LOG cannot be read, even if there were matches. See 'jlq help exit-codes' for others.`

func (a *app) grepCmd() *cobra.Command {
	c := &grepCommand{app: a, printFlags: printFlags{limit: -1}}
	cmd := &cobra.Command{
		Use:        "grep PATTERN LOG…",
		SuggestFor: []string{"search", "find", "rg", "egrep", "fgrep"},
		Short:      "print records that match a text pattern",
		Long:       grepLong,
		Example: `  jlq grep timeout app.jsonl
  jlq grep -i -C 2 --offsets 'conn(ection)? refused' orders
  jlq grep -c -F '"level":"error"' -o @-3h: orders
  jlq grep --vimgrep --fields ts,msg timeout orders
  jlq grep -l -e panic -e fatal *.jsonl`,
		RunE: c.run,
	}
	c.addFlags(cmd)
	return cmd
}

func (c *grepCommand) run(cmd *cobra.Command, logs []string) error {
	for _, f := range otherGrepFlags {
		if f.hint != "" && cmd.Flags().Changed(f.long) {
			return &usageError{fmt.Errorf("grep: -%s is not supported", cmp.Or(f.short, "-"+f.long)), f.hint}
		}
	}
	given := cmd.Flags().Changed("regexp") || cmd.Flags().Changed("file")
	positional := !given && len(logs) > 0
	if positional {
		c.patterns, logs = logs[:1], logs[1:]
	}
	if logs = c.orStdin(logs); len(logs) == 0 || !positional && !given {
		return &usageError{errors.New("grep: expected a PATTERN and a LOG, or -e PATTERN and a LOG"), seeHelp(cmd)}
	}
	patterns, err := query.CompileGrep(c.patterns, &c.options)
	if e, ok := errors.AsType[*grep.Error](err); ok && c.options.Fixed {
		return &usageError{errors.New(e.String()), "use 'LC_ALL=C grep -a PATTERN FILE' to search for arbitrary bytes"}
	} else if ok {
		return &usageError{errors.New(e.String()), cmp.Or(c.syntaxHint(cmd), "use -F for a literal string; patterns are RE2: https://github.com/google/re2/wiki/Syntax")}
	} else if err != nil {
		return err
	}
	c.names = (c.names || len(logs) > 1) && !c.noNames
	if (c.quiet || c.with || c.without) && c.limit != 0 {
		c.limit = 1
	}

	worst, found := exitOK, false
	together := 1
	if cmd.Flags().Changed("order") && c.order.value == "time" && !c.summary() && !c.offsets.HasOffset() {
		together = len(logs)
	}
	for group := range slices.Chunk(withoutIndexes(logs), together) {
		matches, err := c.search(cmd, group, patterns)
		err = c.suppress(err)
		switch found = found || matches > 0; {
		case len(logs) == 1 && positional && errors.Is(err, fs.ErrNotExist) && exists(c.patterns[0]) && strings.Trim(c.patterns[0], ".") != "":
			return &usageError{err, fmt.Sprintf("the PATTERN comes before the LOG: jlq grep %s %s", logs[0], c.patterns[0])}
		case len(logs) == 1 && err != nil, exitCode(err) >= exitSignal:
			return err
		}
		if c.complain(err); c.quiet && found {
			return nil
		}
		worst = max(worst, exitCode(err))
	}
	if !found {
		if worst == exitOK && !c.options.Invert {
			c.hint(c.syntaxHint(cmd))
		}
		worst = max(worst, exitMissing)
	}
	return silent(worst)
}

// summary reports whether grep prints one line, or none, for each log.
func (c *grepCommand) summary() bool { return c.count || c.quiet || c.with || c.without }

// search searches logs as one and returns the number of matches.
func (c *grepCommand) search(cmd *cobra.Command, logs []string, patterns *query.Grep) (matches uint64, err error) {
	ctx, lineNumbers := cmd.Context(), c.lineNumber || c.vimgrep
	q, p, err := c.printQuery(cmd, &c.printFlags, lineNumbers)
	if err != nil {
		return 0, err
	}
	if q.Grep = patterns; c.context.largest() >= 0 && !c.only {
		q.Context = c.context.size()
		if err := c.checkContext(q.Context.Before); err != nil {
			return 0, err
		}
	}
	if c.limit >= 0 {
		q.Take = query.FirstOfEach(uint64(c.limit))
	}
	style := &render.Grep{
		Patterns: patterns, Invert: c.options.Invert, OnlyMatching: c.only, ShowPath: c.names, Column: c.vimgrep,
		Color: c.useColor(c.format.color.value), Escape: c.out.Terminal || c.format.color.value == "always",
	}
	timed := c.ranged() && !c.offsets.HasOffset() || len(logs) > 1
	c.keepPrefixes = q.Filter == nil && q.JQ == nil && !timed && !c.format.needsJSON()
	err = c.queryLogs(logs, &c.selectFlags, q, !c.summary(), func(s *source) (err error) {
		if style.Paths = s.names; c.summary() {
			if matches, err = s.Count(ctx, q); err == nil || err == query.ErrSkipped {
				err = cmp.Or(c.printSummary(style, matches), err)
			}
			return err
		}
		ctx, cancel := liveOutput(ctx, c.out, c.lineBuffered || s.hasPipe())
		defer cancel(nil)
		if lineNumbers {
			segmented := slices.ContainsFunc(s.inputs, func(in query.Input) bool { return in.Log != nil && !private.Of(in.Log).Place().Bare })
			style.Lines, style.ShowPath = render.NewLines(ctx, s.inputs), c.names || c.vimgrep || segmented && !c.noNames
			p.Prefix = style.Prefix
		}
		var stats query.Stats
		switch {
		case q.JQ != nil:
			style.Patterns = nil // they do not apply to the program's results
			fallthrough
		case cmp.Or(c.format.format, "raw") != "raw" || c.format.fields != "":
			stats, err = s.print(ctx, q, p)
		default:
			style.Offsets, style.ID = c.format.offsets, c.format.ids || c.format.offsets && s.Topic() != nil
			if !style.Plain() || q.Context != nil {
				q.Format = style.Append
			}
			stats, err = s.Copy(ctx, q, c.out)
		}
		matches = stats.Matched
		return err
	})
	return matches, err
}

// printSummary prints the output of -l, -L or -c for one log.
func (c *grepCommand) printSummary(style *render.Grep, matches uint64) error {
	switch list := c.with || c.without; {
	case c.quiet, list && c.with != (matches > 0):
		return nil
	case list:
		return c.out.WriteLine(style.AppendPath(nil, ""), "\n")
	case c.names:
		return c.out.WriteLine(style.AppendPath(nil, ":"), ui.Int(matches)+"\n")
	}
	return c.out.WriteText(ui.Int(matches))
}
