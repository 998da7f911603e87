package main

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/internal/dev/testplan"
)

var updateReference = flag.Bool("update", false, "regenerate docs/reference/commands.md and docs/images/browse.svg")

func TestCommandReference(t *testing.T) {
	const path, regenerate = "../../docs/reference/commands.md", "go test ./cmd/jlq -run TestCommandReference -update"
	root := newApp(nil, nil, nil).root()
	root.InitDefaultHelpCmd()
	want := "# Command reference\n\nThis page is generated from `jlq help`. To update it, run `" + regenerate + "`.\n" + help.Markdown(root)
	if *updateReference {
		require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
	}
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, string(got) == want, "docs/reference/commands.md is out of date; run: %s", regenerate)
}

// A new command falls under "Other" until package help gives it a category.
func TestOnlyAuxiliaryCommandsAreUncategorized(t *testing.T) {
	require.Contains(t, printedHelp(t, "--help"), "\nOther commands: bench, completion, man, version, help\n")
}

// printedHelp runs jlq and returns its output, which must all be on stdout.
func printedHelp(t *testing.T, args ...string) string {
	t.Helper()
	var stdout, stderr strings.Builder
	want := exitOK
	if slices.Equal(args, []string{"grep", "-h"}) {
		want = exitUsage // 0 would mean a match
	}
	require.Equal(t, want, run(args, strings.NewReader(""), &stdout, &stderr), stderr.String())
	require.Empty(t, stderr.String())
	return stdout.String()
}

// requireFits checks that text takes at most so many lines of an 80-column terminal.
func requireFits(t *testing.T, text string, lines int) {
	t.Helper()
	require.LessOrEqual(t, strings.Count(text, "\n"), lines, text)
	for line := range strings.SplitSeq(text, "\n") {
		require.LessOrEqual(t, utf8.RuneCountInString(line), 80, line)
	}
}

func TestOverview(t *testing.T) {
	requireFits(t, printedHelp(t), 10)
	text := printedHelp(t, "--help")
	requireFits(t, text, 60)
	require.Regexp(t, `^jlq .*\n\nExamples:\n`, text)
	for _, cmd := range newApp(nil, nil, nil).root().Commands() {
		require.Regexp(t, `(?m)^(  |Other commands:.* )`+cmd.Name()+`\b`, text)
	}
	_, topics, _ := strings.Cut(text, "'jlq help TOPIC':")
	topics, _, _ = strings.Cut(topics, "\n\n")
	for _, topic := range help.Topics() {
		require.Contains(t, topics, topic.Name)
	}
}

func TestSummaries(t *testing.T) {
	root := newApp(nil, nil, nil).root()
	root.InitDefaultHelpCmd()
	for _, cmd := range help.Commands(root)[1:] {
		t.Run(help.PageName(cmd), func(t *testing.T) {
			// This panics if the summary names a flag that the command does not have.
			text := printedHelp(t, append(strings.Fields(cmd.CommandPath())[1:], "-h")...)
			requireFits(t, text, 40)
			require.Contains(t, text, "\nUsage:\n  "+cmd.CommandPath())
			require.Contains(t, text, "\nExamples:\n  ")
			require.True(t, strings.HasSuffix(text, "\nRun '"+cmd.CommandPath()+" --help' for details.\n"), text)
			for _, sub := range help.Subcommands(cmd) {
				require.Regexp(t, "\n  "+sub.Name()+" +"+regexp.QuoteMeta(sub.Short)+"\n", text)
			}

			hasFlags := false
			cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { hasFlags = hasFlags || !f.Hidden })
			_, flags, listed := strings.Cut(text, "\nCommon flags:\n")
			require.Equal(t, hasFlags, listed, "choose the common flags in internal/help/summaries.go")
			flags, _, _ = strings.Cut(flags, "\n\n")
			oneLine := regexp.MustCompile(`^  (?:-\w, |    )--([\w-]+)(?: \S+)?  +[a-z]`)
			for line := range strings.Lines(flags) {
				m := oneLine.FindStringSubmatch(line)
				require.NotNil(t, m, "a description does not fit on one line: %s", line)
				require.False(t, cmd.Flags().Lookup(m[1]).Hidden, line)
			}
		})
	}
}

func TestFullHelpKeepsItsColumns(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, cmd := range help.Commands(newApp(nil, nil, nil).root()) {
		for _, width := range []int{80, help.MaxWidth} {
			text := help.Text(cmd, width)
			cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if f.Hidden {
					return
				}
				// The description starts on the flag's line, and in its left half.
				lines := regexp.MustCompile(`(?m)^(  (?:-\w, |    )--`+f.Name+`(?: \S+)?  +)\S.*`).FindAllStringSubmatch(text, -1)
				require.NotEmpty(t, lines, "%s --%s", cmd.CommandPath(), f.Name)
				line := lines[len(lines)-1]
				require.LessOrEqual(t, len(line[1]), 40, line[0])
				require.LessOrEqual(t, utf8.RuneCountInString(line[0]), width, line[0])
			})
		}
	}
}

// TestExamplesParse checks the commands, flags and arguments of every example without
// running it, which is left to the slow TestExamples.
func TestExamplesParse(t *testing.T) {
	// A call of jlq ends at a shell operator. A nested call counts as one word of it.
	const word = `'[^']*'|"[^"]*"|\$\([^)]*\)|[^\s|&;<>#)]+`
	call, words := regexp.MustCompile(`(?:^ +(?:\w+=\S+ )?|[|&;] +|"\$\()jlq((?: +(?:`+word+`))+)`), regexp.MustCompile(word)
	root := newApp(nil, nil, nil).root()
	root.InitDefaultHelpCmd()
	for _, about := range help.Commands(root) {
		for line := range strings.SplitSeq(strings.ReplaceAll(about.Example, "\\\n", ""), "\n") {
			calls := call.FindAllStringSubmatch(line, -1)
			require.NotEmpty(t, calls, line)
			for _, m := range calls {
				args := words.FindAllString(m[1], -1)
				for i, arg := range args {
					switch arg[0] {
					case '\'', '"':
						args[i] = arg[1 : len(arg)-1]
					case '$':
						args[i] = "0" // the nested calls print an offset
					}
				}
				fresh := newApp(strings.NewReader(""), nil, nil).rootFor(args)
				fresh.InitDefaultHelpCmd()
				cmd, rest, err := fresh.Find(rewriteArgs(fresh, args))
				require.NoError(t, err, line)
				require.NoError(t, cmd.ParseFlags(rest), line)
				require.NoError(t, cmd.ValidateArgs(cmd.Flags().Args()), line)
			}
		}
	}
}

func TestHelpConventions(t *testing.T) {
	root := newApp(nil, nil, nil).root()
	root.InitDefaultHelpCmd()
	// A command is quoted, indented or part of a pipeline; "jlq" in prose is not.
	mention := regexp.MustCompile(`(?:['"(]|[ |&;:] )jlq ([a-z][a-z-]*)`)
	for _, cmd := range help.Commands(root) {
		t.Run(help.PageName(cmd), func(t *testing.T) {
			require.Regexp(t, `^[a-z].*[^.]$`, cmd.Short)
			require.NotEmpty(t, cmd.Long)
			if cmd != root {
				require.Contains(t, cmd.Example, "\n", "want at least two examples")
			}
			for _, m := range mention.FindAllStringSubmatch(cmd.Long+cmd.Example+cmd.Flags().FlagUsages(), -1) {
				found, _, err := root.Find(m[1:])
				require.True(t, err == nil && found != root, "unknown command in %q", m[0])
			}
			for line := range strings.SplitSeq(cmd.Long, "\n") {
				require.LessOrEqual(t, utf8.RuneCountInString(line), help.MaxWidth, line)
			}
			cmd.Flags().VisitAll(func(f *pflag.Flag) {
				kind, _ := pflag.UnquoteUsage(f)
				require.NotContains(t, []string{"int", "uint", "string", "strings", "stringArray", "duration"}, kind, "--%s needs a placeholder", f.Name)
			})
			require.NotContains(t, cmd.Flags().FlagUsages(), "(default )")
		})
	}
}
