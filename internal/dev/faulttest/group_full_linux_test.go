package faulttest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"example.com/jlq/group"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

// storeSome makes a log of n records.
func storeSome(t testing.TB, path string, n int) {
	p, err := partition.Open(path, &partition.Options{Sync: partition.SyncOS})
	require.NoError(t, err)
	for i := range n {
		_, err := p.Append(fmt.Appendf(nil, `{"n":%d}`, i))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
}

// TestConsumeOnFullDisk consumes where only so many pages are free: it works, or
// says why not, and when there is room again the group goes on, with what was
// not committed.
func TestConsumeOnFullDisk(t *testing.T) {
	testplan.From(t, testplan.CI)
	dir := tmpfs(t, "size=96k,nr_inodes=0")
	const records = 20
	failed := 0
	for free := range 6 {
		home := filepath.Join(dir, "home")
		require.NoError(t, os.Mkdir(home, 0o700))
		path := filepath.Join(home, "p")
		storeSome(t, path, records)
		filler := fill(t, dir, free)
		out, stderr, code := runJLQ(t, "", "consume", "-g", "g", path)
		first := strings.Count(out, "\n")
		if code != 0 {
			failed++
			require.Equal(t, 2, code, stderr)
			require.Contains(t, stderr, unix.ENOSPC.Error())
		} else {
			require.Equal(t, records, first)
		}
		require.NoError(t, os.Remove(filler))
		next := uint64(0)
		if g, err := group.Open(path, "g", nil); err == nil {
			lags, err := g.Lag(noContext)
			if !errors.Is(err, group.ErrNotRegistered) {
				require.NoError(t, err)
				next = lags[0].Committed
			}
		}
		require.LessOrEqual(t, next, uint64(first), "%d pages: committed is what was consumed", free)
		out, stderr, code = runJLQ(t, "", "consume", "-g", "g", path)
		require.Zero(t, code, stderr)
		require.Equal(t, records-int(next), strings.Count(out, "\n"), "%d pages", free)
		require.NoError(t, os.RemoveAll(home))
	}
	require.Positive(t, failed, "the disk was never full")
	require.Less(t, failed, 6, "it was always full")
}

// TestDiskFailsUnderAMember: the disk is full, or turns read-only, under a
// member that consumes and has dead letters to write. It says so, nothing
// passes what it could not write, and when the disk is well again it goes on by
// itself.
func TestDiskFailsUnderAMember(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(dir string) (undo func())
		want  error
	}{
		"full": {func(dir string) func() {
			filler := fill(t, dir, 0)
			return func() { require.NoError(t, os.Remove(filler)) }
		}, unix.ENOSPC},
		"read-only": {func(dir string) func() { return remount(t, dir) }, unix.EROFS},
	} {
		t.Run(name, func(t *testing.T) {
			dir := tmpfs(t, "size=192k,nr_inodes=0")
			path := filepath.Join(dir, "p")
			const records = 20
			storeSome(t, path, records)
			g, err := group.Open(path, "g", &group.Options{
				CommitEvery: 10 * time.Millisecond, MaxAttempts: 1, RetryDelay: time.Millisecond, RetryMax: 20 * time.Millisecond,
			})
			require.NoError(t, err)
			m, err := g.Join(noContext)
			require.NoError(t, err)
			defer m.Close()
			committed := func() uint64 {
				lags, err := g.Lag(noContext)
				require.NoError(t, err)
				return lags[0].Committed
			}
			var undo func()
			var told []error
			n, dead := 0, uint64(10)
			take := func(msg *group.Message, err error) {
				if err != nil {
					require.ErrorIs(t, err, c.want)
					if told = append(told, err); len(told) == 2 {
						require.LessOrEqual(t, committed(), dead)
						undo()
					}
					return
				}
				n++
				if n == 5 {
					require.NoError(t, m.CommitSync())
					undo = c.spoil(dir)
				}
				if msg.Offset == dead {
					msg.Nack(errors.New("it is poison"))
					return
				}
				msg.Ack()
			}
			// An error of the offsets file ends a loop, and nothing with it. The disk
			// is mended at the second error.
			for quiet := false; !quiet; {
				quiet = true
				for msg, err := range m.MessagesToEnd(noContext) {
					quiet = quiet && err == nil
					take(msg, err)
				}
			}
			require.Equal(t, records, n, "each once")
			require.GreaterOrEqual(t, len(told), 2, "the commit and the dead letter: %v", told)
			require.LessOrEqual(t, len(told), 10, "not again and again: %v", told)
			require.Eventually(t, func() bool { return committed() == records }, runLimit, 5*time.Millisecond)
			letters := 0
			for letter, err := range g.DeadLetters(noContext) {
				require.NoError(t, err)
				require.Equal(t, dead, letter.Offset)
				letters++
			}
			require.Equal(t, 1, letters)
			require.NoError(t, m.Close())
		})
	}
}

// fullQueue returns a log on a full disk. Its group w has consumed the first record, and not the given number that follow.
func fullQueue(t *testing.T, records int) (path, filler string) {
	testplan.From(t, testplan.CI)
	dir := tmpfs(t, "size=512k,nr_inodes=0")
	path = filepath.Join(dir, "jobs")
	storeSome(t, path, 1)
	_, stderr, code := runJLQ(t, "", "consume", "-g", "w", path)
	require.Zero(t, code, stderr)
	storeSome(t, path, records)
	return path, fill(t, dir, 0)
}

// TestReserveDrainsFullDisk: one reserve serves a dead letter and then the trim of the only segment, although another
// program takes each free block.
func TestReserveDrainsFullDisk(t *testing.T) {
	path, filler := fullQueue(t, 3)
	_, stderr, code := runJLQ(t, "", "consume", "-g", "w", "--max-attempts", "1", "--exec", "test $JLQ_OFFSET != 2", path)
	require.Equal(t, 4, code, stderr)
	require.Contains(t, stderr, "1 record dead-lettered")
	require.ErrorIs(t, appendTo(filler, make([]byte, 512<<10)), unix.ENOSPC)
	_, stderr, code = runJLQ(t, "", "trim", "--before", "end", "--execute", path)
	require.Zero(t, code, stderr)
	out, stderr, _ := runJLQ(t, "", "count", path)
	require.Equal(t, "0\n", out, stderr)
}

// TestTrimNamesWayPastAbandonedGroup follows the advice of trim, in a partition and in a topic.
func TestTrimNamesWayPastAbandonedGroup(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, inTopic := range []bool{false, true} {
		dir := tmpfs(t, "size=512k,nr_inodes=0")
		path := filepath.Join(dir, "jobs")
		jlq := func(stdin string, want int, args ...string) string {
			_, stderr, code := runJLQ(t, stdin, args...)
			require.Equal(t, want, code, "%v: %s", args, stderr)
			return stderr
		}
		if inTopic {
			jlq("", 0, "topic", "create", "--partitions", "1", path)
		}
		jlq("1\n", 0, "append", path)
		jlq("", 0, "consume", "-g", "w", path)
		jlq("2\n", 0, "append", path)
		fill(t, dir, 0)
		stderr := jlq("", 1, "trim", "--keep-records", "0", path)
		require.Contains(t, stderr, fmt.Sprintf("if the group is no longer used, run 'jlq group delete %s w'", path))
		jlq("", 0, "group", "delete", path, "w")
		jlq("", 0, "trim", "--keep-records", "0", "--execute", path)
	}
}

// TestTrimRecoversOnFullDisk: a crash has left a torn record, which recovery must save before the trim can start.
func TestTrimRecoversOnFullDisk(t *testing.T) {
	for _, hasReserve := range []bool{true, false} {
		path, filler := fullQueue(t, 0)
		require.NoError(t, appendTo(segment.PairAt(path, 0).Records, []byte(`{"torn`)))
		trim := []string{"trim", "--before", "1", "--execute", path}
		if !hasReserve {
			require.NoError(t, os.Remove(filepath.Join(path, "groups/jlq-spare/0/reserve")))
			require.ErrorIs(t, appendTo(filler, make([]byte, 512<<10)), unix.ENOSPC)
			_, stderr, code := runJLQ(t, "", trim...)
			require.Equal(t, 2, code, stderr)
			require.Contains(t, stderr, "stop the producers and free 512 KiB on this file system, then trim again")
			require.NoError(t, os.Remove(filler))
		}
		_, stderr, code := runJLQ(t, "", trim...)
		require.Zero(t, code, stderr)
	}
}

// TestConsumeEndsWhileLettersWait: the reserve is spent, so consume finishes the other jobs, commits them, and fails.
func TestConsumeEndsWhileLettersWait(t *testing.T) {
	for name, c := range map[string]struct {
		records int
		args    []string
		left    int // the records that the next run gets
	}{
		"exec":       {4, []string{"--exec", "test $JLQ_OFFSET != 2"}, 1},
		"last job":   {4, []string{"--parallel", "4", "--exec", "test $JLQ_OFFSET != 4"}, 1},
		"with limit": {4, []string{"-n", "1", "--exec", "false"}, 4},
		"over 1,024": {1100, []string{"--jq", `if .n > 0 then error("poison") end`}, 1099},
	} {
		t.Run(name, func(t *testing.T) {
			path, filler := fullQueue(t, c.records)
			require.NoError(t, os.Remove(filepath.Join(path, "groups/jlq-spare/0/reserve")))
			require.ErrorIs(t, appendTo(filler, make([]byte, 512<<10)), unix.ENOSPC)
			_, stderr, code := runJLQ(t, "", append([]string{"consume", "-g", "w", "--max-attempts", "1", path}, c.args...)...)
			require.Equal(t, 2, code, stderr)
			require.Contains(t, stderr, "stop the producers and free 513 KiB")

			_, stderr, _ = runJLQ(t, "", "trim", "--before", "end", path)
			require.Contains(t, stderr, "stop the producers")
			require.NotContains(t, stderr, "--force")

			require.NoError(t, os.Remove(filler))
			out, stderr, code := runJLQ(t, "", "consume", "-g", "w", path)
			require.Zero(t, code, stderr)
			require.Equal(t, c.left, strings.Count(out, "\n"))
		})
	}
}
