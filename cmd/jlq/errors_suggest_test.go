package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cmd/jlq/internal/help"
)

// failure runs a command that must fail with a usage error, and returns its stderr.
func failure(t *testing.T, args ...string) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	require.Equal(t, exitUsage, newApp(nil, &stdout, &stderr).run(args), "%q: %s", args, &stderr)
	return stderr.String()
}

func TestHintsForHabits(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("app", []byte("{}\n"), 0o600))
	for command, hint := range map[string]string{
		"tail -i app":                       "--grep '(?i)timeout'",
		"tail -v app":                       "jlq grep -v PATTERN",
		"grep --exclude-dir x a app":        "--exclude leaves out directories",
		"tail --filter x app":               "did you mean --where?",
		"tail -r app":                       "jlq cat -r",
		"tail --from-beginning app":         "-n +1",
		"consume --from-beginning -g g app": "jlq group reset LOG GROUP start",
		"audit verify app":                  "did you mean 'jlq verify'?",
		"group seek app g 5":                "did you mean 'jlq group reset'?",
		"group describe app":                "did you mean show?",
		"group show -o json app":            "did you mean --json?",
		"cat --output json app":             "did you mean --format?",
		"cat --tail=5 app":                  "jlq tail -n N",
		"cat --no-pager app":                "--pager never",
		"dedup app":                         "did you mean cat --latest FIELD?",
		"validate app":                      "did you mean verify?",
		"shuffle app":                       "did you mean sample -p 100% --shuffle?",
		"convert app":                       "did you mean cat --format csv?",
		"logs --tail=2 app":                 "did you mean cat or tail?",
		"tail --folow app":                  "did you mean --follow?",
		"verify --key shop.key.pub app":     "did you mean --public-key?",
		"trim --key shop.key app":           "did you mean --signing-key?",
		"serve --key shop.key .":            "use --tls-key for HTTPS, or --signing-key",
		"append --key shop.key log":         "belongs in --signing-key",
		"seek -g g app 0":                   "jlq group reset LOG GROUP OFFSET",
		"consume -g g --from 0 app":         "-o OFFSET or --since TIME",
		"cat --from 5 app":                  "--since TIME to start at a time, or -o N:",
		"cat --to 5 app":                    "--until TIME to stop at a time, or -o :N",
		"tial app":                          "did you mean tail?",

		// A word that is only near in spelling means something else.
		"seek --output json app 1": "run 'jlq seek --help'",
		"cat --head app":           "run 'jlq cat --help'",
		"cat --input csv app":      "run 'jlq cat --help'",
		"count -l app":             "run 'jlq count --help'",
		"grep -M a app":            "run 'jlq grep --help'",
		"sed app":                  "run 'jlq help'",
	} {
		stderr := failure(t, strings.Fields(command)...)
		require.Contains(t, stderr, hint, command)
		if strings.HasPrefix(hint, "run ") {
			require.NotContains(t, stderr, "did you mean", command)
		}
	}
	require.NotContains(t, failure(t, "cat", "error.log"), "hint")
}

// A row for a flag that the command has would never be shown.
func TestForeignFlagsApply(t *testing.T) {
	commands := help.Commands(newApp(nil, nil, nil).root())
	for _, row := range foreignFlags {
		for name := range strings.FieldsSeq(row.flags) {
			shown := false
			for _, cmd := range append(commands, commands[0].Root()) {
				has := takes(cmd, name) || len(name) == 1 && cmd.Flags().ShorthandLookup(name) != nil
				shown = shown || !has && unknownFlagHint(cmd, name) == row.hint
			}
			require.True(t, shown, "no command gives the hint %q for %s", row.hint, name)
		}
	}
}

var goName = regexp.MustCompile(`strconv|Parse[A-Z]|time: |json: |Go (struct|value)|u?int64|\b[a-z]+\.[A-Z][a-z]`)

func TestErrorsNameNothingOfGo(t *testing.T) {
	for _, cmd := range help.Commands(newApp(nil, nil, nil).root()) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			for _, value := range []string{"x?", "99999999999999999999"} {
				if err := cmd.Flags().Set(f.Name, value); err != nil {
					require.NotRegexp(t, goName, flagError(cmd, err).Error(), "--%s", f.Name)
				}
			}
		})
	}

	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "topic.json"), []byte(`{"format":1,"partitions":"3"}`), 0o600))
	var stdout, stderr bytes.Buffer
	require.NotZero(t, newApp(nil, &stdout, &stderr).run([]string{"cat", dir}))
	require.Contains(t, stderr.String(), `unexpected string in "partitions"`)
}
