package testplan

import (
	"flag"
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

// .ci/run either sets TESTPLAN_FULL or passes -run, so neither may leave anything out.
func TestOnlyAQuickRunLeavesOut(t *testing.T) {
	run := flag.Lookup("test.run").Value
	before := run.String()
	t.Cleanup(func() { require.NoError(t, run.Set(before)) })
	for _, c := range []struct {
		full, run string
		quick     bool
		cases     int
	}{
		{"", "", true, 5},
		{"1", "", false, len(letters)},
		{"", ".", false, len(letters)},
	} {
		t.Setenv("TESTPLAN_FULL", c.full)
		require.NoError(t, run.Set(c.run))
		require.Equal(t, c.quick, Quick(), "%+v", c)
		require.Len(t, Few(t, letters, 5), c.cases, "%+v", c)
	}
}
