package main

import (
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/cmd/jlq/internal/complete"
)

const completionLong = `completion prints a script that makes a shell complete commands, flags, log names, offsets,
field names and consumer groups.

For bash, run this or add it to ~/.bashrc (on macOS, to ~/.bash_profile):

  eval "$(jlq completion bash)"

For zsh, run this or add it to ~/.zshrc:

  autoload -U compinit && compinit && eval "$(jlq completion zsh)"

For fish:

  jlq completion fish > ~/.config/fish/completions/jlq.fish

For PowerShell, add this line to the file named by $PROFILE:

  jlq completion powershell | Out-String | Invoke-Expression

Offsets, fields and groups come from the log named earlier on the line: type
'jlq cat app.jsonl --fields' and press Tab. Names that need quoting are not offered, so a
shell cannot run text from a record. Run 'jlq stat --fields LOG' to list them.`

func (a *app) completionCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "completion bash|zsh|fish|powershell",
		Short: "print a shell completion script",
		Long:  completionLong,
		Example: `  eval "$(jlq completion bash)"
  jlq completion zsh > _jlq`,
		Args:      wantArgs(1, 1, "a shell: bash, zsh, fish or powershell"),
		ValidArgs: complete.Shells(),
		RunE:      func(cmd *cobra.Command, args []string) error { return complete.Script(a.out, cmd.Root(), args[0]) },
	}
}

// completeTime limits the work for one key press. Tests raise it.
var completeTime = 300 * time.Millisecond
