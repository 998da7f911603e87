package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/group"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

func state(t *testing.T, path string) store.State {
	t.Helper()
	log, err := store.Resolve(nil, path).OpenLog(t.Context())
	require.NoError(t, err)
	s, err := log.State(deadline(t))
	require.NoError(t, err)
	return s
}

// underLoad calls fault while a producer on each node, a follower and a consumer use one
// log. No client may see an error, and all must agree on the records. leader returns the
// node that accepts appends. progress waits until every producer has appended again.
func underLoad(t *testing.T, fault func(servers *natstest.Cluster, leader func() *natstest.Node, progress func())) {
	servers := faultCluster(t)
	// A lease that outlasts the test makes every redelivery a bug.
	host := func(address string) string {
		return connect(t, address, cluster.Options{Lease: time.Hour}).Path("orders")
	}
	admin := host(servers.Address())
	p := open(t, admin, nil)

	ctx, fail := context.WithCancelCause(t.Context())
	var books ledger
	var stop atomic.Bool
	var producers, readers sync.WaitGroup
	defer func() {
		fail(nil)
		producers.Wait()
		readers.Wait()
	}()
	for _, node := range servers.Nodes {
		// The address has one node, so this producer must discover the others.
		p := open(t, host(node.Address), nil)
		producers.Go(func() {
			for n := 0; !stop.Load() && ctx.Err() == nil; n++ {
				if err := books.append(p, node.Name, n); err != nil {
					fail(err)
				}
				time.Sleep(100 * time.Millisecond) // leaves processor time for the other tests
			}
		})
	}
	var mu sync.Mutex
	var followed, consumed [][]byte
	keep := func(all *[][]byte, data []byte) {
		mu.Lock()
		defer mu.Unlock()
		*all = append(*all, bytes.Clone(data))
	}
	follower := openReader(t, host(servers.Address()), nil)
	readers.Go(func() {
		for rec, err := range follower.Follow(ctx, 0) {
			if err != nil {
				fail(err)
				return
			}
			keep(&followed, rec.Data)
		}
	})
	g := openGroup(t, host(servers.Address()), &group.Options{OnError: fail})
	m := join(t, g)
	readers.Go(func() {
		fail(m.Handle(ctx, func(_ context.Context, msg *group.Message) error {
			keep(&consumed, msg.Data)
			return nil
		}))
	})

	progress := func() {
		t.Helper()
		before := map[string]int{}
		for _, node := range servers.Nodes {
			before[node.Name] = books.count(node.Name)
		}
		await(t, "more appends", func() bool {
			require.NoError(t, context.Cause(ctx))
			return !slices.ContainsFunc(servers.Nodes, func(n *natstest.Node) bool { return books.count(n.Name) < before[n.Name]+5 })
		})
	}
	progress()
	fault(servers, func() *natstest.Node { return servers.Node(state(t, admin).Leader) }, progress)
	progress()
	stop.Store(true)
	producers.Wait()

	log := contents(t, p)
	books.check(t, log)
	await(t, "the consumer and the follower", func() bool {
		require.NoError(t, context.Cause(ctx))
		committed := lag(t, g).Committed
		mu.Lock()
		defer mu.Unlock()
		return len(followed) >= len(log) && committed == uint64(len(log))
	})
	fail(nil)
	readers.Wait()
	require.True(t, slices.EqualFunc(log, followed, bytes.Equal), "the follower read other records")
	require.True(t, slices.EqualFunc(log, consumed, bytes.Equal), "the consumer read other records")
	await(t, "all replicas", func() bool { return state(t, admin).Current == 3 })
	for _, node := range servers.Nodes {
		require.True(t, slices.EqualFunc(log, contents(t, openReader(t, host(node.Address), nil)), bytes.Equal), "%s has other records", node.Name)
	}
}

func TestKillLeader(t *testing.T) {
	underLoad(t, func(servers *natstest.Cluster, leader func() *natstest.Node, progress func()) {
		// The second quorum includes the node that missed records.
		for range 2 {
			node := leader()
			node.Kill()
			progress()
			node.Restart()
			servers.Wait()
		}
	})
}

func TestKillAllNodes(t *testing.T) {
	underLoad(t, func(servers *natstest.Cluster, _ func() *natstest.Node, _ func()) {
		for _, node := range servers.Nodes {
			node.Kill()
		}
		for _, node := range servers.Nodes {
			node.Restart()
		}
	})
}

// A paused leader resumes with requests that their clients have since sent elsewhere.
func TestPauseLeader(t *testing.T) {
	underLoad(t, func(_ *natstest.Cluster, leader func() *natstest.Node, progress func()) {
		node := leader()
		node.Pause()
		progress()
		node.Resume()
	})
}

// openHasty opens the existing log orders with a short timeout.
func openHasty(t *testing.T, address string) *partition.Partition {
	t.Helper()
	return openWithin(t, address, "orders", 2*time.Second)
}

// openWithin opens an existing log on a connection with a timeout. A slow machine can reach
// that timeout without a fault, so openWithin tries again.
func openWithin(t *testing.T, address, name string, timeout time.Duration) (p *partition.Partition) {
	t.Helper()
	var c *cluster.Cluster
	await(t, "the log", func() bool {
		var err error
		if c == nil {
			c, err = cluster.Connect(address, &cluster.Options{Timeout: timeout})
		}
		if err == nil {
			p, err = c.Open(name, nil)
		}
		require.True(t, err == nil || errors.Is(err, cluster.ErrUnavailable), err)
		return err == nil
	})
	t.Cleanup(func() {
		p.Close()
		c.Close()
	})
	return p
}

func TestLostQuorum(t *testing.T) {
	servers := faultCluster(t)
	path := connect(t, servers.Address(), cluster.Options{}).Path("orders")
	patient := open(t, path, nil)
	var books ledger
	require.NoError(t, books.append(patient, "patient", 0))

	// The leader survives, so it may accept a write that it cannot commit.
	leader := servers.Node(state(t, path).Leader)
	p := openHasty(t, leader.Address)
	for _, node := range except(servers, leader) {
		node.Kill()
	}
	n := 0
	refused := func() {
		t.Helper()
		err := books.append(p, "hasty", n)
		n++
		require.ErrorIs(t, err, cluster.ErrUnavailable)
		require.ErrorContains(t, err, "/orders")
		require.ErrorContains(t, err, "stored")
		require.Zero(t, as[*partition.BatchError](t, err).Stored)
	}
	refused()
	refused()
	leader.Kill()
	refused()
	_, _, err := collect(p.Records(0))
	require.ErrorIs(t, err, cluster.ErrUnavailable)

	// The same partition works again, without a new Open.
	for _, node := range servers.Nodes {
		node.Restart()
	}
	require.NoError(t, books.append(patient, "patient", 1))
	await(t, "an append", func() bool {
		err := books.append(p, "hasty", n)
		n++
		require.True(t, err == nil || errors.Is(err, cluster.ErrUnavailable), err)
		return err == nil
	})
	books.check(t, contents(t, patient))
}
