package main

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cmd/jlq/internal/help"
)

var updateReference = flag.Bool("update", false, "regenerate docs/commands.md")

func TestCommandReference(t *testing.T) {
	const path, regenerate = "../../docs/commands.md", "go test ./cmd/jlq -run TestCommandReference -update"
	root := newApp(nil, nil, nil).root()
	root.InitDefaultHelpCmd()
	want := "# Command reference\n\nThis page is generated from `jlq help`. To update it, run `" + regenerate + "`.\n" + help.Markdown(root)
	if *updateReference {
		require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
	}
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, string(got) == want, "docs/commands.md is out of date; run: %s", regenerate)
}

// A new command falls under "Other" until package help gives it a category.
func TestOnlyAuxiliaryCommandsAreUncategorized(t *testing.T) {
	_, other, _ := strings.Cut(help.Text(newApp(nil, nil, nil).root(), help.MaxWidth, false), "\nOther:\n")
	other, _, _ = strings.Cut(other, "\n\n")
	var names []string
	for line := range strings.Lines(other) {
		names = append(names, strings.Fields(line)[0])
	}
	require.Equal(t, []string{"bench", "completion", "man", "version"}, names)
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
