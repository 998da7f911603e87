package main

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/discover"
)

// In grep, -r and -F have the meanings of GNU grep, although they mean --reverse and --format in the other commands.

// addDereferenceRecursive registers -R as another name of --recursive.
func addDereferenceRecursive(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolFuncP("dereference-recursive", "R", "", func(value string) error {
		if on, err := strconv.ParseBool(value); err != nil || !on {
			return err
		}
		return flags.Set("recursive", "true")
	})
	flags.Lookup("dereference-recursive").Hidden = true
}

// refuseReverseHabit fails if -r has no directory to search. It was then probably meant as --reverse, and a search would
// print the records in the wrong order, or with -m the wrong records.
func (c *grepCommand) refuseReverseHabit(cmd *cobra.Command, logs []string) error {
	spelledOut := func(arg string) bool { return strings.HasPrefix(arg, "--recursive") }
	short := c.onCommandLine(cmd, "recursive") && !cmd.Flags().Changed("dereference-recursive") && !slices.ContainsFunc(c.args, spelledOut)
	if !short || c.reverse {
		return nil
	}
	for _, path := range logs {
		if path != stdinArg && hasFiles(path) && (!exists(path) || discover.IsFolder(path)) {
			return nil
		}
	}
	return &usageError{errors.New("grep: -r searches the logs beneath a directory, but each LOG is itself a log"), "name a directory such as ., remove -r, or use --reverse to print the last match first"}
}

// runWithFormatHint runs the command. If that fails and -F precedes the name of a format, it says how to select the format.
func (c *grepCommand) runWithFormatHint(cmd *cobra.Command, args []string) error {
	err := c.run(cmd, args)
	if exitCode(err) != exitUsage {
		return err
	}
	for i, arg := range c.args {
		name, ok := strings.CutPrefix(arg, "-F")
		if ok && name == "" && i+1 < len(c.args) {
			name = c.args[i+1]
		}
		if ok && slices.Contains(recordfmt.Names, name) {
			c.complain(err)
			c.hint("in grep, -F means --fixed-strings; to select the output format, use --format " + name)
			return silent(exitUsage)
		}
	}
	return err
}
