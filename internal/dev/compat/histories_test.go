package compat

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// A history has a log and two backups. One backup begins as a mirror, and the other as a copy of the files.
var historyLogs = []string{"log", "mirrored", "copied"}

// dailyRecords is below every limit in a history, so a daily mirror misses no record.
const dailyRecords = 900

// step is one command of a history.
type step struct {
	command string // a command of jlq, or else cp or rm
	// mayDrop has, for each log, the offset below which a limit that the user set on that log can have dropped records.
	mayDrop map[string]int
}

// compareHistories runs random histories with the old binary, with the current one, and with an upgrade halfway.
// It returns the logs that lack records which the old binary kept.
func compareHistories(t *testing.T, old, current string) (found []difference) {
	testplan.NeedUnix(t, "it copies logs with cp")
	for i := range testplan.Count(3, 3, 20) {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			steps := randomHistory(testplan.Rand(t))
			reference := t.TempDir()
			runs := map[string]string{"": t.TempDir()}
			reported := map[string]bool{}
			var script string
			for n, s := range steps {
				if n == len(steps)/2 {
					runs[" with an upgrade"] = t.TempDir()
					tool(t, reference, "cp", "-a", ".", runs[" with an upgrade"])
					script += "(upgrade)\n"
				}
				script += s.command + "\n"
				s.apply(t, old, reference)
				for variant, dir := range runs {
					s.apply(t, current, dir)
					for _, log := range historyLogs {
						name := fmt.Sprintf("history %d%s: %s lacks records", i, variant, log)
						if missing := s.lacks(t, log, reference, dir); missing > 0 && !reported[name] {
							reported[name] = true
							found = append(found, difference{name, fmt.Sprintf("%d are missing after:\n%s", missing, script)})
						}
					}
				}
			}
		})
	}
	return found
}

// randomHistory returns the commands of eight days. Each day has an append, an update of the backups,
// a new setting that drops nothing, and often another event.
func randomHistory(r *rand.Rand) (steps []step) {
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	next := 0
	limit := map[string]int{}   // the --keep-records that the user stored in each log
	mayDrop := map[string]int{} // as in step
	add := func(format string, args ...any) {
		s := step{fmt.Sprintf(format, args...), map[string]int{}}
		for _, log := range historyLogs {
			if limit[log] > 0 {
				mayDrop[log] = max(mayDrop[log], next-limit[log])
			}
			s.mayDrop[log] = mayDrop[log]
		}
		steps = append(steps, s)
	}
	setLimit := func(log string, records int) {
		limit[log] = records
		add("config --keep-records %d %s", records, log)
	}

	setLimit("log", 1000)
	begins := map[string]int{"mirrored": r.IntN(2), "copied": r.IntN(3)}
	flags := map[string]string{"mirrored": "--groups", "copied": pick("", "--groups")}
	for day := range 8 {
		next += dailyRecords
		add("append log day%d", day)
		logs := []string{"log"}
		for _, backup := range historyLogs[1:] {
			if day < begins[backup] {
				continue
			}
			logs = append(logs, backup)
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
			mayDrop[log] = max(mayDrop[log], next-records)
			add("trim --keep-records %d --execute %s", records, log)
		case event < 6 && log != "log":
			// A restore brings back stored limits, which can be those of either log. The user then chooses one.
			add("rm -r log")
			mayDrop["log"], limit["log"] = mayDrop[log], 0
			add(pick("mirror --groups %s log", "cp -a %s log"), log)
			setLimit("log", records)
		}
	}
	return steps
}

// apply runs the step in dir.
func (s step) apply(t *testing.T, binary, dir string) {
	args := strings.Fields(s.command)
	switch args[0] {
	case "cp", "rm":
		tool(t, dir, args[0], args[1:]...)
		return
	case "append":
		day, err := strconv.Atoi(strings.TrimPrefix(args[2], "day"))
		require.NoError(t, err)
		var records []byte
		for n := range dailyRecords {
			records = fmt.Appendf(records, "%d\n", day*dailyRecords+n)
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, args[2]), records, 0o600))
	}
	r := run(t, binary, dir, args)
	if nothingToDrop := args[0] == "trim" && r.code == 1; !nothingToDrop {
		require.Zero(t, r.code, "%s %s: %s", binary, s.command, r.stderr)
	}
}

// lacks counts the records that a log has in the directory reference but not in dir, and that no limit of the user explains.
func (s step) lacks(t *testing.T, log, reference, dir string) (missing int) {
	have := numbersIn(t, filepath.Join(dir, log))
	for _, n := range numbersIn(t, filepath.Join(reference, log)) {
		if _, ok := slices.BinarySearch(have, n); !ok && n >= s.mayDrop[log] {
			missing++
		}
	}
	return missing
}

// numbersIn returns the records of the log at path, if it exists. Each is its own offset.
func numbersIn(t *testing.T, path string) (numbers []int) {
	if _, err := os.Stat(path); os.IsNotExist(err) {
		return nil
	}
	p, err := partition.OpenReader(path, nil)
	require.NoError(t, err)
	for record, err := range p.Records(partition.Earliest) {
		if err != nil || string(record.Data) != strconv.FormatUint(record.Offset, 10) {
			t.Fatalf("%s: record %d is %q, with error %v", path, record.Offset, record.Data, err)
		}
		numbers = append(numbers, int(record.Offset))
	}
	require.NoError(t, p.Close())
	return numbers
}
