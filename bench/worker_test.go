package bench

import (
	"bufio"
	"os/exec"
	"path/filepath"
	"strings"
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
