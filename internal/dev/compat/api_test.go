package compat

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261113113407-e3970619a1a4"

var (
	// aliasOf finds the target of a declaration such as "A = segment.B".
	aliasOf = regexp.MustCompile(`(?m)^\s*(?:type )?[A-Z]\w* += (\w+\.[A-Z]\w*)$`)
	// internalChange finds the package and the top-level name in a line of apidiff.
	internalChange = regexp.MustCompile(`^(?:package \S+|\.)/internal/([\w/]+)(?:\.\(?\*?(\w+))?`)
)

// exportAPI returns a file that describes the API of the module in tree.
func exportAPI(t *testing.T, tree string) string {
	file := filepath.Join(t.TempDir(), "api")
	module := strings.TrimSpace(tool(t, tree, "go", "list", "-m"))
	tool(t, tree, "go", "run", apidiff, "-m", "-w", file, module)
	return file
}

// compareAPI returns the incompatible changes to exported Go names. Internal
// types count if a public package exports them under an alias; apidiff alone
// does not follow aliases.
func compareAPI(t *testing.T, oldTree, newAPI string) (found []difference) {
	report := tool(t, root, "go", "run", apidiff, "-m", "-incompatible", "-allow-internal", exportAPI(t, oldTree), newAPI)

	files, err := filepath.Glob(filepath.Join(oldTree, "*", "*.go"))
	require.NoError(t, err)
	var aliased []string
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range aliasOf.FindAllSubmatch(source, -1) {
			aliased = append(aliased, string(m[1]))
		}
	}
	for line := range strings.Lines(report) {
		change := strings.TrimPrefix(strings.TrimSpace(line), "- ")
		if m := internalChange.FindStringSubmatch(change); m == nil || slices.Contains(aliased, m[1]+"."+m[2]) {
			found = append(found, difference{"api: " + change, "incompatible change to the Go API"})
		}
	}
	return found
}
