package group

import (
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
)

func TestJoinRegistersAndClaims(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 10)
	g := open(t, mem, "log", Options{})
	m := join(t, g)
	require.Equal(t, []int{0}, m.Partitions())
	require.Equal(t, offsets.Entry{Gen: 1}, entry(t, g), "nothing was delivered")
	require.NoError(t, m.Close())
	require.NoError(t, m.Close(), "again")
	m = join(t, g)
	require.Equal(t, uint64(2), entry(t, g).Gen)
	require.NoError(t, m.Close())
}

func TestToLast(t *testing.T) {
	for n, want := range map[uint64]uint64{0: 10, 3: 7, 10: 0, 11: 0} {
		mem := vfstest.NewMem()
		fill(t, mem, "log", 10)
		m := join(t, open(t, mem, "log", Options{Start: ToLast(n)}))
		require.NoError(t, m.Close())
		require.Equal(t, want, entry(t, m.g).Next, "the last %d", n)
	}
}

// Who only produces makes the group known, so that nothing is dropped before
// anybody consumes.
func TestRegisterMakesTheGroupKnown(t *testing.T) {
	bubble(t, 3, Options{Start: ToEnd()}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		require.NoError(t, g.Register(t.Context()))
		require.Equal(t, uint64(3), entry(t, g).Next)
		fill(t, mem, "log", 2)
		require.NoError(t, g.Register(t.Context()))
		require.Equal(t, uint64(3), entry(t, g).Next, "it is known already")
		m := join(t, g)
		require.Equal(t, uint64(2), waits(t, m))
		require.NoError(t, m.Close())
	})
}

// A group that is unregistered between the registering of a member and its first
// claim is registered again.
func TestUnregisteredBetween(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		fill(t, mem, "log", 3)
		other := open(t, mem, "log", Options{})
		require.NoError(t, other.Register(t.Context()))
		done := false
		g := open(t, vfstest.NewFault(mem, func(op vfstest.Op) error {
			if !done && op.Kind == vfstest.OpOpen && strings.HasSuffix(op.Path, filename.NewExt) {
				done = true
				require.NoError(t, other.Unregister(t.Context()))
			}
			return nil
		}), "log", Options{})
		m := join(t, g)
		require.True(t, done)
		require.Empty(t, m.Partitions())
		require.ErrorIs(t, m.nextReport(), ErrNotRegistered)
		time.Sleep(claimBackoff + 2*balanceEvery)
		require.Equal(t, []int{0}, m.Partitions())
		require.NoError(t, m.nextReport())
		require.Equal(t, []uint64{0, 1, 2}, all(t, m))
		require.NoError(t, m.Close())
		require.Equal(t, uint64(3), place(t, g))
	})
}

func ids(members []MemberInfo) (out []string) {
	for _, m := range members {
		out = append(out, m.ID)
	}
	return out
}

func TestMembersLiveWhileTheirLockDoes(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 1)
	g := open(t, mem, "log", Options{Member: "worker"})
	members, err := g.Members()
	require.NoError(t, err)
	require.Empty(t, members)
	a, b := join(t, g), join(t, g)
	members, err = g.Members()
	require.NoError(t, err)
	require.Equal(t, []string{a.identity().ID, b.identity().ID}, ids(members), "the oldest first")
	require.Equal(t, "worker", members[0].Name)
	require.Equal(t, os.Getpid(), members[0].PID)

	require.NoError(t, a.dropPresence(), "as if it had died")
	members, err = g.Members()
	require.NoError(t, err)
	require.Equal(t, []string{b.identity().ID}, ids(members))
	names, err := mem.List(g.membersDir().Path())
	require.NoError(t, err)
	require.Len(t, names, 2, "who only looks removes nothing")
	_, err = b.roster.live()
	require.NoError(t, err)
	names, err = mem.List(g.membersDir().Path())
	require.NoError(t, err)
	require.Equal(t, []string{b.identity().ID}, names, "a member clears away what a dead one left")
	require.NoError(t, b.Close())
	require.ErrorIs(t, a.Close(), os.ErrClosed)
	names, err = mem.List(g.membersDir().Path())
	require.NoError(t, err)
	require.Empty(t, names)
}

// Between making its file and locking it, a member looks dead. Another one may
// clear the file away then, and the first begins again.
func TestMemberThatBeginsIsTakenForDead(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 1)
	other := join(t, open(t, mem, "log", Options{}))
	cleared := 0
	fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpLock && strings.HasSuffix(op.Path, filename.NewExt) && cleared < 3 {
			cleared++
			_, err := other.roster.live()
			return err
		}
		return nil
	})
	m := join(t, open(t, fault, "log", Options{}))
	require.Equal(t, 3, cleared)
	members, err := m.roster.live()
	require.NoError(t, err)
	require.Equal(t, []string{other.identity().ID, m.identity().ID}, ids(members))
	require.NoError(t, errors.Join(m.Close(), other.Close()))
}

// What is no member's does not count, and what somebody wrote into a member's
// file only makes it nameless.
func TestForeignFilesAmongMembers(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 1)
	g := open(t, mem, "log", Options{})
	m := join(t, g)
	for _, name := range []string{"README", ".hidden", "lock", "zzzzzzzzzzzzzzzz-1-1"} {
		require.NoError(t, vfs.ReplaceFile(mem, g.membersDir().Path()+"/"+name, nil, 0o600))
	}
	f, err := mem.Open(m.g.membersDir().Join(m.identity().ID).Path(), os.O_RDWR, 0)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(0))
	require.NoError(t, f.Close())
	members, err := g.Members()
	require.NoError(t, err)
	require.Equal(t, []MemberInfo{{ID: m.identity().ID}}, members)
	require.NoError(t, m.Close())
	names, err := mem.List(g.membersDir().Path())
	require.NoError(t, err)
	require.Len(t, names, 4)
}

// Who a member is may be asked at any time, also while it appears again because
// somebody removed its file.
func TestInfoWhileAMemberAppearsAgain(t *testing.T) {
	t.Parallel()
	mem := vfstest.NewMem()
	fill(t, mem, "log", 1)
	m := join(t, open(t, mem, "log", Options{}))
	was := m.identity()
	require.NoError(t, mem.Remove(m.g.membersDir().Join(m.identity().ID).Path()))
	require.Eventually(t, func() bool { return m.identity().ID != was.ID }, time.Minute, time.Millisecond)
	require.Equal(t, was.Name, m.identity().Name)
	require.NoError(t, m.Close())
}

// dropPresence unlocks the membership file but leaves it, as the end of a process does.
func (m *Member) dropPresence() error {
	fsys, path := m.g.src.fs, m.g.membersDir().Join(m.identity().ID).Path()
	away := m.g.membersDir().Join("away").Path()
	return errors.Join(fsys.Rename(path, away), m.presence.Close(), fsys.Rename(away, path))
}

// A member counts as one whatever its clock said when it joined, and the others
// leave it its share.
func TestMembersOfWrongClocks(t *testing.T) {
	mem := vfstest.NewMem()
	newTopic(t, mem, 6, 0)
	g := open(t, mem, "orders", Options{})
	first := join(t, g)
	for _, at := range []time.Time{time.Unix(0, 0), time.Unix(-1e6, 0), time.Date(2261, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(3000, 1, 1, 0, 0, 0, 0, time.UTC)} {
		odd, err := g.membersDir().Join(newID(at)).Lock(store.Presence, 0o600, []byte(`{"pid":1}`))
		require.NoError(t, err)
		members, err := g.Members()
		require.NoError(t, err)
		require.Len(t, members, 2, "%v", at)
		require.NoError(t, first.balance(t.Context()))
		require.Len(t, first.Partitions(), 3, "%v", at)
		require.NoError(t, odd.Close())
		require.NoError(t, first.balance(t.Context()))
		require.Len(t, first.Partitions(), 6, "%v", at)
	}
	require.NoError(t, first.Close())
}
