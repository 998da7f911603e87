package bench

import (
	"context"
	"fmt"
	"testing"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/internal/dev/jlqtest"
)

// BenchmarkOrdered consumes a log whose jobs all succeed, with and without order. x-unordered is the ratio of the times,
// and x-cpu that of the CPU times.
func BenchmarkOrdered(b *testing.B) {
	set := JSON(ManyRecords)
	dir := b.TempDir()
	must(b, Fixture(dir, set))
	// With -count, the log already has the groups of earlier runs.
	newGroup := func() string { return fmt.Sprint("g", time.Now().UnixNano()) }

	b.Run("handle", func(b *testing.B) {
		handle := func(ordered bool) time.Duration {
			g, err := group.Open(dir, newGroup(), &group.Options{Ordered: ordered})
			must(b, err)
			member, err := g.Join(b.Context())
			must(b, err)
			var t Tally
			start := time.Now()
			must(b, member.HandleToEnd(b.Context(), func(_ context.Context, msg *group.Message) error {
				t.Add(msg.Data)
				return nil
			}))
			took := time.Since(start)
			must(b, t.Check(set))
			must(b, member.Close())
			return took
		}
		var m Meter
		for b.Loop() {
			unordered, ordered := handle(false), handle(true)
			m.add("ns/rec", float64(ordered)/float64(set.Len()))
			m.add("x-unordered", float64(ordered)/float64(unordered))
		}
		m.Report(b)
	})

	for _, c := range []struct {
		name  string
		flags []string
	}{{"print", nil}, {"exec", []string{"-n", "200", "--exec", "true"}}} {
		b.Run(c.name, func(b *testing.B) {
			jlq := jlqtest.Binary(b)
			consume := func(ordered bool) (took, cpu time.Duration) {
				took, cpu, _ = runToStatus(b, 0, append([]string{jlq, "consume", "-g", newGroup(), fmt.Sprint("--ordered=", ordered), dir}, c.flags...))
				return took, cpu
			}
			var m Meter
			for b.Loop() {
				unordered, unorderedCPU := consume(false)
				ordered, orderedCPU := consume(true)
				m.add("ms/run", millis(ordered))
				m.add("x-unordered", float64(ordered)/float64(unordered))
				m.add("x-cpu", float64(orderedCPU)/float64(unorderedCPU))
			}
			m.Report(b)
		})
	}
}
