package main

import (
	"testing"

	"github.com/spf13/pflag"

	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/internal/dev/testplan"
)

// TestSurface keeps the list of commands and flags current. It includes the hidden ones, which scripts can also use.
func TestSurface(t *testing.T) {
	root := newApp(nil, nil, nil).root()
	root.InitDefaultHelpCmd()
	var lines []string
	for _, cmd := range help.Commands(root) {
		lines = append(lines, cmd.CommandPath())
		for _, alias := range cmd.Aliases {
			lines = append(lines, cmd.CommandPath()+" (alias "+alias+")")
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			line := cmd.CommandPath() + " --" + f.Name
			if f.Shorthand != "" {
				line += " -" + f.Shorthand
			}
			lines = append(lines, line)
		})
	}
	testplan.Surface(t, "commands", lines, *updateReference)
}
