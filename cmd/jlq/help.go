package main

import (
	"os"

	"github.com/spf13/cobra"

	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/internal/service/ui"
)

func (a *app) helpCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND…|TOPIC]",
		Short: "show help for a command or a help topic",
		Long: `help describes a command and its flags, or one of these topics: input, loggers, offsets,
time, formats, jq, cluster, exit-codes and environment. Without an argument, it lists the
commands. For a summary of a command with its examples and flags, use -h after the command.`,
		Example: `  jlq help append
  jlq help offsets`,
		RunE: func(cmd *cobra.Command, args []string) error {
			about, rest, err := cmd.Root().Find(args)
			if err == nil && len(rest) == 0 {
				return about.Help()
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
