package complete

import (
	_ "embed"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
)

// bashWords replaces two functions of the bash-completion package, which many
// containers and servers lack. It rejoins the words that bash splits at = and :.
//
//go:embed words.bash
var bashWords string

// bashEdits are applied to cobra's script in order.
var bashEdits = []scriptEdit{
	{"_get_comp_words_by_ref", "__jlq_words"},
	{"_filedir", "__jlq_filedir"},
	// Times and ids contain @, where bash would break words.
	{"__jlq_debug()", "COMP_WORDBREAKS=${COMP_WORDBREAKS//@/}\n\n" + bashWords + "\n__jlq_debug()"},
	// Candidates repeat the typed part of an expression, which must stay quoted.
	{`COMPREPLY[0]=$(printf "%q" "${COMPREPLY[0]}")`, `COMPREPLY[0]=$(printf "%q" "${COMPREPLY[0]}")
        elif (( ${#COMPREPLY[@]} > 1 && COMP_TYPE != 63 )); then
            # Unless bash only lists them, it inserts their common prefix.
            IFS=$'\n' read -ra COMPREPLY -d '' < <(printf "%q\n" "${COMPREPLY[@]}")`},
}

// scriptEdit replaces every occurrence of old.
type scriptEdit struct{ old, new string }

// shells holds cobra's script for each shell, and the edits that jlq makes to it.
var shells = map[string]struct {
	generate func(root *cobra.Command, w io.Writer) error
	edits    []scriptEdit
}{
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

// Shells returns the names of the supported shells.
func Shells() []string { return slices.Sorted(maps.Keys(shells)) }

// Script writes the completion script for a shell. It fails if an edit no longer
// applies, so that an upgrade of cobra cannot silently drop one.
func Script(w io.Writer, root *cobra.Command, shell string) error {
	s, ok := shells[shell]
	if !ok {
		return fmt.Errorf("completion: unknown shell %q: want bash, zsh, fish or powershell%s", shell, human.DidYouMean(human.Nearest(shell, Shells())))
	}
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
