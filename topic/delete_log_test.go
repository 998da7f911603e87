package topic

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
)

// standalone is the log "orders" outside a topic. It has three records in two segments, settings,
// a group that has consumed them, and a settled dead letter.
func standalone(t testing.TB) *vfstest.Mem {
	mem := vfstest.NewMem()
	write := func(path string, records int) {
		p, err := partition.Open(path, &partition.Options{FS: mem, SegmentRecords: 2})
		require.NoError(t, err)
		for i := range records {
			_, err = p.Append(rec(i))
			require.NoError(t, err)
		}
		require.NoError(t, p.Close())
	}
	write("orders", 3)
	consumed(t, mem, 0, 3)
	for _, dir := range []string{"groups", "groups/billing", "groups/billing/0", "groups/billing/members", "dead", "dead/billing"} {
		require.NoError(t, mem.Mkdir("orders/"+dir, 0o700))
	}
	write("orders/dead/billing/0", 1)
	require.NoError(t, vfs.ReplaceFile(mem, "orders/dead/billing/0/redrive.json", []byte(`{"format":1,"settled":[[0,1]]}`), 0o600))
	require.NoError(t, vfs.ReplaceFile(mem, "orders/jlq-config.json", []byte(`{"format":1}`), 0o600))
	return again(mem)
}

// After a power loss at any step, the log is whole or refuses writers, or nothing is left that a
// new log would inherit. Repeating the deletion needs no Force.
func TestDeleteLogInterrupted(t *testing.T) {
	testplan.From(t, testplan.CI)
	base, what := standalone(t), Deletion{Log: true}
	whole := vfstest.NewFault(again(base), nil)
	require.NoError(t, second(Delete("orders", what, inMemory(whole))))
	writes := slices.DeleteFunc(whole.Ops(), func(op vfstest.Op) bool { return !op.Kind.Changes() })
	for _, op := range testplan.Sample(t, writes, 40, testplan.All) {
		crashed := again(base)
		require.Error(t, second(Delete("orders", what, inMemory(vfstest.NewFault(crashed, vfstest.CrashAt(op.N))))))
		for _, loss := range losses() {
			mem, step := crashed.Crash(loss), fmt.Sprintf("before %v %s, %+v", op.Kind, op.Path, loss)
			names, err := mem.List("orders")
			if err != nil {
				require.ErrorIs(t, err, fs.ErrNotExist, step)
				continue
			}
			plan, err := PlanDelete("orders", what, inMemory(mem))
			require.NoError(t, err, step)
			if m, err := topicfile.ReadStored(store.Local(mem, "orders")); err == nil {
				require.Empty(t, m.All(), step)
			} else if records, _ := plan.Lost(); records != 3 {
				require.Subset(t, []string{"offsets.json.lock"}, names, step)
			} else {
				require.Equal(t, []string{"billing"}, plan.Groups, step)
			}
			require.NoError(t, second(Delete("orders", what, inMemory(mem))), step)
			requireGone(t, mem, "orders")
		}
	}
}

func TestDeleteLogKeepsOtherFiles(t *testing.T) {
	topic, _ := filled(t)
	for mem, kept := range map[*vfstest.Mem][]string{
		standalone(t): {"orders/dead/billing/0/notes", "orders/dead/notes", "orders/groups/notes", "orders/offsets.json~", "orders/signing.key"},
		topic:         {"orders/1/notes", "orders/7", "orders/dead", "orders/topic.json.bak"},
	} {
		for i, path := range kept {
			kept[i] = filepath.FromSlash(path)
			require.NoError(t, vfs.ReplaceFile(mem, path, []byte("mine"), 0o600))
		}
		plan, err := Delete("orders", Deletion{Log: true, Force: true}, inMemory(mem))
		require.NoError(t, err)
		require.Equal(t, kept, plan.Kept)
		require.Empty(t, plan.Against())
		var left []string
		var walk func(path string)
		walk = func(path string) {
			names, err := listIfExists(store.Local(mem, path))
			require.NoError(t, err)
			if len(names) == 0 {
				left = append(left, path)
			}
			for _, name := range names {
				walk(filepath.Join(path, name))
			}
		}
		walk("orders")
		require.Equal(t, kept, left)
		_, err = Delete("orders", Deletion{Log: true, Force: true}, inMemory(mem))
		require.ErrorIs(t, err, partition.ErrNotLog)
	}
}

func TestDeleteLogOnFullDisk(t *testing.T) {
	mem := standalone(t)
	full := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpWrite {
			return syscall.ENOSPC
		}
		return nil
	})
	plan, err := Delete("orders", Deletion{Log: true}, inMemory(full))
	require.NoError(t, err)
	require.True(t, plan.Done)
	requireGone(t, mem, "orders")
}

func TestDeleteLogInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := standalone(t)
		require.NoError(t, vfs.ReplaceFile(mem, "orders/groups/billing/members/1", nil, 0o600))
		for path, why := range map[string]string{
			"orders":                          "the log is being written",
			"orders/groups/billing/0":         "the log is being consumed by group billing",
			"orders/groups/billing/members/1": "group billing has a running consumer",
		} {
			lock, err := mem.Lock(path)
			require.NoError(t, err)
			_, err = Delete("orders", Deletion{Log: true, Force: true}, inMemory(mem))
			require.ErrorIs(t, err, partition.ErrLocked)
			require.ErrorContains(t, err, why)
			require.NoError(t, lock.Close())
		}
		require.NoError(t, second(Delete("orders", Deletion{Log: true}, inMemory(mem))), "a dead member does not count")
	})
}
