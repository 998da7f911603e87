package partition

import (
	"bytes"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
)

const (
	consumedRecords = 4
	reservePath     = "p/groups/jlq-spare/0/reserve"
)

// consumedLog returns a log "p" with one segment of 400 kB, all of which its group has consumed.
func consumedLog(t *testing.T) *vfstest.Mem {
	t.Helper()
	mem := vfstest.NewMem()
	disk := vfstest.NewDisk(mem, nil)
	p := mustOpen(t, "p", &Options{FS: disk})
	for range consumedRecords {
		_, err := p.Append(bytes.Repeat([]byte("1"), 100_000))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
	groups, err := offsets.Locate(store.Local(disk, "p"))
	require.NoError(t, err)
	_, err = offsets.Update(groups, 0, func(f *offsets.File) error {
		f.Set("g", "0", offsets.Entry{Next: consumedRecords})
		return nil
	})
	require.NoError(t, err)
	require.NoError(t, offsets.Reserve(groups, "g", []int{0}, 0))
	return mem.Crash(vfstest.CrashConfig{Data: vfstest.DataKept, Names: vfstest.NamesKept})
}

func TestTrimSpendsTheReserve(t *testing.T) {
	for free := range int64(3) {
		disk := vfstest.NewDisk(consumedLog(t), nil)
		require.NoError(t, vfs.Overwrite(disk, reservePath, make([]byte, 3*vfstest.BlockBytes))) // Dead letters have spent the rest.
		disk.Leave(free)
		p := mustOpen(t, "p", &Options{FS: disk})
		plan, err := p.ApplyTrim(TrimPolicy{Before: consumedRecords})
		require.NoError(t, err)
		segments, records, _ := plan.Dropped()
		require.Equal(t, []any{true, true, 1, uint64(consumedRecords)}, []any{plan.Done, plan.Seals, segments, records})
		reserve, err := disk.Stat(reservePath)
		require.NoError(t, err)
		require.GreaterOrEqual(t, reserve.Size, int64(64<<10), "the reserve has grown before the producers go on")
		require.NoError(t, appendRecord(p))
		require.NoError(t, p.Close())
	}
}

func TestTrimWithoutReserveSaysWhatToDo(t *testing.T) {
	disk := vfstest.NewDisk(consumedLog(t), nil)
	require.NoError(t, disk.Remove(reservePath))
	disk.Leave(0)
	p := mustOpen(t, "p", &Options{FS: disk})
	defer p.Close()
	err := p.Trim(consumedRecords)
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.ErrorContains(t, err, "stop the producers and free 512 KiB")
	disk.Leave(16)
	require.NoError(t, p.Trim(consumedRecords))
}

// TestTrimWithReserveCrash loses power before each operation of a trim that spends the reserve. The log then has all of
// its records or none, and a second trim drops them.
func TestTrimWithReserveCrash(t *testing.T) {
	testplan.From(t, testplan.CI)
	before := consumedLog(t)
	for n, done := 1, false; !done; n++ {
		mem := before.Crash(vfstest.CrashConfig{})
		disk := vfstest.NewDisk(mem, vfstest.CrashAt(n))
		disk.Leave(0)
		if p, err := Open("p", &Options{FS: disk}); err == nil {
			_, _ = p.Trim(consumedRecords), p.Close() // Both can meet the crash.
		}
		if done = len(disk.Ops()) < n; !done && !disk.Ops()[n-1].Kind.Changes() {
			continue
		}
		for _, names := range []vfstest.NameLoss{vfstest.NamesLost, vfstest.NamesKept, vfstest.NamesSubset} {
			p := mustOpen(t, "p", &Options{FS: mem.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: names, Seed: uint64(n)})})
			start, _ := p.Bounds()
			require.True(t, start == consumedRecords || start == 0 && !done, "operation %d: the log starts at %d", n, start)
			require.Len(t, read(t, p, start), consumedRecords-int(start))
			require.NoError(t, p.Trim(consumedRecords))
			require.NoError(t, p.Close())
		}
	}
}
