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

func TestBenchTableNamesTheFasterSide(t *testing.T) {
	result := workload.Result{Workload: "sequential", Readers: 1, Records: 1_000_000, Bytes: 250e6, Seconds: 2, RecordsPerSecond: 5e5,
		BytesPerSecond: 125e6, BaselineSeconds: 0.5, LinesSeconds: 2, ScannerSeconds: 3}
	text := benchTable([]workload.Result{result}).Text("")
	require.Regexp(t, `read\(2\) .* baseline 4.00x\n`, text)
	require.Regexp(t, `bufio.Scanner .* jlq 1.50x\n`, text)
	require.NotRegexp(t, `.{81}`, text)
}
