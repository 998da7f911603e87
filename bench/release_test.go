package bench

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
)

// readBaseline is the commit of release 0.3.0, whose plain reads compare no checksums.
const readBaseline = "a05cdbe9"

// BenchmarkRelease runs the same reads with release 0.3.0 and with the working tree.
func BenchmarkRelease(b *testing.B) {
	f := newFixtures(b)
	newDataset(f, shapes[0], *queryRecords).run(b,
		releaseTask("cat", "$partition"),
		releaseTask("grep", "-F", "$id", "$partition"),
		releaseTask("get", "$partition", "$middle"),
	)
	b.Run("tail/baseline", func(b *testing.B) { runTailRoute(b, f.release(b, readBaseline), partition.SyncOS) })
	b.Run("tail/jlq", func(b *testing.B) { runTailRoute(b, f.jlq(b), partition.SyncOS) })
	b.Run("follow", func(b *testing.B) {
		set := JSON(ManyRecords)
		f.runLibrary(b, set.Len(), set.Payload(), "follow", f.log(b, set), fmt.Sprint(set.Len()))
	})
	b.Run("first-get", func(b *testing.B) {
		const segments = 300
		const step = ManyRecords / segments
		set := JSON(ManyRecords)
		var middles []uint64
		for i := range uint64(segments) {
			middles = append(middles, i*step+step/2)
		}
		f.runLibrary(b, segments, sizeOf(set, middles), "get", f.segments(b, set, segments), fmt.Sprint(step))
	})
}

func releaseTask(args ...string) task {
	return task{args[0], []command{
		{"baseline", exactOutput, append([]string{"$baseline"}, args...)},
		jlqCommand("jlq", exactOutput, args...),
	}}
}

// runLibrary builds testdata/reads.go with both versions of the library, and runs it with args.
// It must read the given records and bytes.
func (f fixtures) runLibrary(b *testing.B, records int, bytes int64, args ...string) {
	file, err := filepath.Abs("testdata/reads.go")
	require.NoError(b, err)
	run := func(b *testing.B, name, module string) {
		program := f.get(b, name, func(path string) { buildRelease(b, path, module, file) })
		var m Meter
		for b.Loop() {
			cmd := exec.Command(program, args...)
			cmd.Stderr = os.Stderr
			out, err := cmd.Output()
			require.NoError(b, err)
			var nanoseconds, got int64
			_, err = fmt.Sscan(string(out), &nanoseconds, &got)
			require.NoError(b, err)
			require.Equal(b, bytes, got)
			m.add("ns/rec", float64(nanoseconds)/float64(records))
		}
		m.Report(b)
	}
	b.Run("baseline", func(b *testing.B) { run(b, "reads-baseline.exe", f.source(b, readBaseline)) })
	b.Run("jlq", func(b *testing.B) { run(b, "reads.exe", "..") })
}
