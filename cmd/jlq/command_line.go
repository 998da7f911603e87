package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// commandLine answers questions about the flags and operands of one invocation.
type commandLine struct {
	*app
	cmd      *cobra.Command
	operands []string
}

// given returns the first of some flags that is set, or "".
func (l commandLine) given(flags string) string {
	for name := range strings.FieldsSeq(flags) {
		if f := l.cmd.Flags().Lookup(name); f != nil && f.Changed && (f.Value.Type() != "bool" || f.Value.String() == "true") {
			return name
		}
	}
	return ""
}

// value returns the text of a flag, or "" if it is not set.
func (l commandLine) value(flag string) string {
	if l.given(flag) == "" {
		return ""
	}
	return l.cmd.Flag(flag).Value.String()
}

// canAdd reports whether the command has a flag, would accept it, and was not given it with that value.
func (l commandLine) canAdd(flag, value string) bool {
	switch f := l.cmd.Flags().Lookup(flag); {
	case f == nil, f.Hidden:
		return false
	case l.given(flag) != "":
		return f.Value.Type() != "bool" && f.Value.String() != value
	case l.cmd.Name() == "stat" && slices.Contains(fieldsFlags, flag):
		return l.given("fields") != ""
	case flag == "recursive":
		return l.given("next cursor-file") == ""
	case flag == "sort":
		return l.given("cursor-file context after-context before-context") == ""
	case flag == "on-bad":
		return l.given("next") == ""
	}
	return true
}

func textIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}
