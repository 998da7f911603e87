package bench

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// startBaseline is the commit of release 0.1.0, to which the start-up target refers.
const startBaseline = "9dfcf1d"

// BenchmarkStart runs the shortest commands as processes on a log of ten records,
// beside a Go program that does nothing: what a script pays for each call.
func BenchmarkStart(b *testing.B) {
	f, dir := newFixtures(b), b.TempDir()
	require.NoError(b, shortLog(dir, 10))
	get := []string{"get", dir, "5"}
	b.Run("empty", func(b *testing.B) {
		runJLQ(b, f.get(b, "empty.exe", func(path string) {
			require.NoError(b, os.WriteFile(path+".go", []byte("package main\n\nfunc main() {}\n"), 0o600))
			buildRelease(b, path, ".", path+".go")
		}), nil, nil)
	})
	b.Run("baseline", func(b *testing.B) { runJLQ(b, f.release(b, startBaseline), get, nil) })
	b.Run("jlq", func(b *testing.B) { runJLQ(b, f.jlq(b), get, nil) })
	b.Run("jlq-version", func(b *testing.B) { runJLQ(b, f.jlq(b), []string{"version"}, nil) })
	b.Run("jlq-nosonic", func(b *testing.B) {
		runJLQ(b, f.get(b, "nosonic.exe", func(path string) { buildRelease(b, path, "..", "-tags=jlq_nosonic", "./cmd/jlq") }), get, nil)
	})
}

// viewerBaseline is a commit from before the viewer and its dependencies.
const viewerBaseline = "37d2fc03"

// BenchmarkStartGrowth compares the start-up with that of viewerBaseline. The two builds alternate
// in every iteration, because the machine's speed drifts by more than they differ.
func BenchmarkStartGrowth(b *testing.B) {
	f, dir := newFixtures(b), b.TempDir()
	require.NoError(b, shortLog(dir, 10))
	baseline, jlq := f.release(b, viewerBaseline), f.jlq(b)
	var m Meter
	for b.Loop() {
		m.Beside("baseline-ms", func() { mustRun(b, baseline, "get", dir, "5") })
		m.Beside("ms/run", func() { mustRun(b, jlq, "get", dir, "5") })
	}
	m.Report(b)
}
