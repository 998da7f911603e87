package bench

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// fixtures is a directory of programs and logs, each of which is built on first use.
type fixtures string

// newFixtures returns the directory of -fixtures, or one that ends with tb.
func newFixtures(tb testing.TB) fixtures {
	if *fixtureDir != "" {
		return fixtures(*fixtureDir)
	}
	return fixtures(tb.TempDir())
}

// get returns the path of a fixture, and calls build unless an earlier call completed it.
func (f fixtures) get(tb testing.TB, name string, build func(path string)) string {
	tb.Helper()
	path := filepath.Join(string(f), name)
	if _, err := os.Stat(path + ".done"); err != nil {
		require.NoError(tb, os.RemoveAll(path))
		build(path)
		require.NoError(tb, os.WriteFile(path+".done", nil, 0o600))
	}
	return path
}

// jlq returns the command of the working tree.
func (f fixtures) jlq(tb testing.TB) string {
	return f.get(tb, "jlq.exe", func(path string) { buildRelease(tb, path, "..", "./cmd/jlq") })
}

func hasSimdjson() bool {
	_, err := exec.LookPath("c++")
	return err == nil && exec.Command("pkg-config", "--exists", "simdjson").Run() == nil
}

// simdjson returns the peer in testdata, compiled for this processor.
func (f fixtures) simdjson(tb testing.TB) string {
	return f.get(tb, "simdjson.exe", func(path string) {
		const compile = `c++ -O3 -march=native -std=c++17 -pthread -o "$0" testdata/simdjson.cpp ` +
			`$(pkg-config --cflags --libs simdjson) -Wl,-rpath,"$(pkg-config --variable=libdir simdjson)"`
		mustRun(tb, "sh", "-c", compile, path)
	})
}

// log returns a partition that holds a set from JSON. Callers must not change it.
func (f fixtures) log(tb testing.TB, set *Set) string {
	return f.get(tb, fmt.Sprint("json-", set.Len()), func(dir string) {
		require.NoError(tb, os.Mkdir(dir, 0o700))
		require.NoError(tb, Fixture(dir, set))
	})
}

// segments is like log, for a partition of n segments.
func (f fixtures) segments(tb testing.TB, set *Set, n int) string {
	return f.get(tb, fmt.Sprint("json-", set.Len(), "-segments-", n), func(dir string) { manySegments(tb, dir, set, n) })
}

// buildRelease builds a program in the module at dir with the flags of .goreleaser.yaml.
func buildRelease(tb testing.TB, path, dir string, args ...string) {
	tb.Helper()
	cmd := exec.Command("go", append([]string{"build", "-C", dir, "-o", path, "-trimpath", "-ldflags=-s -w"}, args...)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := cmd.CombinedOutput()
	require.NoError(tb, err, "%s", out)
}

func mustRun(tb testing.TB, program string, args ...string) {
	tb.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	require.NoError(tb, err, "%s %q: %s", program, args, out)
}

// dataset is the same records in every form that a command needs.
type dataset struct {
	fixtures
	shape   shape
	records int
}

// newDataset returns n standard records, or half as many bytes of another shape.
// At full size, five rounds of all shapes would take too long.
func newDataset(f fixtures, s shape, n int) dataset {
	if s.name != shapes[0].name {
		n = max(1, int(int64(n)*int64(shapes[0].bytes)/2/int64(s.bytes)))
	}
	return dataset{f, s, n}
}

func (d dataset) name(form string) string {
	return fmt.Sprintf("%s-%d-%s", d.shape.name, d.records, form)
}

// expand replaces the variables in a command line, and builds what they name.
func (d dataset) expand(tb testing.TB, args []string) (expanded []string) {
	for _, arg := range args {
		expanded = append(expanded, os.Expand(arg, func(name string) string { return d.variable(tb, name) }))
	}
	return expanded
}

func (d dataset) variable(tb testing.TB, name string) string {
	switch name {
	case "jlq":
		return d.jlq(tb)
	case "simdjson":
		return d.simdjson(tb)
	case "file":
		return d.file(tb)
	case "partition":
		return d.partition(tb)
	case "parquet":
		return d.get(tb, d.name(name), func(path string) {
			const columns = "{ts: 'TIMESTAMP', level: 'VARCHAR', msg: 'VARCHAR', amount: 'DOUBLE', trace: 'VARCHAR'}"
			sql := fmt.Sprintf("COPY (FROM read_ndjson(%s, columns = %s)) TO %s (FORMAT parquet)", sqlString(d.file(tb)), columns, sqlString(path))
			mustRun(tb, "duckdb", "-no-init", "-c", sql)
		})
	case "unconsumed": // the partition without the groups of earlier commands
		path := filepath.Join(string(d.fixtures), d.name(name))
		require.NoError(tb, linkFiles(d.partition(tb), path))
		return path
	case "topic4", "topic64":
		return d.get(tb, d.name(name), func(path string) {
			mustRun(tb, d.jlq(tb), "topic", "create", path, "--partitions", strings.TrimPrefix(name, "topic"))
			mustRun(tb, d.jlq(tb), "append", "--sync", "os", "--key", "trace", path, d.file(tb))
		})
	case "indexed": // a partition of its own, because queries use any search index that they find
		return d.get(tb, d.name(name), func(path string) {
			require.NoError(tb, linkFiles(d.partition(tb), path))
			mustRun(tb, d.jlq(tb), "index", "--search", path)
		})
	case "middle":
		return strconv.Itoa(d.records / 2)
	case "id": // of the middle record
		id, err := os.ReadFile(d.ids(tb, 1))
		require.NoError(tb, err)
		return strings.TrimSpace(string(id))
	case "ID":
		return strings.ToUpper(d.variable(tb, "id"))
	case "ids300":
		return d.ids(tb, 300)
	case "ids10000":
		return d.ids(tb, 10_000)
	}
	tb.Fatalf("unknown variable $%s", name)
	return ""
}

// file returns a plain file without an index. It is synced, so that writeback
// does not disturb a measurement.
func (d dataset) file(tb testing.TB) string {
	return d.get(tb, d.name("file.jsonl"), func(path string) {
		f, err := os.Create(path)
		require.NoError(tb, err)
		require.NoError(tb, errors.Join(d.shape.write(f, d.records), f.Sync(), f.Close()))
	})
}

func (d dataset) partition(tb testing.TB) string {
	return d.get(tb, d.name("partition"), func(path string) { mustRun(tb, d.jlq(tb), "append", "--sync", "os", path, d.file(tb)) })
}

// ids returns a file with the traces of n evenly spaced records, one per line.
func (d dataset) ids(tb testing.TB, n int) string {
	return d.get(tb, d.name(fmt.Sprint("ids", n)), func(path string) {
		f, err := os.Open(d.file(tb))
		require.NoError(tb, err)
		var ids []byte
		lines, step := bufio.NewScanner(f), max(1, d.records/n)
		lines.Buffer(make([]byte, 1<<20), 1<<20)
		for i := 0; n > 0 && lines.Scan(); i++ {
			if i%step == step/2 {
				_, trace, _ := strings.Cut(lines.Text(), `"trace":"`)
				ids = append(ids, strings.TrimSuffix(trace, `"}`)+"\n"...)
				n--
			}
		}
		require.NoError(tb, errors.Join(lines.Err(), f.Close(), os.WriteFile(path, ids, 0o600)))
	})
}

// linkFiles replaces the directory to with hard links to the files in from. The
// two directories then share their disk space and cached pages.
func linkFiles(from, to string) error {
	entries, err := os.ReadDir(from)
	err = errors.Join(err, os.RemoveAll(to), os.Mkdir(to, 0o700))
	for _, e := range entries {
		err = errors.Join(err, os.Link(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())))
	}
	return err
}
