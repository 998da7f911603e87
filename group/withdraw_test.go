package group

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
)

func groupsOf(t *testing.T, fsys vfs.FS) []string {
	t.Helper()
	names, err := List("orders", &Options{FS: fsys})
	require.NoError(t, err)
	return names
}

// TestNewGroupStartsOrIsRemoved joins a new group with each amount of free space, as the first group and as the second.
func TestNewGroupStartsOrIsRemoved(t *testing.T) {
	for _, others := range [][]string{nil, {"old"}} {
		synctest.Test(t, func(t *testing.T) {
			for free, started := int64(0), false; !started; free++ {
				disk := vfstest.NewDisk(vfstest.NewMem(), nil)
				newTopic(t, disk, 1, 1)
				g := open(t, disk, "orders", Options{Logger: slog.New(slog.DiscardHandler)})
				for _, name := range others {
					old, err := Open("orders", name, &g.opts)
					require.NoError(t, err)
					require.NoError(t, old.Register(t.Context()))
				}
				disk.Leave(free)
				if m, err := g.Join(t.Context()); err != nil {
					require.ErrorIs(t, err, syscall.ENOSPC)
				} else {
					for msg, err := range m.MessagesToEnd(t.Context()) {
						if started = err == nil; started {
							msg.Ack()
						}
					}
					// The group may lack the space for its last commit.
					if err := m.Close(); err != nil {
						require.ErrorIs(t, err, syscall.ENOSPC)
					}
				}
				if started {
					require.Positive(t, free)
					require.Contains(t, groupsOf(t, disk), "g")
					continue
				}
				require.Equal(t, others, groupsOf(t, disk), "%d blocks", free)
				_, err := disk.Stat("orders/groups/g")
				require.ErrorIs(t, err, fs.ErrNotExist, "%d blocks", free)
			}
		})
	}
}

// withoutLockDirs returns a view of mem in which the lock directories of the group g cannot be created. before runs
// ahead of the first such failure.
func withoutLockDirs(mem *vfstest.Mem, errno error, before func()) vfs.FS {
	return vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind != vfstest.OpMkdir || !strings.HasSuffix(op.Path, "g") {
			return nil
		}
		before()
		before = func() {}
		return errno
	})
}

func TestFailedStartRemovesOnlyAnUnusedNewGroup(t *testing.T) {
	starts := map[string]func(*testing.T, *Group) error{
		"Join":     func(t *testing.T, g *Group) error { _, err := g.Join(t.Context()); return err },
		"Register": func(t *testing.T, g *Group) error { return g.Register(t.Context()) },
		"Commit":   func(t *testing.T, g *Group) error { _, err := g.Commit(t.Context(), ToEnd()); return err },
	}
	for name, start := range starts {
		for _, other := range []string{"none", "registered before", "is a member", "has consumed"} {
			t.Run(name+"/"+other, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					mem := vfstest.NewMem()
					newTopic(t, mem, 1, 1)
					healthy := open(t, mem, "orders", Options{})
					if other == "registered before" {
						require.NoError(t, healthy.Register(t.Context()))
					}
					failing := withoutLockDirs(mem, syscall.EIO, func() {
						switch other {
						case "is a member": // It has claimed nothing yet.
							m := &Member{g: healthy}
							require.NoError(t, m.announce())
							t.Cleanup(func() { require.NoError(t, m.presence.Close()) })
						case "has consumed":
							require.NoError(t, join(t, healthy).Close())
						}
					})
					require.ErrorIs(t, start(t, open(t, failing, "orders", Options{})), syscall.EIO)
					require.Equal(t, other != "none", len(groupsOf(t, mem)) == 1)
				})
			})
		}
	}
}

func TestExistingGroupStaysIfItCannotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 1, 1)
		g := open(t, withoutLockDirs(mem, syscall.ENOSPC, func() {}), "orders", Options{Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, g.Register(t.Context()))
		m := join(t, g)
		require.Empty(t, m.Partitions())
		for _, err := range m.MessagesToEnd(t.Context()) {
			require.ErrorIs(t, err, syscall.ENOSPC)
		}
		require.NoError(t, m.Close())
		require.Equal(t, []string{"g"}, groupsOf(t, mem))
	})
}

// A script registers a group with consume -n 0. If that or HandleToEnd succeeds, retention must keep the group's records.
func TestNewGroupStaysIfNothingHasFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 1, 1)
		m := join(t, open(t, withoutLockDirs(mem, syscall.ENOSPC, func() {}), "orders", Options{Logger: slog.New(slog.DiscardHandler)}))
		require.NoError(t, m.HandleToEnd(t.Context(), func(context.Context, *Message) error { return nil }))
		require.Error(t, private.Of(m).Failing())
		require.NoError(t, m.Close())
		require.Equal(t, []string{"g"}, groupsOf(t, mem))
	})
}

// TestIdleNewGroupStays: a group that was waiting at the end of the log has started, even if it has delivered nothing.
func TestIdleNewGroupStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 1, 0)
		var exhausted atomic.Bool
		m := join(t, open(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
			if exhausted.Load() && op.Kind == vfstest.OpWrite {
				return syscall.EMFILE
			}
			return nil
		}), "orders", Options{}))
		p, err := partition.Open("orders/0", &partition.Options{FS: mem})
		require.NoError(t, err)
		_, err = p.Append([]byte("{}"))
		require.NoError(t, errors.Join(err, p.Close()))
		pass(time.Minute)
		exhausted.Store(true)
		for _, err := range m.MessagesToEnd(t.Context()) {
			require.ErrorIs(t, err, syscall.EMFILE)
		}
		require.Error(t, private.Of(m).Failing())
		exhausted.Store(false)
		require.NoError(t, m.Close())
		require.Equal(t, []string{"g"}, groupsOf(t, mem))
	})
}

func TestFailedRemovalNamesTheCommand(t *testing.T) {
	mem := vfstest.NewMem()
	newTopic(t, mem, 1, 1)
	broken := errors.New("broken")
	failed := false
	_, err := open(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
		failed = failed || op.Kind == vfstest.OpMkdir
		if failed {
			return broken
		}
		return nil
	}), "orders", Options{}).Join(t.Context())
	require.ErrorIs(t, err, broken)
	require.ErrorContains(t, err, "'jlq group delete orders g'")
}
