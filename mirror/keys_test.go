package mirror

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// loadKeyed appends the batches [from, to), each of 7 records and with a key of its own.
func loadKeyed(t *testing.T, path string, opts *partition.Options, from, to int) {
	t.Helper()
	edit(t, path, opts, func(p *partition.Partition) {
		for i := from; i < to; i++ {
			var records [][]byte
			for k := range 7 {
				records = append(records, fmt.Appendf(nil, `{"n":%d}`, 7*i+k))
			}
			_, err := p.AppendAtomic(records, &partition.AppendOptions{Key: fmt.Sprint(i)})
			require.NoError(t, err)
		}
	})
}

// requireRepeatable restores the backup, repeats all batches there, and expects the records of from.
func requireRepeatable(t *testing.T, fsys vfs.FS, from, backup string, batches int) {
	t.Helper()
	restored := backup + "-restored"
	_, err := Copy(t.Context(), backup, restored, &Options{fs: fsys, patience: 1})
	require.NoError(t, err)
	loadKeyed(t, restored, &partition.Options{FS: fsys}, 0, batches)
	requireSame(t, fsys, from, restored)
}

func TestKeys(t *testing.T) {
	from, to := paths(t)
	loadKeyed(t, from, nil, 0, 3)
	add(t, from, nil, 7, 0)
	loadKeyed(t, from, nil, 4, 6)
	ctx, cancel := context.WithCancel(t.Context())
	r, err := Copy(ctx, from, to, &Options{batch: 10, Progress: func(Result) { cancel() }})
	require.ErrorIs(t, err, context.Canceled)
	require.EqualValues(t, 14, r.Records, "the copy ends within a batch")

	wait := follow(t, from, to, Options{})
	loadKeyed(t, from, nil, 6, 8)
	awaitNext(t, to, 56)
	wait(true)
	loadKeyed(t, to, nil, 0, 3)
	loadKeyed(t, to, nil, 4, 8)
	requireSame(t, nil, from, to)
}

// TestKeysOfOldCopy continues a copy that has no keys, ends within a batch, and has batches that span segments.
func TestKeysOfOldCopy(t *testing.T) {
	from, to := paths(t)
	loadKeyed(t, from, nil, 0, 5)
	add(t, to, &partition.Options{SegmentRecords: 5}, 24, 0)
	mustCopy(t, from, to)
	report, err := partition.Repair(t.Context(), to, nil, partition.RepairOptions{})
	require.NoError(t, err)
	require.Empty(t, report.Actions)
	requireRepeatable(t, nil, from, to, 5)

	edit(t, to, nil, func(p *partition.Partition) { require.NoError(t, p.Trim(10)) })
	loadKeyed(t, to, nil, 0, 5)
	got, err := load(nil, to)
	require.NoError(t, err)
	require.EqualValues(t, 35, got.Next)
}

func TestKeysOfDestinationStay(t *testing.T) {
	from, to := paths(t)
	loadKeyed(t, to, nil, 0, 2)
	add(t, from, nil, 14, 0)
	loadKeyed(t, from, nil, 2, 4)
	mustCopy(t, from, to)
	requireRepeatable(t, nil, from, to, 4)
}

func TestKeysNotCarried(t *testing.T) {
	_, url := archivetest.New(t)
	testKeysNotCarried(t, url+"/log")
}

func testKeysNotCarried(t *testing.T, remote string) {
	from, to := paths(t)
	add(t, from, nil, 7, 0)
	require.Empty(t, copyLogged(t, from, remote, Options{})+copyLogged(t, remote, to, Options{}))
	loadKeyed(t, from, nil, 1, 2)
	require.Contains(t, copyLogged(t, from, remote, Options{}), "idempotency keys are copied only between directories")
	loadKeyed(t, from, nil, 2, 3)
	require.Empty(t, copyLogged(t, from, remote, Options{}))
	require.Contains(t, copyLogged(t, remote, to, Options{}), "repeated in "+to)
}

func TestDamagedJournal(t *testing.T) {
	from, to := paths(t)
	loadKeyed(t, from, nil, 0, 2)
	require.NoError(t, os.WriteFile(filepath.Join(from, filename.Batches), []byte("damaged"), 0o600))
	require.Equal(t, 1, strings.Count(copyLogged(t, from, to, Options{}), "idempotency keys are not copied"))
	requireSame(t, nil, from, to)
}

// eachCrash copies /from to /to in copies of base, stops that before each change to the files, and passes what a kill or
// a power loss leaves to check.
func eachCrash(t *testing.T, base *vfstest.Mem, opts Options, check func(mem *vfstest.Mem)) {
	testplan.From(t, testplan.CI)
	crashes := []vfstest.CrashConfig{
		{Data: vfstest.DataKept, Names: vfstest.NamesKept},
		{Data: vfstest.DataLost, Names: vfstest.NamesKept},
		{Data: vfstest.DataTorn, Names: vfstest.NamesSubset},
	}
	for step, done := int64(1), false; !done; step++ {
		mem := base.Crash(crashes[0])
		var changes atomic.Int64
		opts.fs = vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind.Changes() && changes.Add(1) >= step {
				return vfstest.ErrCrashed
			}
			return nil
		})
		_, err := Copy(t.Context(), "/from", "/to", &opts)
		if done = changes.Load() < step; done {
			require.NoError(t, err)
		}
		for _, crash := range testplan.Sample(t, crashes, 1, 1) {
			crash.Seed = uint64(step)
			check(mem.Crash(crash))
		}
	}
}

func TestKeysCrash(t *testing.T) {
	base := vfstest.NewMem()
	opts := &partition.Options{FS: base}
	loadKeyed(t, "/from", opts, 0, 6)
	add(t, "/to", opts, 14, 0) // a copy without keys
	eachCrash(t, base, Options{batch: 10}, func(mem *vfstest.Mem) {
		// The source is lost now, so the backup is all there is.
		edit(t, "/to", &partition.Options{FS: mem}, func(*partition.Partition) {})
		if got, _ := load(mem, "/to"); got.Next == 14 {
			_, err := Copy(t.Context(), "/from", "/to", &Options{fs: mem})
			require.NoError(t, err)
		}
		requireRepeatable(t, mem, "/from", "/to", 6)
	})
}
