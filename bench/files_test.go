package bench

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/testplan"
)

// This file measures commands on plain files that have a history: archives, many small files, or damage.
// Each benchmark has a test that limits what its command does to those files.

// BenchmarkTailOfSet prints the last records of a rotated set. That should take at most 1.5 times the CPU time that its
// current file takes alone.
func BenchmarkTailOfSet(b *testing.B) {
	jlq := jlqtest.Binary(b)
	for _, archives := range []int{4, 40} {
		b.Run(fmt.Sprintf("archives=%d", archives), func(b *testing.B) {
			current := writeRotatedSet(b, archives, 50_000)
			compareCPU(b, 0, []string{jlq, "tail", current + "*"}, []string{jlq, "tail", current})
		})
	}
}

func TestTailReadsLittleOfOlderFiles(t *testing.T) {
	jlq := newTracer(t)
	current := writeRotatedSet(t, 2, 40_000)
	dir, wildcard := filepath.Dir(current), current+"*"
	for _, args := range [][]string{
		{wildcard},
		{"--level", "error", wildcard},
		{"--recursive", dir},
		{"-f", "--idle-timeout", "1ms", wildcard},
		{"-f", "--idle-timeout", "1ms", "--recursive", dir},
		{"--cursor-file", filepath.Join(t.TempDir(), "cursor"), wildcard},
	} {
		use := jlq.run(0, append([]string{"tail"}, args...)...)
		require.Positive(t, use[current].bytes, "%q", args)
		// The start and the end of each file are sampled, to find the order of the files.
		for _, older := range []string{current + ".1", current + ".2.gz", current + ".3.gz"} {
			require.Less(t, use[older].bytes, treeSize(t, older)/2, "%q reads %s", args, older)
		}
	}
}

// BenchmarkHourlyFiles counts the records in 5,000 files of one log. That should take at most 11 times the CPU time of 500.
func BenchmarkHourlyFiles(b *testing.B) {
	jlq := jlqtest.Binary(b)
	compareCPU(b, 0, []string{jlq, "count", writeHourlyFiles(b, 5000)}, []string{jlq, "count", writeHourlyFiles(b, 500)})
}

func TestCountUsesEachHourlyFileLittle(t *testing.T) {
	jlq := newTracer(t)
	const files = 100
	wildcard := writeHourlyFiles(t, files)
	total := jlq.run(0, "count", wildcard).beneath(filepath.Dir(wildcard))
	t.Logf("%d files: %+v", files, total)
	require.LessOrEqual(t, total.opens, 11*files/10)
	require.LessOrEqual(t, total.stats, 6*files)
}

// BenchmarkVerifyInvalid verifies a file in which every fifth line is cut short. That should take at most 8 times the CPU
// time of the intact file.
func BenchmarkVerifyInvalid(b *testing.B) {
	jlq := jlqtest.Binary(b)
	intact, damaged := writeDamagedFile(b, 300_000)
	compareCPU(b, exitInvalid, []string{jlq, "verify", damaged}, []string{jlq, "verify", intact})
}

func TestVerifyReadsDamagedFileTwice(t *testing.T) {
	jlq := newTracer(t)
	_, damaged := writeDamagedFile(t, 40_000)
	read := jlq.run(exitInvalid, "verify", damaged)[damaged].bytes
	require.InDelta(t, 2, float64(read)/float64(treeSize(t, damaged)), 0.5)
}

// BenchmarkSmallFiles reads a tree of 10,000 files of 25 KB. ripgrep neither judges which of them are logs, nor puts
// them in order.
func BenchmarkSmallFiles(b *testing.B) {
	if !ripgrep().installed() {
		b.Skip("rg is not installed")
	}
	f := newFixtures(b)
	dir := f.get(b, "small-files", func(path string) { writeSmallFiles(b, path, 100) })
	const rare = `"ts":1771000000,` // one record has this text
	rg := []string{"rg", "--no-config", "--no-filename", "--no-ignore"}
	for _, w := range []struct {
		name      string
		own, peer []string
	}{
		{"grep", []string{"grep", "--no-filename", rare}, []string{rare}},
		{"count", []string{"count"}, []string{"--count", ""}},
		{"level", []string{"cat", "--level", "error"}, []string{`"level":"error"`}},
	} {
		own := slices.Concat([]string{f.jlq(b)}, w.own, []string{"--recursive", dir})
		peer := slices.Concat(rg, w.peer, []string{dir})
		b.Run(w.name, func(b *testing.B) {
			// These runs also load the files into the page cache.
			var got, want bytes.Buffer
			pipeTo(b, &got, own...)
			pipeTo(b, &want, peer...)
			if w.name == "count" {
				require.Equal(b, sumOfLines(b, &want), sumOfLines(b, &got), "jlq and ripgrep give different answers")
			} else {
				require.Equal(b, slices.Sorted(strings.Lines(want.String())), slices.Sorted(strings.Lines(got.String())), "jlq and ripgrep give different answers")
			}
			b.Run("rg", func(b *testing.B) { runJLQ(b, peer[0], peer[1:], nil) })
			b.Run("jlq", func(b *testing.B) { runJLQ(b, own[0], own[1:], nil) })
		})
	}
}

// BenchmarkSmallFileQueries compares the other queries of that tree: a count by field with DuckDB, a count by time with
// the count by field, and tail with grep.
func BenchmarkSmallFileQueries(b *testing.B) {
	f := newFixtures(b)
	dir := f.get(b, "small-files", func(path string) { writeSmallFiles(b, path, 100) })
	jlq := func(args ...string) []string {
		return slices.Concat([]string{f.jlq(b)}, args, []string{"--recursive", dir})
	}
	by, levels := jlq("count", "--by", "level"), "info\t1980000\nerror\t20000\n"
	sql := fmt.Sprintf("select level, count(*) from read_ndjson('%s', columns = {level: 'varchar'}) group by 1 order by 2 desc", filepath.Join(dir, "*", "*"))
	for _, c := range []struct {
		name, output string
		args         []string
	}{
		{"by", levels, by},
		{"duckdb", levels, append(duckDBArgs(), "-c", sql)},
		{"since", "1000000\n", jlq("count", "--since", time.Unix(1771000000, 0).UTC().Format(time.RFC3339))},
		{"tail", string(requestLines(2_000_000-10, 10)), jlq("tail")},
		{"grep", string(requestLines(1_000_000, 1)), jlq("grep", "--no-filename", `"ts":1771000000,`)},
	} {
		b.Run(c.name, func(b *testing.B) {
			if _, err := exec.LookPath(c.args[0]); err != nil {
				b.Skip(c.args[0], "is not installed")
			}
			// This run also loads the files into the page cache.
			var got bytes.Buffer
			pipeTo(b, &got, c.args...)
			require.Equal(b, c.output, got.String())
			runJLQ(b, c.args[0], c.args[1:], nil)
		})
	}
}

// sumOfLines adds up the numbers in output, which has one on each line.
func sumOfLines(tb testing.TB, output *bytes.Buffer) (sum int) {
	for line := range strings.FieldsSeq(output.String()) {
		n, err := strconv.Atoi(line)
		require.NoError(tb, err)
		sum += n
	}
	return sum
}

func TestSearchUsesEachSmallFileLittle(t *testing.T) {
	jlq := newTracer(t)
	const width, files = 2, 2 * 100
	dir := t.TempDir()
	writeSmallFiles(t, dir, width)
	named, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	require.NoError(t, err)
	for _, command := range []string{"cat --level error", "grep -c -m 1 error", "grep -C 1 error", "count --since 2026-02-02T05:00:00Z", "tail"} {
		for _, logs := range [][]string{{"--recursive", dir}, {filepath.Join(dir, "*", "*")}, named} {
			total := jlq.run(0, append(strings.Fields(command), logs...)...).beneath(dir)
			t.Logf("%s %s: %d files of %d bytes: %+v", command, logs[0], files, treeSize(t, dir), total)
			require.LessOrEqual(t, total.opens, 11*files/10, command)
			require.LessOrEqual(t, total.stats, 3*files, command)
			require.LessOrEqual(t, total.bytes, 3*treeSize(t, dir)/2, command)
		}
	}
}

// exitInvalid is the exit code of jlq for a log with invalid records.
const exitInvalid = 4

// compareCPU alternates a command, which must exit with status, and its peer, which must succeed.
func compareCPU(b *testing.B, status int, args, peer []string) {
	var m Meter
	for b.Loop() {
		_, peerCPU, _ := runToStatus(b, 0, peer)
		took, cpu, peak := runToStatus(b, status, args)
		m.addCommand(took, cpu, peak)
		m.add("x-cpu", float64(cpu)/float64(peerCPU))
	}
	m.Report(b)
}

// requestLines returns n records of about 130 bytes, one for each second from the given one. One in 100 is an error.
func requestLines(second, n int) (text []byte) {
	for i := second; i < second+n; i++ {
		level := "info"
		if i%100 == 0 {
			level = "error"
		}
		id := uint64(i) * 0x9e3779b97f4a7c15
		text = fmt.Appendf(text, `{"ts":%d,"level":%q,"id":"%016x","req":{"path":"/items/%d"},"msg":"request served from the cache"}`+"\n", 1770000000+i, level, id, id%9999)
	}
	return text
}

// writeRotatedSet writes a log as logrotate leaves it with delaycompress, and returns the path of its current file.
// That has 2,000 records, and each older file has the given number.
func writeRotatedSet(tb testing.TB, archives, records int) string {
	current := filepath.Join(tb.TempDir(), "app.log")
	for i := range archives {
		var archive bytes.Buffer
		w, err := gzip.NewWriterLevel(&archive, gzip.BestSpeed)
		require.NoError(tb, err)
		_, err = w.Write(requestLines(i*records, records))
		require.NoError(tb, err)
		require.NoError(tb, w.Close())
		require.NoError(tb, os.WriteFile(fmt.Sprintf("%s.%d.gz", current, archives+1-i), archive.Bytes(), 0o600))
	}
	require.NoError(tb, os.WriteFile(current+".1", requestLines(archives*records, records), 0o600))
	require.NoError(tb, os.WriteFile(current, requestLines((archives+1)*records, 2000), 0o600))
	return current
}

// writeHourlyFiles writes n short files of one log, and returns a wildcard for them.
func writeHourlyFiles(tb testing.TB, n int) string {
	dir := tb.TempDir()
	for hour := range n {
		name := time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC).Format("app-2006-01-02-15.log")
		require.NoError(tb, os.WriteFile(filepath.Join(dir, name), requestLines(hour*3600, 20), 0o600))
	}
	return filepath.Join(dir, "*")
}

// writeDamagedFile writes a file of n records, and a copy in which every fifth line is cut short.
func writeDamagedFile(tb testing.TB, n int) (intact, damaged string) {
	text := requestLines(0, n)
	var cut []byte
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if number%5 == 0 {
			cut = append(append(cut, line[:70]...), '\n')
		} else {
			cut = append(cut, line...)
		}
	}
	intact, damaged = filepath.Join(tb.TempDir(), "intact.jsonl"), filepath.Join(tb.TempDir(), "damaged.jsonl")
	require.NoError(tb, os.WriteFile(intact, text, 0o600))
	require.NoError(tb, os.WriteFile(damaged, cut, 0o600))
	return intact, damaged
}

// writeSmallFiles writes a tree at root, with 100 files of 25 KB for each service.
func writeSmallFiles(tb testing.TB, root string, services int) {
	const jobs, records = 100, 200
	for service := range services {
		dir := filepath.Join(root, fmt.Sprintf("service-%02d", service))
		require.NoError(tb, os.MkdirAll(dir, 0o700))
		for job := range jobs {
			text := requestLines((service*jobs+job)*records, records)
			require.NoError(tb, os.WriteFile(filepath.Join(dir, fmt.Sprintf("job-%02d.log", job)), text, 0o600))
		}
	}
}

// tracer runs jlq under strace.
type tracer struct {
	t           *testing.T
	strace, jlq string
}

// newTracer skips the test if it cannot or need not run.
func newTracer(t *testing.T) tracer {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	return tracer{t, findStrace(t), jlqtest.Binary(t)}
}

// fileUse counts what a command did to a file.
type fileUse struct {
	opens, stats int
	bytes        int64 // the bytes that it read
}

// fileUses holds the use of each file by its absolute path.
type fileUses map[string]fileUse

// tracedCall matches the name of a system call, the path of the file that it names or whose descriptor it takes, and its
// result.
var tracedCall = regexp.MustCompile(`(?m)^(\w+)\((?:\w+<[^>]*>, "(/[^"]*)"|\d+<([^>]*)>).* = (-?\d+)`)

// run runs jlq, which must exit with status. The paths in args must be absolute.
func (r tracer) run(status int, args ...string) fileUses {
	dir := r.t.TempDir()
	// Each thread gets its own output file, so that no call is split over two lines.
	options := []string{"-ff", "--seccomp-bpf", "-y", "-s", "0", "-o", filepath.Join(dir, "calls"), "-e", "trace=openat,read,pread64,%%stat", r.jlq}
	cmd := exec.Command(r.strace, append(options, args...)...)
	var messages bytes.Buffer
	cmd.Stderr = &messages
	err := cmd.Run()
	require.Equal(r.t, status, cmd.ProcessState.ExitCode(), "%q: %v: %s", args, err, &messages)

	threads, err := os.ReadDir(dir)
	require.NoError(r.t, err)
	uses := fileUses{}
	for _, thread := range threads {
		calls, err := os.ReadFile(filepath.Join(dir, thread.Name()))
		require.NoError(r.t, err)
		for _, call := range tracedCall.FindAllStringSubmatch(string(calls), -1) {
			path := call[2] + call[3]
			use := uses[path]
			switch call[1] {
			case "openat":
				use.opens++
			case "read", "pread64":
				n, err := strconv.ParseInt(call[4], 10, 64)
				require.NoError(r.t, err)
				use.bytes += max(n, 0)
			default:
				use.stats++
			}
			uses[path] = use
		}
	}
	return uses
}

// beneath adds up the uses of the files in a directory tree.
func (uses fileUses) beneath(dir string) (total fileUse) {
	for path, use := range uses {
		if strings.HasPrefix(path, dir+"/") {
			total = fileUse{total.opens + use.opens, total.stats + use.stats, total.bytes + use.bytes}
		}
	}
	return total
}
