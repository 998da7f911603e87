package bench

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// small is how many records the log has that the others are compared with.
const small = 100_000

// constant are the commands that may not take longer on a larger log.
func constant(dir string, n int) map[string][]string {
	middle := strconv.Itoa(n / 2)
	return map[string][]string{
		"count": {"count", dir},
		"tail":  {"tail", "-n", "10", dir},
		"get":   {"get", dir, middle},
		"head":  {"head", dir},
		"range": {"cat", "-o", middle + ":" + strconv.Itoa(n/2+10), dir},
		"since": {"count", "--slack", "2048", "--since", shortTime(n / 2).Format(time.RFC3339Nano), dir},
	}
}

// whole are those that read all of it; their memory may not depend on it
// either. Those that write do so into scratch, which is a directory.
func whole(dir, scratch string) map[string][]string {
	return map[string][]string{
		"cat":    {"cat", dir},
		"verify": {"verify", dir},
		"repair": {"repair", dir},
		"stat":   {"stat", dir},
		"append": {"append", "--sync", "os", filepath.Join(scratch, "log"), RecordsPath(dir)},
		"index":  {"index", filepath.Join(scratch, "plain.jsonl")},
	}
}

// scratchFor makes what the commands of whole write to.
func scratchFor(tb testing.TB, dir string) string {
	tb.Helper()
	scratch := tb.TempDir()
	from, err := os.Open(RecordsPath(dir))
	require.NoError(tb, err)
	to, err := os.Create(filepath.Join(scratch, "plain.jsonl"))
	require.NoError(tb, err)
	_, err = to.ReadFrom(from)
	require.NoError(tb, errors.Join(err, from.Close(), to.Close()))
	return scratch
}

// BenchmarkCommands runs the built command, its start included, on a log of
// 100,000 short records and on larger ones: those that take as long on any log
// on 10,000,000 (a million without -big), those that read all of it on a
// million.
func BenchmarkCommands(b *testing.B) {
	const middling, largest = 1_000_000, 10_000_000
	sizes := []int{small, middling}
	if *big {
		sizes = append(sizes, largest)
	}
	jlq := jlqtest.Binary(b)
	for _, n := range sizes {
		dir := b.TempDir()
		require.NoError(b, shortLog(dir, n))
		b.Run(fmt.Sprintf("n=%d/open", n), func(b *testing.B) { runOpenRead(b, dir, n) })
		runCommands(b, jlq, n, constant(dir, n), nil)
		if n < largest {
			scratch := scratchFor(b, dir)
			runCommands(b, jlq, n, whole(dir, scratch), func() error {
				return errors.Join(os.RemoveAll(filepath.Join(scratch, "log")), os.RemoveAll(filepath.Join(scratch, "plain.jsonl.index")))
			})
		}
	}
}

func runCommands(b *testing.B, jlq string, n int, commands map[string][]string, before func() error) {
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		b.Run(fmt.Sprintf("n=%d/%s", n, name), func(b *testing.B) { runJLQ(b, jlq, commands[name], before) })
	}
}

// runOpenRead opens the log and asks for its count, its last records and one
// in the middle, in process: what the commands do without their start.
func runOpenRead(b *testing.B, dir string, n int) {
	b.Helper()
	var m Meter
	for b.Loop() {
		var err error
		m.Measure(1, func() { err = openRead(dir, n) })
		require.NoError(b, err)
	}
	m.Report(b)
}

func openRead(dir string, n int) error {
	p, err := partition.OpenReader(dir, nil)
	if err != nil {
		return err
	}
	_, next := p.Bounds()
	_, err = p.Get(next / 2)
	return errors.Join(err, mustBe(int(next), n), counted(p.Log().Tail(10).Records(), 10), p.Close())
}

func runJLQ(b *testing.B, jlq string, args []string, before func() error) {
	b.Helper()
	var m Meter
	for b.Loop() {
		if before != nil {
			require.NoError(b, before())
		}
		took, peak := runMeasured(b, jlq, args)
		m.add("ms/run", millis(took))
		m.add("ns/rec", float64(took.Nanoseconds()))
		m.add("MiB", float64(peak)/(1<<20))
	}
	m.Report(b)
}

// runMeasured runs a command that must succeed, and returns its time and its peak memory.
func runMeasured(tb testing.TB, command string, args []string) (took time.Duration, peak int64) {
	tb.Helper()
	took, _, peak = runToStatus(tb, 0, append([]string{command}, args...))
	return took, peak
}

// runToStatus measures a command that must exit with the given status. A small process starts
// it, because the kernel counts the memory of a parent as the child's.
func runToStatus(tb testing.TB, status int, args []string) (took, cpu time.Duration, peak int64) {
	tb.Helper()
	cmd := child(tb, "run", status, "")
	cmd.Args = append(cmd.Args, args...)
	out, err := cmd.Output()
	require.NoError(tb, err, "%v", args)
	_, err = fmt.Sscan(string(out), &took, &cpu, &peak)
	require.NoError(tb, err)
	return took, cpu, peak
}

// compareCommands alternates two commands, and reports the ratios x-NAME for time and x-NAME-cpu for CPU time.
func compareCommands(b *testing.B, own []string, name string, peer []string) {
	var m Meter
	for b.Loop() {
		peerTook, peerCPU, _ := runToStatus(b, 0, peer)
		took, cpu, _ := runToStatus(b, 0, own)
		m.add("ms/run", millis(took))
		m.add("x-"+name, float64(took)/float64(peerTook))
		m.add("x-"+name+"-cpu", float64(cpu)/float64(peerCPU))
	}
	m.Report(b)
}

// addCommand counts the results of [runToStatus].
func (m *Meter) addCommand(took, cpu time.Duration, peak int64) {
	m.add("ms/run", millis(took))
	m.add("cpu-ms", millis(cpu))
	m.add("MiB", float64(peak)/(1<<20))
}

// pipeTo runs a command, copies its output from a pipe to w, and returns the size of the output.
func pipeTo(tb testing.TB, w io.Writer, args ...string) int64 {
	tb.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	out, err := cmd.StdoutPipe()
	require.NoError(tb, err)
	require.NoError(tb, cmd.Start())
	// The wrappers hide the methods that would use another buffer.
	size, err := io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{out}, make([]byte, readBlock))
	require.NoError(tb, err)
	// A search that finds nothing exits with 1.
	if err := cmd.Wait(); size > 0 || cmd.ProcessState.ExitCode() != 1 {
		require.NoError(tb, err, "%q", args)
	}
	return size
}

// childRun runs the command of its arguments, which must exit with the given status.
// It prints the command's time, CPU time and peak memory.
func childRun(_ string, status int) error {
	cmd := exec.Command(os.Args[1], os.Args[2:]...)
	var messages bytes.Buffer // they would break the benchmark's line of output
	cmd.Stderr = &messages
	start := time.Now()
	err := cmd.Run()
	took := time.Since(start)
	if cmd.ProcessState.ExitCode() != status {
		return errors.Join(err, fmt.Errorf("want exit status %d: %s", status, &messages))
	}
	cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	_, err = fmt.Println(took.Nanoseconds(), cpu.Nanoseconds(), peakMemory(cmd.ProcessState))
	return err
}

// shortTime is the time of record i of a short log: one each millisecond.
func shortTime(i int) time.Time {
	return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(i) * time.Millisecond)
}

// shortRecord appends record i, all of which are of the same length.
func shortRecord(dst []byte, i int) []byte {
	return fmt.Appendf(dst, `{"ts":%d,"n":%09d}`, shortTime(i).UnixMilli(), 100_000_000+i)
}

// shortLog writes a log of n short records.
func shortLog(dir string, n int) error {
	p, err := partition.Open(dir, &partition.Options{Sync: partition.SyncOS, Validate: partition.Frame})
	if err != nil {
		return err
	}
	const size = 1000
	batch := make([][]byte, size)
	for from := 0; from < n; from += size {
		for i := range batch {
			batch[i] = shortRecord(batch[i][:0], from+i)
		}
		if _, err := p.AppendBatch(batch); err != nil {
			return errors.Join(err, p.Close())
		}
	}
	return p.Close()
}

// TestCommandMemory compares the peak memory of each command on a million records with its peak on
// a thousand. The larger log has 35 MB of records and 8 MB of index, so reading it into memory would show.
func TestCommandMemory(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	const few, many, mib = 1000, 1_000_000, 1 << 20
	smallLog, largeLog := t.TempDir(), t.TempDir()
	require.NoError(t, shortLog(smallLog, few))
	require.NoError(t, shortLog(largeLog, many))
	// With a collector, the peak would depend on when it gets a processor.
	t.Setenv("GOGC", "off")
	// Parallel work takes blocks for each processor.
	t.Setenv("GOMAXPROCS", "2")

	// Most of a peak is pages of the program. Their number varies by a third with the way in which
	// the page cache holds the file, so both runs use a copy that no other test reads.
	program, err := os.ReadFile(jlqtest.Binary(t))
	require.NoError(t, err)
	jlq := filepath.Join(t.TempDir(), filepath.Base(jlqtest.Binary(t)))
	require.NoError(t, os.WriteFile(jlq, program, 0o700))

	compare := func(onSmall, onLarge map[string][]string, allowed int64) {
		for name := range onLarge {
			t.Run(name, func(t *testing.T) {
				_, baseline := runMeasured(t, jlq, onSmall[name])
				if baseline == 0 {
					t.Skip("this system does not say how much memory a process had")
				}
				_, peak := runMeasured(t, jlq, onLarge[name])
				t.Logf("%d KiB on the small log, and %+d KiB on the large one", baseline>>10, (peak-baseline)>>10)
				require.LessOrEqual(t, baseline, int64(len(program))+16*mib, "%v needs much more memory than the whole program", onSmall[name])
				require.LessOrEqual(t, peak-baseline, allowed, "the memory of %v grows with the log", onLarge[name])
			})
		}
	}
	compare(constant(smallLog, few), constant(largeLog, many), 5*mib)
	// An append takes about 8 MiB of this for the blocks whose times it stores.
	compare(whole(smallLog, scratchFor(t, smallLog)), whole(largeLog, scratchFor(t, largeLog)), 30*mib)
}
