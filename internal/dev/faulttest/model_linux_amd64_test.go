package faulttest

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/server"
)

// TestOperationSequences runs a random sequence of operations on a partition and on a
// topic. Some commands are killed at a random system call, and as root some meet a full disk.
// After each step, every way of reading must agree with a model of the log.
//
// A new feature adds a row to [operations], and a new way of reading a check to
// [model.checkReads].
func TestOperationSequences(t *testing.T) {
	testplan.From(t, testplan.CI)
	sequences, steps := testplan.Count(1, 1, 20), testplan.Count(12, 12, 100)
	for name, partitions := range map[string]int{"partition": 1, "topic": 3} {
		for i := range sequences {
			t.Run(fmt.Sprint(name, "-", i), func(t *testing.T) {
				t.Parallel()
				m := newModel(t, partitions)
				for range steps {
					m.step()
				}
			})
		}
	}
}

// entry is a record that was sent to the log.
type entry struct {
	serial    int // unique; the timestamps ascend with it
	partition int
	offset    int
	level     string
	line      string // blank if the record is erased
}

func (e entry) erased() bool { return e.line[0] == ' ' }

// modelPartition is what one partition may hold. A command that is interrupted, or that
// applies retention, widens the bounds, and [model.observe] narrows them again.
type modelPartition struct {
	sent      []entry // by offset; a writer may still publish those from next on
	start     int
	maxStart  int
	next      int
	committed int                 // by the consumer group; -1 until the group exists
	positions []position.Position // its end after each step
}

// kept returns the number of records at the offsets [from, to) that are not erased.
func (p *modelPartition) kept(from, to int) (n int) {
	for _, e := range p.sent[from:max(from, to)] {
		if !e.erased() {
			n++
		}
	}
	return n
}

// keyedAppend is a finished append with an idempotency key.
type keyedAppend struct {
	args        []string
	input, acks string
}

// logState is the part of the model that a backup saves.
type logState struct {
	parts []modelPartition
	keyed []keyedAppend
	audit bool
	keep  int  // the stored keep-records, or a lower one that may be stored; 0 if none
	dirty bool // a command was interrupted, and no writer has recovered the log since
}

func (s logState) clone() *logState {
	s.parts, s.keyed = slices.Clone(s.parts), slices.Clone(s.keyed)
	for i := range s.parts {
		s.parts[i].sent = slices.Clone(s.parts[i].sent)
		s.parts[i].positions = slices.Clone(s.parts[i].positions)
	}
	return &s
}

type model struct {
	*testing.T
	logState
	rand    *rand.Rand
	disk    string // holds the log and its mirror
	small   bool   // disk is a tmpfs that can be filled
	log     string
	mirror  string
	bucket  string // the URL of a copy of the mirror, or ""
	backup  string
	key     string
	server  *server.Server // stays open, so that it has to notice every change
	serial  int
	saved   *logState // at the last backup
	copied  []int     // the next offset of each partition of the mirror, at least
	history []string

	copiedAudit bool // the log was an audit log when it was last mirrored
}

const modelToken = "a-token-for-the-model"

func newModel(t *testing.T, partitions int) *model {
	other := t.TempDir()
	m := &model{T: t, rand: testplan.Rand(t), small: os.Geteuid() == 0, backup: filepath.Join(other, "backup"), key: filepath.Join(other, "key")}
	m.disk = t.TempDir()
	if m.small {
		m.disk = tmpfs(t, "size=16m,nr_inodes=0")
	}
	m.log, m.mirror = filepath.Join(m.disk, "log"), filepath.Join(m.disk, "mirror")
	m.parts = slices.Repeat([]modelPartition{{committed: -1}}, partitions)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("steps:\n%s", strings.NewReplacer(m.disk+"/", "", other+"/", "").Replace(strings.Join(m.history, "\n")))
		}
	})
	m.must("audit", "keygen", "example.com/model", m.key)
	if m.topic() {
		m.must("topic", "create", "-p", strconv.Itoa(partitions), m.log)
	} else {
		m.must("append", m.log)
	}
	var err error
	m.server, err = server.New(m.disk, &server.Options{Token: modelToken})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, m.server.Close()) })
	m.append()
	return m
}

func (m *model) topic() bool { return len(m.parts) > 1 }

func (m *model) step() {
	var choices []operation
	for _, op := range operations {
		choices = append(choices, slices.Repeat([]operation{op}, op.weight)...)
	}
	op := choices[m.rand.IntN(len(choices))]
	m.history = append(m.history, "# "+op.name)
	op.run(m)
	m.observe()
	m.checkReads()
	m.checkPositions()
}

// pick returns one of the values at random.
func pick[T any](m *model, values ...T) T { return values[m.rand.IntN(len(values))] }

// read runs a command that must succeed, or find nothing, and returns its stdout.
func (m *model) read(args ...string) string {
	m.Helper()
	stdout, stderr, code := runJLQ(m, "", args...)
	require.True(m, code == 0 || code == 1 && stdout == "", "jlq %v: exit %d: %s", args, code, stderr)
	return stdout
}

// must runs a command that must succeed.
func (m *model) must(args ...string) {
	m.Helper()
	m.history = append(m.history, "jlq "+strings.Join(args, " "))
	stdout, stderr, code := runJLQ(m, "", args...)
	require.Zero(m, code, "jlq %v: %s%s", args, stdout, stderr)
}

// try runs a command that may be killed or meet a full disk, and reports whether it
// finished. Without such a fault it must succeed, or have nothing to do (exit code 1).
func (m *model) try(stdin string, args ...string) (stdout string, finished bool) {
	m.Helper()
	var kill *fault
	note, full := "", false
	switch chance := m.rand.IntN(10); {
	case chance < 3:
		kill = &fault{at: call{name: anyChange, nth: 1 + m.rand.IntN(pick(m, 4, 15, 50))}}
		note = fmt.Sprint(" # kill at change ", kill.at.nth)
	case chance < 5:
		free := m.rand.IntN(pick(m, 1, 4, 16))
		if full = m.small; full {
			defer os.Remove(fill(m, m.disk, free))
			note = fmt.Sprintf(" # %d free pages", free)
		}
	}
	var out []byte
	run, err := traceRun(m.disk, kill, append([]string{jlq(m)}, args...), func(p *process) (err error) {
		go func() {
			_, _ = io.WriteString(p.stdin, stdin) // the command may end early
			_ = p.stdin.Close()
		}()
		out, err = io.ReadAll(p.stdout)
		return err
	})
	require.NoError(m, err)
	code := run.status.ExitStatus()
	m.history = append(m.history, fmt.Sprintf("jlq %s%s # exit %d", strings.Join(args, " "), note, code))
	require.NotContains(m, run.stderr, "goroutine ")
	if full && strings.Contains(run.stderr, unix.ENOSPC.Error()) || run.struck {
		m.dirty = true
	}
	finished = code == 0 || code == 1
	require.True(m, finished || run.struck || full && code == 2 && strings.Contains(run.stderr, unix.ENOSPC.Error()), "jlq %v: exit %d: %s", args, code, run.stderr)
	return string(out[:strings.LastIndexByte(string(out), '\n')+1]), finished
}

// parseID returns the partition and offset of "log-2@7", "0@7" or "7".
func (m *model) parseID(id string) (partition, offset int) {
	m.Helper()
	if !strings.Contains(id, "@") {
		id = "0@" + id
	}
	_, err := fmt.Sscanf(strings.TrimPrefix(id, "log-"), "%d@%d", &partition, &offset)
	require.NoError(m, err, id)
	return partition, offset
}

// id returns the argument that selects e.
func (m *model) id(e entry) string {
	if m.topic() {
		return fmt.Sprintf("log-%d@%d", e.partition, e.offset)
	}
	return strconv.Itoa(e.offset)
}

// offsets checks the output of a command with --ids against the records that were sent,
// and returns the offsets of each partition. They must be consecutive, apart from erased records.
func (m *model) offsets(output string) [][]int {
	m.Helper()
	found := make([][]int, len(m.parts))
	for line := range strings.Lines(output) {
		id, record, _ := strings.Cut(line, "\t")
		p, offset := m.parseID(id)
		require.Less(m, offset, len(m.parts[p].sent), "%s was never sent", id)
		require.Equal(m, m.parts[p].sent[offset].line, record, id)
		if n := len(found[p]); n > 0 {
			require.Less(m, found[p][n-1], offset, "partition %d", p)
			require.Zero(m, m.parts[p].kept(found[p][n-1]+1, offset), "partition %d skips to offset %d", p, offset)
		}
		found[p] = append(found[p], offset)
	}
	return found
}

// observe checks that the log is in a state that the model allows, and adopts that state.
func (m *model) observe() {
	m.Helper()
	for i, stat := range m.stat(m.log) {
		p := &m.parts[i]
		require.GreaterOrEqual(m, stat.Start, p.start, "trimmed records of partition %d came back", i)
		require.LessOrEqual(m, stat.Start, p.maxStart, "partition %d was trimmed too far", i)
		var next int
		_, err := fmt.Sscan(m.read("count", "--next", m.dir(i)), &next)
		require.NoError(m, err)
		require.True(m, stat.Next == next || m.dirty && stat.Next < next, "partition %d ends at %d, and its index at %d", i, next, stat.Next)
		require.GreaterOrEqual(m, next, p.next, "partition %d lost records", i)
		require.LessOrEqual(m, next, len(p.sent), "partition %d has records that were not sent", i)
		p.start, p.maxStart, p.next = stat.Start, stat.Start, next
	}
}

// records returns the visible records in time order, with the erased ones.
func (m *model) records() (all []entry) {
	for _, p := range m.parts {
		all = append(all, p.sent[p.start:p.next]...)
	}
	slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(a.serial, b.serial) })
	return all
}
