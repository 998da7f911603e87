package bench

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// BenchmarkRanges reads a newly opened Log once. Each goroutine reads its own part, in one Range or in pages.
func BenchmarkRanges(b *testing.B) {
	n := *queryRecords
	dir := dataset{newFixtures(b), eventShape, n}.partition(b)
	loadIntoCache(b, dir)
	run := func(b *testing.B, readers, page int) {
		var m Meter
		for b.Loop() {
			log, err := reader.Open(dir, nil)
			require.NoError(b, err)
			errs, before := make([]error, readers), processTime(b)
			m.Measure(n, func() {
				var all sync.WaitGroup
				for i := range readers {
					all.Go(func() { errs[i] = readEventPages(log, i*n/readers, (i+1)*n/readers, page) })
				}
				all.Wait()
			})
			m.add("cpu-ms", millis(processTime(b)-before))
			require.NoError(b, errors.Join(append(errs, log.Close())...))
		}
		m.Report(b)
	}
	for _, readers := range []int{1, 2, 8, 64} {
		b.Run(fmt.Sprint("readers=", readers), func(b *testing.B) { run(b, readers, n) })
	}
	b.Run("pages", func(b *testing.B) { run(b, 1, 100) })
}

// readEventPages reads [from, to) with one Range for each page. The records must have eventShape.
func readEventPages(log *reader.Log, from, to, page int) error {
	next, size := from, eventShape.bytes-1
	for ; from < to; from += page {
		for record, err := range log.Range(uint64(from), uint64(min(from+page, to))) {
			if err != nil {
				return err
			}
			if record.Offset != uint64(next) || len(record.Data) != size || record.Data[size-1] != '}' {
				return fmt.Errorf("record %d is %q, with offset %d", next, record.Data, record.Offset)
			}
			next++
		}
	}
	return mustBe(next, to)
}

// BenchmarkFollowers appends a record every millisecond while other processes follow the log. It reports
// the latency of an append, and the CPU time that one follower uses for a record.
func BenchmarkFollowers(b *testing.B) {
	jlq := newFixtures(b).jlq(b)
	b.Run("none", func(b *testing.B) { runBesideFollowers(b, 0, nil) })
	for _, n := range []int{1, 10, 100} {
		b.Run(fmt.Sprint("jlq=", n), func(b *testing.B) {
			runBesideFollowers(b, n, func(dir string) *exec.Cmd { return exec.CommandContext(b.Context(), jlq, "tail", "-f", dir) })
		})
		b.Run(fmt.Sprint("tail=", n), func(b *testing.B) {
			if err := exec.Command("tail", "--version").Run(); err != nil {
				b.Skip("GNU tail is not installed")
			}
			runBesideFollowers(b, n, func(dir string) *exec.Cmd { return exec.CommandContext(b.Context(), "tail", "-f", RecordsPath(dir)) })
		})
	}
}

func runBesideFollowers(b *testing.B, n int, follower func(dir string) *exec.Cmd) {
	var m Meter
	const appends = 3000 // lasts for seconds, so that the followers' periodic work counts too
	set := JSON(1 + appends)
	for b.Loop() {
		dir, outputs := b.TempDir(), b.TempDir()
		send, end, err := sendJLQ(partition.SyncAlways)(dir, nil)
		require.NoError(b, err)
		require.NoError(b, send(set.Record(0)))
		followers := map[string]*exec.Cmd{} // by the file to which each prints
		for i := range n {
			out, err := os.Create(filepath.Join(outputs, fmt.Sprint(i)))
			require.NoError(b, err)
			cmd := follower(dir)
			cmd.Stdout = out
			require.NoError(b, errors.Join(cmd.Start(), out.Close()))
			followers[out.Name()] = cmd
		}
		// cpuAfter waits until each follower has printed that many records, and adds up their CPU time.
		cpuAfter := func(records int) (total time.Duration) {
			for path, cmd := range followers {
				require.Eventually(b, func() bool {
					got, err := os.ReadFile(path)
					return err == nil && bytes.Equal(got, set.Lines(0, records))
				}, time.Minute, time.Millisecond, "%s did not print the first %d records", cmd, records)
				total += cpuTimeOf(b, cmd.Process)
			}
			return total
		}

		before := cpuAfter(1)
		var took []time.Duration
		for _, record := range set.Batch(1, set.Len()) {
			time.Sleep(followedAt)
			start := time.Now()
			require.NoError(b, send(record))
			took = append(took, time.Since(start))
		}
		m.Latency(took)
		m.add("first-µs", micros(slices.Sorted(slices.Values(took[:9]))[4])) // These appends still wake every follower.
		if n > 0 {
			m.add("cpu-µs", micros(cpuAfter(set.Len())-before)/float64(n*appends))
		}
		for _, cmd := range followers {
			require.NoError(b, cmd.Process.Kill())
			require.Error(b, cmd.Wait())
		}
		require.NoError(b, end())
	}
	m.Report(b)
}
