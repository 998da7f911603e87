package group

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func TestLag(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 10)
	g := open(t, mem, "log", Options{Start: ToOffset(4)})
	m := join(t, g)
	lags, err := g.Lag(t.Context())
	require.NoError(t, err)
	require.Len(t, lags, 1)
	l := lags[0]
	require.True(t, l.Estimated, "these records have no time")
	require.NotZero(t, l.Oldest)
	require.Equal(t, m.identity().ID, l.Member.ID)
	require.Equal(t, PartitionLag{Committed: 4, Next: 10, Lag: 6, Oldest: l.Oldest, Estimated: true, Member: l.Member}, l)
	require.NoError(t, m.Close())
	_, err = g.Reset(t.Context(), ToEnd())
	require.NoError(t, err)
	lags, err = g.Lag(t.Context())
	require.NoError(t, err)
	require.Equal(t, []PartitionLag{{Committed: 10, Next: 10}}, lags)
	names, err := List("log", &Options{FS: mem})
	require.NoError(t, err)
	require.Equal(t, []string{"g"}, names)
}

// Who may not look at the locks of a group is told how far it is all the same.
func TestLagWithoutTheLocks(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 3)
	m := join(t, open(t, mem, "log", Options{}))
	g := open(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
		if strings.Contains(filepath.ToSlash(op.Path), "log/groups/") {
			return syscall.EACCES
		}
		return nil
	}), "log", Options{})
	lags, err := g.Lag(t.Context())
	require.NoError(t, err)
	require.Len(t, lags, 1)
	require.Equal(t, uint64(3), lags[0].Lag)
	require.Nil(t, lags[0].Member)
	require.ErrorIs(t, g.Unregister(t.Context()), syscall.EACCES, "but changes nothing")
	require.NoError(t, m.Close())
}

// A partition that cannot be read is said, and the others are told of.
func TestLagOfWhatCannotBeRead(t *testing.T) {
	mem := vfstest.NewMem()
	newTopic(t, mem, 2, 3)
	require.NoError(t, join(t, open(t, mem, "orders", Options{})).Close())
	broken := errors.New("broken")
	fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpList && filepath.ToSlash(op.Path) == "orders/0" {
			return &fs.PathError{Op: "open", Path: op.Path, Err: broken}
		}
		return nil
	})
	lags, err := open(t, fault, "orders", Options{}).Lag(t.Context())
	require.NoError(t, err)
	require.ErrorIs(t, lags[0].Err, broken)
	require.NoError(t, lags[1].Err)
	require.Equal(t, uint64(3), lags[1].Lag)
}

func TestAge(t *testing.T) {
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	require.Zero(t, PartitionLag{}.Age(now))
	require.Equal(t, time.Hour, PartitionLag{Oldest: now.Add(-time.Hour)}.Age(now))
	require.Zero(t, PartitionLag{Oldest: now.Add(time.Hour)}.Age(now), "a clock that was set back makes nothing younger than nothing")
}

func TestLagsOpensNoFilePerGroup(t *testing.T) {
	opens := func(groups int) (n int) {
		mem := vfstest.NewMem()
		newTopicAt(t, mem, "orders", 3, 20)
		want := map[string][]PartitionLag{}
		for i := range groups {
			g, err := Open("orders", fmt.Sprint("g", i), &Options{FS: mem, Start: ToOffset(uint64(i))})
			require.NoError(t, err)
			require.NoError(t, g.Register(t.Context()))
			want[g.name], err = g.Lag(t.Context())
			require.NoError(t, err)
		}
		got, err := Lags(t.Context(), "orders", &Options{FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpOpen {
				n++
			}
			return nil
		})})
		require.NoError(t, err)
		require.Equal(t, want, got)
		return n
	}
	require.Equal(t, opens(2), opens(20))
}

func TestLagCountsHiddenPartitions(t *testing.T) {
	mem := vfstest.NewMem()
	newTopic(t, mem, 1, 3)
	g := open(t, mem, "orders", Options{})
	require.NoError(t, g.Register(t.Context()))
	_, err := topic.Hide("orders", 0, topic.Consumers, &topic.Options{Partition: partition.Options{FS: mem}})
	require.NoError(t, err)

	all, err := Lags(t.Context(), "orders", &Options{FS: mem})
	require.NoError(t, err)
	lags, err := g.Lag(t.Context())
	require.NoError(t, err)
	require.Equal(t, lags, all[g.name])
	require.Len(t, lags, 1)
	require.True(t, lags[0].Hidden)
	require.EqualValues(t, 3, lags[0].Lag)

	moved, err := g.Reset(t.Context(), ToEnd())
	require.NoError(t, err)
	require.Empty(t, moved)
	moved, err = g.Reset(t.Context(), ToEnd(), 0)
	require.NoError(t, err)
	require.Equal(t, []Moved{{To: 3}}, moved)
}
