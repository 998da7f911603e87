package offsets

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
)

func committer(fsys vfs.FS, p Paths, group string) *Committer {
	return NewCommitter(on(fsys, p), group, 0, slog.New(slog.DiscardHandler), alwaysValid)
}

func alwaysValid(string, Entry) error { return nil }

// advance commits as the holder of generation 0 does.
func advance(c *Committer, next uint64) error {
	return c.Append(func(f Entries) error {
		e, _ := f.Lookup(c.group, "0")
		if err := e.Commit(0, next, ""); err != nil {
			return err
		}
		f.Set(c.group, "0", e)
		return nil
	})
}

// journaled runs a test on a fake clock. offsets.json has offset 2, and the journal 3.
func journaled(t *testing.T, test func(t *testing.T, mem *vfstest.Mem, p Paths, c *Committer)) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		p := lone(t, mem)
		mustCommit(t, mem, p, 1)
		mustCommit(t, mem, p, 2)
		c := committer(mem, p, "g")
		require.NoError(t, advance(c, 3))
		test(t, mem, p, c)
	})
}

// visible returns the offset that readers find, and checks that retention finds the same.
func visible(t *testing.T, fsys vfs.FS, p Paths) uint64 {
	t.Helper()
	next, _ := committed(t, fsys, p)
	holds, err := Peek(on(fsys, p), 0)
	require.NoError(t, err)
	require.Equal(t, Hold{Group: "g", Next: next}, holds[0])
	return next
}

// alone reads offsets.json without the journal, like a person or release 0.2.0.
func alone(t *testing.T, fsys vfs.FS, p Paths) File {
	t.Helper()
	f, _, bad, err := readVersion(fsys, p.File)
	require.NoError(t, err)
	require.NoError(t, bad)
	return f
}

// rewrite changes offsets.json without regard to the journal.
func rewrite(t *testing.T, fsys vfs.FS, p Paths, edit func(*File)) {
	t.Helper()
	f := alone(t, fsys, p)
	edit(&f)
	data, err := encode(&f)
	require.NoError(t, err)
	require.NoError(t, vfs.ReplaceKeep(fsys, p.File, p.Prev(), data, 0))
}

func requireFolded(t *testing.T, fsys vfs.FS, p Paths, next uint64) {
	t.Helper()
	require.Equal(t, next, alone(t, fsys, p).Groups["g"]["0"].Next)
	_, err := fsys.Lstat(p.Journal())
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestJournalIsFolded(t *testing.T) {
	journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, c *Committer) {
		require.EqualValues(t, 3, visible(t, mem, p))
		require.EqualValues(t, 2, alone(t, mem, p).Groups["g"]["0"].Next)
		for next := range uint64(19) { // a busy member does not postpone it
			time.Sleep(50 * time.Millisecond)
			require.NoError(t, advance(c, 4+next))
		}
		require.Greater(t, alone(t, mem, p).Groups["g"]["0"].Next, uint64(19))
		require.NoError(t, advance(c, 30))
		time.Sleep(time.Second)
		requireFolded(t, mem, p, 30)
		require.NoError(t, advance(c, 31))
		require.NoError(t, c.Close())
		requireFolded(t, mem, p, 31)
	})
}

// Whenever the power fails, no commit that returned is lost, and the next member continues.
func TestJournalCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	synctest.Test(t, func(t *testing.T) {
		for n, last := 1, false; !last; n++ {
			mem := vfstest.NewMem()
			p := lone(t, mem)
			mustCommit(t, mem, p, 2)
			fault := vfstest.NewFault(mem, vfstest.CrashAt(n))
			c := committer(fault, p, "g")
			done, tried := uint64(2), uint64(2)
			for err := error(nil); err == nil && tried < 8; {
				tried++
				if err = advance(c, tried); err == nil {
					done = tried
				}
				if err == nil && tried == 7 { // the lines have crossed a sector
					err = c.Replace(unchanged)
				}
			}
			last = c.Close() == nil && len(fault.Ops()) < n
			if !last && !fault.Ops()[n-1].Kind.Changes() {
				continue
			}
			afters := map[string]*vfstest.Mem{
				"killed": mem.Kill(), "lost": mem.Crash(vfstest.CrashConfig{}),
				"torn": mem.Crash(vfstest.CrashConfig{Data: vfstest.DataTorn, Names: vfstest.NamesKept}),
			}
			for seed := range uint64(4) {
				afters[fmt.Sprint("subset ", seed)] = mem.Crash(vfstest.CrashConfig{Data: vfstest.DataSubset, Names: vfstest.NamesSubset, Seed: seed})
			}
			if testplan.Runs(testplan.CI) {
				afters = crashes(mem)
			}
			for name, after := range afters {
				next, fallback := committed(t, after, p)
				require.Nil(t, fallback)
				require.True(t, next == done || next == tried, "%d/%s: %d, after %d was committed", n, name, next, done)
				successor := committer(after, p, "g")
				require.NoError(t, advance(successor, 9))
				require.EqualValues(t, 9, visible(t, after.Crash(vfstest.CrashConfig{}), p), "%d/%s", n, name)
			}
		}
	})
}

// After any one error, a commit either is durable or fails. No file is synced again after a failure.
func TestJournalFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for n := 1; ; n++ {
			mem := vfstest.NewMem()
			p := lone(t, mem)
			mustCommit(t, mem, p, 2)
			var failed vfstest.Op
			fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
				switch {
				case op.N != n:
					return nil
				case op.Kind == vfstest.OpWrite:
					failed = op
					return vfstest.ShortWrite{N: op.Size / 2, Err: syscall.ENOSPC}
				}
				failed = op
				return syscall.EIO
			})
			c := committer(fault, p, "g")
			require.NoError(t, advance(c, 3), "%v", failed)
			require.NoError(t, advance(c, 4), "%v", failed)
			require.EqualValues(t, 4, visible(t, mem.Crash(vfstest.CrashConfig{}), p), "%v", failed)
			if failed.N == 0 {
				return
			}
		}
	})
}

func TestFailedJournalSyncIsNotRepeated(t *testing.T) {
	journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, _ *Committer) {
		broken, syncs := true, 0
		c := committer(vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync && op.Path == p.Journal() {
				syncs++
			}
			if op.Kind == vfstest.OpSync && broken {
				return syscall.EIO
			}
			return nil
		}), p, "g")
		require.ErrorIs(t, advance(c, 4), syscall.EIO)
		broken = false
		require.NoError(t, advance(c, 4))
		require.Equal(t, 1, syncs)
		requireFolded(t, mem, p, 4)
	})
}

// While the disk is too full for a new offsets.json, the journal keeps the commits.
func TestFoldWaitsForSpace(t *testing.T) {
	journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, first *Committer) {
		require.NoError(t, first.Close())
		var log bytes.Buffer
		space := time.Now().Add(5 * time.Second)
		full := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpWrite && op.Path != p.Journal() && time.Now().Before(space) {
				return syscall.ENOSPC
			}
			return nil
		})
		c := NewCommitter(on(full, p), "g", 0, slog.New(slog.NewTextHandler(&log, nil)), alwaysValid)
		require.NoError(t, advance(c, 4))
		time.Sleep(4 * time.Second)
		require.EqualValues(t, 4, visible(t, mem, p))
		time.Sleep(2 * time.Second)
		requireFolded(t, mem, p, 4)
		require.NoError(t, c.Close())
		require.Equal(t, 1, strings.Count(log.String(), "cannot update"))
	})
}

// What a person does to offsets.json after a crash counts, whatever the journal says.
func TestStaleJournal(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(*testing.T, vfs.FS, Paths)
		want uint64
	}{
		"untouched": {func(*testing.T, vfs.FS, Paths) {}, 3},
		"edited": {func(t *testing.T, fsys vfs.FS, p Paths) {
			rewrite(t, fsys, p, func(f *File) { f.Set("g", "0", Entry{Next: 0}) })
		}, 0},
		"restored with the same bytes": {func(t *testing.T, fsys vfs.FS, p Paths) {
			time.Sleep(time.Second)
			rewrite(t, fsys, p, func(*File) {})
		}, 2},
		"deleted": {func(t *testing.T, fsys vfs.FS, p Paths) { require.NoError(t, fsys.Remove(p.File)) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, _ *Committer) {
				mem = mem.Kill()
				c.do(t, mem, p)
				require.Equal(t, c.want, visible(t, mem, p))
				fallback, err := Update(on(mem, p), 0, func(*File) error { return nil })
				require.NoError(t, err)
				require.Equal(t, c.want < 3, fallback != nil, "a commit that is dropped needs a warning")
				requireFolded(t, mem, p, c.want)
			})
		})
	}
}

// A backup that is restored with its times over a crashed log meets the journal of later commits.
func TestJournalDoesNotExtendABackup(t *testing.T) {
	var lines []byte
	journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, c *Committer) {
		time.Sleep(time.Minute)
		require.NoError(t, advance(c, 4))
		require.NoError(t, advance(c, 5))
		crashed := mem.Crash(vfstest.CrashConfig{})
		require.EqualValues(t, 5, visible(t, crashed, p))
		var err error
		lines, err = vfs.ReadFile(crashed, p.Journal(), maxJournalBytes)
		require.NoError(t, err)
	})
	journaled(t, func(t *testing.T, backup *vfstest.Mem, p Paths, _ *Committer) { // the same bytes and times
		time.Sleep(time.Minute)
		require.NoError(t, vfs.ReplaceFile(backup, p.Journal(), lines, 0o600))
		require.EqualValues(t, 3, visible(t, backup, p))
	})
}

// An update that leads back to the bytes of offsets.json must end the journal too.
func TestUpdateUndoesTheJournal(t *testing.T) {
	journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, _ *Committer) {
		_, err := Update(p, 0, func(f *File) error { f.Set("g", "0", Entry{Next: 2}); return nil })
		require.NoError(t, err)
		require.EqualValues(t, 2, visible(t, mem.Crash(vfstest.CrashConfig{}), p))
	})
}

func TestJournalIsFenced(t *testing.T) {
	journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, c *Committer) {
		rewrite(t, mem, p, func(f *File) { f.Set("g", "0", Entry{Next: 2, Gen: 1}) }) // the same size and time
		require.ErrorIs(t, advance(c, 4), ErrFenced)
		require.NoError(t, c.Close())
		requireFolded(t, mem, p, 2)
	})
}

func TestCommitsThatAnOlderReleaseDropsAreStoredAgain(t *testing.T) {
	journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, c *Committer) {
		rewrite(t, mem, p, func(f *File) { f.Set("old", "0", Entry{Next: 7}) })
		time.Sleep(time.Second)
		requireFolded(t, mem, p, 3)
		require.EqualValues(t, 7, alone(t, mem, p).Groups["old"]["0"].Next)
	})
}

func TestGroupsShareTheJournal(t *testing.T) {
	journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, g *Committer) {
		_, err := Update(p, 0, func(f *File) error { f.Set("h", "0", Entry{}); return nil })
		require.NoError(t, err)
		h := committer(mem, p, "h")
		require.NoError(t, advance(g, 4))
		require.NoError(t, advance(h, 5))
		require.NoError(t, g.Close())
		require.NoError(t, advance(h, 6))
		require.NoError(t, mem.Remove(p.Journal())) // by hand
		require.NoError(t, advance(h, 7))
		holds, err := Peek(on(mem.Crash(vfstest.CrashConfig{}), p), 0)
		require.NoError(t, err)
		require.Equal(t, []Hold{{Group: "g", Next: 4}, {Group: "h", Next: 7}}, holds)
	})
}

// A reader has no lock. Whenever the journal is folded, it finds the commit in one of the files.
func TestReadBesideFold(t *testing.T) {
	for n, reached := 1, true; reached; n++ {
		journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, c *Committer) {
			reached = false
			next, _ := committed(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
				if op.N != n {
					return nil
				}
				reached = true
				return c.Close()
			}), p)
			require.EqualValues(t, 3, next, "folded before operation %d", n)
		})
	}
}

func TestHoldsAreDurable(t *testing.T) {
	for _, diskFull := range []bool{false, true} {
		journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, _ *Committer) {
			require.Error(t, advance(committer(vfstest.NewFault(mem, func(op vfstest.Op) error {
				if op.Kind == vfstest.OpSync {
					return vfstest.ErrCrashed
				}
				return nil
			}), p, "g"), 4))
			holds, _, err := Holds(on(vfstest.NewFault(mem, func(op vfstest.Op) error {
				if op.Kind == vfstest.OpWrite && diskFull {
					return syscall.ENOSPC
				}
				return nil
			}), p), 0)
			require.NoError(t, err)
			require.Equal(t, []Hold{{Group: "g", Next: 4}}, holds)
			if !diskFull {
				requireFolded(t, mem, p, 4)
			}
			require.EqualValues(t, 4, visible(t, mem.Crash(vfstest.CrashConfig{}), p))
		})
	}
}

func TestJournalIsBounded(t *testing.T) {
	journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, c *Committer) {
		cut(t, mem, p.Journal(), maxJournalBytes-10)
		require.NoError(t, advance(c, 4))
		requireFolded(t, mem, p, 4)
	})
}

func TestJournalModeAndLinks(t *testing.T) {
	testplan.NeedUnix(t, "Windows has no permission bits")
	synctest.Test(t, func(t *testing.T) {
		p, err := Locate(store.Local(nil, t.TempDir()))
		require.NoError(t, err)
		mustCommit(t, vfs.OS, p, 1)
		require.NoError(t, os.Chmod(p.File, 0o640))
		c := committer(vfs.OS, p, "g")
		require.NoError(t, advance(c, 2))
		info, err := os.Stat(p.Journal())
		require.NoError(t, err)
		require.EqualValues(t, 0o640, info.Mode())
		require.NoError(t, c.Replace(unchanged))

		other := filepath.Join(t.TempDir(), "other")
		require.NoError(t, os.WriteFile(other, nil, 0o600))
		for i, link := range []func(from, to string) error{os.Symlink, os.Link} {
			require.NoError(t, link(other, p.Journal()))
			require.NoError(t, advance(c, uint64(3+i)))
			requireFolded(t, vfs.OS, p, uint64(3+i))
			data, err := os.ReadFile(other)
			require.NoError(t, err)
			require.Empty(t, data)
		}
		require.NoError(t, c.Close())
	})
}

// goldenJournal returns a journal of the golden offsets.json. Its last line is torn.
func goldenJournal(t testing.TB) journalFile {
	lines, err := os.ReadFile(filepath.Join("testdata", "journal-v1", "offsets.json.journal"))
	require.NoError(t, err)
	return journalFile{exists: true, lines: lines, modified: time.Unix(1_800_000_000, 0)}
}

func replayed(t testing.TB, j journalFile) File {
	f, err := decode(golden(t))
	require.NoError(t, err)
	j.replay(golden(t), &f)
	return f
}

func TestGoldenJournal(t *testing.T) {
	j := goldenJournal(t)
	want := Entry{Next: 89057, Check: "215ddd5567ca2590", Gen: 7, Progress: Progress{Acked: [][2]uint64{{89058, 89060}}, Check: "9f86d081884c7d65"}}
	require.Equal(t, want, replayed(t, j).Groups["billing"]["orders-0"])
	require.Equal(t, versionOf(golden(t), j.modified), versionOf(golden(t), j.modified.Add(time.Millisecond)), "tar keeps only seconds")
	line, err := versionOf(golden(t), j.modified).appendLine(nil, "billing", "orders-0", want)
	require.NoError(t, err)
	require.Equal(t, string(slices.Collect(bytes.Lines(j.lines))[1]), string(line))
}

// Of lines that are whole, torn, changed, stale or of another generation, the last whole one counts.
func TestReplayProperty(t *testing.T) {
	rng, j := testplan.Rand(t), goldenJournal(t)
	for range testplan.Count(200, 2000, 20_000) {
		j.lines = nil
		want := uint64(89055)
		for next := range uint64(6) {
			v, e, kind := versionOf(golden(t), j.modified), Entry{Next: next, Gen: 7}, rng.IntN(5)
			switch kind {
			case 0:
				want = next
			case 1:
				v = versionOf(golden(t), j.modified.Add(time.Second))
			case 2:
				e.Gen++
			}
			line, err := v.appendLine(nil, "billing", "orders-0", e)
			require.NoError(t, err)
			switch kind {
			case 3:
				line = line[:rng.IntN(len(line)-1)]
			case 4:
				line[rng.IntN(len(line))] ^= 1 << rng.IntN(8)
			}
			j.lines = append(j.lines, line...)
		}
		require.Equal(t, want, replayed(t, j).Groups["billing"]["orders-0"].Next, "%s", j.lines)
	}
}

// No journal adds an entry, changes a generation or leads to a file that cannot be stored.
func FuzzJournal(f *testing.F) {
	j := goldenJournal(f)
	f.Add(j.lines, []byte(`{"group":"billing","partition":"orders-0","entry":{"next":1,"gen":7}`))
	f.Fuzz(func(t *testing.T, lines, text []byte) {
		j.lines = fmt.Appendf(slices.Clip(lines), "%s%s%s%s", text, sumField, versionOf(golden(t), j.modified).sum(text), lineEnd)
		file := replayed(t, j)
		require.Len(t, file.Groups, 1)
		require.Len(t, file.Groups["billing"], 1)
		require.EqualValues(t, 7, file.Groups["billing"]["orders-0"].Gen)
		_, err := encode(&file)
		require.NoError(t, err)
	})
}

// A file system may persist the removal of the journal without the rename that came before it.
func TestRetriedFoldSyncsBeforeItRemoves(t *testing.T) {
	journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, c *Committer) {
		failing := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSyncDir {
				return syscall.EIO
			}
			return nil
		})
		for range 2 {
			_, err := Update(on(failing, p), 0, func(*File) error { return nil })
			require.ErrorIs(t, err, syscall.EIO)
			_, err = mem.Lstat(p.Journal())
			require.NoError(t, err)
		}
		require.NoError(t, c.Close())
		requireFolded(t, mem, p, 3)
	})
}

// The directory may be about to become a topic, which refuses any other file.
func TestFoldCreatesNoFileInANewDirectory(t *testing.T) {
	journaled(t, func(t *testing.T, mem *vfstest.Mem, p Paths, c *Committer) {
		for _, name := range []string{p.File, p.Prev(), p.Journal()} {
			require.NoError(t, mem.Remove(name))
		}
		require.NoError(t, c.Close())
		_, err := mem.Lstat(p.File)
		require.ErrorIs(t, err, os.ErrNotExist)
	})
}
