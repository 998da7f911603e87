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
	projection    string // prints the fields that the program reads; "" if the peer is jq
}

var computingPrograms = []jqTask{
	{"divide", `{ts, thousands: (.amount / 1000)}`, `{ts, amount}`},
	{"floor", `{ts, bucket: ((.amount / 100 | floor) * 100)}`, `{ts, amount}`},
	{"tsv", `[.ts, .level, .msg] | @tsv`, `[.ts, .level, .msg]`},
	{"csv", `select(.amount > 500) | [.ts, .level, .trace] | @csv`, `select(.amount > 500) | [.ts, .level, .trace]`},
	{"upcase", `{level: (.level | ascii_upcase), msg}`, `{level, msg}`},
	{"if", `{trace, size: (if .amount > 900 then "large" elif .amount > 100 then "medium" else "small" end)}`, `{trace, amount}`},
	{"split", `{ts, word: (.msg | split(" ")[0])}`, `{ts, msg}`},
	{"concatenate", `.level + ": " + .msg`, `[.level, .msg]`},
	{"slice", `{day: .ts[:10], level}`, `{ts, level}`},
	{"date", `{epoch: (.ts[:19] + "Z" | fromdate), level}`, `{ts, level}`},
	{"variable", `.amount as $a | {trace, net: $a, gross: ($a * 1.19)}`, `{trace, amount}`},
}

var editingPrograms = []jqTask{
	{name: "delete", program: `del(.trace)`},
	{name: "update", program: `.level |= ascii_upcase`},
	{name: "add", program: `. + {env: "prod"}`},
	{name: "rename", program: `.message = .msg | del(.msg)`},
	{name: "encode", program: `.trace |= @base64`},
	{name: "redact", program: `.trace |= sub("^.{8}"; "*")`},
	{name: "drop-nulls", program: `with_entries(select(.value != null))`},
}

// BenchmarkJQ reports the time of each program as a ratio: to a projection for the programs
// that compute, and to jq for those that edit. With -v it logs the median and the worst.
func BenchmarkJQ(b *testing.B) {
	if _, err := exec.LookPath("jq"); err != nil {
		b.Skip("jq is not installed")
	}
	f := newFixtures(b)
	for _, s := range shapes {
		b.Run(s.name+"/compute", func(b *testing.B) { newDataset(f, s, *queryRecords).runJQ(b, computingPrograms) })
		// At full size, one round of jq would take ten minutes.
		b.Run(s.name+"/edit", func(b *testing.B) { newDataset(f, s, *queryRecords/5).runJQ(b, editingPrograms) })
	}
}

func (d dataset) runJQ(b *testing.B, tasks []jqTask) {
	var medians []float64
	for _, t := range tasks {
		b.Run(t.name, func(b *testing.B) {
			dataset{d.fixtures, d.shape, 500}.checkJQ(b, t.program)
			cat := func(program string) []string {
				return []string{d.jlq(b), "cat", "--raw-output", "--jq", program, d.partition(b)}
			}
			own, peer := cat(t.program), cat(t.projection)
			if t.projection == "" {
				peer = []string{"jq", "-c", t.program, d.file(b)}
			}
			var ratios []float64
			for b.Loop() {
				ratios = append(ratios, secondsOf(b, own)/secondsOf(b, peer))
			}
			slices.Sort(ratios)
			medians = append(medians, ratios[len(ratios)/2])
			b.ReportMetric(ratios[len(ratios)/2], "ratio")
			b.ReportMetric(0, "ns/op")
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
