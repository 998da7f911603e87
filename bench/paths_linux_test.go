package bench

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/testplan"
)

// readPath is a command that should cost about as much as a simpler one, its base. Both are
// command lines with the variables of [dataset.variable], and are split at spaces.
type readPath struct {
	name, own, base string
	cold            bool                     // the partition is not in the page cache
	status          int                      // the exit status of both, which is 1 if nothing matches
	want            func(base string) string // derives the output of own from that of base; nil if they are equal
}

var readPaths = []readPath{
	{name: "cold", own: "env $jlq grep $id $partition", base: "env GOMAXPROCS=1 $jlq grep $id $partition", cold: true},
	{name: "backward", own: "$jlq tail -n 5 --grep ${id}0 $partition", base: "$jlq grep ${id}0 $partition", status: 1},
	{name: "backlog", own: "$jlq tail -f --idle-timeout 50ms --grep $id $partition", base: "$jlq grep $id $partition"},
	{name: "grep4", own: "$jlq grep $id $topic4", base: "$jlq grep $id $partition"},
	{name: "head4", own: "$jlq head --grep $id $topic4", base: "$jlq head --grep $id $partition"},
	{name: "grep64", own: "$jlq grep $id $topic64", base: "$jlq grep $id $partition"},
	// This path is expected to cost more than its base, because it reads 10,000 records of every partition.
	{name: "tail64", own: "$jlq tail -n 10000 $topic64", base: "$jlq cat -r -n 10000 $topic64", want: reverseLines},
	{name: "consume", own: `$jlq consume -g bench --where .trace=="$id" $unconsumed`, base: `$jlq cat --where .trace=="$id" $partition`},
	{
		name: "ltrimstr", own: `$jlq cat --jq {ts,service:(.service|ltrimstr("check"))} $partition`, base: "$jlq cat --jq {ts,service} $partition",
		want: strings.NewReplacer("checkout", "out").Replace,
	},
}

func reverseLines(text string) string {
	lines := slices.Collect(strings.Lines(text))
	slices.Reverse(lines)
	return strings.Join(lines, "")
}

// BenchmarkReadPath reports the time, the CPU time and the peak memory of both sides of each read path.
func BenchmarkReadPath(b *testing.B) {
	d := dataset{newFixtures(b), eventShape, *queryRecords}
	for _, p := range readPaths {
		b.Run(p.name, func(b *testing.B) {
			p.check(b, d)
			b.Run("base", func(b *testing.B) { p.measure(b, d, p.base) })
			b.Run("jlq", func(b *testing.B) { p.measure(b, d, p.own) })
		})
	}
}

// check compares the outputs of both sides. That also loads what they read into the page cache.
func (p readPath) check(tb testing.TB, d dataset) {
	output := func(line string) string {
		var out strings.Builder
		pipeTo(tb, &out, d.expand(tb, strings.Fields(line))...)
		return out.String()
	}
	want, got := output(p.base), output(p.own)
	require.Equal(tb, p.status != 0, want == "", "%s prints %.200q", p.base, want)
	if p.want != nil {
		want = p.want(want)
	}
	// require.Equal would compute the difference of a million lines.
	require.True(tb, got == want, "%s prints %.300q, want %.300q", p.own, got, want)
}

func (p readPath) measure(b *testing.B, d dataset, line string) {
	var m Meter
	for b.Loop() {
		args := d.expand(b, strings.Fields(line))
		if p.cold {
			evict(b, d.partition(b))
		}
		m.addCommand(runToStatus(b, p.status, args))
	}
	m.Report(b)
}

// CI runs no benchmark, so this test notices a command line that has stopped working.
func TestReadPathsAgree(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	d := dataset{fixtures(t.TempDir()), eventShape, 12_000}
	d.get(t, "jlq.exe", func(path string) { require.NoError(t, os.Symlink(jlqtest.Binary(t), path)) })
	for _, p := range readPaths {
		t.Run(p.name, func(t *testing.T) { p.check(t, d) })
	}
}
