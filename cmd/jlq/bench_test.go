package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/service/workload"
)

func TestCommandDoesNotLinkTesting(t *testing.T) {
	out, err := exec.Command(testplan.Program(t, "go"), "list", "-deps", ".").Output()
	require.NoError(t, err)
	require.Contains(t, string(out), "/internal/service/workload\n")
	require.NotContains(t, strings.Fields(string(out)), "testing")
}

func TestBenchNamesTheFasterSideOnlyIfAllRoundsAgree(t *testing.T) {
	result := workload.Result{Workload: "sequential", Bytes: 250e6, Seconds: 2,
		BaselineSeconds: 0.5, Ratio: 4, RatioRange: workload.Spread{3.5, 12},
		LinesSeconds: 2.12, LinesRatio: 0.94, LinesRange: workload.Spread{0.59, 1.31},
		ScannerSeconds: 4, ScannerRatio: 0.5, ScannerRange: workload.Spread{0.4, 0.9}}
	text := baselineTable([]workload.Result{result}).Text("")
	require.Regexp(t, `read\(2\) .* 4.00 +3.50 to 12.0 +baseline\n`, text)
	require.Regexp(t, `read\+split .* 0.94 +0.59 to 1.31 +too close to call\n`, text)
	require.Regexp(t, `bufio.Scanner .* 0.50 +0.40 to 0.90 +jlq\n`, text)
	require.NotRegexp(t, `.{81}`, text)
}
