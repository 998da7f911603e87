package main

import (
	"errors"
	"fmt"
	"os"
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
	"help", "version", "accept-edits", "all", "allow-http", "allow-network", "before", "cursor-file", "discover", "distinct", "drop", "erasures", "exclude", "exec", "execute", "expect-offset",
	"file", "force", "grep", "idempotency-key", "input", "latest", "level", "new-key", "no-hold", "object-lock", "offset", "on-mismatch", "partition", "partitions", "plain", "regexp",
	"related", "renumber", "search", "skip-expired", "sort", "strict", "witness-key", "write",
}

// execVariables are passed to the command of --exec and set no flag.
var execVariables = []string{"JLQ_LOG", "JLQ_OFFSET", "JLQ_PARTITION", "JLQ_ATTEMPTS", "JLQ_STATE", "JLQ_LAG", "JLQ_AGE", "JLQ_RUN"}

// longVariableOnly lists, by command, the flags whose name has another meaning in other commands. Only the harmless meaning
// reads JLQ_FLAG, so that a variable for one command cannot delete records or change the result in another.
var longVariableOnly = map[string][]string{
	"append":              {"max-age", "on-bad"},    // an alarm's threshold; what a read passes over
	"consume":             {"since", "until"},       // the range of a read, which moves no group
	"count":               {"by", "every", "share"}, // a group's step; an alarm's interval; the size of a sample
	"group show":          {"number"},               // a number of records
	"group watch":         {"number"},               // a number of records
	"mirror":              {"check", "max-lag"},     // the check of an index; an alarm's threshold
	"stat":                {"fields", "number"},     // the fields to print; a number of records
	"topic add-partition": {"number"},               // a number of records
	"trim":                {"max-age"},              // an alarm's threshold
}

// readVariablesIf makes a flag ignore its variables unless applies returns true. It is for a
// flag that only some invocations accept, because a variable may be meant for the others.
// applies runs after the other flags are set, and before args are validated.
func (a *app) readVariablesIf(flag *pflag.Flag, applies func(args []string) bool) {
	a.variablesApply[flag] = applies
}

// fromEnvironment sets the flags that are not on the command line from their variables.
func (a *app) fromEnvironment(cmd *cobra.Command, args []string, getenv func(string) string) error {
	var plain, conditional []*pflag.Flag
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if a.variablesApply[f] == nil {
			plain = append(plain, f)
		} else {
			conditional = append(conditional, f)
		}
	})
	for _, f := range append(plain, conditional...) {
		for _, name := range a.applicableVariables(cmd, f, args) {
			value := getenv(name)
			if value == "" || f.Changed {
				continue
			}
			if invalid, ok := errors.AsType[*pflag.InvalidValueError](cmd.Flags().Set(f.Name, value)); ok {
				return &usageError{
					fmt.Errorf("%s: %s=%s: invalid value for --%s: %w", cmd.Name(), name, value, f.Name, whyInvalid(invalid)),
					"run 'jlq help environment' for details",
				}
			}
			a.fromEnv = append(a.fromEnv, name)
		}
	}
	return nil
}

// onCommandLine reports whether an argument set the flag, and not a variable. Only then is
// a flag that has no effect a mistake.
func (a *app) onCommandLine(cmd *cobra.Command, flag string) bool {
	used := func(name string) bool { return slices.Contains(a.fromEnv, name) }
	return cmd.Flags().Changed(flag) && !slices.ContainsFunc(variableNames(cmd, flag), used)
}

// namingVariables returns a clause, with its semicolon, that names the variables that have set any of the flags. It
// returns "" if there are none. A message about a deletion ends with it, because a variable is easily forgotten.
func (a *app) namingVariables(cmd *cobra.Command, flags ...string) string {
	var used []string
	for _, flag := range flags {
		for _, name := range variableNames(cmd, flag) {
			if slices.Contains(a.fromEnv, name) {
				used = append(used, name+"="+human.ShellQuote(os.Getenv(name)))
			}
		}
	}
	return textIf(used != nil, "; the environment sets "+strings.Join(used, " and "))
}

// applicableVariables returns the variables that may set f in this invocation.
func (a *app) applicableVariables(cmd *cobra.Command, f *pflag.Flag, args []string) []string {
	if applies := a.variablesApply[f]; applies != nil && !applies(args) {
		return nil
	}
	return variableNames(cmd, f.Name)
}

// variableNames returns a flag's variables by precedence: JLQ_APPEND_SYNC, and JLQ_SYNC
// unless the flag is in [longVariableOnly].
func variableNames(cmd *cobra.Command, flag string) []string {
	if slices.Contains(commandLineOnly, flag) {
		return nil
	}
	// A variable that is meant for append must not be stored, or make import drop records.
	if cmd.Name() == "config" && flag != "json" && flag != "mode" || cmd.Name() == "import" && slices.Contains(settingNames(), flag) {
		return nil
	}
	// Authorizing a trim, or letting it pass a warning, is deliberate, so no variable can do it.
	if cmd.Name() == "trim" && (flag == "signing-key" || flag == failOnWarning) {
		return nil
	}
	// Every other flag of erase selects or authorizes a change that cannot be undone.
	if cmd.Name() == "erase" && flag != "json" {
		return nil
	}
	path := strings.TrimSpace(strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()))
	names := []string{variableName(path + " " + flag)}
	if !slices.Contains(longVariableOnly[path], flag) {
		names = append(names, variableName(flag))
	}
	return names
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
