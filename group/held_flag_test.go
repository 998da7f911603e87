package group

import (
	"context"
	"errors"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/offsets"
)

// hold is durable before it returns, and is written once.
func TestHold(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 10)
	fault := vfstest.NewFault(mem, nil)
	g := open(t, fault, "log", Options{CommitEvery: -1})
	m := join(t, g)
	s := (*m.list.Load())[0]
	require.NoError(t, m.hold(s))
	require.True(t, s.claim.mayDeliver.Load())
	require.True(t, entry(t, g).Held)
	ops := len(fault.Ops())
	require.NoError(t, m.hold(s))
	require.Len(t, fault.Ops(), ops)
	after := open(t, mem.Crash(vfstest.CrashConfig{}), "log", Options{})
	require.True(t, entry(t, after).Held)
}

// Before the first record is out, the file says that one may be in flight; with
// a pause, again before the next.
func TestHeldBeforeDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		fill(t, mem, "log", 2)
		g := open(t, mem, "log", Options{})
		m := join(t, g)
		next, stop := iter.Pull2(m.Messages(t.Context()))
		defer stop()
		for range 2 {
			require.False(t, entry(t, g).Held)
			msg := pulled(t, next)
			require.True(t, entry(t, g).Held)
			msg.Ack()
			time.Sleep(2 * time.Second)
		}
		require.Equal(t, uint64(2), place(t, g), "committed by itself, every second")
		require.NoError(t, m.Close())
	})
}

func TestCommitClearsHold(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 10)
	g := open(t, mem, "log", Options{CommitEvery: -1})
	m := join(t, g)
	s := (*m.list.Load())[0]
	require.NoError(t, m.hold(s))
	require.NoError(t, m.CommitSync())
	require.False(t, s.claim.mayDeliver.Load(), "nothing is in flight")
	require.False(t, entry(t, g).Held)
	require.NoError(t, m.hold(s))
	require.True(t, entry(t, g).Held)
	require.NoError(t, m.Close())
	require.Equal(t, offsets.Entry{Gen: 1}, entry(t, g))
}

// While a record is in flight, commits leave the mark, and the next record costs
// no write.
func TestMarkStaysWhileInFlight(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 5)
	g := open(t, mem, "log", Options{CommitEvery: -1})
	m := join(t, g)
	for msg, err := range m.Messages(t.Context()) {
		require.NoError(t, err)
		if msg.Offset < 2 {
			msg.Ack()
			continue
		}
		require.NoError(t, m.CommitSync())
		e := entry(t, g)
		require.True(t, e.Held)
		require.Equal(t, uint64(2), e.Next)
		require.True(t, (*m.list.Load())[0].claim.mayDeliver.Load())
		break
	}
	require.NoError(t, m.Close())
}

// After a commit that failed nobody knows whether the mark is on the disk: it is
// written again before the next delivery.
func TestFailedCommitMarksAgain(t *testing.T) {
	mem := vfstest.NewMem()
	fill(t, mem, "log", 5)
	broken := errors.New("broken")
	failing := false
	fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if failing && op.Kind == vfstest.OpSyncDir {
			return broken
		}
		return nil
	})
	g := open(t, fault, "log", Options{CommitEvery: -1})
	m := join(t, g)
	s := (*m.list.Load())[0]
	require.NoError(t, m.hold(s))
	failing = true
	require.ErrorIs(t, m.CommitSync(), broken)
	failing = false
	require.NoError(t, m.hold(s))
	require.True(t, entry(t, g).Held)
	require.NoError(t, m.Close())
}

// A loop over many partitions marks all that have records at once; those that
// get some later are marked before these are given out.
func TestMarkedTogether(t *testing.T) {
	mem := vfstest.NewMem()
	newTopic(t, mem, 8, 3)
	var renames atomic.Int64
	fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpRename && strings.HasSuffix(op.To, "offsets.json") {
			renames.Add(1)
		}
		return nil
	})
	g := open(t, fault, "orders", Options{CommitEvery: -1})
	m := join(t, g)
	before := renames.Load()
	got := 0
	for msg, err := range m.MessagesToEnd(t.Context()) {
		require.NoError(t, err)
		file, err := g.readOffsets()
		require.NoError(t, err)
		e, _ := file.Lookup("g", g.src.key(msg.Partition()))
		require.True(t, e.Held)
		msg.Ack()
		got++
	}
	require.Equal(t, 24, got)
	require.Equal(t, before+1, renames.Load(), "eight marks, one replacement")
	require.NoError(t, m.CommitSync())
	require.NoError(t, m.Close())
	require.Equal(t, before+2, renames.Load())
	for _, e := range entriesOf(t, g) {
		require.False(t, e.Held, "nobody died")
		require.Equal(t, uint64(3), e.Next)
	}
}

// entriesOf are the group's entries for the partitions of a topic.
func entriesOf(t *testing.T, g *Group) (all []offsets.Entry) {
	t.Helper()
	file, err := g.readOffsets()
	require.NoError(t, err)
	numbers, err := g.src.partitions()
	require.NoError(t, err)
	for _, n := range numbers {
		e, ok := file.Lookup("g", g.src.key(n))
		require.True(t, ok)
		all = append(all, e)
	}
	return all
}

// A record that kills its consumer costs those of other partitions no more than
// one attempt, however often it does; where one is too many, none.
func TestMarkedTogetherWithPoison(t *testing.T) {
	for limit, extra := range map[int]int{-1: 1, 2: 0, enoughAttempts: 1} {
		mem, given := vfstest.NewMem(), make([]int, 4)
		newTopic(t, mem, len(given), 2)
		for range 6 {
			g := open(t, mem, "orders", Options{CommitEvery: -1, MaxAttempts: limit})
			m := join(t, g)
			for n, e := range entriesOf(t, g) {
				require.LessOrEqual(t, e.Attempts, given[n]+extra, "limit %d, partition %d: %v", limit, n, given)
			}
			given[take(t, m, 1)[0].Partition()]++
			dead := mem.Crash(vfstest.CrashConfig{})
			require.Error(t, m.Close(), "its disk is gone")
			mem = dead
		}
	}
}

// heldBack joins a group on a log of n records whose offsets cannot be written
// while broken is set.
func heldBack(t *testing.T, n int, opts Options) (m *Member, g *Group, broken *atomic.Bool) {
	t.Helper()
	mem := vfstest.NewMem()
	fill(t, mem, "log", n)
	broken = new(atomic.Bool)
	fault := vfstest.NewFault(mem, func(op vfstest.Op) error {
		if broken.Load() && op.Kind == vfstest.OpWrite && strings.Contains(op.Path, "offsets.json") {
			return errors.New("no space left on device")
		}
		return nil
	})
	g = open(t, fault, "log", opts)
	m = join(t, g)
	t.Cleanup(func() { broken.Store(false); require.NoError(t, m.Close()) })
	return m, g, broken
}

// A record that could not be given out, because the mark that it is in flight
// could not be written, is treated as any other when it can: marked first, and
// decoded.
func TestRecordComesWholeWhenItCouldNotBeHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, g, broken := heldBack(t, 1, Options{Decode: func(data []byte) (any, error) { return string(data), nil }})
		broken.Store(true)
		time.AfterFunc(5*time.Second, func() { broken.Store(false) })
		for msg, err := range m.Messages(t.Context()) {
			if err != nil {
				var one *PartitionError
				require.ErrorAs(t, err, &one)
				continue
			}
			require.False(t, broken.Load())
			require.True(t, entry(t, g).Held, "a crash from here on counts")
			require.Equal(t, `{"n":0}`, msg.Value)
			msg.Ack()
			break
		}
	})
}

// A record that is to be a dead letter still is one when the mark could not be
// written at first.
func TestVerdictStandsWhenARecordCouldNotBeHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, g, broken := heldBack(t, 2, Options{Where: func(data []byte) (bool, error) {
			if strings.Contains(string(data), "0") {
				return false, errors.New("cannot be told")
			}
			return true, nil
		}})
		broken.Store(true)
		time.AfterFunc(5*time.Second, func() { broken.Store(false) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for msg, err := range m.Messages(ctx) {
			if err == nil {
				require.Equal(t, uint64(1), msg.Offset)
				msg.Ack()
			}
		}
		require.Len(t, lettersOf(t, g.opts.FS, g), 1)
	})
}
