package compat

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// epoch is the Unix time of the first record in these fixtures, 2026-03-01T21:20:00Z.
const epoch = 1772400000

// compareClocks reads topics to which eight hosts write, of which one has a wrong clock.
func compareClocks(t *testing.T, old, current string) (found []difference) {
	commands := []string{
		"cat log", "cat -r log", "head -n 3000 log", "tail -n 3000 --where .host!=2 log",
		"cat --since 2026-03-01T21:45:00Z log", "count --until 2026-03-01T21:30:00Z log", "seek log @2026-03-01T21:45:00Z",
	}
	for n := 10; n < 9000; n += testplan.Count(1000, 1000, 250) {
		commands = append(commands, fmt.Sprintf("tail -n %d log", n))
	}
	for clock, skew := range map[string]int{"slow": -300, "fast": 300} {
		dir, r := t.TempDir(), testplan.Rand(t)
		var records []byte
		for i := range 20000 {
			host, seconds := r.IntN(8), epoch+i/10
			if host == 1 {
				seconds += skew
			}
			records = fmt.Appendf(records, `{"ts":%d.%d,"i":%d,"host":%d}`+"\n", seconds, i%10, i, host)
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, "input"), records, 0o600))
		tool(t, dir, old, "topic", "create", "-p", "4", "log")
		tool(t, dir, old, "append", "--key", "host", "log", "input")
		for _, command := range commands {
			want := run(t, old, dir, strings.Fields(command))
			require.Zero(t, want.code, "%s: %s", command, want.stderr)
			if detail := differs(command, want, run(t, current, dir, strings.Fields(command))); detail != "" {
				found = append(found, difference{"clock " + clock + ": " + command, detail})
			}
		}
	}
	return found
}

// fileSet describes files that a wildcard matches. They are written in the order of the list.
type fileSet struct {
	name, wildcard string
	files          []string
	second         func(file, line int) int // the time of a record, in seconds after epoch
}

// copied reports whether the files have the times of a slow copy, which took them in the order of their names.
func (s fileSet) copied() bool { return strings.HasPrefix(s.name, "copied") }

const linesPerFile = 20

func consecutive(file, line int) int { return file*linesPerFile + line }

var fileSets = []fileSet{
	{"shards", "part-*.jsonl", []string{"part-0.jsonl", "part-1.jsonl", "part-2.jsonl"},
		func(file, line int) int { return (59 - 10*file + 37*line) % 60 }}, // shuffled
	{"pages", "page*.json", []string{"page1.json", "page2.json", "page3.json"},
		func(file, line int) int { return -consecutive(file, line) }}, // newest first
	{"workers", "worker*.log", []string{"worker1.log", "worker2.log", "worker3.log"},
		func(file, line int) int { return 3*line - file }}, // The last one started first.
	{"numbered", "app*.log", []string{"app8.log", "app9.log", "app11.log"}, consecutive},
	{"numbered-alike", "app*.log", []string{"app8.log", "app9.log", "app11.log"},
		func(int, int) int { return 0 }}, // all within one tick of the clock
	{"shifted", "app*.log", []string{"app2.log", "app1.log", "app.log"}, consecutive},
	{"rotated", "app.log*", []string{"app.log.10", "app.log.2", "app.log.1", "app.log"}, consecutive},
	{"dated", "app-*.log", []string{"app-2026-02-28.log", "app-2026-03-01.log", "app-2026-03-02.log"}, consecutive},
	{"copied-jitter", "app.log*", []string{"app.log.3", "app.log.2", "app.log.1", "app.log"},
		func(file, line int) int { return 3600*file + line/4 - 3*(line%2) }}, // Requests are stamped with their start.
	{"straggler", "app*.log", []string{"app2.log", "app1.log", "app.log"},
		func(file, line int) int { return consecutive(file, line) - 300*(line/7%2)*(line%7/6) }}, // Line 13 is late.
}

// wildcardReads get the wildcard as their last argument, unexpanded.
var wildcardReads = []string{
	"cat", "cat -r", "cat --order time", "cat --fields source(),line", "head -n 3", "tail -n 3", "count", "grep -H line",
	"cat --cursor-file cursor", "tail -f -n 1000", "tail -f -n 1000 --fields source(),line",
}

// compareWildcards reads each set of files through its wildcard. A read that the old binary refuses may now do anything.
func compareWildcards(t *testing.T, old, current string) (found []difference) {
	for _, set := range fileSets {
		t.Run(set.name, func(t *testing.T) {
			oldDir, currentDir := set.create(t), set.create(t)
			for _, command := range wildcardReads {
				want := set.read(t, old, oldDir, command)
				if want.code != 0 {
					require.Contains(t, command, "--cursor-file", "only a cursor may be refused: %s", want.stderr)
					continue
				}
				if detail := differs(command, want, set.read(t, current, currentDir, command)); detail != "" {
					found = append(found, difference{"wildcard " + set.name + ": " + command, detail})
				}
			}
		})
	}
	return found
}

func (s fileSet) create(t *testing.T) string {
	dir := t.TempDir()
	for file, name := range s.files {
		var records []byte
		for line := range linesPerFile {
			records = fmt.Appendf(records, `{"ts":%d,"file":%q,"line":%d}`+"\n", epoch+s.second(file, line), name, line)
		}
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, records, 0o600))
		age := file
		if s.copied() {
			age = 60 * slices.Index(slices.Sorted(slices.Values(s.files)), name)
		}
		require.NoError(t, os.Chtimes(path, time.Time{}, time.Unix(int64(epoch+86400+age), 0)))
	}
	return dir
}

// read runs a command on the set. It stops a follower once that has printed every record, and sorts
// those lines, because the followers of several logs print in any order.
func (s fileSet) read(t *testing.T, binary, dir, command string) result {
	args := append(strings.Fields(command), s.wildcard)
	if !slices.Contains(args, "-f") {
		return run(t, binary, dir, args)
	}
	ctx, cancel := context.WithTimeout(t.Context(), hangLimit)
	defer cancel()
	cmd := jlqCommand(ctx, binary, dir, args)
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	var lines []string
	for scanner := bufio.NewScanner(stdout); len(lines) < len(s.files)*linesPerFile && scanner.Scan(); {
		lines = append(lines, scanner.Text()+"\n")
	}
	cancel()
	_ = cmd.Wait() // The follower was killed. If it ended earlier, the comparison finds its missing lines.
	slices.Sort(lines)
	return result{stdout: strings.Join(lines, "")}
}
