package bench

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
)

// BenchmarkFilterSource filters 256 MB that arrive through a pipe or in a gzip file.
func BenchmarkFilterSource(b *testing.B) {
	if _, err := exec.LookPath("gzip"); err != nil {
		b.Skip(err)
	}
	set, f := JSON(ManyRecords), filters[0]
	dir, jlq := fixture(b, set), jlqtest.Binary(b)
	want, err := NaiveFilter(dir, f.keep)
	require.NoError(b, err)
	plain, compressed := RecordsPath(dir), filepath.Join(b.TempDir(), "log.jsonl.gz")
	require.NoError(b, exec.Command("sh", "-c", `gzip <"$0" >"$1"`, plain, compressed).Run())

	for _, s := range []struct{ name, file, read, jlq string }{
		{"stdin", plain, `cat "$1"`, `cat "$1" | "$0" filter - "$2"`},
		{"gzip", compressed, `gzip -dc "$1"`, `"$0" filter "$1" "$2"`},
	} {
		b.Run(s.name+"/unfiltered", func(b *testing.B) { runPipeline(b, set, set.Len(), s.read, "cat", s.file) })
		b.Run(s.name+"/jlq", func(b *testing.B) { runPipeline(b, set, want, s.jlq, jlq, s.file, f.expr) })
		b.Run(s.name+"/jq", func(b *testing.B) { runPipeline(b, set, want, s.read+` | jq -c "select($2)"`, "jq", s.file, f.expr) })
		b.Run(s.name+"/rg", func(b *testing.B) { runPipeline(b, set, want, s.read+` | rg -F '"level":"error"'`, "rg", s.file) })
	}
	b.Run("gzip/duckdb", func(b *testing.B) {
		d := startDuckDB(b)
		runFilter(b, set, want, func() (int, error) { return d.count(compressed, "level: 'VARCHAR'", f.sql) })
	})
}

// runPipeline measures a shell pipeline that must print want lines. args are $0, $1 and
// so on. It skips the benchmark if the program $0 is not installed.
func runPipeline(b *testing.B, set *Set, want int, pipeline string, args ...string) {
	b.Helper()
	if _, err := exec.LookPath(args[0]); err != nil {
		b.Skip(err)
	}
	runFilter(b, set, want, func() (int, error) {
		cmd := exec.Command("sh", append([]string{"-c", pipeline + " | wc -l"}, args...)...)
		cmd.Env, cmd.Stderr = append(os.Environ(), "LC_ALL=C"), os.Stderr
		out, err := cmd.Output()
		if err != nil {
			return 0, err
		}
		return strconv.Atoi(strings.TrimSpace(string(out)))
	})
}
