package bench

import (
	"bytes"
	"flag"
	"fmt"
	"testing"
	"time"
)

var release = flag.String("release", "", "the `binary` of an earlier jlq, for BenchmarkAppendTimes")

// lateShape has about ten standard records a second. After 400,000 records come 300 that are ten hours late.
var lateShape = shape{"late", MeanRecord + 1, func(g *generator, dst []byte) []byte {
	var delay time.Duration
	if g.count >= 400_000 && g.count < 400_300 {
		delay = 10 * time.Hour
	}
	g.at = g.at.Add(-delay)
	dst = g.standard(dst)
	g.at = g.at.Add(delay + 90*time.Millisecond)
	return dst
}}

// BenchmarkTimeSearch counts the records of one hour, which include the late ones. With -big, the log is ten times as long.
func BenchmarkTimeSearch(b *testing.B) {
	const (
		since, until = "2026-01-01T01:00:00Z", "2026-01-01T02:00:00Z"
		sql          = "SELECT count(*) FROM %s WHERE ts >= '" + since + "' AND ts < '" + until + "'"
	)
	d := dataset{newFixtures(b), lateShape, *queryRecords}
	if *big {
		d.records *= 10
	}
	count := []string{"count", "--since", since, "--until", until}
	jsonPeer := duckDB(exactOutput, "ts: 'TIMESTAMP'", fmt.Sprintf(sql, "records"))
	d.run(b, task{"partition", []command{
		{"duckdb", exactOutput, append(duckDBArgs(), "-c", fmt.Sprintf(sql, "read_parquet('$parquet')"))},
		jlqCommand("jlq", exactOutput, append(count, "$partition")...),
	}}, task{"file", []command{jsonPeer, jlqCommand("jlq", exactOutput, append(count, "$file")...)}})
}

// movedTime returns the standard records with their time written in another way. rewrite appends a record, given the time
// and the other members.
func movedTime(name string, rewrite func(dst []byte, at time.Time, members []byte) []byte) shape {
	return shape{name, MeanRecord + 1, func(g *generator, dst []byte) []byte {
		record := g.standard(nil)
		_, members, _ := bytes.Cut(record[:len(record)-1], []byte(","))
		return rewrite(dst, g.at, members)
	}}
}

var timeShapes = []shape{
	shapes[0],
	movedTime("last", func(dst []byte, at time.Time, members []byte) []byte {
		return fmt.Appendf(dst, `{%s,"time":"%s"}`, members, at.Format("2006-01-02T15:04:05.000000Z"))
	}),
	movedTime("asctime", func(dst []byte, at time.Time, members []byte) []byte {
		return fmt.Appendf(dst, `{"asctime":"%s",%s}`, at.Format("2006-01-02 15:04:05,000"), members)
	}),
	movedTime("none", func(dst []byte, _ time.Time, members []byte) []byte { return fmt.Appendf(dst, `{%s}`, members) }),
}

// BenchmarkAppendTimes measures what storing the times of the blocks adds to the append of a file. The ratios x-release and
// x-release-cpu compare it with the binary of -release, which runs in turn.
func BenchmarkAppendTimes(b *testing.B) {
	f := newFixtures(b)
	for _, s := range timeShapes {
		d := dataset{f, s, *queryRecords}
		b.Run(s.name, func(b *testing.B) {
			jlq, input := f.jlq(b), d.file(b)
			loadIntoCache(b, input)
			appendWith := func(program string) (took, cpu time.Duration, peak int64) {
				dir, remove := scratch(b)
				defer remove()
				return runToStatus(b, 0, []string{program, "append", dir, input})
			}
			var m Meter
			for b.Loop() {
				took, cpu, peak := appendWith(jlq)
				m.addCommand(took, cpu, peak)
				if *release != "" {
					before, cpuBefore, _ := appendWith(*release)
					m.add("x-release", float64(took)/float64(before))
					m.add("x-release-cpu", float64(cpu)/float64(cpuBefore))
				}
			}
			m.Report(b)
		})
	}
}
