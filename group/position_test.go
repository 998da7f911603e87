package group

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/partition"
)

// extend appends n records that tell which history they are of.
func extend(t *testing.T, path, history string, n int) {
	t.Helper()
	p, err := partition.Open(path, &partition.Options{Sync: partition.SyncOS, FS: nosync.FS})
	require.NoError(t, err)
	_, err = p.AppendBatch(bytes.Fields(lines(history, n)))
	require.NoError(t, err)
	require.NoError(t, p.Close())
}

// backUp returns a function that restores the files of a log, in place or as new files.
func backUp(t *testing.T, path, pattern string) (restore func(inPlace bool)) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(path, pattern))
	require.NoError(t, err)
	files := map[string][]byte{}
	for _, name := range names {
		files[name], err = os.ReadFile(name)
		require.NoError(t, err)
	}
	return func(inPlace bool) {
		for name, data := range files {
			if !inPlace {
				require.NoError(t, os.Remove(name))
			}
			require.NoError(t, os.WriteFile(name, data, 0o600))
		}
	}
}

const allFiles, recordFiles = "*.*[^k]", "[0p]*" // without locks, and also without offsets

func ackNext(t *testing.T, m *Member, n int) {
	t.Helper()
	for _, msg := range take(t, m, n) {
		msg.Ack()
	}
}

func nextError(t *testing.T, m *Member) error {
	for _, err := range m.Messages(t.Context()) {
		return err
	}
	return nil
}

func TestRestoredUnderAMember(t *testing.T) {
	for name, act := range map[string]func(*testing.T, *Member) error{
		"commit": func(_ *testing.T, m *Member) error { return m.CommitSync() },
		"read":   nextError,
		"seek": func(t *testing.T, m *Member) error {
			require.NoError(t, m.Seek(0, 10))
			return nextError(t, m)
		},
	} {
		for _, inPlace := range []bool{false, true} {
			t.Run(fmt.Sprint(name, inPlace), func(t *testing.T) {
				path := t.TempDir()
				extend(t, path, "old", 5)
				g := open(t, nosync.BelowCI(), path, Options{CommitEvery: -1})
				m := join(t, g)
				ackNext(t, m, 5)
				require.NoError(t, m.commit(*m.list.Load()))
				restore := backUp(t, path, allFiles)
				extend(t, path, "old", 5)
				ackNext(t, m, 5)
				restore(inPlace)
				extend(t, path, "new", 9)

				require.ErrorIs(t, act(t, m), ErrLogTruncated)
				require.NoError(t, m.Close())
				m = join(t, g)
				msg := take(t, m, 1)[0]
				require.Equal(t, []any{uint64(5), 1}, []any{msg.Offset, msg.Attempts})
				require.NoError(t, m.Close())
			})
		}
	}
}

func TestCopyUnderAMemberIsHarmless(t *testing.T) {
	path := t.TempDir()
	extend(t, path, "old", 5)
	g := open(t, nosync.BelowCI(), path, Options{CommitEvery: -1})
	m := join(t, g)
	ackNext(t, m, 5)
	backUp(t, path, allFiles)(false)
	extend(t, path, "old", 2)
	require.NoError(t, m.CommitSync())
	ackNext(t, m, 2)
	require.NoError(t, m.Close())
	require.EqualValues(t, 7, place(t, g))
}

// The new log has the same records and the same generation, so only its ID differs.
func TestRecreatedUnderAMember(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	extend(t, path, "same", 5)
	g := open(t, nosync.BelowCI(), path, Options{CommitEvery: -1})
	m := join(t, g)
	ackNext(t, m, 5)
	streams := m.remove([]int{0}) // as if it were suspended
	require.NoError(t, m.Close())
	require.NoError(t, os.RemoveAll(path))
	extend(t, path, "same", 9)
	require.NoError(t, join(t, g).Close())

	require.ErrorIs(t, m.commit(streams), ErrFenced)
	require.NoError(t, streams[0].release())
	require.Zero(t, place(t, g))
}

func TestOffsetsOfAnotherLog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	extend(t, path, "same", 5)
	g := open(t, nosync.BelowCI(), path, Options{Start: ToEnd()})
	require.NoError(t, g.Register(t.Context()))
	restore := backUp(t, path, filename.Offsets)
	require.NoError(t, os.RemoveAll(path))
	extend(t, path, "same", 5)
	restore(true)

	m := join(t, g)
	require.ErrorContains(t, m.nextReport(), "another log has taken the name")
	require.NoError(t, m.Close())
	lags, err := g.Lag(t.Context())
	require.NoError(t, err)
	require.ErrorIs(t, lags[0].Err, ErrLogTruncated)
	_, err = g.Commit(t.Context(), ToOffset(1))
	require.ErrorIs(t, err, ErrLogTruncated)

	p, err := partition.Open(path, nil)
	require.NoError(t, err)
	defer p.Close()
	plan, err := p.ApplyTrim(partition.TrimPolicy{Before: 5})
	require.NoError(t, err)
	require.Zero(t, plan.NewStart, "the group has consumed none of these records")
	_, err = g.Reset(t.Context(), ToEnd())
	require.NoError(t, err)
	plan, err = p.ApplyTrim(partition.TrimPolicy{Before: 5})
	require.NoError(t, err)
	require.EqualValues(t, 5, plan.NewStart)
}

func TestDeadLettersAtOneOffset(t *testing.T) {
	path := t.TempDir()
	extend(t, path, "old", 1)
	restore := backUp(t, path, recordFiles)
	g := open(t, nosync.BelowCI(), path, Options{MaxAttempts: 1, CreateOnReset: true})
	for _, history := range []string{"old", "new", "new"} {
		restore(true)
		extend(t, path, history, 1)
		_, err := g.Reset(t.Context(), ToOffset(1))
		require.NoError(t, err)
		m := join(t, g)
		take(t, m, 1)[0].Nack(nil)
		require.NoError(t, m.Close())
	}
	var pending []uint64
	for l, err := range g.DeadLetters(t.Context()) {
		require.NoError(t, err)
		pending = append(pending, l.Number)
	}
	require.Equal(t, []uint64{0, 2}, pending, "only a dead letter of the same record hides one")
}

func TestLeftRecordWasReplaced(t *testing.T) {
	for history, replaced := range map[string]bool{"old": false, "new": true} {
		path := t.TempDir()
		extend(t, path, history, 1)
		g := open(t, nosync.BelowCI(), path, Options{Start: ToEnd()})
		letter := Letter{Record: bytes.TrimSpace(lines("old", 1))}
		_, err := letter.line(0) // leaves the record out
		require.NoError(t, err)
		dead := g.deadLetters(0)
		_, failed := dead.write(&letter)
		require.NoError(t, failed)
		require.NoError(t, dead.close())
		_, err = g.Redrive(t.Context(), nil)
		require.NoError(t, err)

		m := join(t, g)
		if err := nextError(t, m); replaced {
			require.ErrorContains(t, err, "offset 0 now holds another one")
		} else {
			require.NoError(t, err)
		}
		require.NoError(t, m.Close())
	}
}

// A member stores its commits again if offsets.json was rewritten without them, as release 0.2.0 does.
// A restore looks the same in that file, so the records must decide.
func TestJournaledCommitAfterARestore(t *testing.T) {
	for history, want := range map[string]uint64{"old": 10, "new": 5} {
		t.Run(history, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // the clock stands still, so only Close folds the journal
				path := t.TempDir()
				extend(t, path, "old", 5)
				g := open(t, nosync.BelowCI(), path, Options{CommitEvery: -1, Poll: time.Hour})
				m := join(t, g)
				ackNext(t, m, 5)
				require.NoError(t, m.CommitSync())
				require.NoError(t, m.committer.Replace(func(offsets.Entries) error { return nil }))
				restore := backUp(t, path, allFiles)
				extend(t, path, "old", 5)
				ackNext(t, m, 5)
				require.NoError(t, m.CommitSync())

				require.NoError(t, os.Remove(g.src.paths.Journal()))
				restore(false)
				extend(t, path, history, 9)
				require.NoError(t, m.Close())
				require.Equal(t, want, place(t, g))
			})
		})
	}
}
