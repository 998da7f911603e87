package main

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/internal/service/ui"
)

func (a *app) helpCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND…|TOPIC]",
		Short: "show help for a command or a help topic",
		Long: `help describes a command and its flags, or a help topic. Without an argument, it lists the
commands and topics. 'jlq help global' says what each topic covers. For a summary of a command
with its examples and common flags, use -h after the command.`,
		Example: `  jlq help append
  jlq help offsets`,
		RunE: func(cmd *cobra.Command, args []string) error {
			about, rest, err := cmd.Root().Find(args)
			if err == nil && len(rest) == 0 {
				return about.Help()
			}
			if slices.Equal(args, []string{help.Global}) {
				return a.page(help.Text(cmd.Root(), a.helpWidth()))
			}
			for _, topic := range help.Topics() {
				if len(args) == 1 && topic.Name == args[0] {
					if topic.Name == "environment" {
						topic.Text += "\n" + environmentText(cmd.Root(), os.Environ())
					}
					return a.page(help.Wrap(topic.Text, a.helpWidth()))
				}
			}
			return unknownCommand(about, rest)
		},
	}
}

// helpText returns the form of help that a command line asks for. args is empty
// for 'jlq help COMMAND'.
func helpText(cmd *cobra.Command, args []string, width int) string {
	isLong := func(arg string) bool { return arg == "--help" || strings.HasPrefix(arg, "--help=") }
	switch {
	case !cmd.HasParent():
		return help.Overview(cmd, width)
	case len(args) == 0 || slices.ContainsFunc(args, isLong):
		return help.Text(cmd, width)
	}
	return help.Summary(cmd, width)
}

func (a *app) helpWidth() int {
	if !a.out.Terminal {
		return help.MaxWidth
	}
	return min(max(40, ui.Columns(a.out.Raw)), help.MaxWidth)
}

func (a *app) page(text string) error {
	a.out.Paginate(os.Getenv(variableName("pager")))
	return a.out.WriteText(text)
}
