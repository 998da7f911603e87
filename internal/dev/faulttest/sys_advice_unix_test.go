//go:build unix

package faulttest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

// accident is a log of four segments with ten records each, and a backup of it.
type accident struct {
	*testing.T
	log, backup string
}

func accidentRecord(n int) string { return fmt.Sprintf(`{"n":%d,"pad":"%*s"}`+"\n", n, n%7, "x") }

func accidentRecords(from, to int) (lines string) {
	for n := from; n < to; n++ {
		lines += accidentRecord(n)
	}
	return lines
}

// TestAdviceLeadsToHealthyLog damages a log, and runs only the commands that jlq prints. The log must end up healthy,
// and lack only the records that no copy holds. The backup is at hand, absent, or found after the loss was accepted.
func TestAdviceLeadsToHealthyLog(t *testing.T) {
	testplan.From(t, testplan.CI)
	type damage struct {
		name     string
		do       func(accident)
		from, to int // the records that only the backup has
	}
	damages := []damage{
		{"cut in a line", func(a accident) { a.cut(10, 14, 5) }, 14, 20},
		{"cut between lines", func(a accident) { a.cut(10, 14, 0) }, 14, 20},
		{"cut in a line, without an index", func(a accident) { a.cut(10, 14, 2); a.remove(10, ".index") }, 14, 20},
		{"cut between lines, without an index", func(a accident) { a.cut(10, 14, 0); a.remove(10, ".index") }, 14, 20},
		{"cut before a newline", func(a accident) { a.cut(10, 14, -1) }, 14, 20},
		{"cut before an erased record", func(a accident) { a.cut(20, 23, -1) }, 23, 30},
		{"cut after an erased record", func(a accident) { a.cut(20, 27, -1) }, 27, 30},
		{"cut in the last segment", func(a accident) { a.cut(30, 34, 5) }, 34, 40},
		{"middle records file", func(a accident) { a.remove(10, ".jsonl") }, 10, 20},
		{"middle segment", func(a accident) { a.remove(10, ".*") }, 10, 20},
		{"middle segment with an erasure", func(a accident) { a.remove(20, ".jsonl"); a.remove(20, ".index") }, 20, 30},
		{"two middle segments", func(a accident) { a.remove(10, ".*"); a.remove(20, ".*") }, 10, 30},
		{"two middle records files", func(a accident) { a.remove(10, ".jsonl"); a.remove(20, ".jsonl") }, 10, 30},
		{"middle segment and next records file", func(a accident) { a.remove(10, ".*"); a.remove(20, ".jsonl") }, 10, 30},
		{"compressed segment", func(a accident) { a.works("compress", a.log); a.remove(10, ".jsonl.zst") }, 10, 20},
		{"last records file", func(a accident) { a.remove(30, ".jsonl") }, 30, 40},
		{"last segment", func(a accident) { a.remove(30, ".*") }, 30, 40},
		{"last segment after compressed ones", func(a accident) { a.works("compress", a.log); a.remove(30, ".*") }, 30, 40},
		{"last two segments", func(a accident) { a.remove(20, ".*"); a.remove(30, ".*") }, 20, 40},
		{"last two records files", func(a accident) { a.remove(20, ".jsonl"); a.remove(30, ".jsonl") }, 20, 40},
		{"edit without newline", func(a accident) { a.editAndDropNewline(10) }, 0, 0},
		{"edit without newline in the last segment", func(a accident) { a.editAndDropNewline(30) }, 0, 0},
	}
	type story struct {
		damage
		backup string
	}
	var stories []story
	for _, d := range damages {
		stories = append(stories, story{d, "none"}, story{d, "at hand"}, story{d, "late"})
	}
	for _, s := range testplan.Sample(t, stories, 3, 8) {
		t.Run(s.name+"/"+s.backup, func(t *testing.T) {
			const erased = 25
			dir := t.TempDir()
			a := accident{t, filepath.Join(dir, "log"), filepath.Join(dir, "backup")}
			_, stderr, code := runJLQ(t, accidentRecords(0, 40), "append", "--segment-records", "10", a.log)
			require.Zero(t, code, stderr)
			a.works("erase", "--execute", a.log, fmt.Sprint(erased))
			a.works("mirror", a.log, a.backup)
			s.do(a)

			a.follow(s.backup == "at hand", "verify", a.log)
			if s.backup == "late" {
				a.follow(true, "repair", "--from", a.backup, a.log)
			}
			if s.backup != "none" {
				a.works("repair", "--from", a.backup, a.log)
			}
			_, stderr, code = runJLQ(t, accidentRecord(40), "append", a.log)
			require.Zero(t, code, stderr)
			a.works("verify", a.log)
			var want string
			for n := range 41 {
				if lost := s.backup == "none" && s.from <= n && n < s.to; !lost && n != erased {
					want += accidentRecord(n)
				}
			}
			require.Equal(t, want, strings.ReplaceAll(a.works("cat", "--on-bad", "skip", a.log), "{  ", "{"))
		})
	}
}

// TestAdviceAfterPartialRestore loses sealed segments, within which the last backup ends. The advice must lead to a healthy
// log that lacks only the records after that backup, and a complete backup must then still restore those.
func TestAdviceAfterPartialRestore(t *testing.T) {
	testplan.From(t, testplan.CI)
	type story struct {
		name     string
		do       func(accident)
		from, to int // the records that the first backup lacks
	}
	for _, s := range testplan.Sample(t, []story{
		{"segment", func(a accident) { a.remove(10, ".*") }, 15, 20},
		{"first segment", func(a accident) { a.remove(0, ".*") }, 5, 10},
		{"erasure after the backup", func(a accident) { a.remove(20, ".*") }, 23, 30},
		{"erasure within the backup", func(a accident) { a.remove(20, ".*") }, 27, 30},
		{"records file", func(a accident) { a.remove(10, ".jsonl") }, 15, 20},
		{"records file and index", func(a accident) { a.remove(10, ".jsonl"); a.remove(10, ".index") }, 15, 20},
		{"two segments, ending in the first", func(a accident) { a.remove(10, ".*"); a.remove(20, ".*") }, 15, 30},
		{"two segments, ending in the second", func(a accident) { a.remove(10, ".*"); a.remove(20, ".*") }, 23, 30},
		{"two segments but for checksums", func(a accident) { a.remove(10, ".jsonl"); a.remove(10, ".index"); a.remove(20, ".*") }, 15, 30},
		{"segment and next records file", func(a accident) { a.remove(10, ".*"); a.remove(20, ".jsonl") }, 15, 30},
		{"compressed segment", func(a accident) { a.works("compress", a.log); a.remove(10, ".*") }, 15, 20},
	}, 1, 3) {
		t.Run(s.name, func(t *testing.T) {
			const erased = 25
			dir := t.TempDir()
			a := accident{t, filepath.Join(dir, "log"), filepath.Join(dir, "backup")}
			complete := filepath.Join(dir, "complete")
			store := func(from, to int) {
				_, stderr, code := runJLQ(t, accidentRecords(from, to), "append", "--segment-records", "10", a.log)
				require.Zero(t, code, stderr)
			}
			sealedAt := s.from/10*10 + 10
			store(0, s.from)
			a.works("mirror", a.log, a.backup)
			store(s.from, sealedAt)
			store(sealedAt, 40)
			a.works("mirror", a.log, complete)
			a.works("erase", "--execute", a.log, fmt.Sprint(erased))
			s.do(a)

			a.follow(true, "verify", a.log)
			withoutErased := strings.NewReplacer(accidentRecord(erased), "")
			require.Equal(t, withoutErased.Replace(accidentRecords(0, s.from)+accidentRecords(s.to, 40)), a.works("cat", "--on-bad", "skip", a.log))
			require.Equal(t, accidentRecord(35), a.works("get", a.log, "35"))

			a.works("repair", "--from", complete, "--execute", a.log)
			a.works("verify", a.log)
			require.Equal(t, withoutErased.Replace(accidentRecords(0, 40)), a.works("cat", "--on-bad", "skip", a.log))
		})
	}
}

var advisedCommand = regexp.MustCompile(`'((?:jlq (?:repair|trim|mirror)|touch) [^']*)'`)

// follow runs a command, and then each time the first one that the output advises, until the log verifies. It passes
// over advice that needs a copy if there is none, over a command that it has run since the last change, and over a
// mirror that must wait for the end of the repair.
func (a accident) follow(hasCopy bool, args ...string) {
	var tried, advised []string
	for range 20 {
		stdout, stderr, code := runJLQ(a, "", args...)
		a.Logf("jlq %s: exit code %d\n%s%s", strings.Join(args, " "), code, stdout, stderr)
		if slices.Contains(args, "--execute") && stdout != "" || args[0] == "mirror" {
			tried, advised = nil, nil
		}
		var printed []string
		for _, match := range advisedCommand.FindAllStringSubmatch(stdout+stderr, -1) {
			afterRepair := strings.HasPrefix(match[1], "jlq mirror") && code != 0
			if !afterRepair && (hasCopy || !strings.Contains(match[1], "COPY")) {
				printed = append(printed, strings.Replace(match[1], "COPY", a.backup, 1))
			}
		}
		advised = slices.DeleteFunc(append(printed, advised...), func(command string) bool { return slices.Contains(tried, command) })
		if len(advised) == 0 && args[0] == "verify" {
			require.Zero(a, code, "no advice is left")
			return
		}
		if len(advised) > 0 && strings.HasPrefix(advised[0], "touch ") {
			require.NoError(a, os.WriteFile(strings.TrimPrefix(advised[0], "touch "), nil, 0o600))
			advised = advised[1:]
		}
		args = []string{"verify", a.log}
		if len(advised) > 0 {
			args = strings.Fields(advised[0])[1:]
			tried = append(tried, advised[0])
		}
	}
	require.Fail(a, "the advice goes in circles")
}

func (a accident) works(args ...string) string {
	stdout, stderr, code := runJLQ(a, "", args...)
	require.Zero(a, code, "%v: %s", args, stderr)
	return stdout
}

// cut truncates the segment at base, extra bytes after the start of record n.
func (a accident) cut(base, n, extra int) {
	require.NoError(a, os.Truncate(segment.PairAt(a.log, uint64(base)).Records, int64(len(accidentRecords(base, n))+extra)))
}

// remove deletes the files of the segment at base whose extension matches a pattern.
func (a accident) remove(base int, pattern string) {
	names, err := filepath.Glob(filepath.Join(a.log, fmt.Sprintf("%020d%s", base, pattern)))
	require.NoError(a, err)
	require.NotEmpty(a, names)
	for _, name := range names {
		require.NoError(a, os.Remove(name))
	}
}

// editAndDropNewline adds spaces to two records of the segment at base, and saves it without the last newline.
func (a accident) editAndDropNewline(base int) {
	edited := strings.Replace(accidentRecords(base, base+10), "{", "{  ", 2)
	require.NoError(a, os.WriteFile(segment.PairAt(a.log, uint64(base)).Records, []byte(strings.TrimSuffix(edited, "\n")), 0o600))
}

// The copy of a topic is found after the loss of a partition's end was accepted. It predates an erasure there.
func TestAdviceForLateCopyOfTopic(t *testing.T) {
	testplan.From(t, testplan.CI)
	dir := t.TempDir()
	topic, backup := filepath.Join(dir, "topic"), filepath.Join(dir, "backup")
	a := accident{t, filepath.Join(topic, "1"), filepath.Join(backup, "1")}
	a.works("topic", "create", "--partitions", "2", topic)
	_, stderr, code := runJLQ(t, accidentRecords(0, 35), "append", "--segment-records", "10", a.log)
	require.Zero(t, code, stderr)
	a.works("mirror", topic, backup)
	a.works("erase", "--execute", a.log, "32")
	a.remove(30, ".*")
	a.remove(35, ".*")
	require.Contains(t, a.works("repair", "--execute", topic), "after a restore from a copy, repeat the erasure of record 32;")

	_, stderr, code = runJLQ(t, "", "repair", "--from", backup, topic)
	require.Zero(t, code, stderr)
	require.Contains(t, stderr, fmt.Sprintf("'jlq mirror %s %s', which works only before any append, and repeat any erasure", a.backup, a.log))
	a.follow(true, "repair", "--from", backup, topic)
	require.Equal(t, accidentRecords(0, 35), a.works("cat", a.log))
}
