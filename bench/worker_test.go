package bench

import (
	"bufio"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
)

// BenchmarkJobsAfterKill compares the rate of jobs after a kill with that before it. Eight workers run commands that take
// the given time.
func BenchmarkJobsAfterKill(b *testing.B) {
	jlq := jlqtest.Binary(b)
	for _, seconds := range []string{"0.2", "0.01"} {
		b.Run("job="+seconds+"s", func(b *testing.B) {
			var before, after float64
			for b.Loop() {
				log := filepath.Join(b.TempDir(), "jobs")
				fill := exec.Command(jlq, "append", log)
				fill.Stdin = strings.NewReader(strings.Repeat("{}\n", 20_000))
				require.NoError(b, fill.Run())
				consume := []string{"consume", "-f", "-g", "g", "--parallel", "8", "--exec", "sleep " + seconds + "; echo", log}
				before += jobsUntilKill(b, exec.Command(jlq, consume...))
				after += jobsUntilKill(b, exec.Command(jlq, consume...))
			}
			b.ReportMetric(after/before, "ratio")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// jobsUntilKill runs a consumer for a few seconds and kills it. It returns the number of lines that its jobs have printed.
func jobsUntilKill(b *testing.B, consumer *exec.Cmd) (jobs float64) {
	b.Helper()
	out, err := consumer.StdoutPipe()
	require.NoError(b, err)
	require.NoError(b, consumer.Start())
	killed := make(chan error)
	time.AfterFunc(4*time.Second, func() { killed <- consumer.Process.Kill() })
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		jobs++
	}
	require.NoError(b, lines.Err())
	require.NoError(b, <-killed)
	require.Error(b, consumer.Wait(), "it was killed")
	return jobs
}

// BenchmarkRollingDeploy replaces three workers one after the other. Jobs take 10 ms, except that the first of partition 0
// takes a minute. It reports the jobs that ran twice, and the longest time for which another partition started none.
func BenchmarkRollingDeploy(b *testing.B) {
	const (
		partitions = 6
		backlog    = 5000 // in each partition; it must outlast the deploy
		job        = `echo $JLQ_PARTITION $JLQ_OFFSET; case $JLQ_PARTITION@$JLQ_OFFSET in 0@0) sleep 60;; *) sleep 0.01;; esac`
	)
	jlq := jlqtest.Binary(b)
	var repeats int
	var longest time.Duration
	for b.Loop() {
		log := filepath.Join(b.TempDir(), "jobs")
		require.NoError(b, exec.Command(jlq, "topic", "create", "-p", strconv.Itoa(partitions), log).Run())
		for p := range partitions {
			fill := exec.Command(jlq, "append", filepath.Join(log, strconv.Itoa(p)))
			fill.Stdin = strings.NewReader(strings.Repeat("{}\n", backlog))
			require.NoError(b, fill.Run())
		}
		starts, out, err := os.Pipe()
		require.NoError(b, err)
		counted := make(chan error)
		go func() {
			seen, last := map[string]bool{}, map[string]time.Time{}
			lines := bufio.NewScanner(starts)
			for lines.Scan() {
				if seen[lines.Text()] {
					repeats++
				}
				p, _, _ := strings.Cut(lines.Text(), " ")
				if at, ok := last[p]; ok && p != "0" {
					longest = max(longest, time.Since(at))
				}
				seen[lines.Text()], last[p] = true, time.Now()
			}
			counted <- errors.Join(lines.Err(), starts.Close())
		}()
		workers := make([]*exec.Cmd, 6)
		for i := range workers {
			workers[i] = exec.Command(jlq, "consume", "-f", "-g", "g", "--parallel", "4", "--exec", job, log)
			workers[i].Stdout = out
			require.NoError(b, workers[i].Start())
			time.Sleep(2 * time.Second)
			if i >= 3 {
				require.NoError(b, workers[i-3].Process.Signal(syscall.SIGTERM))
				time.Sleep(2 * time.Second)
			}
		}
		for i, worker := range workers {
			if i >= 3 {
				time.Sleep(time.Second) // the partitions of the previous worker have a new one by then
				require.NoError(b, worker.Process.Signal(syscall.SIGTERM))
			}
			require.EqualError(b, worker.Wait(), "exit status 143")
		}
		require.NoError(b, out.Close())
		require.NoError(b, <-counted)
	}
	b.ReportMetric(float64(repeats), "repeats")
	b.ReportMetric(longest.Seconds(), "s/pause")
	b.ReportMetric(0, "ns/op")
}
