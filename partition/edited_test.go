package partition

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

// saveByRename replaces a file without syncing anything.
func saveByRename(t *testing.T, fsys vfs.FS, name, text string) {
	f, err := fsys.Open(name+"~", os.O_RDWR|os.O_CREATE, 0o600)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte(text), 0)
	require.NoError(t, errors.Join(err, f.Close(), fsys.Rename(name+"~", name)))
}

var saves = map[string]func(*testing.T, vfs.FS, string, string){"rename": saveByRename, "in place": saveInPlace}

// editedLog is a log with 100 records from an earlier writer and 100 from a live one.
type editedLog struct {
	*Partition
	mem     *vfstest.Mem
	records string
	logged  *bytes.Buffer
	save    func(text string)
}

// eachEdit runs a test for every kind of log, sync mode and way of saving.
func eachEdit(t *testing.T, name string, test func(*testing.T, editedLog)) {
	for path, records := range map[string]string{"p": firstPair.Records, "f.jsonl": "f.jsonl"} {
		for _, mode := range syncModes {
			for way, save := range saves {
				t.Run(fmt.Sprintf("%s,%s,%v,%s", name, path, mode, way), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						l := editedLog{mem: vfstest.NewMem(), records: records, logged: new(bytes.Buffer)}
						l.save = func(text string) { save(t, l.mem, records, text) }
						opts := &Options{FS: l.mem, Sync: mode, Logger: slog.New(slog.NewTextHandler(l.logged, nil))}
						earlier := mustOpen(t, path, opts)
						appendPayments(t, earlier, 0, 100)
						require.NoError(t, earlier.Close())
						l.Partition = mustOpen(t, path, opts)
						defer l.Close() // ends its goroutines if the test fails
						appendPayments(t, l.Partition, 100, 200)
						time.Sleep(100 * time.Millisecond) // the records are published
						test(t, l)
					})
				})
			}
		}
	}
}

func TestStaleSaveLosesNothing(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, kept := range []int{100, 150, 200} {
		for _, total := range []int{200, 210} {
			eachEdit(t, fmt.Sprintf("%d of %d", kept, total), func(t *testing.T, l editedLog) {
				if kept == total {
					require.NoError(t, l.Sync()) // The next Sync then has only the save to handle.
				}
				l.save(payments(0, kept))
				appendPayments(t, l.Partition, 200, total)
				require.NoError(t, l.Sync())
				if kept < 200 {
					require.Contains(t, l.logged.String(), fmt.Sprintf("restored records %d to ", kept))
				}
				_, err := l.mem.Lock(l.records)
				require.ErrorIs(t, err, ErrLocked)
				require.Equal(t, strings.Fields(payments(0, total)), read(t, l.Partition, 0))
				after := l.mem.Crash(vfstest.CrashConfig{})
				require.Equal(t, payments(0, total), fileText(t, after, l.records))
				require.Zero(t, requireClean(t, after, l.Path()))
			})
		}
	}
}

func TestChangedSaveKeepsTheOriginals(t *testing.T) {
	for name, text := range map[string]string{
		"changed": payments(0, 120) + "{}\n" + payments(121, 150),
		"deleted": payments(0, 120) + payments(121, 200),
	} {
		eachEdit(t, name, func(t *testing.T, l editedLog) {
			l.save(text)
			// In the weaker modes the record is stored, even if its publication then finds the save.
			_, err := l.ReadFrom(strings.NewReader(payments(200, 201)))
			stored := 201
			if failed, ok := errors.AsType[*BatchError](err); ok {
				stored = 200 + failed.Stored
			}
			unsaved := strings.Replace(l.records, "0.jsonl", "0", 1) + ".unsaved-120"
			err = l.Close()
			require.ErrorIs(t, err, ErrPoisoned)
			require.ErrorContains(t, err, fmt.Sprintf("%s holds the original records 120 to %d", unsaved, stored-1))
			require.True(t, strings.HasPrefix(fileText(t, l.mem, l.records), text), "the edit stays")
			require.Equal(t, payments(120, stored), fileText(t, l.mem.Crash(vfstest.CrashConfig{}), unsaved))
		})
	}
}

func TestFileCutWithinALineIsRestored(t *testing.T) {
	eachEdit(t, "cut", func(t *testing.T, l editedLog) {
		l.save(payments(0, 150) + `{"n":15`)
		appendPayments(t, l.Partition, 200, 201)
		require.NoError(t, l.Close())
		require.Equal(t, payments(0, 201), fileText(t, l.mem, l.records))
	})
}

func TestRotationIsNotUndone(t *testing.T) {
	for _, compressed := range []bool{false, true} {
		mem := vfstest.NewMem()
		p := mustOpen(t, "f.jsonl", &Options{FS: mem})
		appendPayments(t, p, 0, 3)
		require.NoError(t, mem.Rename("f.jsonl", "f.jsonl.1"))
		saveByRename(t, mem, "f.jsonl", "")
		if compressed {
			require.NoError(t, mem.Remove("f.jsonl.1"))
		}
		require.ErrorIs(t, p.Close(), ErrReplaced)
		require.Empty(t, fileText(t, mem, "f.jsonl"))
	}
}

func TestReadersMoveToTheRestoredFile(t *testing.T) {
	for path, records := range map[string]string{"p": firstPair.Records, "f.jsonl": "f.jsonl"} {
		mem := vfstest.NewMem()
		p := mustOpen(t, path, &Options{FS: mem, TailCache: -1})
		for n := 3; n < 12; n += 3 {
			appendPayments(t, p, n-3, n)
			last, err := p.Get(uint64(n - 1))
			require.NoError(t, err)
			require.Equal(t, payments(n-1, n), string(last)+"\n")
			saveByRename(t, mem, records, payments(0, 1))
		}
		require.NoError(t, p.Close())
	}
}

func TestStaleSaveBetweenSharedTurns(t *testing.T) {
	for path, records := range map[string]string{"p": firstPair.Records, "f.jsonl": "f.jsonl"} {
		opts := &Options{FS: vfstest.NewMem(), Shared: true, Sync: SyncOS}
		a, b := mustOpen(t, path, opts), mustOpen(t, path, opts)
		appendPayments(t, a, 0, 3)
		appendPayments(t, b, 3, 6)
		saveByRename(t, opts.FS, records, payments(0, 2))
		appendPayments(t, a, 6, 7)
		appendPayments(t, b, 7, 8)
		require.NoError(t, errors.Join(a.Close(), b.Close()))
		require.Equal(t, payments(0, 8), fileText(t, opts.FS, records))
		require.Zero(t, requireClean(t, opts.FS, path))
	}
}

// A writer restores the records that an editor's save has dropped. After a crash at any step of that, the log is either
// complete or refuses appends.
func TestCrashWhileRestoring(t *testing.T) {
	for _, save := range saves {
		for step, done := int64(1), false; !done; step++ {
			mem := vfstest.NewMem()
			var left atomic.Int64
			left.Store(1 << 30)
			p := mustOpen(t, "p", &Options{FS: vfstest.NewFault(mem, func(vfstest.Op) error {
				if left.Add(-1) < 0 {
					return vfstest.ErrCrashed
				}
				return nil
			})})
			appendPayments(t, p, 0, 6)
			require.NoError(t, p.Sync())
			save(t, mem, firstPair.Records, payments(0, 3))
			left.Store(step)
			_, err := p.ReadFrom(strings.NewReader(payments(6, 7)))
			done = err == nil
			for _, loss := range []vfstest.CrashConfig{{}, {Names: vfstest.NamesKept}, {Names: vfstest.NamesKept, Data: vfstest.DataKept}} {
				reopened, err := Open("p", &Options{FS: mem.Crash(loss)})
				if err != nil && !done {
					require.ErrorAs(t, err, new(*CorruptError))
					continue
				}
				require.NoError(t, err)
				got := strings.Join(read(t, reopened, 0), "\n") + "\n"
				require.True(t, got == payments(0, 7) || got == payments(0, 6) && !done, "step %d: %s", step, got)
				require.NoError(t, reopened.Close())
			}
			require.Error(t, p.Close())
		}
	}
}

func TestNoRoomToRestore(t *testing.T) {
	mem := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpWrite && op.Path == firstPair.Records+".tmp" {
			return syscall.ENOSPC
		}
		return nil
	})})
	appendPayments(t, p, 0, 6)
	saveByRename(t, mem, firstPair.Records, payments(0, 4))
	require.ErrorIs(t, p.Close(), syscall.ENOSPC)
	require.Equal(t, payments(4, 6), fileText(t, mem, "p/00000000000000000000.unsaved-4"))
}

func TestFollowerWaitsForASave(t *testing.T) {
	for _, finished := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			opts := &Options{FS: vfstest.NewMem()}
			p := mustOpen(t, "p", opts)
			other, err := OpenReader("p", opts)
			require.NoError(t, err)
			r := other.Reader(0)
			_, err = r.Next()
			require.Equal(t, io.EOF, err)
			appendPayments(t, p, 0, 1)
			require.NoError(t, p.Close())

			saveInPlace(t, opts.FS, firstPair.Records, "")
			want := segment.ErrIndexMismatch
			if finished {
				want = nil
				time.AfterFunc(time.Second, func() { saveInPlace(t, opts.FS, firstPair.Records, payments(0, 1)) })
			}
			_, err = r.Next()
			require.ErrorIs(t, err, want)
			require.NoError(t, other.Close())
		})
	}
}

func TestSharedWriterWaitsForASaveInPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := mustOpen(t, t.TempDir(), &Options{Shared: true, Sync: SyncOS, FS: vfs.OS})
		records := segment.PairAt(p.Path(), 0).Records
		appendPayments(t, p, 0, 6)
		saveInPlace(t, vfs.OS, records, "")
		time.AfterFunc(210*time.Millisecond, func() { saveInPlace(t, vfs.OS, records, payments(0, 6)) })
		appendPayments(t, p, 6, 7)
		require.NoError(t, p.Close())
		require.Equal(t, payments(0, 7), fileText(t, vfs.OS, records))
	})
}

func TestLongerSaveIsFoundWithoutAnAppend(t *testing.T) {
	eachEdit(t, "longer", func(t *testing.T, l editedLog) {
		l.save(payments(0, 120) + " " + payments(120, 200))
		require.ErrorContains(t, l.Close(), "holds the original records 120 to 199")
	})
}

// Most editors save by renaming a new file, and do not sync the directory. A writer that opens the log must sync it, or
// a power loss would restore the old file without the newly acknowledged records.
func TestSavedByRename(t *testing.T) {
	inTopic := dirLog
	inTopic.postpone = true
	for _, log := range []crashLog{dirLog, inTopic, plainLog} {
		mem := vfstest.NewMem()
		p := mustOpen(t, log.path, log.options(mem, SyncAlways))
		_, err := p.AppendBatch([][]byte{[]byte(`{"n":0}`), []byte(`{"n":1}`)})
		require.NoError(t, errors.Join(err, p.Close()))

		f, err := mem.Open(log.pair().Records+".swp", os.O_RDWR|os.O_CREATE, 0o600)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte("{\"n\":7}\n{\"n\":1}\n"), 0)
		require.NoError(t, errors.Join(err, f.Sync(), f.Close()))
		require.NoError(t, mem.Rename(log.pair().Records+".swp", log.pair().Records))

		p = mustOpen(t, log.path, log.options(mem, SyncAlways))
		_, err = p.Append([]byte(`{"n":2}`))
		require.NoError(t, err)
		after := mem.Crash(vfstest.CrashConfig{})
		require.Error(t, p.Close(), "the power is gone")
		opts := log.options(after, SyncAlways)
		opts.OnMismatch = reader.MismatchWarn
		p = mustOpen(t, log.path, opts)
		require.Equal(t, []string{`{"n":7}`, `{"n":1}`, `{"n":2}`}, read(t, p, 0), log.path)
		require.NoError(t, p.Close())
	}
}

// Open syncs the directory after an editor's save even if partition.json needs no update. Otherwise a power loss would
// restore the old file without the newly acknowledged records.
func TestSavedFileIsDurable(t *testing.T) {
	mem := vfstest.NewMem()
	p := mustOpen(t, "p", &Options{FS: mem})
	_, err := p.Append([]byte("1"))
	require.NoError(t, err)
	require.NoError(t, p.Close())
	pair := segment.PairAt("p", 0)
	require.NoError(t, vfs.ReplaceFile(unsyncedNames{mem}, pair.Records, []byte("1\n"), 0o600))

	p = mustOpen(t, "p", &Options{FS: mem})
	_, err = p.Append([]byte("2"))
	require.NoError(t, err)
	after := mem.Crash(vfstest.CrashConfig{})
	_ = p.Close()
	r := mustOpen(t, "p", &Options{FS: after})
	require.Equal(t, []string{"1", "2"}, read(t, r, 0))
	require.NoError(t, r.Close())
}

// If another program empties or extends the records file, the writer is poisoned, and removes nothing from that file.
func TestCutUnderWriter(t *testing.T) {
	for _, mode := range []SyncMode{SyncAlways, SyncInterval, SyncOS} {
		for name, change := range map[string]func(f vfs.File) error{
			"emptied":              func(f vfs.File) error { return f.Truncate(0) },
			"line added by hand":   func(f vfs.File) error { _, err := f.WriteAt([]byte("[]\n"), 16); return err },
			"line without newline": func(f vfs.File) error { _, err := f.WriteAt([]byte("[]"), 16); return err },
		} {
			t.Run(mode.String()+" "+name, func(t *testing.T) {
				fsys := vfstest.NewMem()
				p := mustOpen(t, "p", &Options{FS: fsys, Sync: mode})
				_, err := p.AppendBatch([][]byte{[]byte(`{"n":0}`), []byte(`{"n":1}`)})
				require.NoError(t, err)
				require.NoError(t, p.Sync())
				f, err := fsys.Open(recordsFile, os.O_RDWR, 0)
				require.NoError(t, err)
				require.NoError(t, change(f))
				require.NoError(t, f.Close())
				changed := taken(t, fsys)["00000000000000000000.jsonl"]

				_, err = p.Append([]byte(`{"n":2}`))
				err = errors.Join(err, p.Sync())
				require.ErrorIs(t, err, ErrForeignWrite)
				_, err = p.Append([]byte(`{"n":3}`))
				require.ErrorIs(t, err, ErrPoisoned)
				require.ErrorIs(t, p.Close(), ErrForeignWrite)
				after := taken(t, fsys)["00000000000000000000.jsonl"]
				require.True(t, strings.HasPrefix(after, changed), "nothing is cut: %q, then %q", changed, after)
			})
		}
	}
}

// A reader that only calls Get still notices that its plain file was replaced.
func TestReplacedUnderGet(t *testing.T) {
	path := writeFile(t, filepath.Join(t.TempDir(), "f.jsonl"), "\"old\"\n\"old\"\n")
	require.NoError(t, mustOpen(t, path, nil).Close()) // builds the index
	r, err := OpenReader(path, nil)
	require.NoError(t, err)
	for range 100 {
		_, err := r.Get(1)
		require.NoError(t, err)
	}
	writeFile(t, path+".new", "\"new\"\n\"new\"\n")
	require.NoError(t, vfs.OS.Rename(path+".new", path))
	data, err := r.Get(1)
	require.NoError(t, err)
	require.Equal(t, `"new"`, string(data))
	require.NoError(t, r.Close())
}
