package logsink

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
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
	"example.com/jlq/partition"
)

const firstSegment = "00000000000000000000.jsonl"

// requireAccounted requires each line to be either stored once or reported.
func (s *sink) requireAccounted(records []string, lines string) {
	all := slices.Concat(records, s.failed)
	for line := range strings.FieldsSeq(lines) {
		copies := len(slices.DeleteFunc(slices.Clone(all), func(l string) bool { return l != line }))
		require.True(s.t, copies == 1 || copies == 0 && slices.Contains(s.uncertain, line),
			"line %s: stored %v, failed %v: %v", line, records, s.failed, s.errs)
	}
}

func TestEveryOperationFails(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, mode := range []partition.SyncMode{partition.SyncAlways, partition.SyncOS} {
		for _, fault := range []error{syscall.EIO, vfstest.ShortWrite{N: 3, Err: syscall.ENOSPC}} {
			for _, length := range []int64{1, 2, 1000} {
				for start, reached := int64(1), true; reached; start++ {
					var armed atomic.Bool
					var ops atomic.Int64
					fsys := vfstest.NewFault(vfstest.NewMem(), func(vfstest.Op) error {
						if armed.Load() {
							if n := ops.Add(1); start <= n && n < start+length {
								return fault
							}
						}
						return nil
					})
					s := openSink(t, "p", partition.Options{FS: fsys, Sync: mode, SegmentRecords: 3})
					armed.Store(true)
					s.write("1\n2\n")
					s.write("3\n4\n5\n6\n")
					require.Equal(t, s.Sync() == nil, s.errs == nil)
					armed.Store(false)
					reached = ops.Load() >= start
					s.write("7\n")
					records := s.finish()
					s.requireAccounted(records, "1 2 3 4 5 6")
					require.Contains(t, records, "7", s.errs)
					require.True(t, slices.IsSorted(records), records)
				}
			}
		}
	}
}

func save(t *testing.T, name, content string, inPlace bool) {
	if inPlace {
		require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	} else {
		require.NoError(t, vfs.ReplaceFile(vfs.OS, name, []byte(content), 0o600))
	}
}

func TestEditorSave(t *testing.T) {
	testplan.From(t, testplan.CI)
	edits := map[string]string{
		"unchanged": "1\n2\n3\n", "stale": "1\n", "longer": "1\n222\n3\n",
		"deleted": "1\n3\n", "added": "1\n2\n3\n0\n", "broken": "1\n{{\n3\n",
	}
	for name, content := range edits {
		for _, log := range []string{"p", "f.jsonl"} {
			for _, inPlace := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%s/inPlace=%v", name, log, inPlace), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { checkSave(t, log, content, inPlace) })
				})
			}
		}
	}
}

func checkSave(t *testing.T, log, content string, inPlace bool) {
	// On vfs.OS itself the writer waits for the editor while it holds a mutex, which
	// would stop the fake clock.
	s := openSink(t, filepath.Join(t.TempDir(), log), partition.Options{FS: vfstest.NewFault(vfs.OS, nil)})
	s.write("1\n2\n3\n")
	require.NoError(t, s.Sync())
	file := s.path
	if log == "p" {
		file = filepath.Join(file, firstSegment)
	}
	save(t, file, content, inPlace)
	s.write("40\n50\n")
	time.Sleep(time.Second)
	s.write("60\n")
	if strings.HasPrefix("1\n2\n3\n", content) {
		require.Empty(t, slices.Concat(s.failed, s.uncertain))
	}
	if len(s.failed) > 0 {
		require.ErrorContains(t, s.errs, "jlq repair")
		_, err := partition.Repair(t.Context(), s.path, nil, partition.RepairOptions{Execute: true, Renumber: true, AcceptEdits: true})
		require.NoError(t, err)
		time.Sleep(retryInterval)
	}
	s.write("70\n")
	records := s.finish()
	s.requireAccounted(records, "40 50 60")
	require.Contains(t, records, "70")
}

// An earlier, identical line is no evidence that an interrupted one was stored.
func TestRepeatedLineIsUncertain(t *testing.T) {
	s := openSink(t, filepath.Join(t.TempDir(), "f.jsonl"), partition.Options{})
	s.write("1\n")
	save(t, s.path, "0\n1\n", false)
	s.write("1\n")
	require.Equal(t, []string{"0", "1"}, s.finish())
	require.Equal(t, []string{"1"}, s.uncertain)
}

func TestDamagedLogStaysUnlockedForRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := vfstest.NewFault(vfs.OS, nil)
		s := openSink(t, t.TempDir(), partition.Options{FS: fsys})
		s.write("1\n2\n3\n")
		s.finish()
		s = openSink(t, s.path, partition.Options{FS: fsys})
		save(t, filepath.Join(s.path, firstSegment), "2\n", false)
		s.write("4\n")
		// The repair must change this time even if the clock is coarse.
		require.NoError(t, os.Chtimes(s.path, time.Now(), time.Now()))
		s.write("4\n")
		before := len(fsys.Ops())
		s.failed = nil
		for range 100 {
			s.write("5\n")
		}
		require.Len(t, s.failed, 100)
		for _, op := range fsys.Ops()[before:] {
			require.NotEqual(t, vfstest.OpLock, op.Kind)
		}
		_, err := partition.Repair(t.Context(), s.path, nil, partition.RepairOptions{Execute: true, Renumber: true})
		require.NoError(t, err)
		s.write("6\n")
		records := s.finish()
		require.Contains(t, records, "6")
		require.NotContains(t, records, "5")
	})
}
