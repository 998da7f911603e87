package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/discover"
)

// excludeFlag is --exclude.
type excludeFlag []string

func (f *excludeFlag) String() string { return strings.Join(*f, " ") }
func (f *excludeFlag) Type() string   { return "GLOB" }

func (f *excludeFlag) Set(pattern string) error {
	if err := discover.CheckPattern(pattern); err != nil {
		return err
	}
	*f = append(*f, pattern)
	return nil
}

func addExclude(cmd *cobra.Command) {
	cmd.Flags().Var(new(excludeFlag), "exclude", "leave out the files and directories that match GLOB, and their rotated files (repeatable; see 'jlq help input')")
}

// settleExclusion applies --exclude to all the files that the command looks at from now on.
func (l commandLine) settleExclusion() {
	if l.given("exclude") == "" {
		return
	}
	logs, _ := l.splitOperands()
	var searched []string
	for _, log := range logs {
		if l.given("recursive") != "" {
			searched = append(searched, log)
		}
		if isWildcard(log) { // Its search starts in the last directory that it spells out.
			searched = append(searched, filepath.Dir(log[:strings.IndexAny(log, "*?[")]))
		}
	}
	l.exclusion = discover.NewExclusion(*l.cmd.Flag("exclude").Value.(*excludeFlag), localLogs(searched))
	switch {
	case l.cmd.Name() == "grep":
		l.excludeAdvice = "to leave out the lines that match, use -v"
	case takes(l.cmd, "grep"):
		l.excludeAdvice = leaveOutLinesHint
	case takes(l.cmd, "where"):
		l.excludeAdvice = `to leave out a value, use a filter such as '.level != "debug"'`
	}
}

// excludes reports whether --exclude leaves out a LOG or a file. It is not meant for a wildcard, but for its matches.
// Stdin and URLs are never left out.
func (a *app) excludes(path string) bool {
	return a.exclusion != nil && !a.isStdin(path) && hasFiles(path) && a.exclusion.Excludes(path)
}

// withoutExcluded drops the LOGs that --exclude leaves out. It keeps each wildcard.
func (a *app) withoutExcluded(args []string) []string {
	return slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return !isWildcard(arg) && a.excludes(arg) })
}

// selectLogs expands the wildcards among LOGs and applies --exclude. It fails if that leaves none of them.
func (a *app) selectLogs(args []string) ([]string, error) {
	logs := a.expandWildcards(args)
	if len(args) > 1 { // The matches of a wildcard are open already.
		a.openFiles(logs)
	}
	if !a.exclusion.Applied() {
		return logs, nil
	}
	// The index of an excluded file is no log, even if nothing else is left.
	if !slices.ContainsFunc(logs, func(path string) bool { return !discover.IsOwnFile(path) }) {
		return nil, allExcluded(args)
	}
	return logs, nil
}

// allExcluded is the error for LOGs of which --exclude leaves nothing.
func allExcluded(args []string) error {
	where := args[0] + textIf(len(args) > 1, ", ...")
	return &usageError{
		fmt.Errorf("%s: --exclude leaves out every log", where),
		"a pattern without a slash also matches the names of directories; see 'jlq help input'",
	}
}

// hintAtUnmatchedPatterns tells a terminal, once, which patterns of --exclude match no file. In other programs, that flag
// leaves out lines. The logs must have been listed.
func (a *app) hintAtUnmatchedPatterns() {
	patterns := a.exclusion.Unmatched()
	if len(patterns) == 0 || !a.out.Terminal || a.hintedAtPatterns {
		return
	}
	a.hintedAtPatterns = true
	mayMeanLines := false
	for _, p := range patterns {
		a.report("--exclude %s matches no file", human.ShellQuote(p.Pattern))
		if p.Listed != "" {
			a.hint("a pattern with a slash must match a path from its start, as it is listed, such as " + human.ShellQuote(p.Listed))
		}
		mayMeanLines = mayMeanLines || !p.NameMatches
	}
	if mayMeanLines {
		a.hint(a.excludeAdvice)
	}
}
