package startup

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHeapDoublesOnlyForAQueryWithMuchGarbage(t *testing.T) {
	const live = 80 << 20
	require.Equal(t, 15, growthPercent(live, 3*live))
	require.Equal(t, 100, growthPercent(live, 10*live))
	require.Greater(t, growthPercent(0, 10*live), 100, "a small heap keeps its large steps")
}

func TestUsersSettingsKeepThePace(t *testing.T) {
	for _, env := range [][2]string{{"50", ""}, {"", "1GiB"}} {
		t.Setenv("GOGC", env[0])
		t.Setenv("GOMEMLIMIT", env[1])
		ExpectFiles()
		require.False(t, steady.Load(), "%q", env)
	}
}
