package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/internal/base/human"
)

// envPrefix starts the name of every environment variable that sets a flag.
const envPrefix = "JLQ_"

// commandLineOnly lists the flags that have no variable, because they delete or
// move data, remove a protection, or apply to a single invocation.
var commandLineOnly = []string{
	"help", "version", "all", "allow-http", "allow-network", "before", "discover", "distinct", "drop", "exec", "execute", "expect-offset",
	"file", "force", "input", "level", "new-key", "object-lock", "offset", "partition", "partitions", "plain", "regexp", "related", "renumber",
	"search", "sort", "witness-key", "write",
}

// execVariables are passed to the command of --exec and set no flag.
var execVariables = []string{"JLQ_LOG", "JLQ_OFFSET", "JLQ_PARTITION", "JLQ_ATTEMPTS", "JLQ_STATE", "JLQ_LAG", "JLQ_AGE", "JLQ_RUN"}

// fromEnvironment sets the flags that are not on the command line from their variables.
func (a *app) fromEnvironment(cmd *cobra.Command, getenv func(string) string) (err error) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		for _, name := range variableNames(cmd, f.Name) {
			value := getenv(name)
			if value == "" || f.Changed || err != nil {
				continue
			}
			if invalid := cmd.Flags().Set(f.Name, value); invalid != nil {
				err = &usageError{
					fmt.Errorf("%s: %s=%s: invalid value for --%s: %w", cmd.Name(), name, value, f.Name, errors.Unwrap(invalid)),
					"run 'jlq help environment' for details",
				}
				return
			}
			a.fromEnv = append(a.fromEnv, name)
		}
	})
	return err
}

// variableNames returns a flag's variables by precedence: JLQ_APPEND_SYNC, JLQ_SYNC.
func variableNames(cmd *cobra.Command, flag string) []string {
	if slices.Contains(commandLineOnly, flag) {
		return nil
	}
	// A variable that is meant for append must not be stored, or make import drop records.
	if cmd.Name() == "config" && flag != "json" && flag != "mode" || cmd.Name() == "import" && slices.Contains(settingNames(), flag) {
		return nil
	}
	path := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name())
	return []string{variableName(path + " " + flag), variableName(flag)}
}

func variableName(words string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(strings.Join(strings.Fields(words), "_"), "-", "_"))
}

// environmentText lists the variables that are set. It points out misspelled ones,
// which every other command ignores.
func environmentText(root *cobra.Command, environ []string) string {
	var known []string
	for _, cmd := range help.Commands(root) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) { known = append(known, variableNames(cmd, f.Name)...) })
	}
	text := ""
	for _, entry := range slices.Sorted(slices.Values(environ)) {
		switch name, value, _ := strings.Cut(entry, "="); {
		case !strings.HasPrefix(name, envPrefix) || value == "":
			continue
		case slices.Contains(execVariables, name):
			entry += "   (set by --exec)"
		case !slices.Contains(known, name):
			entry += "   no flag has this name" + human.DidYouMean(human.Nearest(name, known))
		}
		text += "  " + redact(entry) + "\n"
	}
	if text == "" {
		return "No JLQ_ variable is currently set.\n"
	}
	return "Currently set:\n\n" + text
}
