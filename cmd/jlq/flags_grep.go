package main

import (
	"errors"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/record/grep"
	"example.com/jlq/query"
)

// addMatch registers the flags that select records by their content: --where, --level and --grep.
func (f *selectFlags) addMatch(cmd *cobra.Command) {
	f.where.add(cmd)
	cmd.Flags().Var(parsed("PATTERN", func(text string) error {
		f.patterns = append(f.patterns, text)
		if text == "" {
			return errors.New("expected a pattern")
		}
		return nil
	}), "grep", `select records whose line matches PATTERN, as 'jlq grep' does; (?i) ignores case, and \Q…\E quotes text; if repeated, any may match`)
}

// matches reports whether a flag selects records by their content.
func (f *selectFlags) matches() bool { return f.where.Given() || f.patterns != nil }

// compileGrep compiles patterns. If one is invalid, the hint is quoting, which tells how to search for literal text.
func compileGrep(patterns []string, opts *query.GrepOptions, quoting string) (*query.Grep, error) {
	compiled, err := query.CompileGrep(patterns, opts)
	invalid, ok := errors.AsType[*grep.Error](err)
	if !ok {
		return compiled, err
	}
	hint := quoting + "; patterns are RE2: https://github.com/google/re2/wiki/Syntax"
	if opts.Fixed {
		hint = "use 'LC_ALL=C grep -a PATTERN FILE' to search for arbitrary bytes"
	}
	return nil, &usageError{errors.New(invalid.String()), hint}
}
