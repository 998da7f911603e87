package bench

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// jqTask is a program that runs on every shape of record.
type jqTask struct {
	name, program string
}

var computingPrograms = []jqTask{
	{"divide", `{ts, thousands: (.amount / 1000)}`},
	{"floor", `{ts, bucket: ((.amount / 100 | floor) * 100)}`},
	{"tsv", `[.ts, .level, .msg] | @tsv`},
	{"csv", `select(.amount > 500) | [.ts, .level, .trace] | @csv`},
	{"upcase", `{level: (.level | ascii_upcase), msg}`},
	{"if", `{trace, size: (if .amount > 900 then "large" elif .amount > 100 then "medium" else "small" end)}`},
	{"split", `{ts, word: (.msg | split(" ")[0])}`},
	{"concatenate", `.level + ": " + .msg`},
	{"slice", `{day: .ts[:10], level}`},
	{"date", `{epoch: (.ts[:19] + "Z" | fromdate), level}`},
	{"variable", `.amount as $a | {trace, net: $a, gross: ($a * 1.19)}`},
}

var editingPrograms = []jqTask{
	{"delete", `del(.trace)`},
	{"update", `.level |= ascii_upcase`},
	{"add", `. + {env: "prod"}`},
	{"rename", `.message = .msg | del(.msg)`},
	{"encode", `.trace |= @base64`},
	{"redact", `.trace |= sub("^.{8}"; "*")`},
	{"drop-nulls", `with_entries(select(.value != null))`},
}

// BenchmarkJQ reports the time of each program as a ratio to that of jq.
// With -v it logs the median and the worst.
func BenchmarkJQ(b *testing.B) {
	if _, err := exec.LookPath("jq"); err != nil {
		b.Skip("jq is not installed")
	}
	f := newFixtures(b)
	for _, s := range shapes {
		d := newDataset(f, s, *queryRecords/5) // At full size, one round of jq would take over ten minutes.
		b.Run(s.name+"/compute", func(b *testing.B) { d.runJQ(b, computingPrograms) })
		b.Run(s.name+"/edit", func(b *testing.B) { d.runJQ(b, editingPrograms) })
	}
}

func (d dataset) runJQ(b *testing.B, tasks []jqTask) {
	var medians []float64
	for _, t := range tasks {
		b.Run(t.name, func(b *testing.B) {
			dataset{d.fixtures, d.shape, 500}.checkJQ(b, t.program)
			own := []string{d.jlq(b), "cat", "--raw-output", "--jq", t.program, d.partition(b)}
			peer := []string{"jq", "-c", "--raw-output", t.program, d.file(b)}
			var ratios []float64
			var m Meter
			for b.Loop() {
				ownTime, peerTime := secondsOf(b, own), secondsOf(b, peer)
				ratios = append(ratios, ownTime/peerTime)
				m.add("jlq-ms/run", 1000*ownTime)
				m.add("jq-ms/run", 1000*peerTime)
			}
			slices.Sort(ratios)
			medians = append(medians, ratios[len(ratios)/2])
			b.ReportMetric(ratios[len(ratios)/2], "ratio")
			m.Report(b)
		})
	}
	slices.Sort(medians)
	if len(medians) > 0 {
		b.Logf("median %.3f, worst %.3f", medians[len(medians)/2], slices.Max(medians))
	}
}

func secondsOf(tb testing.TB, args []string) float64 {
	start := time.Now()
	require.NoError(tb, exec.Command(args[0], args[1:]...).Run(), "%q", args)
	return time.Since(start).Seconds()
}

// checkJQ compares the values of a program's results with jq's, which spells numbers differently.
func (d dataset) checkJQ(tb testing.TB, program string) {
	results := func(name string, args ...string) string {
		out, err := exec.Command(name, args...).Output()
		require.NoError(tb, err, "%s %q", name, args)
		require.NotEmpty(tb, out)
		return "[" + strings.ReplaceAll(strings.TrimSpace(string(out)), "\n", ",") + "]"
	}
	require.JSONEq(tb, results("jq", "-c", program, d.file(tb)), results(d.jlq(tb), "cat", "--jq", program, d.partition(tb)))
}
