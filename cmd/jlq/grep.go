package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/query"
)

const grepLong = `grep prints the records that match PATTERN, unchanged and in order. It uses all cores.
PATTERN is an RE2 regular expression (Perl syntax without look-around and back-references),
or a literal string with -F. It is matched against the whole line: a trailing carriage
return is part of the line, but a byte order mark is not. To test the value of a field, add
--where. For a long list of IDs, use -F -f FILE: their number barely affects its speed. To
follow a log or to count by field, give the PATTERN to tail or count with --grep.

On a terminal, a long record is summarized with the text around its first match.
--format raw prints it whole; see 'jlq help formats'.

-r searches the logs beneath each directory, or without a LOG or a pipe, beneath the current
one. It fails if every LOG is itself a log, because -r means --reverse in other commands.
-R is --recursive too. It follows only the symbolic links that are arguments, and warns of
others; see 'jlq help input'.

grep warns if a pattern matches nothing but would match as literal text. As with grep -E, the
operators ( ) { } | + ? have no backslash, so \| is a literal bar. For \< and \>, write \b.
\w and \b know only ASCII letters; -w knows all letters.

Some loggers store "é" as "\u00e9", "<" as "\u003c" or "/" as "\/". A line therefore also
matches if it does with its JSON escapes decoded, including those of JSON within a string. An
escaped newline then matches . and \s, and separates words. -v selects the lines that match
neither way. grep always prints the stored text; if that matches, --only-matching and columns
show only its matches. --decoded=false matches only the stored text, as GNU grep does.

grep has the common flags of GNU grep. However, -o takes a RANGE (use --only-matching).
Unlike in other commands, -f reads patterns from a file, -F selects fixed strings (use
--format), and -n prints line numbers (use -m N to stop after N).

--offsets and --ids start each line with the offset or record ID, followed by ":" for a
match or "-" for context. In a topic, both print IDs. With several LOGs, each line starts
with the path, and --order time merges the matches. Stdin, compressed files, --where, --jq
and ranges work as in 'jlq cat'. Compose and CRI prefixes are searched and printed too,
unless another flag needs the JSON after them.

-n prints the line of each record in its file, counted from 1. For a partition or topic it
also prints the segment file, unless -h is given. Line numbers are derived from offsets, so
they are too high after damage that destroyed newlines in the same segment. In input whose
records are not lines, such as indented JSON, they count records, and grep warns of that.
It also warns if it names a file that an editor must decode, a pipe or a URL.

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
		RunE: c.runWithFormatHint,
	}
	c.addFlags(cmd)
	return cmd
}

func (c *grepCommand) run(cmd *cobra.Command, logs []string) error {
	// -h means --no-filename, but without a pattern it is probably a request for help.
	// It still fails, because a script whose pattern was empty would take success for a match.
	if slices.Equal(c.args, []string{"grep", "-h"}) {
		cmd.HelpFunc()(cmd, c.args)
		return silent(exitUsage)
	}
	given := cmd.Flags().Changed("regexp") || cmd.Flags().Changed("file")
	positional := !given && len(logs) > 0
	if positional {
		c.expressions, logs = logs[:1], logs[1:]
	}
	logs = c.orStdin(logs)
	if len(logs) == 0 && c.recursive {
		logs = []string{"."}
	}
	if len(logs) == 0 || !positional && !given {
		return &usageError{errors.New("grep: expected a PATTERN and a LOG, or -e PATTERN and a LOG"), seeHelp(cmd)}
	}
	c.keepFiles(logs, c.recursive)
	logs, err := c.selectLogs(logs)
	if err != nil {
		return err
	}
	if err := c.refuseReverseHabit(cmd, logs); err != nil {
		return err
	}
	c.addFromFiles()
	c.options.Stored = !c.decoded
	patterns, err := compileGrep(c.expressions, &c.options, "use -F for a literal string")
	if err != nil {
		return err
	}
	c.watch = private.Of(patterns).Watch()
	defer func() {
		if doubt := c.watch.Due(true); doubt != nil {
			c.ui.Warn(notice.New(notice.PatternDoubtful, "", doubt))
		}
	}()
	if c.quiet { // it prints nothing that it could read
		c.output = nil
	}
	if c.recursive { // each log is then searched by itself
		found, err := c.findLogs(c.withoutNonLogs(logs), c.readFlags, false)
		if err != nil {
			return err
		}
		logs, c.names, c.recursive = found.Paths, true, false
	}
	c.names = (c.names || len(logs) > 1) && !c.noNames
	if (c.quiet || c.filesWithMatches || c.filesWithoutMatch) && c.limit != 0 {
		c.limit = 1
	}

	c.shortening = &shortening{app: c.app, whole: c.limit == 1 || c.only || c.null}
	defer c.shortening.hint()

	byTime := cmd.Flags().Changed("order") && c.order.value == "time" && !c.summary() && !c.offsets.HasOffset()
	if c.valueFlag() != "" && len(logs) > 1 && c.summary() {
		return &usageError{fmt.Errorf("grep: %s reads several LOGs as one, but -c, -l, -L and -q report on each", c.valueFlag()), "use 'jlq count --where EXPR " + c.valueFlag() + " FIELD' for a total"}
	}
	if len(logs) == 1 {
		c.outcome.only = logs[0]
	}
	logs = c.withoutNonLogs(logs)
	if !c.summary() { // a summary lists every file, even a copy
		logs = c.withoutCopies(logs)
	}
	c.merges = len(logs) > 1 && (byTime || c.valueFlag() != "")
	timed := c.ranged() && !c.offsets.HasOffset() || c.merges
	parses := c.where.Given() || c.valueFlag() != "" || c.jq.text != "" || c.format.needsJSON()
	c.keepPrefixes = !timed && !parses
	for group := range c.queries(logs) {
		matches, err := c.search(cmd, group, patterns)
		if !c.outcome.ended {
			c.settle(matches, err)
		}
		if c.outcome.ended {
			break
		}
	}
	return c.outcome.result()
}

// summary reports whether grep prints one line, or none, for each log.
func (c *grepCommand) summary() bool {
	return c.count || c.quiet || c.filesWithMatches || c.filesWithoutMatch
}

// search runs one query on logs, and returns the number of matches. Unless c.merges is set, several logs are small files,
// and search settles each of them itself.
func (c *grepCommand) search(cmd *cobra.Command, logs []string, patterns *query.Grep) (matches uint64, err error) {
	ctx, lineNumbers := cmd.Context(), c.lineNumber || c.vimgrep
	q, p, err := c.printQuery(cmd, &c.printFlags, patterns, lineNumbers)
	if err != nil {
		return 0, err
	}
	private.Of(q).SharePatternWatch(c.watch)
	highlights := q.JQ == nil && !c.options.Invert && c.useColor(c.format.color.value)
	if highlights {
		p.Highlight(patterns)
	}
	if c.context.largest() >= 0 && !c.only && c.valueFlag() == "" {
		q.Context = c.context.size()
		if err := c.checkContext(q.Context.Before); err != nil {
			return 0, err
		}
	}
	c.selected = len(logs) > 1 && !c.merges
	if c.selected {
		q.Order = query.BySource
	} else if c.limit >= 0 {
		q.Take = query.FirstOfEach(uint64(c.limit))
	}
	style := &render.Grep{
		Patterns: patterns, Invert: c.options.Invert, OnlyMatching: c.only, ShowPath: c.names, Null: c.null, Column: c.vimgrep,
		Color: c.useColor(c.format.color.value), Escape: c.out.Terminal || c.format.color.value == "always",
	}
	err = c.queryLogs(logs, &c.selectFlags, q, !c.summary(), func(s *source) (err error) {
		style.Paths = s.names
		if c.summary() {
			summarize := func(log int, matches uint64, err error) error {
				if err == nil || errors.Is(err, query.ErrSkipped) {
					err = cmp.Or(c.printSummary(style, log, matches), err)
				}
				return err
			}
			if c.selected {
				c.settleEachLog(s, q, summarize)
			}
			if matches, err = s.Count(ctx, q); c.selected {
				return err
			}
			return summarize(0, matches, err)
		}
		if !c.noNames {
			c.prepareSummaries(ctx, &c.printFlags, s, q, p.Layout, c.names)
		}
		ctx, cancel := liveOutput(ctx, c.out, c.lineBuffered || s.hasPipe())
		defer cancel(nil)
		if lineNumbers {
			segmented := slices.ContainsFunc(s.inputs, func(in query.Input) bool { return in.Log != nil && !private.Of(in.Log).Local().Plain })
			style.ShowPath = c.names || c.vimgrep || segmented && !c.noNames
			lines, warn := c.locate(ctx, s, render.Shown{File: style.ShowPath, Column: c.vimgrep && q.JQ == nil && !c.options.Invert})
			defer warn()
			style.Lines, p.Prefix = lines, style.Prefix
		}
		if c.format.format == "brief" && c.names { // Unlike the other formats, it is not read by programs.
			p.Prefix = style.Prefix
		}
		if q.JQ != nil {
			style.Patterns = nil // they do not apply to the program's results
		}
		if c.selected {
			c.settleEachLog(s, q, nil)
		}
		var stats query.Stats
		switch formatted := q.JQ != nil || cmp.Or(c.format.format, "raw") != "raw" || c.format.fields != ""; {
		case formatted && c.selected && !copiesLines(p):
			return c.printEachLog(ctx, s, q, func() (*render.Printer, error) {
				own, err := c.printerFor(cmd, &c.printFlags, q, lineNumbers)
				if err != nil {
					return nil, err
				}
				if highlights {
					own.Highlight(patterns)
				}
				if !c.noNames {
					c.prepareSummaries(ctx, &c.printFlags, s, q, own.Layout, c.names)
				}
				own.Prefix = p.Prefix
				return own, nil
			})
		case formatted:
			stats, err = s.print(ctx, q, p)
		default:
			style.Offsets, style.ID = c.format.offsets, c.format.ids || c.format.offsets && s.Topic() != nil
			if c.out.Terminal {
				style.Summaries = p
			}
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

// printSummary prints the output of -l, -L or -c for the log with the given index in style.Paths.
func (c *grepCommand) printSummary(style *render.Grep, log int, matches uint64) error {
	switch list := c.filesWithMatches || c.filesWithoutMatch; {
	case c.quiet, list && c.filesWithMatches != (matches > 0):
		return nil
	case list:
		return c.out.WriteLine(style.AppendPath(nil, log, ""), textIf(!c.null, "\n"))
	case c.names:
		return c.out.WriteLine(style.AppendPath(nil, log, ":"), ui.Int(matches)+"\n")
	}
	return c.out.WriteText(ui.Int(matches))
}

// grepCommand holds the flags of 'jlq grep'.
type grepCommand struct {
	*app
	printFlags
	options                             query.GrepOptions
	expressions                         []string    // PATTERN, or those of -e
	fromFiles                           []string    // the lines of the files of -f, with any carriage returns
	watch                               *grep.Watch // warns once for all LOGs if a pattern matches only as literal text
	merges                              bool        // several LOGs are searched as one
	outcome                             grepOutcome
	decoded, count, quiet               bool
	filesWithMatches, filesWithoutMatch bool
	only, names, noNames, lineNumber    bool
	noMessages, lineBuffered, null      bool
}

func (c *grepCommand) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.Bool("help", false, "help for grep") // -h is --no-filename
	flags.VarP(parsed("PATTERN", func(text string) error {
		c.expressions = append(c.expressions, text)
		return nil
	}), "regexp", "e", "search for `PATTERN`; all arguments are then LOGs (repeatable)")
	flags.VarP(parsed("FILE", c.readPatterns), "file", "f", "read patterns from `FILE`, one per line; - is stdin")
	flags.BoolVarP(&c.options.Fixed, "fixed-strings", "F", false, "treat patterns as literal strings")
	flags.BoolVarP(&c.options.IgnoreCase, "ignore-case", "i", false, "ignore case")
	flags.BoolVarP(&c.options.SmartCase, "smart-case", "S", false, "ignore case unless a pattern has an uppercase letter")
	flags.BoolVarP(&c.options.Word, "word-regexp", "w", false, "match whole words only")
	flags.BoolVarP(&c.options.Line, "line-regexp", "x", false, "match whole lines only")
	flags.BoolVar(&c.decoded, "decoded", true, `also match the text with its JSON escapes, such as \u00e9, decoded`)
	flags.BoolVarP(&c.options.Invert, "invert-match", "v", false, "select the records that do not match")
	flags.BoolVarP(&c.count, "count", "c", false, "print the number of selected records")
	flags.BoolVarP(&c.filesWithMatches, "files-with-matches", "l", false, "print the paths of the LOGs that have a match")
	flags.BoolVarP(&c.filesWithoutMatch, "files-without-match", "L", false, "print the paths of the LOGs that have no match")
	flags.BoolVarP(&c.quiet, "quiet", "q", false, "print nothing and exit at the first match")
	flags.BoolVarP(&c.noMessages, "no-messages", "s", false, "do not report missing or unreadable LOGs; the exit code is still 2")
	flags.BoolVar(&c.lineBuffered, "line-buffered", false, "print matches as they are found (always on when reading a pipe)")
	flags.BoolVar(&c.only, "only-matching", false, "print only the matching text, one match per line")
	flags.BoolVarP(&c.names, "with-filename", "H", false, "start each line with the path of its LOG")
	flags.BoolVarP(&c.noNames, "no-filename", "h", false, "do not start lines with a path")
	flags.BoolVarP(&c.null, "null", "Z", false, "end each path with a NUL byte instead of a colon or newline, as for xargs -0")
	flags.BoolVar(&c.reverse, "reverse", false, reverseUsage)
	flags.VarP(&c.limit, "max-count", "m", "stop after N selected records in each LOG")
	flags.BoolVarP(&c.lineNumber, "line-number", "n", false, "print the line number of each record in its file or segment")
	flags.BoolVar(&c.vimgrep, "vimgrep", false, vimgrepUsage)
	c.context.add(cmd, "match")
	c.where.add(cmd)
	c.addValueFlags(cmd)

	// The common flags lose the short forms that mean something else in grep.
	common := &cobra.Command{Use: "grep"}
	c.add(common, "the range to search", "")
	common.Flags().Lookup("recursive").Shorthand = "r"
	common.Flags().VisitAll(func(f *pflag.Flag) {
		if flags.ShorthandLookup(f.Shorthand) != nil {
			f.Shorthand = ""
		}
		if f.Name != "number" {
			flags.AddFlag(f)
		}
	})
	addDereferenceRecursive(cmd)
	// These flags of GNU grep ask for what jlq always does.
	flags.BoolP("extended-regexp", "E", false, "")
	flags.BoolP("text", "a", false, "")
	flags.Lookup("extended-regexp").Hidden = true
	flags.Lookup("text").Hidden = true
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok && invalid.GetFlag().Shorthand == "o" {
			return &usageError{fmt.Errorf("grep: %w", err), "-o takes a RANGE; use --only-matching to print the matching text"}
		}
		return flagError(cmd, err)
	})
}

// readPatterns reads a file of patterns.
func (c *grepCommand) readPatterns(path string) error {
	const maxBytes = 8 << 20 // 100,000 SHA-256 digests fit
	in := c.stdin
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close() // read-only
		in = file
	}
	data, err := charset.ReadAll(in, maxBytes+1)
	if err != nil {
		return err
	}
	if len(data) > maxBytes {
		return fmt.Errorf("%s: more than %s of patterns", path, human.Size(maxBytes))
	}
	if text := strings.TrimSuffix(string(jsonl.SkipBOM(data)), "\n"); text != "" {
		c.fromFiles = append(c.fromFiles, strings.Split(text, "\n")...)
	}
	return nil
}

// addFromFiles adds the lines of the files of -f to the patterns, without the carriage returns of Windows line endings.
// With -x a pattern must match a record's whole line, including any carriage return at its end. Such a pattern is
// therefore added both with and without its own, so that it matches records with either line ending.
func (c *grepCommand) addFromFiles() {
	for _, line := range c.fromFiles {
		line = string(jsonl.SkipBOM([]byte(line)))
		pattern, crlf := strings.CutSuffix(line, "\r")
		if line != "\r" || c.options.Line { // A stray blank line would select every record.
			c.expressions = append(c.expressions, pattern)
		}
		if crlf && c.options.Line {
			c.expressions = append(c.expressions, line)
		}
	}
}
