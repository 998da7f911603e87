package compat

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// compareFlags returns the commands and flags at or below path that the old
// binary offers and the current one rejects. A hidden or deprecated name passes.
func compareFlags(t *testing.T, old, current string, path ...string) (found []difference) {
	name := strings.Join(append([]string{"jlq"}, path...), " ")
	if run(t, current, root, append([]string{"help"}, path...)).code != 0 {
		return []difference{{"command: " + name, "removed"}}
	}
	flags, offered := completions(t, old, path, "-"), completions(t, current, path, "-")
	require.Contains(t, flags, "--help", name)
	for _, flag := range flags {
		if slices.Contains(offered, flag) {
			continue
		}
		if r := run(t, current, root, slices.Concat(path, []string{"--help", flag})); strings.Contains(r.stderr, "unknown") {
			found = append(found, difference{"flag: " + name + " " + flag, "removed"})
		}
	}
	for _, sub := range completions(t, old, append([]string{"help"}, path...), "") {
		// Help topics have no flags.
		below := append(slices.Clone(path), sub)
		if len(path) > 0 || slices.Contains(completions(t, old, nil, sub), sub) {
			found = append(found, compareFlags(t, old, current, below...)...)
		}
	}
	return found
}

// completions returns what shell completion offers for prefix after args.
func completions(t *testing.T, binary string, args []string, prefix string) []string {
	out := tool(t, root, binary, slices.Concat([]string{"__completeNoDesc"}, args, []string{prefix})...)
	words := strings.Fields(out)
	return words[:len(words)-1] // the last word is cobra's directive
}
