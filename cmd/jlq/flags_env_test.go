package main

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cmd/jlq/internal/help"
)

func TestFromEnvironment(t *testing.T) {
	for _, test := range []struct {
		args, environ []string
		sync          string
		taken         []string
	}{
		{nil, nil, "always", nil},
		{nil, []string{"JLQ_SYNC=os"}, "os", []string{"JLQ_SYNC"}},
		{nil, []string{"JLQ_SYNC=os", "JLQ_APPEND_SYNC=interval"}, "interval", []string{"JLQ_APPEND_SYNC"}},
		{[]string{"--sync=always"}, []string{"JLQ_SYNC=os"}, "always", nil},
		{nil, []string{"JLQ_SYNC=", "JLQ_SYCN=os", "SYNC=os"}, "always", nil},
	} {
		a := newApp(nil, &bytes.Buffer{}, &bytes.Buffer{})
		cmd, _, err := a.root().Find([]string{"append"})
		require.NoError(t, err)
		require.NoError(t, cmd.ParseFlags(test.args))
		require.NoError(t, a.fromEnvironment(cmd, nil, getenv(test.environ...)))
		require.Equal(t, test.sync, cmd.Flags().Lookup("sync").Value.String(), test.environ)
		require.Equal(t, test.taken, a.fromEnv)
	}
}

// Destructive flags are never read from the environment.
func TestFromEnvironmentNever(t *testing.T) {
	a := newApp(nil, &bytes.Buffer{}, &bytes.Buffer{})
	cmd, _, err := a.root().Find([]string{"trim"})
	require.NoError(t, err)
	require.NoError(t, a.fromEnvironment(cmd, nil, getenv("JLQ_EXECUTE=true", "JLQ_TRIM_EXECUTE=true", "JLQ_FORCE=true", "JLQ_BEFORE=end", "JLQ_HELP=true", "JLQ_OFFSET=7", "JLQ_PARTITION=1")))
	require.Empty(t, a.fromEnv)
	require.False(t, cmd.Flags().Changed("execute"))
}

func TestVariableNames(t *testing.T) {
	root := newApp(nil, nil, nil).root()
	for line, want := range map[string]string{
		"append atomic":              "JLQ_APPEND_ATOMIC JLQ_ATOMIC",
		"append max-age":             "JLQ_APPEND_MAX_AGE",
		"group watch max-age":        "JLQ_GROUP_WATCH_MAX_AGE JLQ_MAX_AGE",
		"mirror check":               "JLQ_MIRROR_CHECK",
		"index check":                "JLQ_INDEX_CHECK JLQ_CHECK",
		"verify checkpoint":          "JLQ_VERIFY_CHECKPOINT JLQ_CHECKPOINT",
		"audit monitor public-key":   "JLQ_AUDIT_MONITOR_PUBLIC_KEY JLQ_PUBLIC_KEY",
		"topic add-partition number": "JLQ_TOPIC_ADD_PARTITION_NUMBER",
		"trim fail-on-warning":       "",
		"verify strict":              "",
		"config max-age":             "",
	} {
		words := strings.Fields(line)
		last := len(words) - 1
		cmd, _, err := root.Find(words[:last])
		require.NoError(t, err)
		require.Equal(t, want, strings.Join(variableNames(cmd, words[last]), " "), line)
	}
	for path, flags := range longVariableOnly {
		cmd, _, err := root.Find(strings.Fields(path))
		require.NoError(t, err)
		for _, flag := range flags {
			require.NotNil(t, cmd.Flag(flag), "%s --%s", path, flag)
		}
	}
}

// A name that is a switch in one command and takes a value in another has several meanings.
func TestShortVariableHasOneKindOfValue(t *testing.T) {
	isSwitch := map[string]bool{}
	for _, cmd := range help.Commands(newApp(nil, nil, nil).root()) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if len(variableNames(cmd, f.Name)) < 2 {
				return
			}
			if other, seen := isSwitch[f.Name]; seen {
				require.Equal(t, other, f.Value.Type() == "bool", "add %s --%s or its namesake to longVariableOnly", cmd.CommandPath(), f.Name)
			}
			isSwitch[f.Name] = f.Value.Type() == "bool"
		})
	}
}

// A new command's JLQ_SEARCH_INDEX, for its --index, would take the variable of --search-index.
func TestVariableBelongsToOneFlagName(t *testing.T) {
	flagOf := map[string]string{}
	for _, cmd := range help.Commands(newApp(nil, &bytes.Buffer{}, &bytes.Buffer{}).root()) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			for _, name := range variableNames(cmd, f.Name) {
				if other, taken := flagOf[name]; taken {
					require.Equal(t, other, f.Name, "%s would set two different flags", name)
				}
				flagOf[name] = f.Name
			}
		})
	}
}

func TestVariableName(t *testing.T) {
	require.Equal(t, "JLQ_MAX_RECORD", variableName("max-record"))
	require.Equal(t, "JLQ_GROUP_RESET_JSON", variableName(" group reset json"))
}

func TestEnvironmentText(t *testing.T) {
	root := newApp(nil, &bytes.Buffer{}, &bytes.Buffer{}).root()
	require.Equal(t, "No JLQ_ variable is currently set.\n", environmentText(root, []string{"HOME=/", "JLQ_SYNC="}))
	require.Equal(t, "Currently set:\n\n  JLQ_OFFSET=7   (set by --exec)\n  JLQ_SYCN=os   no flag has this name; did you mean JLQ_SYNC?\n  JLQ_SYNC=os\n",
		environmentText(root, []string{"JLQ_SYNC=os", "JLQ_SYCN=os", "JLQ_OFFSET=7"}))
}

func getenv(environ ...string) func(string) string {
	values := map[string]string{}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		values[name] = value
	}
	return func(name string) string { return values[name] }
}
