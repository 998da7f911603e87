package cluster_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// proxiedCluster is like faultCluster, but the test can disturb the routes between the servers.
func proxiedCluster(t *testing.T) *natstest.Cluster {
	t.Helper()
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	t.Parallel()
	return natstest.StartProxied(t, 3)
}

// behindProxies starts a proxy for each node. A client of address reaches no other node.
func behindProxies(t *testing.T, nodes ...*natstest.Node) (address string, links []*natstest.Proxy) {
	var hosts []string
	for _, n := range nodes {
		link := natstest.StartProxy(t, n)
		links, hosts = append(links, link), append(hosts, strings.TrimPrefix(link.Address, "nats://"))
	}
	return "nats://" + strings.Join(hosts, ","), links
}

func except(servers *natstest.Cluster, node *natstest.Node) []*natstest.Node {
	return slices.DeleteFunc(slices.Clone(servers.Nodes), func(n *natstest.Node) bool { return n == node })
}

// connectFirstTo returns a client that can reach every server, and has chosen first.
func connectFirstTo(t *testing.T, servers *natstest.Cluster, first *natstest.Node) (c *cluster.Cluster) {
	t.Helper()
	address, links := behindProxies(t, append(except(servers, first), first)...)
	chosen := links[len(links)-1].Once("PONG", pass, nil) // ends the handshake
	for _, link := range links[:len(links)-1] {
		link.Rule.Store(new(func([]byte) verdict {
			if chosen() {
				return pass
			}
			return cut
		}))
	}
	await(t, "a connection", func() bool {
		var err error
		c, err = cluster.Connect(address, &cluster.Options{Timeout: patience, Lease: time.Hour})
		require.True(t, err == nil || errors.Is(err, cluster.ErrUnavailable), err)
		return err == nil
	})
	t.Cleanup(func() { c.Close() })
	return c
}

// awaitLeader asks node for the leader of a stream until done accepts it. It asks more often
// than a client of package cluster, so it returns directly after an election.
func awaitLeader(t *testing.T, node *natstest.Node, stream string, done func(conn *nats.Conn, leader string) bool) {
	t.Helper()
	conn, err := nats.Connect(node.Address, nats.Timeout(patience))
	require.NoError(t, err)
	defer conn.Close()
	await(t, "the leader of "+stream, func() bool {
		var info jetstream.StreamInfo
		reply, err := conn.Request("$JS.API.STREAM.INFO."+stream, nil, 500*time.Millisecond)
		if err != nil {
			return false
		}
		require.NoError(t, json.Unmarshal(reply.Data, &info))
		return info.Cluster != nil && info.Cluster.Leader != "" && done(conn, info.Cluster.Leader)
	})
}

// moveLeaders makes node the leader of the streams.
func moveLeaders(t *testing.T, node *natstest.Node, streams ...string) {
	t.Helper()
	for _, stream := range streams {
		awaitLeader(t, node, stream, func(conn *nats.Conn, leader string) bool {
			if leader != node.Name {
				// The next question shows whether this request has worked.
				_, _ = conn.Request("$JS.API.STREAM.LEADER.STEPDOWN."+stream, fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, node.Name), time.Second)
			}
			return leader == node.Name
		})
	}
}

// together runs subtests at once. Parallel subtests could wait for other tests instead, while
// the state that they need passes.
func together(t *testing.T, tests map[string]func(t *testing.T)) {
	var running sync.WaitGroup
	for name, test := range tests {
		running.Go(func() { t.Run(name, test) })
	}
	running.Wait()
}

// The leader of everything loses its routes. The others elect successors within 9 seconds,
// but it believes that it leads for 10 to 20.
func TestIsolatedLeader(t *testing.T) {
	servers := proxiedCluster(t)
	old := servers.Leader()
	healthy := except(servers, old)
	address, _ := behindProxies(t, healthy...)
	majority := connect(t, address, cluster.Options{})
	orders := open(t, majority.Path("orders"), nil)
	fill(t, orders, 0, 100)
	open(t, majority.Path("jobs"), nil)
	require.NoError(t, topic.Create(majority.Path("events"), 1, nil))
	moveLeaders(t, old, "jlq~orders~0", "jlq~jobs~0", "KV_jlq")

	// Each change is made once on the majority, when its stream has a new leader.
	change := func(stream string, apply func() error) func(*testing.T) {
		once := sync.OnceValue(apply)
		return func(t *testing.T) {
			awaitLeader(t, healthy[0], stream, func(_ *nats.Conn, leader string) bool { return leader != old.Name })
			require.NoError(t, once())
		}
	}
	appended := change("jlq~orders~0", func() error { return orders.AppendAt(100, records(100, 200)...) })
	hidden := change("KV_jlq", func() error {
		_, err := topic.Hide(majority.Path("events"), 0, topic.Consumers, nil)
		return err
	})
	wrote := change("KV_jlq", func() error {
		return wordFile(majority.Path("orders")).Update(0o600, func([]byte) ([]byte, error) { return []byte("new"), nil })
	})
	created := change("KV_jlq", func() error {
		_, err := store.Resolve(nil, majority.Path("new")).OpenOrCreateLog(t.Context(), 0)
		return err
	})

	// A client that reaches only the old leader gets the right answer or none.
	tests := map[string]func(*testing.T){}
	for name, c := range map[string]struct {
		after func(*testing.T)
		read  func(root store.Location, orders *partition.Partition) (any, error)
		want  any
	}{
		"bounds": {appended, func(_ store.Location, p *partition.Partition) (any, error) {
			_, next, err := p.Log().Bounds(t.Context())
			return int(next), err
		}, 200},
		"get": {appended, func(_ store.Location, p *partition.Partition) (any, error) { return p.Get(150) }, record(150)},
		"scan": {appended, func(_ store.Location, p *partition.Partition) (any, error) {
			data, _, err := collect(p.Records(100))
			return len(data), err
		}, 100},
		"open and scan": {appended, func(root store.Location, _ *partition.Partition) (any, error) {
			p, err := partition.OpenReader(root.Join("orders").Path(), nil)
			if err != nil {
				return nil, err
			}
			defer p.Close()
			data, _, err := collect(p.Records(100))
			return len(data), err
		}, 100},
		"changed file": {hidden, func(root store.Location, _ *partition.Partition) (any, error) {
			data, err := root.Join("events", "topic.json").Read(1 << 20)
			return bytes.Contains(data, []byte("consumers")), err
		}, true},
		"new file": {wrote, func(root store.Location, _ *partition.Partition) (any, error) {
			return readWords(wordFile(root.Join("orders").Path()))
		}, []string{"new"}},
		"list of files": {wrote, func(root store.Location, _ *partition.Partition) (any, error) {
			names, err := root.Join("orders").List()
			return slices.Contains(names, "words.txt"), err
		}, true},
		"new log": {created, func(root store.Location, _ *partition.Partition) (any, error) {
			_, err := root.Join("new").OpenLog(t.Context())
			return nil, err
		}, nil},
		"list of logs": {created, func(root store.Location, _ *partition.Partition) (any, error) { return root.List() }, []string{"events", "jobs", "new", "orders"}},
	} {
		address, _ := behindProxies(t, old)
		p := openHasty(t, address)
		await(t, "a read before the fault", func() bool { // whatever it caches must not be used later
			data, _, err := collect(p.Records(0))
			return err == nil && len(data) == 100
		})
		tests["stale "+name] = func(t *testing.T) {
			c.after(t)
			if got, err := c.read(store.Resolve(nil, p.Path()).Dir(), p); !errors.Is(err, cluster.ErrUnavailable) {
				require.NoError(t, err)
				require.Equal(t, c.want, got)
			}
		}
	}

	// A client that also reaches the others continues there.
	producer := open(t, connectFirstTo(t, servers, old).Path("jobs"), nil)
	tests["failover of a producer"] = func(t *testing.T) {
		fill(t, producer, 0, 20)
		require.Equal(t, records(0, 20), contents(t, openReader(t, majority.Path("jobs"), nil)))
	}
	follower := openReader(t, connectFirstTo(t, servers, old).Path("orders"), nil)
	tests["failover of a follower"] = func(t *testing.T) {
		appended(t)
		next := 0
		for rec, err := range follower.Follow(deadline(t), 0) {
			require.NoError(t, err)
			require.Equal(t, record(next), rec.Data)
			next++
			if next == 200 {
				break
			}
		}
		require.Equal(t, 200, next)
	}
	consumer := join(t, openGroup(t, connectFirstTo(t, servers, old).Path("orders"), nil))
	require.Equal(t, span(0, 100), take(t, consumer, 100))
	tests["failover of a consumer"] = func(t *testing.T) {
		appended(t)
		require.Equal(t, span(100, 200), take(t, consumer, 100))
		require.NoError(t, consumer.Close())
		require.EqualValues(t, 200, lag(t, openGroup(t, majority.Path("orders"), nil)).Committed)
	}
	unlisted := openReader(t, connect(t, old.Address, cluster.Options{}).Path("orders"), nil)
	tests["failover to an advertised server"] = func(t *testing.T) {
		appended(t)
		require.Equal(t, records(0, 200), contents(t, unlisted))
	}
	tests["failover at the start"] = func(t *testing.T) {
		appended(t)
		requireBounds(t, openReader(t, connectFirstTo(t, servers, old).Path("orders"), nil), 0, 200)
	}

	servers.Isolate(old)
	together(t, tests)
}

// Each transfer takes 7 seconds. That outlasts the first attempts of a request, and the pings
// that wait behind the data.
func TestSlowLink(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	t.Parallel()
	const rate, size = 64_000, 450_000
	node := natstest.Start(t, 1).Nodes[0]
	direct := connect(t, node.Address, cluster.Options{})
	tests := map[string]func(*testing.T){}
	for name, count := range map[string]int{"many-records": 450, "one-record": 1} {
		var data [][]byte
		for n := range count {
			data = append(data, fmt.Appendf(nil, `{"n":%d,"pad":%q}`, n, strings.Repeat("x", size/count)))
		}
		slow := func(t *testing.T, name string) *partition.Partition {
			link := natstest.StartProxy(t, node)
			link.Limit(rate)
			return open(t, connect(t, link.Address, cluster.Options{}).Path(name), nil)
		}
		tests["read "+name] = func(t *testing.T) {
			require.NoError(t, open(t, direct.Path("read-"+name), nil).AppendAt(0, data...))
			require.True(t, slices.EqualFunc(data, contents(t, slow(t, "read-"+name)), bytes.Equal))
		}
		tests["append "+name] = func(t *testing.T) {
			_, err := slow(t, "append-"+name).AppendBatch(data)
			require.NoError(t, err)
			require.True(t, slices.EqualFunc(data, contents(t, openReader(t, direct.Path("append-"+name), nil)), bytes.Equal))
		}
	}
	together(t, tests)
}
