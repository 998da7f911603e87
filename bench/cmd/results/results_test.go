package main

import (
	"encoding/xml"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

const output = `goos: linux
cpu: AMD EPYC
BenchmarkScan/read-2         	       5	         0.0000050 allocs/rec	        11.70 ms/run	        10 ns/rec
BenchmarkScan/jlq-first-2    	       5	         0 allocs/rec	        26.9 ms/run	        25 ns/rec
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
	jlq, read := key{"Scan/jlq-first", perRecord}, key{"Scan/read", perRecord}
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
BenchmarkReadPath/grep64/base-2 5 50 ms/run 80 cpu-ms 20 MiB
BenchmarkReadPath/grep64/jlq-2 5 60 ms/run 160 cpu-ms 50 MiB
BenchmarkViewer/end/jlq-file-2 9 40 ms/run
BenchmarkViewer/end/lnav-2 1 20000 ms/run 1 stopped
`

func TestMarkdown(t *testing.T) {
	slower := strings.Replace(queryOutput, "100 ms/run 30", "120 ms/run 40", 1)
	text := page{config: config{rounds: 2}, samples: parsed(t, adapt(output+queryOutput), adapt(output+slower))}.markdown()
	for _, row := range []string{
		"| Numeric filter, partition | DuckDB | 110 ms | 0.28 (0.25–0.30) | | | 1.50 | 41.9 MB |",
		"| First scan | `read(2)` | 25.0 ns | 2.50 (2.50–2.50) |",
		"| Single append | Prometheus wlog | | not run |",
		"| `grep`, topic of 64 | one partition | 160 ms CPU | 2.00 (2.00–2.00) | 52.4 MB |",
		"| The end of a plain file | lnav | 40.0 ms | 0.002 (0.002–0.002), peer stopped |",
		"| Index size | 2.50% |",
		"| Large log: index build | not run |",
		"| Large log: peak memory of `--every --stats` | 210 MB |",
	} {
		require.Contains(t, text, row+"\n")
	}
}

func TestReadmeTable(t *testing.T) {
	old, err := os.ReadFile("../../../README.md")
	require.NoError(t, err)
	p := page{samples: parsed(t, adapt(output))}
	text, err := p.readme(string(old))
	require.NoError(t, err)
	require.Contains(t, text, "| First scan, including opening the log | 25.0 ns | `read(2)`, without splitting lines | **2.50** |\n")
	require.Contains(t, text, "| not run |\n\n## Limits")
	_, err = p.readme("# No table\n")
	require.ErrorContains(t, err, "needs a table")
}

func TestOnlyFailedStepsRunAgain(t *testing.T) {
	testplan.Program(t, "go")
	r := runner{work: t.TempDir()}
	_, err := r.once(t.Context(), "step", ".", "go", "no-such-command")
	require.Error(t, err)
	for _, command := range []string{"version", "no-such-command"} {
		out, err := r.once(t.Context(), "step", ".", "go", command)
		require.NoError(t, err)
		require.Contains(t, out, "go version")
	}
}

func TestBothSidesInOneLine(t *testing.T) {
	s := parsed(t, adapt("BenchmarkJQ/tsv-2 1 10 jlq-ms/run 40 jq-ms/run\n"))
	require.Equal(t, series{0.25}, s.ratio(key{"JQ/tsv/jlq", perRun}, key{"JQ/tsv/jq", perRun}))
}

func TestRegexpsAreRankedByRatio(t *testing.T) {
	s := parsed(t, adapt(`BenchmarkRegexp/standard/a-2 3 90 ms/run 100 rg-ms
BenchmarkRegexp/standard/b-2 3 30 ms/run 10 rg-ms
BenchmarkRegexp/standard/c-2 3 12 ms/run 10 rg-ms
BenchmarkRegexp/long/a-2 3 50 ms/run 10 rg-ms
`))
	s.rankRegexps()
	text := page{samples: s}.markdown()
	require.Contains(t, text, "median of 12 regexps | ripgrep | 12.0 ms | 1.20 |")
	require.Contains(t, text, "worst of 12 regexps | ripgrep | 30.0 ms | 3.00 |")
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
	for _, s := range append(slices.Clone(sections), section{comparisons: headlines}) {
		for _, name := range s.benchmarks() {
			require.True(t, slices.ContainsFunc(slices.Concat(roundSteps, largeSteps), func(s step) bool { return s.runs(name) }), name)
		}
	}
}

func TestOneSection(t *testing.T) {
	c, err := parseFlags([]string{"-section", "Long lines and small files"})
	require.NoError(t, err)
	require.Equal(t, []step{{false, "LongLines$", "5x"}, {false, "SmallFiles$", "3x"}, {false, "SmallFileQueries$", "3x"}}, c.needed(slices.Concat(roundSteps, largeSteps)))

	const small = "BenchmarkSmallFiles/grep/jlq-2 3 900 ms/run\nBenchmarkSmallFiles/grep/rg-2 3 100 ms/run\n"
	earlier, later := page{samples: parsed(t, adapt(output))}, page{config: c, samples: parsed(t, adapt(small))}
	both := page{samples: parsed(t, adapt(output+small))}

	merged := later.replaceSection(earlier.markdown())
	remark := regexp.MustCompile(`A separate run measured this section.*\n`)
	require.Regexp(t, remark, merged)
	require.Equal(t, both.markdown(), remark.ReplaceAllString(merged, ""))

	readme := func(p page, old string) string {
		text, err := p.readme(old)
		require.NoError(t, err)
		return text
	}
	const empty = "| Work | jlq | Peer | Ratio |\n|---|--:|---|--:|\n"
	require.Equal(t, readme(both, empty), readme(later, readme(earlier, empty)))
	require.Contains(t, readme(both, empty), "| 900 ms | ripgrep | **9.00** |\n")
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
