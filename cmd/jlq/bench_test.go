package main

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBenchReportsMediansWithoutTheWarmUp(t *testing.T) {
	takes := func(seconds ...time.Duration) trial {
		return func() (took time.Duration, _ error) {
			took, seconds = seconds[0]*time.Second, seconds[1:]
			return took, nil
		}
	}
	c := &benchCommand{rounds: 3}
	require.NoError(t, c.measure(t.Context(), benchResult{Records: 8, Bytes: 40}, takes(99, 9, 1, 4), takes(99, 2, 7, 1)))
	want := benchResult{Records: 8, Bytes: 40, Seconds: 4, RecordsPerSecond: 2, BytesPerSecond: 10, BaselineSeconds: 2, Ratio: 2}
	require.Equal(t, []benchResult{want}, c.results)
}

func TestCommandDoesNotLinkTesting(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", ".").Output()
	require.NoError(t, err)
	require.Contains(t, string(out), "/internal/workload\n")
	require.NotContains(t, strings.Fields(string(out)), "testing")
}
