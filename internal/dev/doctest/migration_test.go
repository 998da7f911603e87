package doctest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestMigrationCopiesEveryEntry(t *testing.T) {
	testplan.From(t, testplan.CI)
	dir, bash := recipeShell(t)
	const entries = `for i, entry := range []string{"[1]\n", "{\r\n  \"a\": 1\r\n}", "[ 2]", "\"\xff\"", ""} {
		check(old.Write(uint64(i+1), []byte(entry)))
	}`
	samples := strings.NewReplacer(`check(old.Write(1, []byte("no JSON")))`, entries, "up to entry 1", "up to entry 5")
	runProgram(t, samples.Replace(recipe(t, "docs/16-integrations.md", "github.com/tidwall/wal")), dir)
	require.Equal(t, `[1] {"a":1} [ 2] "Iv8i" ""`, bash("jlq cat new"))
}
