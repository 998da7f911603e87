package partition

import (
	"bytes"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/position"
)

const (
	idFile                = "/p/" + filename.ID
	deletedID position.ID = "dddddddddddddddd"
)

func storedID(t *testing.T, fsys vfs.FS) position.ID {
	id, err := position.ReadID(fsys, "/p")
	require.NoError(t, err)
	return id
}

// deletedLog returns what release 0.3.0 leaves of a log that it deletes.
func deletedLog(t *testing.T) *vfstest.Mem {
	mem := vfstest.NewMem()
	require.NoError(t, mem.Mkdir("/p", 0o755))
	require.NoError(t, mem.SyncDir("/"))
	require.NoError(t, position.WriteID(mem, "/p", deletedID, 0o600))
	return mem
}

// olderLog returns a log with records and without an ID.
func olderLog(t *testing.T) *vfstest.Mem {
	mem := vfstest.NewMem()
	fill(t, "/p", &Options{FS: mem, Mode: 0o640}, golden)
	require.NoError(t, mem.Remove(idFile))
	require.NoError(t, mem.SyncDir("/p"))
	return mem
}

// interruptAppend opens a log and appends a record, with a crash or a single error at each change in turn.
// It calls check for each state that a kill or a power loss then leaves, with the ID that was visible before.
func interruptAppend(t *testing.T, prepare func(*testing.T) *vfstest.Mem, check func(after *vfstest.Mem, seen position.ID, acked bool)) {
	for _, once := range []bool{false, true} {
		for at, struck := 1, true; struck; at++ {
			mem, point := prepare(t), &crashPoint{at: at}
			fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
				if _, failed := point.state(); failed && once {
					return nil
				}
				return point.hook(op)
			})
			p, err := Open("/p", dirLog.options(fsys, SyncAlways))
			if err == nil {
				_, err = p.Append([]byte(`{"n":0}`))
			}
			_, struck = point.state()
			require.True(t, struck || err == nil, "%v", err)
			seen := storedID(t, mem)
			states := []*vfstest.Mem{mem.Kill(), mem.Crash(vfstest.CrashConfig{}), mem.Crash(vfstest.CrashConfig{Names: vfstest.NamesKept})}
			for seed := range uint64(8) {
				states = append(states, mem.Crash(vfstest.CrashConfig{Names: vfstest.NamesSubset, Seed: seed}))
			}
			if p != nil {
				_ = p.Close() // the power is gone
			}
			t.Logf("change %d fails; only that one: %t", at, once)
			for _, after := range states {
				check(after, seen, err == nil)
			}
		}
	}
}

func TestIDOfNewLogCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	for name, prepare := range map[string]func(*testing.T) *vfstest.Mem{
		"no directory":  func(*testing.T) *vfstest.Mem { return vfstest.NewMem() },
		"an earlier ID": deletedLog,
		"an earlier ID whose removal is not synced": func(t *testing.T) *vfstest.Mem {
			mem := deletedLog(t)
			require.NoError(t, mem.Remove(idFile))
			return mem
		},
	} {
		t.Run(name, func(t *testing.T) {
			interruptAppend(t, prepare, func(after *vfstest.Mem, seen position.ID, acked bool) {
				p := mustOpen(t, "/p", dirLog.options(after, SyncAlways))
				_, next := p.Bounds()
				require.NoError(t, p.Close())
				id := storedID(t, after)
				require.NotEqual(t, deletedID, id)
				require.True(t, id.Valid() && !id.Provisional(), "%q", id)
				if acked || next > 0 {
					require.EqualValues(t, 1, next)
					require.Equal(t, seen, id, "a log with records keeps its ID")
				}
			})
		})
	}
}

// A power loss can undo a provisional ID that a reader has seen. That reader must still continue.
func TestIDOfOlderLogCrash(t *testing.T) {
	interruptAppend(t, olderLog, func(after *vfstest.Mem, seen position.ID, _ bool) {
		survived := storedID(t, after)
		p := mustOpen(t, "/p", dirLog.options(after, SyncAlways))
		saved := position.Position{Log: seen, Offset: 1, Check: position.Check([]byte(golden[0]))}
		result, err := private.Of(p.log).Resume(t.Context(), saved)
		require.NoError(t, err)
		require.NoError(t, p.Close())
		require.Equal(t, position.Same, result.Verdict)
		require.True(t, result.Now.Log.Provisional())
		if survived != "" {
			require.Equal(t, survived, result.Now.Log)
		}
	})
}

func TestIDOfOlderLog(t *testing.T) {
	for name, content := range map[string][]byte{
		"missing":   nil,
		"empty":     {},
		"NULs":      make([]byte, 17),
		"truncated": []byte(deletedID[:9]),
		"too long":  bytes.Repeat([]byte(deletedID), 9),
	} {
		t.Run(name, func(t *testing.T) {
			mem := olderLog(t)
			if content != nil {
				require.NoError(t, vfs.ReplaceFile(mem, idFile, content, 0o640))
			}
			before := taken(t, mem)
			r, err := OpenReader("/p", &Options{FS: mem})
			require.NoError(t, err)
			require.Equal(t, golden, read(t, r, 0))
			saved, err := private.Of(r.log).PositionAt(t.Context(), 2)
			require.NoError(t, err)
			require.Empty(t, saved.Log)
			require.Equal(t, before, taken(t, mem), "readers write nothing")

			fill(t, "/p", &Options{FS: mem}, nil)
			result, err := private.Of(r.log).Resume(t.Context(), saved)
			require.NoError(t, err)
			require.NoError(t, r.Close())
			require.Equal(t, position.Same, result.Verdict)
			require.True(t, result.Now.Log.Provisional())
			require.Equal(t, result.Now.Log, storedID(t, mem.Crash(vfstest.CrashConfig{})))
		})
	}
}

// Whoever may read the records must be able to read the ID.
func TestIDMode(t *testing.T) {
	for name, opts := range map[string]*Options{
		"an older log":  {FS: olderLog(t)},
		"a deleted log": {FS: deletedLog(t), Mode: 0o640},
	} {
		fill(t, "/p", opts, nil)
		info, err := opts.FS.Stat(idFile)
		require.NoError(t, err)
		require.Equal(t, fs.FileMode(0o640), info.Mode.Perm(), name)
	}
}

func TestIDFailureIsWarning(t *testing.T) {
	identified := vfstest.NewMem()
	fill(t, "/p", &Options{FS: identified}, golden)
	for _, c := range []struct {
		mem  *vfstest.Mem
		kind vfstest.OpKind
		err  error
	}{
		{olderLog(t), vfstest.OpWrite, syscall.ENOSPC},
		{identified, vfstest.OpReadAt, syscall.EIO},
	} {
		before := storedID(t, c.mem)
		fsys := vfstest.NewFault(c.mem, func(op vfstest.Op) error {
			if op.Kind == c.kind && strings.Contains(op.Path, filename.ID) {
				return c.err
			}
			return nil
		})
		var warnings bytes.Buffer
		fill(t, "/p", &Options{FS: fsys, Logger: slog.New(slog.NewTextHandler(&warnings, nil))}, golden)
		require.Contains(t, warnings.String(), c.err.Error())
		require.Equal(t, before, storedID(t, c.mem))
		require.NotContains(t, taken(t, c.mem), filename.ID+filename.TempExt)
	}
}

// Every later version must keep the stored ID, and continue the stored position.
func TestGoldenID(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join("..", "testdata", "id-v1"))))
	text, err := os.ReadFile(filepath.Join(dir, "position"))
	require.NoError(t, err)
	saved, err := position.ParseSet(strings.TrimSpace(string(text)))
	require.NoError(t, err)

	p := mustOpen(t, filepath.Join(dir, "log"), nil)
	now, err := private.Of(p.log).PositionAt(t.Context(), saved[0].Offset)
	require.NoError(t, err)
	require.NoError(t, p.Close())
	require.Equal(t, saved[0], now)
	require.Equal(t, string(text), position.Set{0: now}.String()+"\n")

	require.NoError(t, position.WriteID(p.opts.FS, dir, now.Log, 0))
	want, err := os.ReadFile(filepath.Join(dir, "log", filename.ID))
	require.NoError(t, err)
	got, err := os.ReadFile(filepath.Join(dir, filename.ID))
	require.NoError(t, err)
	require.Equal(t, want, got)
}
