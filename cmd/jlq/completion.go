package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// completionScript is cobra's script for one shell, and the edits that jlq makes to it.
type completionScript struct {
	generate func(root *cobra.Command, w io.Writer) error
	edits    []scriptEdit
}

// scriptEdit replaces every occurrence of old.
type scriptEdit struct{ old, new string }

var shells = map[string]completionScript{
	"bash": {func(root *cobra.Command, w io.Writer) error { return root.GenBashCompletionV2(w, true) }, bashEdits},
	"zsh": {(*cobra.Command).GenZshCompletion, []scriptEdit{
		// The script evaluates this match. It must be a flag, not part of a file name.
		{`=~ '-.*='`, `=~ '^-[-[:alnum:]]*='`},
	}},
	"fish": {func(root *cobra.Command, w io.Writer) error { return root.GenFishCompletion(w, true) }, []scriptEdit{
		// commandline strips the quotes from words that the script then evaluates.
		// Quote them again, except for ~ and variables.
		{`(commandline -opc)`, `(commandline -opc | string escape -n | string replace -ra '\\\\(~|\$\w)' '$1')`},
		// A candidate such as --fields=a is not an option of string split.
		{`string split --max 1 \t`, `string split --max 1 -- \t`},
	}},
	"powershell": {generate: (*cobra.Command).GenPowerShellCompletionWithDesc},
}

// write prints the edited script. It fails if an edit no longer applies, so that
// an upgrade of cobra cannot silently drop one.
func (s completionScript) write(root *cobra.Command, w io.Writer) error {
	var generated strings.Builder
	if err := s.generate(root, &generated); err != nil {
		return err
	}
	script := generated.String()
	for _, edit := range s.edits {
		if !strings.Contains(script, edit.old) {
			return fmt.Errorf("completion: cobra's script lacks %q; build jlq with the cobra version in its go.mod", edit.old)
		}
		script = strings.ReplaceAll(script, edit.old, edit.new)
	}
	_, err := io.WriteString(w, script)
	return err
}

const completionLong = `completion prints the script with which a shell completes a command line: commands and
flags with what they do, logs, offsets (and the bounds of the log that was named),
fields of its records, consumer groups.

bash: for this shell (or in ~/.bashrc), or once for all that come, which takes the package
bash-completion:

  source <(jlq completion bash)
  jlq completion bash > ~/.local/share/bash-completion/completions/jlq

zsh: into a directory of $fpath; compinit has to run in ~/.zshrc:

  jlq completion zsh > "${fpath[1]}/_jlq"

fish:

  jlq completion fish > ~/.config/fish/completions/jlq.fish

PowerShell, at the end of the file that $PROFILE names:

  jlq completion powershell | Out-String | Invoke-Expression

Fields and groups come from the log named earlier on the line: type
jlq cat app.jsonl --fields and press Tab. Names that need quoting are not offered, so a
shell cannot run text from a record; jlq stat --fields lists them.`

func (a *app) completionCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "completion bash|zsh|fish|powershell",
		Short: "let the shell complete commands, flags, offsets, fields and groups",
		Long:  completionLong,
		Example: `  source <(jlq completion bash)
  jlq completion zsh > _jlq`,
		Args:      wantArgs(1, 1, "a shell: bash, zsh, fish or powershell"),
		ValidArgs: []string{"bash", "zsh", "fish", "powershell"},
		RunE: func(cmd *cobra.Command, args []string) error {
			script, ok := shells[args[0]]
			if !ok {
				return &usageError{err: errors.New("completion: " + args[0] + ": want bash, zsh, fish or powershell" + meant(nearest(args[0], sortedKeys(shells)))), hint: seeHelp(cmd)}
			}
			return script.write(cmd.Root(), a.out)
		},
	}
}
