package mirror_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// A history has the log "log" and these backups. One begins as a mirror, and the other as a copy of the files.
var historyBackups = []string{"mirrored", "copied"}

// dailyRecords is below every limit in a history, so a daily mirror misses no record.
const dailyRecords = 900

// historyStep is one command of a history.
type historyStep struct {
	command string // a command of jlq, or else cp or rm
	// kept has the records that each log must hold after the command.
	kept map[string]keptRange
}

// keptRange is the range [from, next) of a log's records that no limit which the user has set on that log can have dropped.
type keptRange struct{ from, next int }

// TestBackupModel runs random histories of appends, limits, trims, backups and restores. A log may lose a record only
// to a limit that the user has set on that very log. It may keep more, as it does while a backup holds its records.
func TestBackupModel(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	testplan.NeedUnix(t, "it copies logs with cp")
	binary := jlqtest.Binary(t)
	dropped := false
	for i := range testplan.Count(3, 3, 20) {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			dir, script := t.TempDir(), ""
			for _, s := range randomHistory(testplan.Rand(t)) {
				script += s.command + "\n"
				require.NoError(t, s.apply(t, binary, dir), "after:\n%s", script)
				for log, want := range s.kept {
					got := storedRange(t, filepath.Join(dir, log))
					require.LessOrEqual(t, got.from, want.from, "the start of %s after:\n%s", log, script)
					require.Equal(t, want.next, got.next, "the end of %s after:\n%s", log, script)
					dropped = dropped || got.from > 0
				}
			}
		})
	}
	// A single history may rightly drop nothing, because it can raise or remove each limit in time.
	require.True(t, dropped, "no limit has applied in any history")
}

// randomHistory returns the commands of eight days. Each day has an append, an update of the backups,
// a new setting that drops nothing, and often another event.
func randomHistory(r *rand.Rand) (steps []historyStep) {
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	next := map[string]int{}    // the end of each log that exists
	limit := map[string]int{}   // the --keep-records that the user stored in each log
	mayDrop := map[string]int{} // the offset below which the user has let each log drop records
	add := func(format string, args ...any) {
		s := historyStep{fmt.Sprintf(format, args...), map[string]keptRange{}}
		for log, end := range next {
			if limit[log] > 0 {
				mayDrop[log] = max(mayDrop[log], end-limit[log])
			}
			s.kept[log] = keptRange{mayDrop[log], end}
		}
		steps = append(steps, s)
	}
	setLimit := func(log string, records int) {
		limit[log] = records
		add("config --keep-records %d %s", records, log)
	}

	setLimit("log", 1000)
	begins := map[string]int{"mirrored": r.IntN(2), "copied": r.IntN(3)}
	flags := map[string]string{"mirrored": "--groups", "copied": pick("", "--groups=false")}
	for day := range 8 {
		next["log"] += dailyRecords
		add("append log")
		logs := []string{"log"}
		for _, backup := range historyBackups {
			if day < begins[backup] {
				continue
			}
			logs = append(logs, backup)
			next[backup] = next["log"]
			if day == begins[backup] {
				mayDrop[backup] = mayDrop["log"]
			}
			if day == begins[backup] && backup == "copied" {
				add("cp -a log copied")
			} else {
				add("mirror %s log %s", flags[backup], backup)
			}
		}

		add("config %s %s", pick("--compress", "--search-index", "--max-age 3650d", "--segment-records 500"), pick(logs...))

		log, records := pick(logs...), 1000*(1+r.IntN(4))
		switch event := r.IntN(8); {
		case event < 2:
			setLimit(log, records)
		case event == 2:
			setLimit(log, 0)
		case event == 3:
			mayDrop[log] = max(mayDrop[log], next[log]-records)
			add("trim --keep-records %d --fail-on-warning=false --execute %s", records, log)
		case event < 6 && log != "log":
			// A restore brings back stored limits, which can be those of either log. The user then chooses one.
			delete(next, "log")
			add("rm -r log")
			next["log"], mayDrop["log"], limit["log"] = next[log], mayDrop[log], 0
			add(pick("mirror --groups %s log", "cp -a %s log"), log)
			setLimit("log", records)
		}
	}
	return steps
}

// apply runs the step in dir.
func (s historyStep) apply(t *testing.T, binary, dir string) error {
	args := strings.Fields(s.command)
	cmd := exec.CommandContext(t.Context(), binary, args...)
	switch args[0] {
	case "cp", "rm":
		cmd = exec.CommandContext(t.Context(), args[0], args[1:]...)
	case "append":
		var records []byte
		for n := s.kept["log"].next - dailyRecords; n < s.kept["log"].next; n++ {
			records = fmt.Appendf(records, "%d\n", n)
		}
		cmd.Stdin = bytes.NewReader(records)
	}
	cmd.Dir = dir
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "JLQ_") })
	out, err := cmd.CombinedOutput()
	nothingToDrop := args[0] == "trim" && cmd.ProcessState.ExitCode() == 1
	if err != nil && !nothingToDrop {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// storedRange returns the records that the log at path holds. Each must be its own offset, and none may be missing between them.
func storedRange(t *testing.T, path string) (stored keptRange) {
	p, err := partition.OpenReader(path, nil)
	require.NoError(t, err)
	for record, err := range p.Records(partition.Earliest) {
		if stored.next == 0 {
			stored = keptRange{int(record.Offset), int(record.Offset)}
		}
		if err != nil || int(record.Offset) != stored.next || string(record.Data) != strconv.Itoa(stored.next) {
			t.Fatalf("%s: record %d is %q at offset %d, with error %v", path, stored.next, record.Data, record.Offset, err)
		}
		stored.next++
	}
	require.NoError(t, p.Close())
	return stored
}
