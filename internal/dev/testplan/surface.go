package testplan

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Surface compares lines, in any order, with the list testdata/surface/NAME.txt. Those lists hold what a release must
// keep for good, so that a review shows every addition. With update, Surface rewrites the list instead.
func Surface(t testing.TB, name string, lines []string, update bool) {
	t.Helper()
	path := Path("testdata/surface/" + name + ".txt")
	want := strings.Join(slices.Compact(slices.Sorted(slices.Values(lines))), "\n") + "\n"
	if update {
		require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
	}
	listed, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(listed), want, "if the change is needed, run this test with -update; what was released must stay")
}
