package bench

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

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
	b.Run("jlq", func(b *testing.B) { runJLQ(b, f.jlq(b), get, nil) })
	b.Run("jlq-version", func(b *testing.B) { runJLQ(b, f.jlq(b), []string{"version"}, nil) })
	b.Run("jlq-nosonic", func(b *testing.B) {
		runJLQ(b, f.get(b, "nosonic.exe", func(path string) { buildRelease(b, path, "..", "-tags=jlq_nosonic", "./cmd/jlq") }), get, nil)
	})
}
