package testplan

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var letters = strings.Split("abcdefghijklmnopqrstuvwxyz", "")

func TestSampleDependsOnlyOnSeedAndName(t *testing.T) {
	t.Setenv("TESTPLAN_FULL", "")
	t.Setenv("TESTPLAN_SEED", "7")
	picked := Sample(t, letters, 5)
	require.Len(t, picked, 5)
	require.IsIncreasing(t, picked)
	require.Equal(t, picked, Sample(t, letters, 5))
	require.Equal(t, letters, Sample(t, letters, 100))
	t.Run("another name", func(t *testing.T) { require.NotEqual(t, picked, Sample(t, letters, 5)) })
	t.Setenv("TESTPLAN_SEED", "8")
	require.NotEqual(t, picked, Sample(t, letters, 5))
}

func TestFullRunsEverythingUnlessShort(t *testing.T) {
	t.Setenv("TESTPLAN_FULL", "1")
	want := len(letters)
	if testing.Short() {
		want = 5
	}
	require.Len(t, Sample(t, letters, 5), want)
	require.Equal(t, want, Count(5, len(letters)))
}
