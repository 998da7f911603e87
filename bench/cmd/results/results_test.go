package main

import (
	"encoding/xml"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const output = `goos: linux
cpu: AMD EPYC
BenchmarkScan/read-2         	       5	         0.0000050 allocs/rec	        11.70 ms/run	        10 ns/rec
BenchmarkScan/jlq-2          	       5	         0 allocs/rec	        26.9 ms/run	        25 ns/rec
PASS
`

func parsed(t *testing.T, outputs ...string) *samples {
	t.Helper()
	s := newSamples(len(outputs))
	for round, out := range outputs {
		require.NoError(t, s.parse(round, out))
	}
	return s
}

func TestBenchName(t *testing.T) {
	for _, c := range []struct {
		field string
		procs int
		want  string
	}{
		{"BenchmarkScan/jlq-2", 2, "Scan/jlq"},
		{"BenchmarkScan/naive-64k", 1, "Scan/naive-64k"},
		{"BenchmarkRandom/n=10000/jlq-16", 16, "Random/n=10000/jlq"},
		{"BenchmarkScan/x-2", 4, "Scan/x-2"},
	} {
		require.Equal(t, c.want, benchName(c.field, c.procs))
	}
}

func TestSamples(t *testing.T) {
	s := parsed(t, adapt(output), adapt(strings.ReplaceAll(output, "25 ns/rec", "40 ns/rec")), "PASS\n")
	jlq, read := key{"Scan/jlq", perRecord}, key{"Scan/read", perRecord}
	require.Equal(t, series{25, 40}, s.of(jlq))
	require.Equal(t, series{2.5, 4}, s.ratio(jlq, read))
	require.Empty(t, s.ratio(jlq, key{"Scan/none", perRecord}))
	require.Error(t, s.parse(0, "BenchmarkX 1 many ns/op\n"))
}

func TestSeries(t *testing.T) {
	require.Equal(t, 2.5, series{4, 1, 2, 3}.median())
	require.Equal(t, 3.0, series{9, 3, 1}.median())
	require.Equal(t, "2.00 (1.00–9.00)", withRange(series{9, 2, 1}))
	require.Equal(t, "", withRange(nil))
}

func TestNumber(t *testing.T) {
	for v, want := range map[float64]string{0.0123: "0.012", 0.25: "0.25", 1.234: "1.23", 12.34: "12.3", 123.4: "123", 1234567.8: "1,234,568", 1000: "1,000"} {
		require.Equal(t, want, number(v))
	}
}

func TestFileSystemIn(t *testing.T) {
	mounts := "/dev/vda / ext4 rw 0 0\ntmpfs /run/ram tmpfs rw 0 0\n/dev/vdb /mnt xfs rw 0 0\nproc /mnt/a proc rw 0 0\n"
	for dir, want := range map[string]string{"/": "ext4", "/run/ram/x": "tmpfs", "/mnt": "xfs", "/mnt/ab": "xfs", "/mnt/a/b": "proc"} {
		require.Equal(t, want, fileSystemIn(mounts, dir), dir)
	}
}

const queryOutput = `BenchmarkQuery/standard/filter/duckdb-2 1 400 ms/run 500 MiB
BenchmarkQuery/standard/filter/jlq-2 1 100 ms/run 30 MiB
BenchmarkQuery/standard/index-2 1 1500 ms/run 20 MiB 2.5 %size
BenchmarkQuery/long/filter/duckdb-2 1 100 ms/run
BenchmarkQuery/long/filter/jlq-2 1 150 ms/run
BenchmarkLargeMemory/standard/filter/jlq-2 1 1000 ms/run 30 MiB
BenchmarkLargeMemory/standard/stats/jlq-2 1 3000 ms/run 200 MiB
BenchmarkReaderHeap/n=1000000/jlq-2 1 12 KiB
`

func TestMarkdown(t *testing.T) {
	slower := strings.Replace(queryOutput, "100 ms/run 30", "120 ms/run 40", 1)
	text := page{config: config{rounds: 2}, samples: parsed(t, adapt(output+queryOutput), adapt(output+slower))}.markdown()
	for _, row := range []string{
		"| Numeric filter, partition | DuckDB | 110 ms | 0.28 (0.25–0.30) | | | 1.50 |",
		"| Repeated scan | `read(2)` | 25.0 ns | 2.50 (2.50–2.50) | | | |",
		"| Single append | Prometheus wlog | | not run | | | |",
		"| Standard | 1,500 ms | 2.50% | 41.9 MB |",
		"| Standard, ten times as many | | | 31.5 MB |",
		"| The same, with `--every --stats` | | | 210 MB |",
		"| 1,000,000 | 12.0 KiB | |",
	} {
		require.Contains(t, text, row+"\n")
	}
}

const viewerOutput = `BenchmarkViewer/end/tail-file-2 9 20 ms/run
BenchmarkViewer/end/jlq-file-2 9 50 ms/run
BenchmarkViewer/idle/jlq-2 1 900 ms/run 100 MiB 0 %cpu 0.5 %cpu-following
BenchmarkLargeViewer/end/jlq-file-2 9 42 ms/run
BenchmarkLargeViewer/end/lnav-2 1 20000 ms/run 1 stopped
`

func TestViewerSection(t *testing.T) {
	text := page{config: config{records: 1_000_000}, samples: parsed(t, adapt(viewerOutput))}.markdown()
	for _, line := range []string{
		"| 256 MB | The end of a plain file | `jlq tail` | 50.0 ms | 20.0 ms | 2.50 |",
		"| 256 MB | | lnav | 50.0 ms | | not run |",
		"| 2,560 MB | | lnav | 42.0 ms | > 20,000 ms | < 0.003 |",
		"| 256 MB | Partition | 900 ms | 105 MB | 0.000% | 0.50% |",
	} {
		require.Contains(t, text, line+"\n")
	}
}

func TestPageKeepsSeparateRuns(t *testing.T) {
	separate, err := separateRuns("../../..")
	require.NoError(t, err)
	text := page{samples: parsed(t, adapt(output)), separate: separate}.markdown()
	require.Contains(t, text, "\n### Cluster\n")
	require.Equal(t, 1, strings.Count(text, "\n## Machine\n"))
}

func TestRegexpsAreRankedByRatio(t *testing.T) {
	s := parsed(t, adapt(`BenchmarkRegexp/standard/a-2 3 90 ms/run 100 rg-ms
BenchmarkRegexp/standard/b-2 3 30 ms/run 10 rg-ms
BenchmarkRegexp/standard/c-2 3 12 ms/run 10 rg-ms
BenchmarkRegexp/long/a-2 3 50 ms/run 10 rg-ms
`))
	s.rankRegexps()
	text := page{samples: s}.markdown()
	require.Contains(t, text, "median of 12 regexps | ripgrep | 12.0 ms | 1.20 (1.20–1.20) | | | 5.00 |")
	require.Contains(t, text, "worst of 12 regexps | ripgrep | 30.0 ms | 3.00 (3.00–3.00) | | | 5.00 |")
}

func TestCPUName(t *testing.T) {
	require.Equal(t, "AMD EPYC (family 25, model 1, 2445 MHz)", cpuNameIn("cpu family\t: 25\nmodel\t\t: 1\nmodel name\t: AMD EPYC\ncpu MHz\t\t: 2445.406\n"))
}

func TestChart(t *testing.T) {
	var svg struct {
		Text []string `xml:"text"`
		Path []struct {
			Class string `xml:"class,attr"`
			D     string `xml:"d,attr"`
		} `xml:"path"`
	}
	require.NoError(t, xml.Unmarshal([]byte(chart(parsed(t, adapt(output+queryOutput)))), &svg))
	require.Subset(t, svg.Text, []string{"Numeric filter, partition", "0.25", "read(2)", "2.50"})
	require.NotContains(t, svg.Text, "Single append")
	bars := map[string]string{}
	for _, p := range svg.Path {
		bars[p.Class] = p.D
	}
	// The axis runs from 1/4 to 4, so 1 is in its middle.
	require.Equal(t, "M580.0 84H370.0v16H580.0z", bars["win"])
	require.Equal(t, "M580.0 60H718.8v16H580.0z", bars["loss"])
}

// A benchmark that no step selects would show as "not run" only after a full run.
func TestStepsSelectEveryComparison(t *testing.T) {
	selected := func(name string) bool {
		parts := strings.Split(name, "/")
		return slices.ContainsFunc(roundSteps, func(s step) bool {
			for i, pattern := range strings.Split("^"+s.bench, "/") {
				if i >= len(parts) || !regexp.MustCompile(pattern).MatchString(parts[i]) {
					return false
				}
			}
			return true
		})
	}
	for _, c := range comparisons {
		for _, shape := range shapes {
			for _, side := range []string{c.own, c.peer} {
				require.True(t, selected(c.key(shape, side).bench), c.key(shape, side).bench)
			}
		}
	}
}

// adapt gives the names in out the suffix that they have on this machine:
// -GOMAXPROCS, except where that is one.
func adapt(out string) string {
	suffix := ""
	if n := runtime.GOMAXPROCS(0); n > 1 {
		suffix = fmt.Sprintf("-%d", n)
	}
	return regexp.MustCompile(`(?m)^(Benchmark\S+)-2\b`).ReplaceAllString(out, "${1}"+suffix)
}
