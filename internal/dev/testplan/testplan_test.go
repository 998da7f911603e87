package testplan

import (
	"flag"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var letters = strings.Split("abcdefghijklmnopqrstuvwxyz", "")

func TestSampleDependsOnlyOnSeedAndName(t *testing.T) {
	t.Setenv("TESTPLAN", "")
	t.Setenv("TESTPLAN_SEED", "7")
	picked := Sample(t, letters, 5, All)
	require.Len(t, picked, 5)
	require.IsIncreasing(t, picked)
	require.Equal(t, picked, Sample(t, letters, 5, All))
	require.Equal(t, letters, Sample(t, letters, 100, All))
	t.Run("another name", func(t *testing.T) { require.NotEqual(t, picked, Sample(t, letters, 5, All)) })
	t.Setenv("TESTPLAN_SEED", "8")
	require.NotEqual(t, picked, Sample(t, letters, 5, All))
}

// passes reports whether a test gets past its declaration, given the pattern of -run.
func passes(t *testing.T, pattern string, declare func(testing.TB)) bool {
	run := flag.Lookup("test.run").Value
	before := run.String()
	require.NoError(t, run.Set(pattern))
	defer func() { require.NoError(t, run.Set(before)) }()
	recorder := &skipRecorder{TB: t}
	declare(recorder)
	return !recorder.skipped
}

type skipRecorder struct {
	testing.TB
	skipped bool
}

func (r *skipRecorder) Skipf(string, ...any) { r.skipped = true }

func fromCI(t testing.TB)   { From(t, CI) }
func fromFull(t testing.TB) { From(t, Full) }

func TestLevels(t *testing.T) {
	for _, c := range []struct {
		name             string
		level, underRace Level
		concurrent       bool
	}{
		{"", Default, Default, false},
		{"default", Default, Default, false},
		{"ci", CI, Default, true},
		{"full", Full, CI, true},
	} {
		t.Setenv("TESTPLAN", c.name)
		want := c.level
		if Race {
			want = c.underRace
		}
		require.Equal(t, want, Count(Default, CI, Full), c.name)
		require.Len(t, Sample(t, letters, 5, 10), []int{5, 10, len(letters)}[want], c.name)
		require.Equal(t, want >= CI, passes(t, "", fromCI), c.name)
		require.Equal(t, want == Full, passes(t, "", fromFull), c.name)
		require.Equal(t, c.concurrent, passes(t, "", Concurrent), c.name)
	}
	t.Setenv("TESTPLAN", "1")
	require.Panics(t, func() { Runs(CI) })
}

func TestNamed(t *testing.T) {
	t.Setenv("TESTPLAN", "")
	for _, pattern := range []string{"TestNamed", "^TestNamed$", "^(TestOther|TestNamed)$", "TestNamed/case"} {
		require.True(t, passes(t, pattern, fromFull), pattern)
	}
	for _, pattern := range []string{"", "Test", "TestNamedLonger"} {
		require.False(t, passes(t, pattern, fromCI), pattern)
	}
}
