package bench

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/reader"
)

// BenchmarkCalls counts the file operations of a Get in an indexed plain file, and the fsyncs for each MiB
// that jlq append reads from a busy pipe.
func BenchmarkCalls(b *testing.B) {
	strace, err := exec.LookPath("strace")
	if err != nil {
		b.Skip("strace is not installed")
	}
	d := dataset{newFixtures(b), eventShape, *queryRecords}
	count := func(b *testing.B, calls string, cmd *exec.Cmd) float64 {
		path := filepath.Join(b.TempDir(), "trace")
		cmd.Path, cmd.Args = strace, append([]string{strace, "-f", "--seccomp-bpf", "-o", path, "-e", "trace=" + calls}, cmd.Args...)
		require.NoError(b, cmd.Run())
		trace, err := os.ReadFile(path)
		require.NoError(b, err)
		return float64(len(regexp.MustCompile(`(?m)^\d+ +\w+\(`).FindAll(trace, -1)))
	}
	b.Run("get", func(b *testing.B) {
		file := d.get(b, d.name("indexed.jsonl"), func(path string) {
			require.NoError(b, os.Link(d.file(b), path))
			mustRun(b, d.jlq(b), "index", path)
		})
		gets := func(n int) float64 { return count(b, "%file,%desc", child(b, "get-events", n, file)) }
		var m Meter
		for b.Loop() {
			m.add("calls", (gets(2000)-gets(1000))/1000) // The difference omits opening and closing.
		}
		m.Report(b)
	})
	b.Run("pipe", func(b *testing.B) {
		var m Meter
		for b.Loop() {
			dir, size := b.TempDir(), treeSize(b, d.file(b))
			syncs := count(b, "fsync,fdatasync", exec.Command("sh", "-c", `cat "$0" | "$1" append "$2"`, d.file(b), d.jlq(b), dir))
			require.Equal(b, size, treeSize(b, RecordsPath(dir)))
			m.add("calls", syncs*(1<<20)/float64(size))
		}
		m.Report(b)
	})
}

// childGetEvents gets n random records of a file whose records have eventShape.
func childGetEvents(path string, n int) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	log, err := reader.Open(path, nil)
	if err != nil {
		return err
	}
	size, err := sumOf(Shuffled(int(info.Size())/eventShape.bytes, n), log.GetInto)
	return errors.Join(err, mustBe(int(size), n*(eventShape.bytes-1)), log.Close())
}
