package group

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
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
			m.streamOf(0).moveTo(10)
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

// lines are n records that tell which log they are of.
func lines(log string, n int) []byte {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "{\"log\":%q,\"n\":%d}\n", log, i)
	}
	return []byte(b.String())
}

// cut makes a file shorter where it is, and what is then there, other bytes.
func cut(t *testing.T, fsys vfs.FS, path string, content []byte) {
	t.Helper()
	f, err := fsys.Open(path, os.O_RDWR, 0)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(0))
	_, err = f.WriteAt(content, 0)
	require.NoError(t, errors.Join(err, f.Close()))
}

// A plain file is rewritten while records of it are in flight: neither in its
// place nor by a rename does what was finished of the old one count in the new
// one, also when that grows beyond it.
func TestRewrittenWhileConsuming(t *testing.T) {
	for name, rewrite := range map[string]func(*testing.T, vfs.FS, []byte){
		"renamed": func(t *testing.T, fsys vfs.FS, b []byte) {
			require.NoError(t, vfs.ReplaceFile(fsys, "f.jsonl", b, 0o600))
		},
		"in place": func(t *testing.T, fsys vfs.FS, b []byte) { cut(t, fsys, "f.jsonl", b) },
	} {
		for _, n := range []int{0, 3, 7} {
			t.Run(fmt.Sprintf("%s, %d records", name, n), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					mem := vfstest.NewMem()
					require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", lines("old", 10), 0o600))
					g := open(t, mem, "f.jsonl", Options{CommitEvery: -1})
					m := join(t, g)
					for _, msg := range take(t, m, 5) {
						msg.Ack()
					}
					require.NoError(t, m.CommitSync())
					require.Equal(t, uint64(5), place(t, g))
					for _, msg := range take(t, m, 2) {
						msg.Ack()
					}
					rewrite(t, mem, lines("new", n))
					if name == "renamed" {
						require.NoError(t, m.CommitSync(), "the commit refers to the old file")
						require.Equal(t, uint64(7), place(t, g))
					} else {
						require.Error(t, m.CommitSync())
						require.Equal(t, uint64(5), place(t, g), "nothing was consumed of the new content")
					}
					require.NoError(t, m.Close())

					require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", lines("new", 20), 0o600))
					m = join(t, g)
					require.ErrorIs(t, m.nextReport(), ErrLogTruncated)
					require.Empty(t, m.Partitions())
					require.NoError(t, m.Close())
				})
			})
		}
	}
}

// The same where nothing of the old one was committed yet, so that there is
// nothing to compare.
func TestRewrittenBeforeTheFirstCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", lines("old", 10), 0o600))
		g := open(t, mem, "f.jsonl", Options{CommitEvery: -1})
		m := join(t, g)
		for _, msg := range take(t, m, 5) {
			msg.Ack()
		}
		cut(t, mem, "f.jsonl", lines("new", 20))
		require.ErrorIs(t, m.CommitSync(), errRewritten)
		require.Empty(t, m.Partitions())
		require.Zero(t, entry(t, g).Next)
		time.Sleep(rebalanceWithin)
		require.Equal(t, string(lines("new", 1)), string(take(t, m, 1)[0].Data)+"\n", "it begins with the new one")
		require.NoError(t, m.Close())
	})
}

// The same where the file still begins as before.
func TestRewrittenAfterItsBeginning(t *testing.T) {
	for _, content := range [][]byte{append(lines("old", 70), lines("new", 30)...), lines("old", 85)} {
		synctest.Test(t, func(t *testing.T) {
			mem := vfstest.NewMem()
			require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", lines("old", 100), 0o600))
			g := open(t, mem, "f.jsonl", Options{CommitEvery: -1, Start: ToOffset(80)})
			m := join(t, g)
			for _, msg := range take(t, m, 10) {
				msg.Ack()
			}
			cut(t, mem, "f.jsonl", content)
			err := m.CommitSync()
			require.NoError(t, m.Close())
			require.ErrorIs(t, err, ErrLogTruncated)
			require.Equal(t, uint64(80), place(t, g))
		})
	}
}

// Another log comes under the name of the one that is consumed: its groups know
// nothing of this member, and nothing of it is consumed as if it were the old one.
func TestAnotherLogUnderTheName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		fill(t, mem, "log", 10)
		g := open(t, mem, "log", Options{})
		m := join(t, g)
		for _, msg := range take(t, m, 5) {
			msg.Ack()
		}
		require.NoError(t, m.CommitSync())
		require.NoError(t, mem.Rename("log", "old"))
		fill(t, mem, "log", 20)
		time.Sleep(rebalanceWithin)
		synctest.Wait()
		require.Empty(t, m.Partitions())
		require.ErrorIs(t, m.nextReport(), ErrNotRegistered)
		require.NoError(t, m.nextReport(), "once")
		require.NoError(t, m.Close())
		require.Equal(t, uint64(5), place(t, open(t, mem, "old", Options{})))
		names, err := List("log", &Options{FS: mem})
		require.NoError(t, err)
		require.Empty(t, names)
	})
}

// A forced trim drops records while a member has some of them in flight. The member gets a LostError for the records
// that it never received, continues at the new start of the log, and commits up to the end.
func TestTrimmedUnderAMember(t *testing.T) {
	const records, inFlight, newStart = 10, 3, 8
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p, err := partition.Open("log", &partition.Options{FS: mem, SegmentRecords: 2, Sync: partition.SyncOS})
		require.NoError(t, err)
		for n := range records {
			_, err := p.Append(fmt.Appendf(nil, `{"n":%d}`, n))
			require.NoError(t, err)
		}
		require.NoError(t, p.Sync())

		// The member receives the offsets 0 to 2, and acks them only after they were trimmed.
		g := open(t, mem, "log", Options{MaxInFlight: inFlight})
		m := join(t, g)
		unacked := take(t, m, inFlight)
		_, err = p.ApplyTrim(partition.TrimPolicy{Before: newStart, Force: true})
		require.NoError(t, err)
		for _, msg := range unacked {
			msg.Ack()
		}

		var delivered []uint64
		var lost *LostError
		for msg, err := range m.MessagesToEnd(t.Context()) {
			if err != nil {
				require.ErrorAs(t, err, &lost)
				continue
			}
			delivered = append(delivered, msg.Offset)
			msg.Ack()
		}

		// The member may finish the segment that it was reading, which ends at offset 4. The loss begins there at the latest.
		require.NotNil(t, lost, "%v", delivered)
		require.LessOrEqual(t, lost.From, uint64(4))
		require.Equal(t, uint64(newStart), lost.To)

		// Every other record is delivered once, in order.
		require.GreaterOrEqual(t, lost.From, uint64(inFlight))
		var want []uint64
		for offset := uint64(inFlight); offset < lost.From; offset++ {
			want = append(want, offset)
		}
		require.Equal(t, append(want, newStart, newStart+1), delivered)

		require.NoError(t, m.Close())
		require.Equal(t, uint64(records), place(t, g), "the committed offset")
		require.NoError(t, p.Close())
	})
}

// A partition of the topic is lost under its member. The others go on, and
// nothing of it comes back; put back, it goes on where it was.
func TestPartitionLostUnderAMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 2, 4)
		g := open(t, mem, "orders", Options{})
		m := join(t, g)
		for _, msg := range take(t, m, 8) {
			msg.Ack()
		}
		lost := topic.PartitionPath("orders", 0)
		require.NoError(t, mem.Rename(lost, "trash"))
		require.NoError(t, m.CommitSync(), "what was consumed can be read still")
		require.Equal(t, map[int]uint64{0: 4, 1: 4}, committed(t, g))
		require.NoError(t, m.Close())

		m = join(t, g)
		require.Equal(t, []int{1}, m.Partitions())
		require.ErrorContains(t, m.nextReport(), lost)
		_, err := mem.Stat(lost)
		require.ErrorIs(t, err, fs.ErrNotExist)
		require.NoError(t, mem.Rename("trash", lost))
		time.Sleep(claimBackoff + rebalanceWithin)
		require.Equal(t, []int{0, 1}, m.Partitions())
		require.Equal(t, uint64(4), (*m.list.Load())[0].claim.next)
		require.NoError(t, m.Close())
	})
}

// All that was consumed is dropped, numbering goes on, and so does the
// group, with exactly the next record.
func TestNextRecordAfterAllWereTrimmed(t *testing.T) {
	mem := vfstest.NewMem()
	g := open(t, mem, mustAppend(t, mem, 10), Options{})
	consume := func() (out []uint64) {
		m := join(t, g)
		for msg, err := range m.MessagesToEnd(t.Context()) {
			require.NoError(t, err)
			out = append(out, msg.Offset)
			msg.Ack()
		}
		require.NoError(t, m.Close())
		return out
	}
	require.Len(t, consume(), 10)
	p, err := partition.Open("log", &partition.Options{FS: mem})
	require.NoError(t, err)
	require.NoError(t, p.Roll())
	require.NoError(t, p.Trim(10))
	require.NoError(t, p.Close())
	mustAppend(t, mem, 1)
	require.Equal(t, []uint64{10}, consume())
}

// A plain file is replaced, as editors save it, while a member waits at its end:
// the member goes on in the new one, where that begins with what was consumed.
func TestSavedByAnEditorWhileWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", lines("f", 5), 0o600))
		g := open(t, mem, "f.jsonl", Options{})
		m := join(t, g)
		for _, msg := range take(t, m, 5) {
			msg.Ack()
		}
		got := make(chan uint64)
		go func() {
			defer close(got)
			for msg, err := range m.Messages(t.Context()) {
				if err == nil {
					msg.Ack()
					got <- msg.Offset
				}
				if err != nil || msg.Offset == 7 {
					return
				}
			}
		}()
		for n := 6; n <= 8; n++ {
			time.Sleep(rebalanceWithin) // it waits, and has committed
			require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", lines("f", n), 0o600))
			require.EqualValues(t, n-1, <-got)
		}
		require.NoError(t, m.Close())
		e := entry(t, g)
		require.EqualValues(t, 8, e.Next)
		require.Zero(t, e.Attempts, "nobody died")
		require.False(t, e.Held)
	})
}

// Where the new file is another log, the group can be reset while its members
// live, and they go on.
func TestReplacedWhileWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", lines("old", 5), 0o600))
		g := open(t, mem, "f.jsonl", Options{})
		m := join(t, g)
		for _, msg := range take(t, m, 5) {
			msg.Ack()
		}
		require.NoError(t, m.CommitSync())
		require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", lines("new", 20), 0o600))
		for _, err := range m.Messages(t.Context()) {
			require.ErrorIs(t, err, ErrLogTruncated)
			break
		}
		require.EqualValues(t, 5, entry(t, g).Next)
		_, err := g.Reset(t.Context(), ToStart())
		require.NoError(t, err)
		time.Sleep(claimBackoff + rebalanceWithin)
		require.Equal(t, string(lines("new", 1)), string(take(t, m, 1)[0].Data)+"\n")
		require.NoError(t, m.Close())
	})
}

// A file that is replaced ends the claim, and what waits for its next attempt:
// nobody died of it.
func TestReplacedIsNoDeath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", lines("f", 1), 0o600))
		g := open(t, mem, "f.jsonl", Options{CommitEvery: -1, RetryDelay: time.Hour, RetryMax: time.Hour})
		m := join(t, g)
		take(t, m, 1)[0].Nack(nil)
		require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", lines("f", 2), 0o600))
		time.Sleep(rebalanceWithin)
		msg := take(t, m, 1)[0]
		require.Equal(t, []any{uint64(0), 2}, []any{msg.Offset, msg.Attempts}, "only the nack counts")
		require.Zero(t, entry(t, g).Attempts)
		require.NoError(t, m.Close())
	})
}

// The group has consumed the lines a, b and c of a log that has changed since.
func TestAdviceAfterLinesHaveMoved(t *testing.T) {
	for lines, want := range map[string]string{
		"b c d":     "run 'jlq group reset log g 2'",
		"b c":       "run 'jlq group reset log g 2'",
		"a x b c d": "run 'jlq group reset log g 4'",
		"a b d":     "offsets may have moved",
		"b c d c":   "offsets may have moved",
	} {
		synctest.Test(t, func(t *testing.T) {
			mem := vfstest.NewMem()
			fillLines(t, mem, strings.Fields(lines)...)
			g := open(t, mem, "log", Options{})
			require.NoError(t, join(t, g).Close())
			change(t, g, func(e *offsets.Entry) { e.Next, e.Check = 3, position.Check([]byte("c")) })
			_, _, err := taken(t, g)
			require.ErrorIs(t, err, ErrLogTruncated)
			require.ErrorContains(t, err, want, lines)
		})
	}
}
