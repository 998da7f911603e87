package topic

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/partition"
)

// TestIdlePartitionsAreNotSynced checks that one record costs as many syncs in a large topic as in a small one.
func TestIdlePartitionsAreNotSynced(t *testing.T) {
	text, _, err := merkle.GenerateKey("example.com/shop")
	require.NoError(t, err)
	key, err := merkle.ParseKey(text)
	require.NoError(t, err)
	for name, c := range map[string]struct {
		opts  partition.Options
		key   []byte
		syncs int
	}{
		"no key":    {syncs: 8},
		"key":       {key: []byte("k"), syncs: 8},
		"os":        {opts: partition.Options{Sync: partition.SyncOS}, syncs: 8},
		"shared":    {opts: partition.Options{Shared: true}, syncs: 8},
		"audit":     {opts: partition.Options{SigningKey: key}, syncs: 14},
		"retention": {opts: partition.Options{SegmentRecords: 9, Compress: true, Retention: partition.Retention{MaxSegments: 2}}, syncs: 8},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for _, n := range []int{1, 16} {
					opts := &Options{Partition: c.opts}
					opts.Partition.FS = vfstest.NewMem()
					require.NoError(t, Create("orders", n, opts))
					top := mustOpen(t, opts)
					for i := range n {
						require.NoError(t, second(top.Append(nil, rec(i))))
					}
					require.NoError(t, top.Close())

					fsys := vfstest.NewFault(opts.Partition.FS, nil)
					opts.Partition.FS = fsys
					top = mustOpen(t, opts)
					require.NoError(t, second(top.Append(c.key, rec(n))))
					synctest.Wait()
					require.NoError(t, top.Close())
					require.Equal(t, c.syncs, fsys.Syncs(), "%d partitions", n)
				}
			})
		})
	}
}

// TestIdlePartitionIsLockedAndRecovered checks what Open still does for a partition that gets no record.
func TestIdlePartitionIsLockedAndRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, opts := newTopic(t, 2)
		killed := mustOpen(t, opts)
		for i := range 3 { // The clock stands still, so the writer does not publish all of these.
			require.NoError(t, second(killed.Append(keyFor(1, 2), rec(i))))
		}
		mem = mem.Kill()
		require.Error(t, killed.Close())

		opts = inMemory(mem)
		top := mustOpen(t, opts)
		for i := range 2 {
			require.ErrorIs(t, second(partition.Open(PartitionPath("orders", i), &opts.Partition)), partition.ErrLocked)
		}
		p, err := top.Partition(1)
		require.NoError(t, err)
		require.NotZero(t, p.Recovery().Adopted)
		require.NoError(t, top.Close())

		top, err = OpenReader("orders", inMemory(mem.Crash(vfstest.CrashConfig{})))
		require.NoError(t, err)
		require.Len(t, contents(t, top)[1], 3)
		require.NoError(t, top.Close())
	})
}

// TestMovedPartitionIsDurable appends to a partition that a user has moved into place without a sync.
func TestMovedPartitionIsDurable(t *testing.T) {
	mem, _ := newTopic(t, 1)
	require.NoError(t, mem.Rename("orders/0", "orders/saved"))
	mem = again(mem)
	require.NoError(t, mem.Rename("orders/saved", "orders/0"))
	top := mustOpen(t, inMemory(mem))
	require.NoError(t, second(top.Append(nil, rec(0))))
	require.NoError(t, top.Close())
	top = mustOpen(t, inMemory(mem.Crash(vfstest.CrashConfig{})))
	require.Len(t, contents(t, top)[0], 1)
	require.NoError(t, top.Close())
}
