package group

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/partition"
)

// place is the group's committed offset in partition 0.
func place(t *testing.T, g *Group) uint64 {
	t.Helper()
	return entry(t, g).Next
}

func TestReset(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 10)
	g := open(t, mem, "log", Options{})
	require.NoError(t, join(t, g).Close())
	for _, c := range []struct {
		to   To
		want uint64
	}{
		{ToEnd(), 10}, {ToBy(-3), 7}, {ToBy(1), 8}, {ToBy(100), 10}, {ToBy(-100), 0}, {ToOffset(4), 4}, {ToStart(), 0}, {ToOffset(10), 10},
	} {
		plan, err := g.PlanReset(t.Context(), c.to)
		require.NoError(t, err)
		before := entry(t, g)
		moved, err := g.Reset(t.Context(), c.to)
		require.NoError(t, err)
		require.Equal(t, []Moved{{Partition: 0, From: before.Next, To: c.want}}, moved, c.to)
		require.Equal(t, plan, moved)
		after := entry(t, g)
		require.Equal(t, before.Gen+1, after.Gen, "a reset fences")
		check := ""
		if c.want > 0 {
			check = position.Check([]byte(`{"n":` + strconv.FormatUint(c.want-1, 10) + `}`))
		}
		require.Equal(t, check, after.Check)
	}
	_, err := g.Reset(t.Context(), ToOffset(11))
	var beyond *partition.RangeError
	require.ErrorAs(t, err, &beyond)
	require.Equal(t, uint64(10), place(t, g), "an error changes nothing")
	_, err = g.Reset(t.Context(), ToStart(), 1)
	require.ErrorContains(t, err, "partition 1 does not exist")
}

// TestGroupCommit: who reads by other means keeps the place here, which never
// goes back, and a new group is registered by it.
func TestGroupCommit(t *testing.T) {
	t.Parallel()
	mem := vfstest.NewMem()
	fill(t, mem, "log", 10)
	g := open(t, mem, "log", Options{})
	for _, c := range []struct {
		to         To
		from, want uint64
	}{
		{ToOffset(4), 0, 4}, {ToOffset(4), 4, 4}, {ToOffset(2), 4, 4}, {ToEnd(), 4, 10}, {ToStart(), 10, 10},
	} {
		moved, err := g.Commit(t.Context(), c.to)
		require.NoError(t, err)
		require.Equal(t, []Moved{{Partition: 0, From: c.from, To: c.want}}, moved)
		require.Equal(t, c.want, place(t, g))
	}
	_, err := g.Commit(t.Context(), ToOffset(11))
	var beyond *partition.RangeError
	require.ErrorAs(t, err, &beyond)
	m := join(t, g)
	_, err = g.Commit(t.Context(), ToEnd())
	var held *HeldError
	require.ErrorAs(t, err, &held)
	require.NoError(t, m.Close())
}

func TestResetNeedsTheClaim(t *testing.T) {
	t.Parallel()
	mem := vfstest.NewMem()
	fill(t, mem, "log", 10)
	g := open(t, mem, "log", Options{Member: "worker"})
	_, err := g.Reset(t.Context(), ToEnd())
	require.ErrorIs(t, err, ErrNotRegistered)
	require.ErrorIs(t, g.Unregister(t.Context()), ErrNotRegistered)
	_, err = g.Lag(t.Context())
	require.ErrorIs(t, err, ErrNotRegistered)
	_, err = mem.Stat("log/groups")
	require.ErrorIs(t, err, os.ErrNotExist, "a group that is not there leaves nothing behind")

	m := join(t, g)
	var held *HeldError
	_, err = g.Reset(t.Context(), ToEnd())
	require.ErrorAs(t, err, &held)
	require.Equal(t, m.identity().ID, held.Holder.ID)
	require.ErrorContains(t, err, "group g: partition 0 is held by worker, process "+strconv.Itoa(os.Getpid()))
	require.ErrorAs(t, g.Unregister(t.Context()), &held)
	require.Zero(t, place(t, g))

	require.NoError(t, m.Close())
	require.NoError(t, g.Unregister(t.Context()))
	names, err := List("log", &Options{FS: mem})
	require.NoError(t, err)
	require.Empty(t, names)
	left, err := mem.List("log/groups")
	require.NoError(t, err)
	require.Equal(t, []string{filename.Spares}, left, "the directories of its locks are gone")
}

// A reset needs all claims at once: where there are too many, it says so.
func TestResetOfTooMany(t *testing.T) {
	mem := vfstest.NewMem()
	newTopic(t, mem, 3, 1)
	require.NoError(t, open(t, mem, "orders", Options{}).Register(t.Context()))
	g := open(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpLock && strings.HasSuffix(filepath.ToSlash(op.Path), "/g/2") {
			return syscall.EMFILE
		}
		return nil
	}), "orders", Options{})
	_, err := g.Reset(t.Context(), ToEnd())
	require.ErrorIs(t, err, syscall.EMFILE)
	require.ErrorContains(t, err, "locking 3 partitions")
	require.ErrorContains(t, err, "ulimit -n")
	require.Equal(t, map[int]uint64{0: 0, 1: 0, 2: 0}, committed(t, g))
}

// What somebody puts among the locks of a group that is being forgotten stays.
func TestUnregisterClearsOnlyWhatIsEmpty(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 1)
	g := open(t, mem, "log", Options{})
	require.NoError(t, join(t, g).Close())
	require.NoError(t, vfs.ReplaceFile(mem, g.membersDir().Path()+"/note", []byte("mine"), 0o600))
	require.NoError(t, vfs.ReplaceFile(mem, g.holderFile(0).Dir().Path()+"/note", []byte("mine"), 0o600))
	require.NoError(t, g.Unregister(t.Context()))
	for _, dir := range []string{g.membersDir().Path(), g.holderFile(0).Dir().Path()} {
		data, err := vfs.ReadFile(mem, dir+"/note", 100)
		require.NoError(t, err)
		require.Equal(t, "mine", string(data))
	}
	m := join(t, g)
	require.Equal(t, []uint64{0}, all(t, m), "it begins again")
	require.NoError(t, m.Close())
}

// Unregister removes the directory that it has locked, and not one that somebody
// put in its place, whose lock another member has.
func TestUnregisterLeavesTheLocksOfOthers(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 1)
	other := open(t, mem, "log", Options{})
	require.NoError(t, join(t, other).Close())
	dir := other.holderFile(0).Dir().Path()
	theirs := other.newClaim(0)
	g := open(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRename && op.To == other.src.paths.File && theirs.lock == nil {
			require.NoError(t, mem.Rename(dir, dir+"-away"))
			require.NoError(t, theirs.acquire(""))
			require.NoError(t, theirs.lock.Publish())
		}
		return nil
	}), "log", Options{})
	require.NoError(t, g.Unregister(t.Context()))
	require.True(t, theirs.lock.Intact(), "their lock is the one that counts")
	_, err := mem.Stat(dir + "/" + filename.Holder)
	require.NoError(t, err)
	require.NoError(t, theirs.close())
}

// A claim outlasts that the directory of the group is removed just before that of the
// partition is made in it: somebody forgets the group.
func TestClaimWhileForgotten(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 1)
	var g *Group
	left := 1
	g = open(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpMkdir && op.Path == g.holderFile(0).Dir().Path() && left > 0 {
			left--
			return mem.Remove("log/groups/g")
		}
		return nil
	}), "log", Options{})
	c := g.newClaim(0)
	require.NoError(t, g.acquireWaiting(t.Context(), c))
	require.Zero(t, left)
	require.NoError(t, c.close())
}

// TestGroupsNamedAsFilesAre: the names that a group's files have are names of
// groups like any other. All of them live at the same time and end one by one,
// and none touches what is another's.
func TestGroupsNamedAsFilesAre(t *testing.T) {
	mem := vfstest.NewMem()
	newTopic(t, mem, 2, 3)
	fill(t, mem, "log", 6)
	names := []string{"0", "dead", "groups", "holder", "lock", "marks.json", "members", "offsets.json", "orders-0", "topic.json"}
	opts := &Options{FS: mem, CommitEvery: -1}
	for _, path := range []string{"orders", "log"} {
		members := map[string]*Member{}
		for _, name := range names {
			g, err := Open(path, name, opts)
			require.NoError(t, err)
			members[name] = join(t, g)
		}
		for name, m := range members {
			taken := 0
			for msg, err := range m.MessagesToEnd(t.Context()) {
				require.NoError(t, err)
				taken++
				if msg.Offset == 1 {
					msg.Dead(errors.New(name))
				} else {
					msg.Ack()
				}
			}
			require.Equal(t, 6, taken, name)
			require.NoError(t, m.CommitSync())
		}
		for i, name := range names {
			require.NoError(t, members[name].Close())
			g, err := Open(path, name, opts)
			require.NoError(t, err)
			lags, err := g.Lag(t.Context())
			require.NoError(t, err)
			for _, l := range lags {
				require.Zero(t, l.Lag, name)
			}
			require.NoError(t, g.Unregister(t.Context()))
			left, err := List(path, opts)
			require.NoError(t, err)
			slices.Sort(left)
			require.True(t, slices.Equal(names[i+1:], left), "%v", left)
		}
	}
}
