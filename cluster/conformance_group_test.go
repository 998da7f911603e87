package cluster_test

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func openGroup(t *testing.T, path string, opts *group.Options) *group.Group {
	t.Helper()
	o := *cmp.Or(opts, &group.Options{})
	o.FS = cmp.Or(o.FS, nosync.BelowCI())
	g, err := group.Open(path, "billing", &o)
	require.NoError(t, err)
	return g
}

func join(t *testing.T, g *group.Group) *group.Member {
	t.Helper()
	m, err := g.Join(deadline(t))
	require.NoError(t, err)
	t.Cleanup(func() { m.Close() })
	return m
}

// take acks the next n messages and returns their offsets.
func take(t *testing.T, m *group.Member, n int) (offsets []int) {
	t.Helper()
	for msg, err := range m.Messages(deadline(t)) {
		require.NoError(t, err)
		offsets = append(offsets, int(msg.Offset))
		msg.Ack()
		if len(offsets) == n {
			break
		}
	}
	return offsets
}

// lag returns the progress of a group that has one partition.
func lag(t *testing.T, g *group.Group) group.PartitionLag {
	t.Helper()
	lags, err := g.Lag(deadline(t))
	require.NoError(t, err)
	require.Len(t, lags, 1)
	require.NoError(t, lags[0].Err)
	return lags[0]
}

func testGroupResume(t *testing.T, host newHost) {
	p := open(t, host(), nil)
	fill(t, p, 0, 100)
	admin := host()
	names, err := group.List(admin, nil)
	require.NoError(t, err)
	require.Empty(t, names)
	observer := openGroup(t, admin, nil)

	m := join(t, openGroup(t, host(), &group.Options{CommitEvery: -1}))
	require.Equal(t, span(0, 30), take(t, m, 30))
	require.Zero(t, lag(t, observer).Committed)
	require.NoError(t, m.CommitSync())
	l := lag(t, observer)
	require.Equal(t, [3]uint64{30, 100, 70}, [3]uint64{l.Committed, l.Next, l.Lag})
	require.True(t, l.Oldest.Equal(at(30)))
	require.NotNil(t, l.Member)
	require.Equal(t, private.Of(m).ID(), l.Member.ID)

	// An ack above an unfinished record survives the restart.
	for msg, err := range m.Messages(deadline(t)) {
		require.NoError(t, err)
		if msg.Offset == 30 {
			msg.Keep()
			continue
		}
		msg.Ack()
		break
	}
	require.NoError(t, m.Close())
	require.Nil(t, lag(t, observer).Member)

	m = join(t, openGroup(t, host(), nil))
	require.Equal(t, append([]int{30}, span(32, 100)...), take(t, m, 69))
	fill(t, p, 100, 102)
	require.Equal(t, span(100, 102), take(t, m, 2))
	await(t, "the automatic commit", func() bool { return lag(t, observer).Committed == 102 })

	late, err := group.Open(admin, "late", &group.Options{Start: group.ToLast(2)})
	require.NoError(t, err)
	require.NoError(t, late.Register(deadline(t)))
	names, err = group.List(admin, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"billing", "late"}, names)
	lags, err := group.Lags(deadline(t), admin, nil)
	require.NoError(t, err)
	require.EqualValues(t, 0, lags["billing"][0].Lag)
	require.EqualValues(t, 2, lags["late"][0].Lag)
}

// A worker that stops keeps only the partition of its running job.
func testGroupLeave(t *testing.T, host newHost) {
	fillTopic(t, host(), 4, 20)
	old := join(t, openGroup(t, host(), nil))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var next *group.Member
	err := old.Handle(ctx, func(_ context.Context, msg *group.Message) error {
		cancel()
		next = join(t, openGroup(t, host(), nil))
		await(t, "the idle partitions", func() bool { return len(next.Partitions()) == 3 })
		require.Equal(t, []int{msg.Partition()}, old.Partitions())
		return nil
	})
	require.ErrorIs(t, err, context.Canceled)
	require.NoError(t, old.Close())
	await(t, "the last partition", func() bool { return len(next.Partitions()) == 4 })
	left, err := next.Waiting(deadline(t))
	require.NoError(t, err)
	require.EqualValues(t, 19, left)
}

func testGroupShare(t *testing.T, host newHost) {
	top, want := fillTopic(t, host(), 4, 200)
	var mu sync.Mutex
	got := map[int][]int{}
	total := 0
	start := func(name string) (m *group.Member, stop func()) {
		m = join(t, openGroup(t, host(), &group.Options{Member: name}))
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() {
			ended <- m.Handle(ctx, func(_ context.Context, msg *group.Message) error {
				mu.Lock()
				defer mu.Unlock()
				got[msg.Partition()] = append(got[msg.Partition()], int(msg.Offset))
				total++
				return nil
			})
		}()
		return m, func() {
			cancel()
			require.ErrorIs(t, <-ended, context.Canceled)
			require.NoError(t, m.Close())
		}
	}
	more := func() { want = append(want, appendKeyed(t, top, len(want), len(want)+200)...) }

	a, stopA := start("a")
	require.Equal(t, span(0, 4), a.Partitions())
	b, stopB := start("b")
	more()
	await(t, "equal shares", func() bool { return len(a.Partitions()) == 2 && len(b.Partitions()) == 2 })
	require.ElementsMatch(t, span(0, 4), slices.Concat(a.Partitions(), b.Partitions()))
	members, err := openGroup(t, host(), nil).Members()
	require.NoError(t, err)
	require.Len(t, members, 2)
	require.Equal(t, []string{"a", "b"}, []string{members[0].Name, members[1].Name})
	require.Equal(t, os.Getpid(), members[0].PID)
	more()
	stopA()
	_, err = topic.AddPartitions(top.Path(), 1, nil)
	require.NoError(t, err)
	require.NoError(t, top.Refresh())
	more()
	await(t, "all records", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return total >= len(want)
	})
	stopB()

	// No member crashed, so each record is delivered once.
	offsets := map[int][]int{}
	for _, id := range want {
		offsets[id.Partition] = append(offsets[id.Partition], int(id.Offset))
	}
	require.Equal(t, offsets, got)
}

func testGroupHeld(t *testing.T, host newHost) {
	fill(t, open(t, host(), nil), 0, 10)
	m := join(t, openGroup(t, host(), &group.Options{Member: "first"}))
	g := openGroup(t, host(), &group.Options{NoWait: true})

	_, err := g.Join(deadline(t))
	require.ErrorIs(t, err, partition.ErrLocked)
	require.Equal(t, "first", as[*group.HeldError](t, err).Holder.Name)
	_, err = g.Reset(deadline(t), group.ToEnd())
	require.Equal(t, private.Of(m).ID(), as[*group.HeldError](t, err).Holder.ID)
	as[*group.HeldError](t, g.Unregister(deadline(t)))

	require.NoError(t, m.Close())
	members, err := g.Members()
	require.NoError(t, err)
	require.Empty(t, members)
	require.NoError(t, join(t, g).Close())
	require.NoError(t, g.Unregister(deadline(t)))
	_, err = g.Reset(deadline(t), group.ToEnd())
	require.ErrorIs(t, err, group.ErrNotRegistered)
}

func testGroupReset(t *testing.T, host newHost) {
	fill(t, open(t, host(), nil), 0, 100)
	g := openGroup(t, host(), nil)
	require.NoError(t, g.Register(deadline(t)))
	from := uint64(0)
	for _, c := range []struct {
		to   group.To
		want uint64
	}{
		{group.ToEnd(), 100}, {group.ToBy(-10), 90}, {group.ToStart(), 0}, {group.ToLast(5), 95},
		{group.ToOffset(7), 7}, {group.ToTime(at(42), ""), 42},
	} {
		moved, err := g.Reset(deadline(t), c.to)
		require.NoError(t, err)
		require.Equal(t, []group.Moved{{From: from, To: c.want}}, moved, c.to)
		from = c.want
	}
	_, err := g.Reset(deadline(t), group.ToOffset(101))
	as[*partition.RangeError](t, err)
	_, err = g.Commit(deadline(t), group.ToOffset(50))
	require.NoError(t, err)
	require.Equal(t, []int{50}, take(t, join(t, openGroup(t, host(), nil)), 1))
}

func testGroupRetry(t *testing.T, host newHost) {
	fill(t, open(t, host(), nil), 0, 5)
	m := join(t, openGroup(t, host(), &group.Options{RetryDelay: time.Hour, RetryMax: time.Hour}))
	for msg, err := range m.Messages(deadline(t)) {
		require.NoError(t, err)
		if msg.Offset == 2 {
			msg.Nack(errors.New("not yet"))
		} else {
			msg.Ack()
			if msg.Offset == 4 {
				break
			}
		}
	}
	require.NoError(t, m.Close())

	// Another host continues the count of attempts.
	g := openGroup(t, host(), &group.Options{RetryDelay: time.Millisecond})
	m = join(t, g)
	var attempts []int
	for msg, err := range m.MessagesToEnd(deadline(t)) {
		require.NoError(t, err)
		require.Equal(t, record(2), msg.Data)
		if attempts = append(attempts, msg.Attempts); msg.Attempts < 4 {
			msg.Nack(errors.New("not yet"))
		} else {
			msg.Ack()
		}
	}
	require.Equal(t, []int{2, 3, 4}, attempts)
	require.NoError(t, m.Close())
	require.Zero(t, lag(t, g).Lag)
}

func deadLetters(t *testing.T, g *group.Group) (all []group.DeadLetter) {
	t.Helper()
	for letter, err := range g.DeadLetters(deadline(t)) {
		require.NoError(t, err)
		all = append(all, letter)
	}
	return all
}

func testGroupDead(t *testing.T, host newHost) {
	fillTopic(t, host(), 1, 10)
	admin := openGroup(t, host(), nil)
	m := join(t, openGroup(t, host(), &group.Options{MaxAttempts: 2, RetryDelay: time.Millisecond}))
	require.Empty(t, deadLetters(t, admin))
	for msg, err := range m.MessagesToEnd(deadline(t)) {
		require.NoError(t, err)
		switch msg.Offset {
		case 3:
			msg.Dead(errors.New("poison"))
		case 6:
			msg.Nack(errors.New("declined"))
		default:
			msg.Ack()
		}
	}
	require.NoError(t, m.CommitSync())
	require.Zero(t, lag(t, admin).Lag)
	letters := deadLetters(t, admin)
	require.Len(t, letters, 2)
	for i, want := range []group.Letter{
		{Offset: 3, Attempts: 1, Error: "poison", Record: record(3)},
		{Offset: 6, Attempts: 2, Error: "declined", Record: record(6)},
	} {
		want.Time, want.Group, want.Partition = letters[i].Time, "billing", "group-dead.v1-0"
		require.NotEmpty(t, letters[i].LogID)
		want.LogID = letters[0].LogID
		require.Equal(t, want, letters[i].Letter)
	}
	require.Len(t, contents(t, openReader(t, private.Of(admin).DeadPath(0), nil)), 2)

	n, err := admin.Redrive(deadline(t), func(l group.DeadLetter) bool { return l.Offset == 6 })
	require.NoError(t, err)
	require.Equal(t, 1, n)
	require.Equal(t, []int{6}, take(t, m, 1))
	require.NoError(t, m.Close())
	require.Len(t, deadLetters(t, admin), 1)

	// A skip ends the retries of a redriven dead letter.
	_, err = admin.Redrive(deadline(t), nil)
	require.NoError(t, err)
	m = join(t, admin)
	var delivered []uint64
	for msg, err := range m.MessagesToEnd(deadline(t)) {
		require.NoError(t, err)
		delivered = append(delivered, msg.Offset)
		n, err = admin.DropDead(deadline(t), nil)
		require.NoError(t, err)
		require.Equal(t, 1, n)
		msg.Release()
	}
	require.Equal(t, []uint64{3}, delivered)
	require.NoError(t, m.Close())
	require.Empty(t, deadLetters(t, admin))
}
