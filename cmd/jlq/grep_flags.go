package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/partition"
	"example.com/jlq/query"
)

type grepCommand struct {
	*app
	printFlags
	options                          query.GrepOptions
	patterns                         []string
	count, quiet, with, without      bool // -c, -q, -l, -L
	only, names, noNames, lineNumber bool
	noMessages, lineBuffered         bool
}

// otherGrepFlags are hidden flags of grep and ripgrep. Those with a hint are
// rejected, and the others have no effect.
var otherGrepFlags = []struct{ short, long, hint string }{
	{"E", "extended-regexp", ""},
	{"a", "text", ""},
	{"P", "perl-regexp", "patterns are RE2, which is Perl syntax without look-around and back-references"},
	{"G", "basic-regexp", "patterns are RE2, in which ( ) { } | + ? need no backslash"},
	{"z", "null-data", "records end with a newline and never contain \\x00"},
	{"Z", "null", "paths end with a newline"},
	{"R", "dereference-recursive", "a topic is searched as a whole; name several LOGs to search them all"},
	{"b", "byte-offset", "use --offsets to print record offsets for 'jlq get'"},
	{"U", "multiline", "a record is one line"},
	{"", "json", "use --format json to print compact records"},
}

func (c *grepCommand) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.Bool("help", false, "help for grep") // -h is --no-filename
	flags.VarP(parsed("PATTERN", func(text string) error {
		c.patterns = append(c.patterns, text)
		return nil
	}), "regexp", "e", "search for `PATTERN`; all arguments are then LOGs (repeatable)")
	flags.VarP(parsed("FILE", c.readPatterns), "file", "f", "read patterns from `FILE`, one per line; - is stdin")
	flags.BoolVarP(&c.options.Fixed, "fixed-strings", "F", false, "treat patterns as literal strings")
	flags.BoolVarP(&c.options.IgnoreCase, "ignore-case", "i", false, "ignore case")
	flags.BoolVarP(&c.options.SmartCase, "smart-case", "S", false, "ignore case unless a pattern has an uppercase letter")
	flags.BoolVarP(&c.options.Word, "word-regexp", "w", false, "match whole words only")
	flags.BoolVarP(&c.options.Line, "line-regexp", "x", false, "match whole lines only")
	flags.BoolVarP(&c.options.Invert, "invert-match", "v", false, "select the records that do not match")
	flags.BoolVarP(&c.count, "count", "c", false, "print the number of selected records")
	flags.BoolVarP(&c.with, "files-with-matches", "l", false, "print the paths of the LOGs that have a match")
	flags.BoolVarP(&c.without, "files-without-match", "L", false, "print the paths of the LOGs that have no match")
	flags.BoolVarP(&c.quiet, "quiet", "q", false, "print nothing and exit at the first match")
	flags.BoolVarP(&c.noMessages, "no-messages", "s", false, "do not report missing or unreadable LOGs; the exit code is still 2")
	flags.BoolVar(&c.lineBuffered, "line-buffered", false, "print matches as they are found (always on when reading a pipe)")
	flags.BoolVar(&c.only, "only-matching", false, "print only the matching text, one match per line")
	flags.BoolVarP(&c.names, "with-filename", "H", false, "start each line with the path of its LOG")
	flags.BoolVarP(&c.noNames, "no-filename", "h", false, "do not start lines with a path")
	flags.BoolVarP(&c.reverse, "reverse", "r", false, reverseUsage)
	flags.VarP(&c.limit, "max-count", "m", "stop after N selected records in each LOG")
	flags.BoolVarP(&c.lineNumber, "line-number", "n", false, "print the line number of each record in its file or segment")
	flags.BoolVar(&c.vimgrep, "vimgrep", false, vimgrepUsage)
	c.context.add(cmd, "match")
	c.where.add(cmd)

	// The common flags lose the short forms that mean something else in grep.
	common := &cobra.Command{Use: "grep"}
	c.add(common, "the range to search", "")
	common.Flags().VisitAll(func(f *pflag.Flag) {
		if flags.ShorthandLookup(f.Shorthand) != nil {
			f.Shorthand = ""
		}
		if f.Name != "number" {
			flags.AddFlag(f)
		}
	})
	for _, f := range otherGrepFlags {
		flags.BoolP(f.long, f.short, false, f.hint)
		flags.Lookup(f.long).Hidden = true
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok && invalid.GetFlag().Shorthand == "o" {
			return &usageError{fmt.Errorf("grep: %w", err), "-o takes a RANGE; use --only-matching to print the matching text"}
		}
		return flagError(cmd, err)
	})
}

// suppress applies -s to the error from searching a log. Damage is still reported.
func (c *grepCommand) suppress(err error) error {
	unreadable := errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) ||
		errors.Is(err, syscall.ENOTDIR) || errors.Is(err, partition.ErrNotLog)
	if c.noMessages && unreadable && exitCode(err) == exitUsage && !hasType[*partition.SegmentAwayError](err) {
		return silent(exitUsage)
	}
	return err
}

// syntaxHint corrects the first pattern that seems to use the syntax of GNU grep. It
// returns "" if there is none.
func (c *grepCommand) syntaxHint(cmd *cobra.Command) string {
	if c.options.Fixed || c.quiet {
		return ""
	}
	for _, pattern := range c.patterns {
		if translated, escape := grep.FromGNU(pattern, cmd.Flags().Changed("extended-regexp")); escape != "" {
			return fmt.Sprintf("patterns are RE2, in which %s matches a literal %s; did you mean %s?", escape, escape[1:], human.ShellQuote(translated))
		}
	}
	return ""
}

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
	data, err := io.ReadAll(io.LimitReader(in, maxBytes+1))
	if len(data) > maxBytes {
		return fmt.Errorf("%s: more than %s of patterns", path, human.Size(maxBytes))
	}
	if text := strings.TrimSuffix(string(data), "\n"); text != "" {
		c.patterns = append(c.patterns, strings.Split(text, "\n")...)
	}
	return err
}
