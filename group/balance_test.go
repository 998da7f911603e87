package group

import (
	"errors"
	"iter"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func TestMembersShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 8, 0)
		g := open(t, mem, "orders", Options{})
		a, b := join(t, g), join(t, g)
		require.Equal(t, []int{4, 4}, settle(t, 8, a, b))
		kept := a.Partitions()
		c, d := join(t, g), join(t, g)
		require.Equal(t, []int{2, 2, 2, 2}, settle(t, 8, a, b, c, d))
		require.Subset(t, kept, a.Partitions(), "who has too many keeps some of them")
		die(t, c)
		require.Equal(t, []int{3, 3, 2}, settle(t, 8, a, b, d))
		require.NoError(t, a.Close())
		require.Equal(t, []int{4, 4}, settle(t, 8, b, d))
		die(t, b)
		require.Equal(t, []int{8}, settle(t, 8, d))
		require.NoError(t, d.Close())
	})
}

// Two consumers of one group at once: every record goes to one of them.
func TestTwoConsumersOneLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		fill(t, mem, "log", 2000)
		g := open(t, mem, "log", Options{})
		var got [2][]uint64
		var both sync.WaitGroup
		for i, m := range []*Member{join(t, g), join(t, g)} {
			both.Go(func() {
				for msg, err := range m.MessagesToEnd(t.Context()) {
					if err != nil {
						t.Error(err)
						return
					}
					got[i] = append(got[i], msg.Offset)
					msg.Ack()
				}
				if err := m.Close(); err != nil {
					t.Error(err)
				}
			})
		}
		both.Wait()
		all := slices.Concat(got[0], got[1])
		require.Len(t, all, 2000)
		slices.Sort(all)
		require.Len(t, slices.Compact(all), 2000, "none of them twice")
		require.Equal(t, uint64(2000), place(t, g))
	})
}

// A member that lives and does nothing, as a stopped process, keeps what it has.
func TestStoppedMemberKeepsItsClaims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 4, 0)
		g := open(t, mem, "orders", Options{})
		stopped := join(t, g)
		stopped.cancel(errMemberClosed) // its goroutine ends, its locks stay
		<-stopped.done
		other := join(t, g)
		require.Equal(t, []int{4, 0}, settle(t, 4, stopped, other))
		_, err := g.Reset(t.Context(), ToEnd())
		var held *HeldError
		require.ErrorAs(t, err, &held)
		require.Equal(t, stopped.identity().ID, held.Holder.ID)
		require.NoError(t, stopped.Close())
		require.Equal(t, []int{4}, settle(t, 4, other))
		require.NoError(t, other.Close())
	})
}

// Who asks for one partition alone goes before those that take any.
func TestPinnedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 3, 0)
		all := open(t, mem, "orders", Options{})
		one := open(t, mem, "orders/1", Options{})
		require.Equal(t, all.src.paths.File, one.src.paths.File)
		a := join(t, all)
		b := join(t, one)
		require.Equal(t, []int{2, 1}, settle(t, 3, a, b))
		require.Equal(t, []int{1}, b.Partitions())
		second := join(t, one)
		require.Equal(t, []int{2, 1, 0}, settle(t, 3, a, b, second))
		require.NoError(t, b.Close())
		require.Equal(t, []int{2, 1}, settle(t, 3, a, second))
		require.NoError(t, second.Close())
		require.Equal(t, []int{3}, settle(t, 3, a))
		require.NoError(t, a.Close())
	})
}

func TestPartitionsThatComeAndGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 2, 3)
		opts := &topic.Options{Partition: partition.Options{FS: mem}}
		g := open(t, mem, "orders", Options{Start: ToEnd()})
		m := join(t, g)
		require.Equal(t, []int{2}, settle(t, 2, m))
		_, err := topic.AddPartitions("orders", 1, opts)
		require.NoError(t, err)
		fill(t, mem, "orders/2", 5)
		require.Equal(t, []int{3}, settle(t, 3, m))
		lags, err := g.Lag(t.Context())
		require.NoError(t, err)
		require.Equal(t, []uint64{0, 0, 5}, []uint64{lags[0].Lag, lags[1].Lag, lags[2].Lag}, "a partition that is added is consumed from its start")

		_, err = topic.Hide("orders", 1, topic.Consumers, opts)
		require.NoError(t, err)
		time.Sleep(rebalanceWithin)
		require.Equal(t, []int{0, 2}, m.Partitions())
		require.ErrorIs(t, m.nextReport(), ErrHidden)
		_, err = topic.Unhide("orders", 1, topic.Consumers, opts)
		require.NoError(t, err)
		require.Equal(t, []int{3}, settle(t, 3, m))
		require.NoError(t, m.Close())
	})
}

// A topic that is deleted ends its members, and nothing of it comes back.
func TestTopicGoesAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 2, 0)
		m := join(t, open(t, mem, "orders", Options{}))
		require.NoError(t, mem.Rename("orders", "trash"))
		time.Sleep(rebalanceWithin)
		<-m.ctx.Done()
		require.Error(t, m.nextReport())
		require.NoError(t, m.Close())
		_, err := mem.Stat("orders")
		require.Error(t, err)
	})
}

// The second on a lone partition waits, or is refused where it asks for that.
func TestSecondOnALonePartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		fill(t, mem, "log", 3)
		g := open(t, mem, "log", Options{Member: "first"})
		a := join(t, g)
		_, err := open(t, mem, "log", Options{NoWait: true}).Join(t.Context())
		var held *HeldError
		require.ErrorAs(t, err, &held)
		require.ErrorIs(t, err, partition.ErrLocked)
		require.Equal(t, a.identity().ID, held.Holder.ID)
		b := join(t, g)
		require.Equal(t, []int{1, 0}, settle(t, 1, a, b))
		require.NoError(t, a.Close())
		require.Equal(t, []int{1}, settle(t, 1, b))
		require.NoError(t, b.Close())
	})
}

// Somebody removes the directory of the locks: the members appear again and
// go on, one for each partition.
func TestLocksRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 2, 0)
		g := open(t, mem, "orders", Options{})
		a, b := join(t, g), join(t, g)
		settle(t, 2, a, b)
		require.NoError(t, mem.Rename("orders/groups", "trash"))
		require.Equal(t, []int{1, 1}, settle(t, 2, a, b))
		members, err := g.Members()
		require.NoError(t, err)
		require.Len(t, members, 2)
		require.NoError(t, errors.Join(a.Close(), b.Close()))
	})
}

// An idle member asks the system for little: a handful of looks, twice a second.
func TestIdleMemberIsQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 8, 10)
		fault := vfstest.NewFault(mem, nil)
		m := join(t, open(t, fault, "orders", Options{}))
		time.Sleep(rebalanceWithin)
		before := len(fault.Ops())
		const seconds = 100
		time.Sleep(seconds * time.Second)
		ops := fault.Ops()[before:]
		require.LessOrEqual(t, len(ops), 20*seconds)
		for _, op := range ops {
			require.False(t, op.Kind.Changes() && op.Kind != vfstest.OpOpen, "%v %s", op.Kind, op.Path)
		}
		require.NoError(t, m.Close())
	})
}

// Who lacks a partition looks for it soon, and less and less often while it
// does not come.
func TestLooksSoonerWhereItLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 1, 0)
		g := open(t, mem, "orders", Options{})
		c := g.newClaim(0)
		_, registerErr := g.register(t.Context(), []int{0})
		require.NoError(t, registerErr)
		require.NoError(t, c.acquire(""))
		m := join(t, g)
		m.cancel(errMemberClosed) // its goroutine, but not what this test does in its place
		<-m.done
		m.ctx = t.Context()
		var pauses []time.Duration
		for range 4 {
			pauses = append(pauses, m.rebalance())
		}
		require.NoError(t, c.close())
		pauses = append(pauses, m.rebalance(), m.pollDelay)
		require.Equal(t, []time.Duration{fastPoll, 2 * fastPoll, 4 * fastPoll, balanceEvery, balanceEvery, 0}, pauses)
		require.NoError(t, m.Close())
	})
}

func TestPinnedToAHiddenPartition(t *testing.T) {
	mem := vfstest.NewMem()
	newTopic(t, mem, 2, 0)
	_, err := topic.Hide("orders", 1, topic.Consumers, &topic.Options{Partition: partition.Options{FS: mem}})
	require.NoError(t, err)
	_, err = open(t, mem, "orders/1", Options{}).Join(t.Context())
	require.ErrorIs(t, err, ErrHidden)
}

// A partition that is hidden from consumers is given up soon enough that its
// deletion, which waits three seconds, needs no second attempt: by a member that
// waits for records, and by one that has a record in flight.
func TestHiddenIsGivenUpForDeletion(t *testing.T) {
	for _, busy := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			mem := vfstest.NewMem()
			newTopic(t, mem, 2, 1)
			opts := &topic.Options{Partition: partition.Options{FS: mem}}
			m := join(t, open(t, mem, "orders", Options{}))
			require.Equal(t, []int{2}, settle(t, 2, m))
			next, stop := iter.Pull2(m.Messages(t.Context()))
			defer stop()
			for range 2 {
				msg := pulled(t, next)
				if busy && msg.Partition() == 1 {
					msg.Keep()
				} else {
					msg.Ack()
				}
			}
			_, err := topic.Hide("orders", 1, topic.Producers|topic.Consumers, opts)
			require.NoError(t, err)
			// What is in the hands of a member is not consumed: that has to be forced.
			_, err = topic.Delete("orders", topic.Deletion{Partitions: []int{1}, Force: busy}, opts)
			require.NoError(t, err, "busy: %v", busy)
			require.Equal(t, []int{0}, m.Partitions())
			require.NoError(t, m.Close())
		})
	}
}

// A member takes only as many partitions as leave its process open files, says so
// once, and others have the rest.
func TestMemberLeavesFilesFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		newTopic(t, mem, 10, 2)
		g := open(t, mem, "orders", Options{})
		g.fileLimit = 8
		a := join(t, g)
		require.Len(t, a.Partitions(), 4)
		err := a.nextReport()
		var fileLimitHint *crowdedError
		require.ErrorAs(t, err, &fileLimitHint)
		require.Equal(t, &crowdedError{Group: "g", Held: 4, Left: 6, Files: 8}, fileLimitHint)
		var one *PartitionError
		require.ErrorAs(t, err, &one, "the loop goes on")
		require.ErrorIs(t, err, syscall.EMFILE)
		time.Sleep(5 * balanceEvery)
		require.NoError(t, a.nextReport(), "once")
		b := join(t, g)
		time.Sleep(rebalanceWithin)
		require.Len(t, a.Partitions(), 4)
		require.Len(t, b.Partitions(), 4)
		require.NoError(t, a.Close())
		require.NoError(t, b.Close())
	})
}

func member(id string) MemberInfo { return MemberInfo{ID: id} }

func only(id string, number int) MemberInfo { return MemberInfo{ID: id, Only: &number} }

func TestShareOf(t *testing.T) {
	numbers := []int{0, 1, 2, 3, 5}
	two := []MemberInfo{member("a"), member("b")}
	require.Equal(t, share{Any: 3, Free: numbers}, shareOf("a", numbers, two), "the oldest has the odd one")
	require.Equal(t, share{Any: 2, Free: numbers}, shareOf("b", numbers, two))

	wish := []MemberInfo{member("a"), only("b", 5), only("c", 5), only("d", 4)}
	free := []int{0, 1, 2, 3}
	require.Equal(t, share{Any: 4, Free: free}, shareOf("a", numbers, wish), "what is asked for alone is not shared")
	require.Equal(t, share{Own: []int{5}, Free: free}, shareOf("b", numbers, wish))
	require.Equal(t, share{Free: free}, shareOf("c", numbers, wish), "the second waits")
	require.Equal(t, share{Free: free}, shareOf("d", numbers, wish), "there is no partition 4")
}

func TestSurplusAndMissing(t *testing.T) {
	s := share{Own: []int{7}, Any: 2, Free: []int{0, 1, 2, 3}}
	require.Equal(t, []int{2, 9}, s.surplus([]int{0, 1, 2, 7, 9}), "the last of too many, and what is not there any more")
	own, free, count := s.missing([]int{1})
	require.Equal(t, []int{7}, own)
	require.Equal(t, []int{0, 2, 3}, free)
	require.Equal(t, 1, count)
	_, _, count = s.missing([]int{0, 1, 2})
	require.Zero(t, count)
}

// Members that come, go and take in any order end with fair shares, and one
// that keeps its share loses nothing of it on the way.
func TestSharesSettle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		numbers := make([]int, rapid.IntRange(0, 12).Draw(t, "partitions"))
		for i := range numbers {
			numbers[i] = i
		}
		held := map[string][]int{}
		for _, n := range numbers {
			if who := rapid.SampledFrom([]string{"", "a", "b", "c", "d", "gone"}).Draw(t, "holder"); who != "" && who != "gone" {
				held[who] = append(held[who], n)
			}
		}
		var members []MemberInfo
		for _, id := range []string{"a", "b", "c", "d"} {
			switch rapid.IntRange(0, 2).Draw(t, "kind") {
			case 0:
				delete(held, id) // it died
			case 1:
				members = append(members, member(id))
			case 2:
				delete(held, id)
				members = append(members, only(id, rapid.IntRange(0, 12).Draw(t, "only")))
			}
		}
		before := clone(held)
		for range 2 { // those who have too many, then those who have too few
			for _, m := range rapid.Permutation(members).Draw(t, "order") {
				turn(numbers, members, m.ID, held)
			}
		}
		check(t, numbers, members, held, before)
	})
}

// turn is what Member.balance does, with a map for the locks.
func turn(numbers []int, members []MemberInfo, id string, held map[string][]int) {
	s := shareOf(id, numbers, members)
	held[id] = without(held[id], s.surplus(held[id]))
	own, free, count := s.missing(held[id])
	take := func(numbers []int, count int) {
		for _, n := range numbers {
			taken := false
			for _, h := range held {
				taken = taken || slices.Contains(h, n)
			}
			if !taken && count > 0 {
				held[id] = append(held[id], n)
				count--
			}
		}
	}
	take(own, len(own))
	take(free, count)
	slices.Sort(held[id])
}

func check(t *rapid.T, numbers []int, members []MemberInfo, held, before map[string][]int) {
	var all []int
	for _, m := range members {
		s := shareOf(m.ID, numbers, members)
		require.Len(t, held[m.ID], len(s.Own)+s.Any, "%s of %v", m.ID, held)
		all = append(all, held[m.ID]...)
		if m.Only == nil {
			require.Len(t, without(before[m.ID], held[m.ID]), len(s.surplus(before[m.ID])), "%s gave up only what it had to", m.ID)
		}
	}
	slices.Sort(all)
	require.Equal(t, all, slices.Compact(slices.Clone(all)), "nobody has the same")
	if slices.ContainsFunc(members, func(m MemberInfo) bool { return m.Only == nil }) {
		require.Equal(t, len(numbers), len(all), "and nothing is left")
	}
}

func clone(held map[string][]int) map[string][]int {
	out := map[string][]int{}
	for id, h := range held {
		out[id] = slices.Clone(h)
	}
	return out
}
