package bench

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// BenchmarkLongLines reads a plain file of 300 MB in which most bytes belong to lines of megabytes.
func BenchmarkLongLines(b *testing.B) {
	const records = 600
	f := newFixtures(b)
	file := f.get(b, "long-lines.jsonl", func(path string) { writeLongLines(b, path, records) })
	jlq := func(name string, args ...string) command {
		return command{name: name, args: slices.Concat([]string{f.jlq(b)}, args, []string{file})}
	}
	since := func(record int) []command {
		return []command{jlq("filter", "count", "--where", ".ts >= @"+longLineTime(record)), jlq("jlq", "count", "--since", longLineTime(record))}
	}
	byRole := duckDB(exactOutput, "role: 'VARCHAR'", "SELECT role, count(*) FROM records GROUP BY 1 ORDER BY 2 DESC, 1")
	byRole.args[len(byRole.args)-1] = strings.Replace(byRole.args[len(byRole.args)-1], "$file", file, 1)
	for _, t := range []task{
		{"since-tenth", since(records * 9 / 10)},
		{"since-most", since(records / 10)},
		{"grep", []command{{name: "rg", args: []string{"rg", "--no-config", "turn-0301", file}}, jlq("jlq", "grep", "turn-0301")}},
		{"count", []command{{name: "wc", args: []string{"wc", "-l", file}}, jlq("jlq", "count")}},
		{"by", []command{byRole, jlq("jlq", "count", "--by", "role")}},
	} {
		b.Run(t.name, func(b *testing.B) {
			peer, own := t.commands[0], t.commands[1]
			if !peer.installed() {
				b.Skip(peer.args[0] + " is not installed")
			}
			// These runs also load the file into the page cache.
			var got, want bytes.Buffer
			pipeTo(b, &got, own.args...)
			pipeTo(b, &want, peer.args...)
			require.NotZero(b, got.Len())
			withoutName := strings.Replace(want.String(), file, "", 1) // wc names the file.
			require.Equal(b, strings.Fields(withoutName), strings.Fields(got.String()), "jlq and %s give different answers", peer.name)
			for _, c := range t.commands {
				b.Run(c.name, func(b *testing.B) { runJLQ(b, c.args[0], c.args[1:], nil) })
			}
		})
	}
}

func TestCommandsReadLongLinesOnce(t *testing.T) {
	jlq := newTracer(t)
	file := filepath.Join(t.TempDir(), "transcript.jsonl")
	writeLongLines(t, file, 64)
	for _, args := range [][]string{
		{"grep", "turn-0031"},
		{"count"},
		{"count", "--by", "role"},
	} {
		read := jlq.run(0, append(args, file)...)[file].bytes
		// The start and the end of the file are also sampled, which can read a line or two again.
		require.InDelta(t, 1.2, float64(read)/float64(treeSize(t, file)), 0.2, "%q", args)
	}
}

func longLineTime(record int) string {
	return time.Date(2026, 1, 1, 0, 0, record, 0, time.UTC).Format(time.RFC3339)
}

// writeLongLines writes a transcript of n messages, one for each second. Every eighth has 1 to 7 MB, as the result of a
// tool can, and the others have 1 to 9 kB. The file is synced, so that writeback does not disturb a measurement.
func writeLongLines(tb testing.TB, path string, n int) {
	f, err := os.Create(path)
	require.NoError(tb, err)
	w := bufio.NewWriterSize(f, 1<<20)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range n {
		role, size := [...]string{"user", "assistant"}[i%2], 1000+random.IntN(8000)
		if i%8 == 4 {
			role, size = "tool", 1_000_000+random.IntN(6_000_000)
		}
		var text []byte
		for len(text) < size {
			text = fmt.Appendf(text, `%d: the handler of \"/items/%d\" returned after %d ms\n`, len(text), random.IntN(9999), random.IntN(500))
		}
		fmt.Fprintf(w, `{"ts":%q,"role":%q,"text":"%s","id":"turn-%04d"}`+"\n", longLineTime(i), role, text, i)
	}
	require.NoError(tb, errors.Join(w.Flush(), f.Sync(), f.Close()))
}
