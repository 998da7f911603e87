package projection

import (
	"bytes"
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/erase"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

func (s *service) editSnapshot(old, edited string) {
	data, err := os.ReadFile(s.snapshot)
	require.NoError(s, err)
	require.Contains(s, string(data), old)
	require.NoError(s, os.WriteFile(s.snapshot, bytes.Replace(data, []byte(old), []byte(edited), 1), 0o600))
}

// TestRebuild makes the snapshot of the amounts 1, 2, 3 and 4 unusable. restore goes back to the first two.
func TestRebuild(t *testing.T) {
	for name, change := range map[string]func(s *service, restore func()) []int{
		"missing": func(s *service, _ func()) []int {
			require.NoError(s, os.Remove(s.snapshot))
			return []int{1, 2, 3, 4}
		},
		"empty": func(s *service, _ func()) []int {
			require.NoError(s, os.Truncate(s.snapshot, 0))
			return []int{1, 2, 3, 4}
		},
		"edited": func(s *service, _ func()) []int {
			s.editSnapshot(`"Sum":10`, `"Sum":11`)
			return []int{1, 2, 3, 4}
		},
		"version": func(s *service, _ func()) []int {
			s.opts.Version++
			return []int{1, 2, 3, 4}
		},
		"skip": func(s *service, _ func()) []int {
			s.opts.Skip = []uint64{1}
			return []int{1, 0, 3, 4}
		},
		"restored": func(_ *service, restore func()) []int {
			restore()
			return []int{1, 2}
		},
		"restored and grown": func(s *service, restore func()) []int {
			restore()
			s.append(7, 8, 9)
			return []int{1, 2, 7, 8, 9}
		},
		"replaced": func(s *service, _ func()) []int {
			require.NoError(s, os.RemoveAll(s.log))
			s.append(9, 9, 9, 4)
			return []int{9, 9, 9, 4}
		},
		"restored with an equal last record": func(s *service, restore func()) []int {
			restore()
			s.append(7, 4)
			return []int{1, 2, 7, 4}
		},
	} {
		for _, trimmed := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				s := newService(t, 1, 2)
				restore := s.backup()
				s.append(3, 4)
				s.run(1, 2, 3, 4)
				want := change(s, restore)
				if !trimmed {
					require.NotZero(t, s.run(want...))
					require.Zero(t, s.run(want...))
					return
				}
				s.trim(1, true)
				_, err := s.tryOpen()
				gone, ok := errors.AsType[*TrimmedError](err)
				require.True(t, ok, err)
				require.Equal(t, [2]uint64{0, 1}, [2]uint64{gone.From, gone.Start})
			})
		}
	}
}

func TestTrimmedAfterSnapshot(t *testing.T) {
	s := newService(t, 1)
	s.run(1)
	s.append(2, 3)
	s.trim(2, true)
	_, err := s.tryOpen()
	require.ErrorContains(t, err, "the state needs the records from offset 1 on")
	require.ErrorAs(t, err, new(*TrimmedError))
}

func TestRebuildHoldsAllRecords(t *testing.T) {
	s := newService(t, 1, 2, 3)
	s.run(1, 2, 3)
	s.opts = Options{Version: 1, snapshotEvery: -1}
	s.open()
	require.Zero(t, s.trim(math.MaxUint64, false))
}

func TestErasure(t *testing.T) {
	s := newService(t, 1, 2, 3)
	s.run(1, 2, 3)
	s.erase("1")
	require.Equal(t, 2, s.run(1, 0, 3))
	s.append(4)
	s.erase("3")
	require.Zero(t, s.run(1, 0, 3, 0), "an erasure after the snapshot needs no rebuild")
	s.write(func(w *partition.Partition) error { return w.AppendAt(4, lines(5)...) })

	p := s.open()
	s.requireState(p, 1, 0, 3, 0, 5)
	s.erase("4")
	s.requireState(p, 1, 0, 3, 0, 0)
	require.NoError(t, p.Close())
	require.Zero(t, s.run(1, 0, 3, 0, 0))
}

func TestErasureOfText(t *testing.T) {
	s := newService(t)
	s.appendLines([]byte(`"secret"`), []byte(`"other"`))
	collect := func(all *[]string, _ uint64, text string) error {
		*all = append(*all, text)
		return nil
	}
	p, err := Open(s.log, s.snapshot, collect, s.options())
	require.NoError(t, err)
	require.NoError(t, p.Wait(patient(t), 2))
	_, err = erase.Run(t.Context(), s.log, erase.Selection{Text: "secret"}, &erase.Options{Execute: true})
	require.NoError(t, errors.Join(err, p.Wait(patient(t), 2), p.Close()))
	data, err := os.ReadFile(s.snapshot)
	require.NoError(t, err)
	require.Contains(t, string(data), `["******","other"]`)
}

func TestErasureWithoutRebuild(t *testing.T) {
	s := newService(t, 1, 2, 3)
	s.run(1, 2, 3)
	s.trim(1, false)
	p := s.open()
	s.erase("2")
	s.requireState(p, 1, 2, 3)
	require.NoError(t, p.Close())
	require.Contains(t, s.warned(), "keep the effect of records that were erased")

	s.warnings.Reset()
	s.append(4)
	require.Equal(t, 1, s.run(1, 2, 3, 4))
	require.Contains(t, s.warned(), "keep the effect of records that were erased")
}

func TestRestoreUndoesErasure(t *testing.T) {
	s := newService(t, 1, 2)
	restore := s.backup()
	s.append(3)
	s.erase("2")
	s.run(1, 2, 0)
	restore()
	s.append(9)
	s.trim(1, true)
	_, err := s.tryOpen()
	require.ErrorAs(t, err, new(*TrimmedError))
}

func TestRestoreWhileRunning(t *testing.T) {
	testplan.NeedUnix(t, "it renames a directory that has open files")
	s := newService(t, 1, 2)
	s.run(1, 2)
	s.trim(1, false)
	first, second := s.backup(), s.backup()
	s.opts.snapshotEvery = -1
	p := s.open()
	s.append(3, 4)
	s.requireState(p, 1, 2, 3, 4)
	first()
	s.requireState(p, 1, 2)
	s.append(5)
	s.requireState(p, 1, 2, 5)
	second()
	s.append(6, 7)
	s.requireState(p, 1, 2, 6, 7)
	require.NoError(t, p.Close())
}

func TestReplacedByCopyWithEqualLastRecord(t *testing.T) {
	testplan.NeedUnix(t, "it renames a directory that has open files")
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, 1)
		restore := s.backup()
		s.append(2, 4)
		p := s.open()
		s.requireState(p, 1, 2, 4)
		synctest.Wait() // The projection sleeps, so it does not see the shorter log.
		restore()
		s.append(3, 4)
		s.requireState(p, 1, 3, 4)
	})
}

func TestRestoreDuringReplay(t *testing.T) {
	testplan.NeedUnix(t, "it renames a directory that has open files")
	s := newService(t, 1)
	restore := s.backup()
	s.append(2, 3)
	reached, proceed := make(chan struct{}), make(chan struct{})
	p, err := Open(s.log, s.snapshot, func(t *total, offset uint64, e entry) error {
		if e.N == 2 {
			close(reached)
			<-proceed
		}
		return add(t, offset, e)
	}, s.options())
	require.NoError(t, err)
	defer p.Close()
	<-reached
	restore()
	s.append(7, 8)
	close(proceed)
	require.NoError(t, p.View(func(got *total, _ uint64) { require.Equal(t, model(1, 7, 8), *got) }))
}

func TestLogGoneForAWhile(t *testing.T) {
	testplan.NeedUnix(t, "it renames a directory that has open files")
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, 1)
		p := s.open()
		s.requireState(p, 1)
		require.NoError(t, os.Rename(s.log, s.log+".away"))
		time.Sleep(time.Minute)
		synctest.Wait()
		require.Contains(t, s.warned(), "the log is gone")
		require.NoError(t, os.Rename(s.log+".away", s.log))
		s.append(2)
		s.requireState(p, 1, 2)
	})
}

func TestOpenKeepsAnotherProgramsFile(t *testing.T) {
	s := newService(t, 1, 2)
	const settings = `{"port": 8080}`
	require.NoError(t, os.MkdirAll(filepath.Dir(s.snapshot), 0o700))
	require.NoError(t, os.WriteFile(s.snapshot, []byte(settings), 0o600))
	_, err := s.tryOpen()
	require.ErrorContains(t, err, "is not a snapshot")
	kept, err := os.ReadFile(s.snapshot)
	require.NoError(t, err)
	require.Equal(t, settings, string(kept))
}

func TestDamageStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, 1, 2, 3)
		require.NoError(t, os.WriteFile(filepath.Join(s.log, "00000000000000000001.jsonl"), []byte("{\"n\":7}\n"), 0o600))
		p := s.open()
		require.ErrorIs(t, p.Wait(patient(t), 3), partition.ErrChecksum)
		require.ErrorIs(t, p.Close(), partition.ErrChecksum)
		require.NoFileExists(t, s.snapshot)
	})
}

// TestGolden continues from a stored snapshot of format 1. Never regenerate those files. The log had the amounts 1 to 5,
// of which 2 was erased and 3 was skipped.
func TestGolden(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/snapshot-v1")))
	s := serviceIn(t, nosync.FS, dir)
	s.snapshot = filepath.Join(dir, "total.json")
	s.opts = Options{Version: 7, Group: "total", Skip: []uint64{2}}
	s.append(6)
	require.Equal(t, 1, s.run(1, 0, 0, 4, 5, 6))
	require.Empty(t, s.warned())
}

func TestNewerFormat(t *testing.T) {
	s := newService(t, 1)
	s.run(1)
	require.NoError(t, os.WriteFile(s.snapshot, withSum([]byte(`{"format":2,"position":[]`)), 0o600))
	_, err := s.tryOpen()
	require.ErrorIs(t, err, partition.ErrNewerFormat)
}

func FuzzSnapshot(f *testing.F) {
	golden, err := os.ReadFile("testdata/snapshot-v1/total.json")
	require.NoError(f, err)
	f.Add(golden[:bytes.LastIndex(golden, []byte(sumKey))], uint(40))
	f.Add([]byte(`{"format":1,"position":"0","state":null`), uint(3))
	f.Fuzz(func(t *testing.T, body []byte, flip uint) {
		data := withSum(bytes.Clone(body))
		s, err := decodeSnapshot(data)
		if err != nil {
			return
		}
		encoded, err := s.encode()
		require.NoError(t, err)
		again, err := decodeSnapshot(encoded)
		require.NoError(t, err)
		require.Equal(t, s.origin().key(), again.origin().key())

		data[flip%uint(len(data)-1)] ^= 1
		_, err = decodeSnapshot(data)
		require.ErrorIs(t, err, errDamaged)
	})
}

// TestRepairKeepsSnapshot lets a repair give up a record that the snapshot includes. No rebuild could bring that back.
func TestRepairKeepsSnapshot(t *testing.T) {
	s := newService(t, 1, 2, 3, 4)
	s.run(1, 2, 3, 4)
	s.trim(1, false)
	require.NoError(t, os.WriteFile(filepath.Join(s.log, "00000000000000000002.jsonl"), []byte("{\"n\"\x00\x00}\n"), 0o600))
	_, err := partition.Repair(t.Context(), s.log, nil, partition.RepairOptions{Execute: true})
	require.NoError(t, err)
	s.append(5)
	require.Equal(t, 1, s.run(1, 2, 3, 4, 5))
	require.Zero(t, s.run(1, 2, 3, 4, 5))
}

// TestOpenDuringRecovery saves a snapshot of records that a failed writer has left without index entries. While the next
// writer recovers them, a new reader finds the log shorter, although nothing is lost.
func TestOpenDuringRecovery(t *testing.T) {
	s := inMemory(t, 1)
	mem := s.fs
	writesIndex := func(op vfstest.Op) bool {
		return op.Kind == vfstest.OpWrite && filepath.Ext(op.Path) == ".index" && op.Size > 1
	}
	armed, failed := false, false
	w, err := partition.Open(s.log, &partition.Options{SegmentRecords: 100, FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
		failed = failed || armed && writesIndex(op)
		if failed && op.Kind.Changes() {
			return syscall.EIO
		}
		return nil
	})})
	require.NoError(t, err)
	armed = true
	_, err = w.AppendAtomic(lines(2, 3), nil)
	require.ErrorIs(t, err, syscall.EIO)
	require.Error(t, w.Close())
	s.run(1, 2, 3)

	reached, proceed, recovered := make(chan struct{}), make(chan struct{}), make(chan error)
	pause := sync.OnceFunc(func() {
		close(reached)
		<-proceed
	})
	go func() {
		w, err := partition.Open(s.log, &partition.Options{FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
			if writesIndex(op) {
				pause()
			}
			return nil
		})})
		if err == nil {
			err = w.Close()
		}
		recovered <- err
	}()
	<-reached
	// The comparison with the snapshot reads the ID of the log after its end.
	finish := sync.OnceFunc(func() {
		close(proceed)
		require.NoError(t, <-recovered)
	})
	loaded := false
	s.fs = vfstest.NewFault(mem, func(op vfstest.Op) error {
		loaded = loaded || op.Path == s.snapshot && op.Kind == vfstest.OpOpen
		if loaded && filepath.Ext(op.Path) == ".id" {
			finish()
		}
		return nil
	})
	require.Zero(t, s.run(1, 2, 3))
	require.Empty(t, s.warned())
}
