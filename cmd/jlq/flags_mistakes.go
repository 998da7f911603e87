package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/store"
)

// singleSelectors are the flags that take one value, but that a user may repeat to select more.
// Other flags are repeated only to override an earlier value.
var singleSelectors = []string{
	"before", "every", "exec", "group", "jq", "key", "latest", "level", "offset", "partition", "related", "since", "tag-field", "topic", "until",
}

// warnOfRepeats reports each of singleSelectors that args give different values. That is
// not an error, because a script may override a value on purpose.
func (a *app) warnOfRepeats(cmd *cobra.Command, args []string) error {
	again := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	cmd.Flags().Visit(again.AddFlag)
	if cmd.DisableFlagParsing || !slices.ContainsFunc(singleSelectors, func(name string) bool { return again.Lookup(name) != nil }) {
		return nil
	}
	values := map[string]string{}
	return again.ParseAll(args, func(f *pflag.Flag, value string) error {
		if earlier, ok := values[f.Name]; ok && earlier != value && slices.Contains(singleSelectors, f.Name) {
			a.report("--%s takes one value, so %q replaces %q", f.Name, value, earlier)
		}
		values[f.Name] = value
		return nil
	})
}

// remarkOnHabits says how an argument was read if it means something else in a better-known program.
func (l commandLine) remarkOnHabits() {
	shortReverse := l.given("reverse") != "" && l.onCommandLine(l.cmd, "reverse") && !slices.Contains(l.args, "--reverse")
	if shortReverse && l.given("jq") != "" && l.given("raw-output") == "" {
		l.report("-r was read as --reverse, which prints the last record first; for strings without quotes, as with jq -r, use --raw-output")
	}
	logs, _ := l.splitOperands()
	for _, arg := range logs {
		if before, _, ok := strings.Cut(arg, "**"); ok && isWildcard(arg) && l.canAdd("recursive", "") {
			dir, _ := filepath.Split(before)
			l.report("%s: ** was read as *, which matches within one directory; for all logs beneath a directory, use --recursive %s", arg, human.ShellPath(filepath.Clean(dir)))
		}
	}
}

// remarkOnPair explains why a pattern such as level=error has found nothing, although a terminal shows fields in that form.
func (l commandLine) remarkOnPair() {
	pattern := l.value("grep") + l.value("regexp")
	if l.cmd.Name() == "grep" && l.given("regexp file") == "" && len(l.operands) > 0 {
		pattern = l.operands[0]
	}
	if isPairs(pattern) && l.given("input quiet invert-match fixed-strings") == "" {
		l.report("%s was read as a text to find in the stored JSON; to compare a field, use: jlq filter LOG %[1]s", human.ShellQuote(pattern))
	}
}

// splitOperands returns the operands that name logs, and those that are offsets or times.
func (l commandLine) splitOperands() (logs, positions []string) {
	operands := l.operands
	switch name := l.cmd.Name(); {
	case len(operands) == 0:
	case name == "grep" && l.given("regexp file") == "":
		operands = operands[1:]
	case name == "filter" && (l.given("level") == "" || !namesLog(operands[len(operands)-1])): // --level makes EXPR optional.
		operands = slices.DeleteFunc(slices.Clone(operands[:len(operands)-1]), isPairs)
	case name == "reset" || name == "commit":
		return operands[:1], operands[2:]
	case slices.Contains([]string{"get", "seek", "view", "browse", "erase"}, name):
		for _, arg := range operands {
			if namesLog(arg) {
				logs = append(logs, arg)
			} else {
				positions = append(positions, arg)
			}
		}
		return logs, positions
	}
	return operands, nil
}

// An empty value usually comes from an unset shell variable or a missing secret. For these
// flags, it would turn off a protection.
var (
	neverEmpty = []string{"checkpoint", "expect-offset", "idempotency-key", "public-key", "retained-from", "signed-within", "signing-key"}
	// These have a safe default, or another check that prevents the worst. Without a limit, a stored one may apply.
	warnIfEmpty = []string{
		"alerts", "tls-cert", "tls-key", "tlsca", "token-file",
		"before", "keep-bytes", "keep-records", "keep-segments", "max-age", "max-held-age", "max-held-bytes", "new-keep-bytes", "new-max-age",
	}
)

// checkEmpty rejects or reports a protection or a limit whose flag or variable is set but empty.
func (a *app) checkEmpty(cmd *cobra.Command, args []string) error {
	for _, name := range slices.Concat(neverEmpty, warnIfEmpty) {
		f := cmd.Flags().Lookup(name)
		if f == nil || name == "tlsca" && !slices.ContainsFunc(args, store.IsURL) {
			continue
		}
		var empty string
		if !f.Changed {
			for _, variable := range a.applicableVariables(cmd, f, args) {
				if _, set := os.LookupEnv(variable); set {
					empty = variable
				}
			}
		} else if f.Value.String() == "" {
			empty = "--" + name
		}
		switch {
		case empty == "":
		case slices.Contains(neverEmpty, name):
			command := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
			return &usageError{fmt.Errorf("%s: %s is set but empty", command, empty), "give it a value, or remove it to run without --" + name}
		case !f.Changed && cmd.Name() == "trim" && commandLine{a, cmd, args}.given("before keep-bytes keep-records keep-segments max-age") != "":
			// Beside another limit, a missing one only keeps more records, so this must not count as a warning that stops the trim.
			a.ui.Report("%s is set but empty; running without --%s", empty, name)
		case !f.Changed || name != "token-file": // serve rejects that flag itself
			a.report("%s is set but empty; running without --%s", empty, name)
		}
	}
	return nil
}
