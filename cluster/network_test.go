package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// TestNetworkHistory checks that a log and a small file are linearizable under network
// faults. Any call may fail with ErrUnavailable, so a slow machine only changes the history.
//
// While the network heals, a deposed leader can answer a read, as docs/reference/edge-cases.md states.
// Only those reads may lack the latest writes. Writes have no such exception.
func TestNetworkHistory(t *testing.T) {
	servers := proxiedCluster(t)
	random := testplan.Rand(t)
	for round := range testplan.Count(1, 1, 3) {
		w := startWorkload(t, servers, fmt.Sprint("round", round), random)
		others := slices.Sorted(maps.Keys(networkFaults))
		random.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		others = slices.DeleteFunc(others, func(name string) bool { return name == isolation })
		others = others[:testplan.Count(4, 4, len(others))]
		for _, name := range slices.Insert(others, random.IntN(len(others)+1), isolation) {
			leader := servers.Nodes[random.IntN(len(servers.Nodes))]
			moveLeaders(t, leader, "jlq~"+w.name+"~0", "KV_jlq")
			t.Logf("%.3f %s; %s leads", w.now().Seconds(), name, leader.Name)
			networkFaults[name](w, leader)

			healing := w.now()
			t.Logf("%.3f heal", healing.Seconds())
			servers.Heal()
			w.eachLink(func(link *natstest.Proxy) {
				link.Rule.Store(nil)
				link.Release()
			})
			w.awaitSuccess(w.clients)
			servers.Agree()
			w.heals = append(w.heals, [2]time.Duration{healing, w.now()})
		}
		w.check()
	}
}

const isolation = "isolate the leader"

// networkFaults return when the fault has had its effect. The caller heals the network.
var networkFaults = map[string]func(w *workload, leader *natstest.Node){
	isolation: func(w *workload, leader *natstest.Node) {
		w.servers.Isolate(leader)
		w.awaitSuccess(slices.DeleteFunc(slices.Clone(w.clients), func(c *client) bool { return c.pinned == nil || c.pinned == leader }))
		w.awaitCalls(3) // the old leader now lacks acknowledged writes
	},
	"hold the routes from the leader": func(w *workload, leader *natstest.Node) {
		for _, n := range except(w.servers, leader) {
			w.servers.Hold(leader, n)
		}
		w.awaitCalls(w.length())
	},
	"hold the routes to the leader": func(w *workload, leader *natstest.Node) {
		for _, n := range except(w.servers, leader) {
			w.servers.Hold(n, leader)
		}
		w.awaitCalls(w.length())
	},
	"hold the route to a follower": func(w *workload, leader *natstest.Node) {
		w.servers.Hold(leader, except(w.servers, leader)[0])
		w.awaitCalls(w.length())
	},
	"separate the leader from a follower": func(w *workload, leader *natstest.Node) {
		follower := except(w.servers, leader)[0] // the third server can elect it
		w.servers.Hold(leader, follower)
		w.servers.Hold(follower, leader)
		w.awaitCalls(w.length())
	},
	"cut the routes of the leader": func(w *workload, leader *natstest.Node) {
		w.servers.Isolate(leader) // so that the cut loses messages
		w.awaitCalls(1)
		for _, n := range except(w.servers, leader) {
			w.servers.Cut(leader, n)
		}
	},
	"hold requests": func(w *workload, _ *natstest.Node) {
		w.eachLink(func(link *natstest.Proxy) { link.Hold(natstest.ToServer) })
		w.awaitCalls(w.length())
	},
	"hold replies, then cut": func(w *workload, _ *natstest.Node) {
		w.eachLink(func(link *natstest.Proxy) { link.Hold(natstest.ToClient) })
		w.awaitCalls(1)
		w.eachLink((*natstest.Proxy).Cut)
	},
	"lose acknowledgements":         func(w *workload, _ *natstest.Node) { w.loseAcks(drop) },
	"cut during an acknowledgement": func(w *workload, _ *natstest.Node) { w.loseAcks(cut) },
}

// workload is a set of clients that use one log and one small file. The file is a list of
// words that only grows, so it has the same model as the log.
type workload struct {
	t       *testing.T
	servers *natstest.Cluster
	name    string
	random  *rand.Rand
	clients []*client
	start   time.Time
	ctx     context.Context // its cause is the first error other than ErrUnavailable
	stop    func()
	seen    atomic.Int64       // the highest end of the log that any client was told
	heals   [][2]time.Duration // from the end of each fault until the servers agreed on the leaders

	mu        sync.Mutex
	log, file []event
}

// client makes one call at a time, through proxies of its own.
type client struct {
	name     string
	producer bool
	pinned   *natstest.Node // nil if the client can reach every server
	links    []*natstest.Proxy
	log      *partition.Partition
	file     store.Location
	random   *rand.Rand

	calls, succeeded atomic.Int64 // the calls that have ended, and the number of the last that succeeded
}

func startWorkload(t *testing.T, servers *natstest.Cluster, name string, random *rand.Rand) *workload {
	ctx, fail := context.WithCancelCause(t.Context())
	w := &workload{t: t, servers: servers, name: name, random: random, start: time.Now(), ctx: ctx}
	admin := connect(t, servers.Address(), cluster.Options{}).Path(name)
	open(t, admin, nil)
	require.NoError(t, wordFile(admin).Update(0o600, func([]byte) ([]byte, error) { return []byte("\n"), nil }))

	var running sync.WaitGroup
	w.stop = func() {
		fail(nil)
		running.Wait()
	}
	for _, pinned := range append(slices.Clone(servers.Nodes), nil) {
		for _, role := range []string{"producer", "reader"} {
			c := &client{name: role, producer: role == "producer", pinned: pinned, random: rand.New(rand.NewPCG(random.Uint64(), 0))}
			nodes, timeout := servers.Nodes, 3*time.Second // outlasts one attempt, so that it retries
			if pinned != nil {
				c.name, nodes, timeout = role+"@"+pinned.Name, []*natstest.Node{pinned}, time.Second
			}
			var address string
			address, c.links = behindProxies(t, nodes...)
			c.log = openWithin(t, address, name, timeout)
			c.file = wordFile(c.log.Path())
			w.clients = append(w.clients, c)
		}
	}
	t.Cleanup(w.stop)
	for _, c := range w.clients {
		running.Go(func() {
			for ctx.Err() == nil {
				if err := w.call(c); err != nil {
					fail(fmt.Errorf("%s: %w", c.name, err))
				}
				time.Sleep(time.Duration(c.random.IntN(200)) * time.Millisecond) // leaves processor time for the other tests
			}
		})
	}
	w.awaitSuccess(w.clients)
	return w
}

func wordFile(log string) store.Location { return store.Resolve(nil, log).Join("words.txt") }

func (w *workload) now() time.Duration { return time.Since(w.start) }

// call makes one random call and records it. It returns an error that no fault excuses.
func (w *workload) call(c *client) error {
	number := c.calls.Load() + 1
	defer c.calls.Store(number)
	e, history := event{client: c.name, write: c.producer}, &w.log
	e.call = []string{"bounds", "get", "scan", "read"}[c.random.IntN(4)]
	var batch [][]byte
	if c.producer {
		e.call = []string{"append", "batch", "append at", "update"}[c.random.IntN(4)]
		size := 1
		if e.call == "batch" || e.call == "append at" {
			size += c.random.IntN(5)
		}
		for i := range size {
			batch = append(batch, fmt.Appendf(nil, `{"id":"%s/%d/%d"}`, c.name, number, i))
		}
		e.records = texts(batch)
	}

	seen := int(w.seen.Load())
	var err error
	var offset uint64
	e.begin = w.now()
	switch e.call {
	case "append":
		offset, err = c.log.Append(batch[0])
		e.at = int(offset)
	case "batch":
		offset, err = c.log.AppendBatch(batch)
		e.at = int(offset)
	case "append at":
		e.at, err = seen, c.log.AppendAt(uint64(seen), batch...)
	case "update":
		history = &w.file
		err = c.file.Update(0o600, func(old []byte) ([]byte, error) {
			words := strings.Fields(string(old))
			e.at = slices.Index(words, e.records[0])
			if e.at < 0 { // otherwise a reply was lost
				e.at, words = len(words), append(words, e.records[0])
			}
			return []byte(strings.Join(words, "\n")), nil
		})
		e.unknown = err != nil
	case "bounds":
		_, offset, err = c.log.Log().Bounds(context.Background())
		e.sawEnd, e.next = true, int(offset)
	case "get":
		var data []byte
		e.at = max(0, seen-c.random.IntN(3))
		data, err = c.log.Get(uint64(e.at))
		e.records = []string{string(data)}
	case "scan":
		e.at = max(0, seen-c.random.IntN(50))
		batch, _, err = collect(c.log.Records(uint64(e.at)))
		e.records, e.sawEnd, e.next = texts(batch), true, e.at+len(batch)
	case "read":
		history = &w.file
		e.records, err = readWords(c.file)
		e.sawEnd, e.next = true, len(e.records)
	}
	e.end = w.now()

	// A refusal that gives the end of the log is a read.
	if conflict, ok := errors.AsType[*partition.ConflictError](err); ok && conflict.Next != conflict.Expect {
		e.write, e.records, e.sawEnd, e.next = false, nil, true, int(conflict.Next)
	} else if outside, ok := errors.AsType[*partition.RangeError](err); ok && outside.Next <= uint64(e.at) {
		e.records, e.sawEnd, e.next = nil, true, int(outside.Next)
	} else if err == nil {
		defer c.succeeded.Store(number)
	} else if !errors.Is(err, cluster.ErrUnavailable) {
		return fmt.Errorf("%.3f %s: %w", e.end.Seconds(), e.call, err)
	} else if failed, ok := errors.AsType[*partition.BatchError](err); ok && failed.Unknown {
		e.unknown = true
	} else if !e.unknown {
		return nil
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	*history = append(*history, e)
	if next := max(e.next, e.at+len(e.records)); history == &w.log && !e.unknown {
		w.seen.Store(max(w.seen.Load(), int64(next)))
	}
	return nil
}

func texts(records [][]byte) (all []string) {
	for _, data := range records {
		all = append(all, string(data))
	}
	return all
}

func readWords(file store.Location) ([]string, error) {
	data, err := file.Read(1 << 20)
	return strings.Fields(string(data)), err
}

// length returns the number of calls that a hold lasts. In a full run, some outlast an election.
func (w *workload) length() int64 { return 1 + w.random.Int64N(testplan.Count[int64](1, 1, 8)) }

// awaitCalls waits until every pinned client has begun and ended n more calls, with any outcome.
// The others have a longer timeout, so some of their calls outlast a fault.
func (w *workload) awaitCalls(n int64) {
	w.await("more calls", w.clients, func(c *client, current int64) bool { return c.pinned == nil || c.calls.Load() >= current+n })
}

// awaitSuccess waits until each of the clients has begun a call that succeeded.
func (w *workload) awaitSuccess(clients []*client) {
	w.await("a successful call", clients, func(c *client, current int64) bool { return c.succeeded.Load() > current })
}

// await waits until done is true for each client and the number of its current call.
func (w *workload) await(what string, clients []*client, done func(c *client, current int64) bool) {
	w.t.Helper()
	var current []int64
	for _, c := range clients {
		current = append(current, c.calls.Load()+1)
	}
	for i, c := range clients {
		await(w.t, what+" of "+c.name, func() bool {
			require.NoError(w.t, context.Cause(w.ctx))
			return done(c, current[i])
		})
	}
}

func (w *workload) eachLink(do func(*natstest.Proxy)) {
	for _, c := range w.clients {
		for _, link := range c.links {
			do(link)
		}
	}
}

// loseAcks applies v to one acknowledgement of each producer.
func (w *workload) loseAcks(v verdict) {
	lost := map[*client][]func() bool{}
	for _, c := range w.clients {
		for _, link := range c.links {
			if c.producer {
				lost[c] = append(lost[c], link.Once(`{"stream":"jlq~`+w.name+`~0",`, v, nil))
			}
		}
	}
	w.await("an acknowledgement", w.clients, func(c *client, _ int64) bool {
		return !c.producer || slices.ContainsFunc(lost[c], func(happened func() bool) bool { return happened() })
	})
}

// check stops the clients and checks their history.
func (w *workload) check() {
	t := w.t
	w.stop()
	require.Equal(t, context.Canceled, context.Cause(w.ctx))
	for _, history := range [][]event{w.log, w.file} {
		for i, e := range history {
			history[i].mayLag = slices.ContainsFunc(w.heals, func(heal [2]time.Duration) bool { return e.end >= heal[0] && e.begin <= heal[1] })
		}
	}
	path := connect(t, w.servers.Address(), cluster.Options{}).Path(w.name)
	words, err := readWords(wordFile(path))
	require.NoError(t, err)
	if err := checkHistory(w.file, words); err != nil {
		t.Errorf("the file of %s: %v", w.name, err)
	}
	if err := checkHistory(w.log, texts(contents(t, openReader(t, path, nil)))); err != nil {
		t.Errorf("the log %s: %v", w.name, err)
	}
	unknown := slices.DeleteFunc(slices.Concat(w.log, w.file), func(e event) bool { return !e.unknown })
	t.Logf("checked %d calls, %d with an unknown outcome", len(w.log)+len(w.file), len(unknown))
}
