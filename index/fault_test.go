package index

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

// during returns options under which act runs once, when the second block of
// the records is about to be read.
func during(act func()) *Options {
	calls := 0
	return &Options{Progress: func(done, total int64) {
		calls++
		if calls == 2 {
			act()
		}
	}}
}

// manyBlocks is the content of a records file that a build reads in several blocks.
var manyBlocks = strings.Repeat("{\"k\":\"a line like any other\"}\n", 4*blockSize/30)

// eachWay runs test for a new index, for one that belongs to another file and is rebuilt, and for one that is extended.
// before is the index that existed at the start, or nil.
func eachWay(t *testing.T, test func(t *testing.T, l logFile, before []byte)) {
	for name, before := range map[string][]byte{
		"new": nil, "foreign": entries(0, 3, 4), "extended": reference(manyBlocks[:300]),
	} {
		t.Run(name, func(t *testing.T) {
			l := newLog(t, manyBlocks)
			if before != nil {
				l.write(l.idx, before)
			}
			test(t, l, before)
		})
	}
}

// requireIndex fails unless the index is want, or missing where want is nil.
func (l logFile) requireIndex(want []byte) {
	l.t.Helper()
	l.requireNoTemps()
	if want == nil {
		require.NoFileExists(l.t, l.idx)
	} else {
		require.Equal(l.t, want, l.read(l.idx))
	}
}

func TestCancel(t *testing.T) {
	stopped := errors.New("stopped by hand")
	eachWay(t, func(t *testing.T, l logFile, before []byte) {
		ctx, cancel := context.WithCancelCause(t.Context())
		r, err := BuildFile(ctx, l.records, l.idx, during(func() { cancel(stopped) }))
		require.ErrorIs(t, err, stopped)
		require.False(t, r.Rebuilt || r.Extended)
		l.requireIndex(before)
		_, err = l.build(nil)
		require.NoError(t, err)
		l.requireFits()
	})
}

// A canceled extension keeps the entries that it has written, and the next build continues from there.
func TestCancelKeepsProgress(t *testing.T) {
	l := newLog(t, strings.Repeat("{}\n", blockSize))
	l.write(l.idx, append(entries(0), 1, 2))
	ctx, cancel := context.WithCancel(t.Context())
	_, err := BuildFile(ctx, l.records, l.idx, during(cancel))
	require.ErrorIs(t, err, context.Canceled)
	kept := l.read(l.idx)
	require.Greater(t, len(kept), bufferSize/2)
	require.Equal(t, reference(string(l.read(l.records)))[:len(kept)], kept)

	r, err := l.build(nil)
	require.NoError(t, err)
	require.EqualValues(t, blockSize-Count(int64(len(kept))), r.Added)
	l.requireFits()
}

func TestCancelCheck(t *testing.T) {
	l := newLog(t, manyBlocks)
	_, err := l.build(nil)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	o := during(cancel)
	_, _, err = CheckFile(ctx, l.records, l.idx, o)
	require.ErrorIs(t, err, context.Canceled)
	l.requireFits()
}

func TestRecordsCutShort(t *testing.T) {
	for name, size := range map[string]int64{"before the place": 300, "to nothing": 0, "after the place": int64(len(manyBlocks)) - 1} {
		t.Run(name, func(t *testing.T) {
			eachWay(t, func(t *testing.T, l logFile, before []byte) {
				cut := during(func() { require.NoError(t, os.Truncate(l.records, size)) })
				_, err := l.build(cut)
				require.ErrorContains(t, err, "truncated")
				require.ErrorIs(t, err, io.ErrUnexpectedEOF)
				require.ErrorContains(t, err, l.records)
				l.requireIndex(before)
			})
		})
	}
}

// If records are truncated after the build has read them, the build fails and leaves the index as it was.
func TestRecordsCutShortBehind(t *testing.T) {
	eachWay(t, func(t *testing.T, l logFile, before []byte) {
		_, err := l.build(&Options{Progress: func(done, total int64) {
			if done == total {
				require.NoError(t, os.Truncate(l.records, total/2))
			}
		}})
		require.ErrorIs(t, err, errTruncated)
		require.ErrorContains(t, err, l.records)
		l.requireIndex(before)
	})
}

// CheckFile fails if the file is truncated while it counts the lines that the index does not list yet.
func TestRecordsCutShortWhileCounted(t *testing.T) {
	l := newLog(t, manyBlocks)
	l.write(l.idx, reference(manyBlocks[:30]))
	_, _, err := CheckFile(t.Context(), l.records, l.idx, during(func() { require.NoError(t, os.Truncate(l.records, 50)) }))
	require.ErrorIs(t, err, errTruncated)
	require.ErrorContains(t, err, l.idx)
}

// A build fails if the records file is replaced after it was locked and before it is opened, because the lock does not
// cover the new file.
func TestRecordsReplacedBehindTheLock(t *testing.T) {
	l := newLog(t, "{}\n")
	_, err := l.build(failOn(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpOpen && op.Path == l.records {
			require.NoError(t, os.Remove(l.records))
			l.write(l.records, []byte("[]\n[]\n"))
		}
		return nil
	}))
	require.ErrorIs(t, err, errReplaced)
	l.requireIndex(nil)
}

func TestRecordsGrow(t *testing.T) {
	eachWay(t, func(t *testing.T, l logFile, before []byte) {
		l.write(l.records, []byte(manyBlocks+"{\"torn\":"))
		r, err := l.build(during(func() {
			f, err := os.OpenFile(l.records, os.O_APPEND|os.O_WRONLY, 0)
			require.NoError(t, err)
			_, err = f.WriteString("1}\n{}\n")
			require.NoError(t, errors.Join(err, f.Close()))
		}))
		require.NoError(t, err)
		require.EqualValues(t, len(manyBlocks), r.End)
		require.EqualValues(t, 8, r.Tail)
		require.True(t, bytes.Equal(reference(manyBlocks), l.read(l.idx)))

		r, err = l.build(nil)
		require.NoError(t, err)
		require.EqualValues(t, 2, r.Added)
		l.requireFits()
	})
}

func TestRecordsReplaced(t *testing.T) {
	eachWay(t, func(t *testing.T, l logFile, before []byte) {
		other := l.records + ".new"
		l.write(other, []byte(strings.Repeat("\n", 2*len(manyBlocks))))
		_, err := l.build(during(func() { require.NoError(t, vfs.OS.Rename(other, l.records)) }))
		require.ErrorIs(t, err, errReplaced)
		l.requireIndex(before)
	})
}

// failOn returns options with a file system that calls fails before each operation. An error from it fails the
// operation.
func failOn(fails func(op vfstest.Op) error) *Options {
	return &Options{FS: vfstest.NewFault(vfs.OS, fails)}
}

func isWrite(op vfstest.Op) bool { return op.Kind == vfstest.OpWrite || op.Kind == vfstest.OpWriteAt }

func TestDiskFull(t *testing.T) {
	eachWay(t, func(t *testing.T, l logFile, before []byte) {
		_, err := l.build(failOn(func(op vfstest.Op) error {
			if isWrite(op) { // more than one entry reaches the file, less than two
				return vfstest.ShortWrite{N: 13, Err: syscall.ENOSPC}
			}
			return nil
		}))
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.ErrorContains(t, err, l.idx)
		l.requireIndex(before)
	})
}

func TestDiskFullLater(t *testing.T) {
	l := newLog(t, strings.Repeat("{}\n", blockSize))
	l.write(l.idx, append(entries(0, 3), 1))
	writes := 0
	_, err := l.build(failOn(func(op vfstest.Op) error {
		if isWrite(op) {
			writes++
		}
		if writes == 3 && isWrite(op) {
			return vfstest.ShortWrite{N: op.Size - 1, Err: syscall.ENOSPC}
		}
		return nil
	}))
	require.ErrorIs(t, err, syscall.ENOSPC)
	l.requireIndex(entries(0, 3))
}

func TestReadErrors(t *testing.T) {
	eachWay(t, func(t *testing.T, l logFile, before []byte) {
		for _, name := range []string{l.records, l.idx} {
			if name == l.idx && before == nil {
				continue
			}
			opts := failOn(func(op vfstest.Op) error {
				if op.Kind == vfstest.OpReadAt && op.Path == name {
					return syscall.EIO
				}
				return nil
			})
			_, err := l.build(opts)
			require.ErrorIs(t, err, syscall.EIO)
			l.requireIndex(before)
			if before != nil {
				_, _, err = CheckFile(t.Context(), l.records, l.idx, opts)
				require.ErrorIs(t, err, syscall.EIO)
			}
		}
	})
}

// If any file operation fails, the build returns that error, and the index is either complete or unchanged.
func TestAnyOperationFails(t *testing.T) {
	testplan.From(t, testplan.CI)
	eachWay(t, func(t *testing.T, l logFile, before []byte) {
		after := reference(manyBlocks)
		for n := 1; ; n++ {
			fsys := vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
				if op.N == n {
					return syscall.EIO
				}
				return nil
			})
			_, err := l.build(&Options{FS: fsys})
			if len(fsys.Ops()) < n {
				require.NoError(t, err)
				require.Greater(t, n, 10)
				break
			}
			op := fsys.Ops()[n-1]
			if op.Kind != vfstest.OpClose { // An error from closing a file that was only read is ignored.
				require.ErrorIs(t, err, syscall.EIO, "%+v", op)
			}
			if now, err := os.ReadFile(l.idx); err == nil && bytes.Equal(now, after) {
				require.NoError(t, os.Remove(l.idx))
				if before != nil {
					l.write(l.idx, before)
				}
			}
			l.requireIndex(before)
		}
		l.requireFits()
	})
}

func TestDirectoryNotWritable(t *testing.T) {
	for _, cause := range []error{syscall.EACCES, syscall.EROFS} {
		l := newLog(t, "{}\n")
		_, err := l.build(failOn(func(op vfstest.Op) error {
			if op.Kind == vfstest.OpOpen && strings.Contains(op.Path, ".tmp") {
				return cause
			}
			return nil
		}))
		require.ErrorIs(t, err, cause)
		require.ErrorContains(t, err, "index "+l.idx+" of "+l.records+": directory "+filepath.Dir(l.idx)+" is not writable")
	}
}

// An index that is up to date is opened only once, for reading, so a build needs write permission only to change it.
func TestReadOnlyIndex(t *testing.T) {
	l := newLog(t, "{}\n")
	_, err := l.build(nil)
	require.NoError(t, err)
	readOnly := func() *Options {
		opens := 0
		return failOn(func(op vfstest.Op) error {
			if op.Kind == vfstest.OpOpen && op.Path == l.idx {
				opens++
				if opens > 1 {
					return fs.ErrPermission
				}
			}
			return nil
		})
	}
	_, err = l.build(readOnly())
	require.NoError(t, err)
	l.write(l.records, []byte("{}\n[]\n"))
	_, err = l.build(readOnly())
	require.ErrorIs(t, err, fs.ErrPermission)
	require.ErrorContains(t, err, l.idx)
	l.requireIndex(entries(0, 3))
}

// An extension returns the error of any of its syncs. If it was not complete by then, its entries are removed.
func TestExtendSyncFails(t *testing.T) {
	l := newLog(t, strings.Repeat("\n", trustOrdered+chunkSize))
	l.write(l.idx, entries(0))
	for fail := 1; fail <= 3; fail++ {
		syncs := 0
		_, err := l.build(failOn(func(op vfstest.Op) error {
			if op.Kind == vfstest.OpSync {
				syncs++
				if syncs == fail {
					return syscall.EIO
				}
			}
			return nil
		}))
		require.ErrorIs(t, err, syscall.EIO)
		if fail < 3 { // The third sync comes after the last entry.
			l.requireIndex(entries(0))
		}
	}
}

// An extension never leaves more entries unsynced than Trusted checks after a crash.
func TestExtendSyncsAsItGoes(t *testing.T) {
	l := newLog(t, strings.Repeat("\n", 3*trustOrdered))
	l.write(l.idx, entries(0))
	fsys := vfstest.NewFault(vfs.OS, nil)
	_, err := l.build(&Options{FS: fsys})
	require.NoError(t, err)
	// Assume that a killed build left the greatest allowed number of entries unsynced.
	dirty, most, total := trustOrdered*EntrySize, 0, 0
	for _, op := range fsys.Ops() {
		switch op.Kind {
		case vfstest.OpWriteAt:
			dirty, total = dirty+op.Size, total+op.Size
			most = max(most, dirty)
		case vfstest.OpSync:
			dirty = 0
		}
	}
	require.Zero(t, dirty)
	require.LessOrEqual(t, most, trustOrdered*EntrySize)
	require.Equal(t, 3*trustOrdered*EntrySize, total)
}

// An extension fails if a program that takes no lock extends, replaces or removes the index meanwhile.
func TestIndexChangedMeanwhile(t *testing.T) {
	for name, change := range map[string]func(l logFile) error{
		"grown": func(l logFile) error { return os.WriteFile(l.idx, entries(0, 30, 60), 0o600) },
		"replaced": func(l logFile) error {
			return errors.Join(os.Remove(l.idx), os.WriteFile(l.idx, entries(0, 30), 0o600))
		},
		"removed": func(l logFile) error { return os.Remove(l.idx) },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLog(t, manyBlocks)
			l.write(l.idx, entries(0, 30))
			_, err := l.build(during(func() { require.NoError(t, change(l)) }))
			require.Error(t, err)
			require.ErrorContains(t, err, l.idx)
			if name == "grown" {
				require.ErrorIs(t, err, errChanged)
				l.requireIndex(entries(0, 30, 60))
			}
		})
	}
}
