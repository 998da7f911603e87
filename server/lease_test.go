package server

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

const inOrder = "fetch?ordered=true&lease=1h"

// brief returns each message as OFFSET/ATTEMPTS.
func brief(messages []delivery) string {
	var list []string
	for _, m := range messages {
		list = append(list, fmt.Sprint(m.Offset, "/", m.Attempts))
	}
	return strings.Join(list, " ")
}

// joined returns the server's only membership.
func (f *fixture) joined() (m *membership) {
	f.consumers.mu.Lock()
	defer f.consumers.mu.Unlock()
	for _, con := range f.consumers.byKey {
		con.mu.RLock()
		m = con.membership
		con.mu.RUnlock()
	}
	return m
}

// age moves the server's leases and last requests into the past.
func (f *fixture) age(d time.Duration) {
	m := f.joined()
	m.mu.Lock()
	for receipt, l := range m.leases {
		l.until = l.until.Add(-d)
		m.leases[receipt] = l
	}
	m.mu.Unlock()
	f.consumers.mu.Lock()
	defer f.consumers.mu.Unlock()
	for _, con := range f.consumers.byKey {
		con.used = con.used.Add(-d)
	}
}

func TestFailedBatchesComeBackInOrder(t *testing.T) {
	const g = "app/groups/g/"
	for name, fail := range map[string]func(f *fixture, first, second []delivery) *fixture{
		"expiry": func(f *fixture, _, _ []delivery) *fixture { f.age(2 * time.Hour); return f },
		"nack": func(f *fixture, first, second []delivery) *fixture {
			f.post(g+"nack", receipts(slices.Concat(second, first), ""))
			return f
		},
		"restart": func(f *fixture, first, second []delivery) *fixture {
			f.post(g+"nack", receipts(second, ""))
			f.post(g+"nack", receipts(first, ""))
			require.NoError(f, f.Server.Close())
			return serve(f.T, f.dir)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := start(t, func(o *Options) { o.RetryDelay = 20 * time.Millisecond })
			f = fail(f, f.fetch(g+"fetch?limit=5&lease=1h"), f.fetch(g+"fetch?lease=1h"))
			for n := range 10 {
				require.Equal(t, fmt.Sprint(n, "/2"), brief(f.fetch(g+"fetch?wait=5m&lease=1h")))
			}
		})
	}
}

func TestRenew(t *testing.T) {
	f := start(t, func(o *Options) { o.RetryDelay = time.Nanosecond })
	const g = "app/groups/g/"
	batch := f.fetch(g + "fetch?limit=3&lease=2h")
	for range 3 {
		f.age(time.Hour)
		require.JSONEq(t, `{"count":3}`, f.post(g+"renew", receipts(batch, "")))
	}
	f.post(g+"renew?lease=12h", receipts(batch[1:], ""))
	f.age(3 * time.Hour)
	e := decode[apiError](t, f.expect(http.StatusConflict, "POST "+g+"renew", receipts(batch, "")))
	require.Equal(t, []string{batch[0].Receipt}, e.Expired)
	f.age(time.Hour) // the server is idle now, apart from the leases
	f.await(func() bool { return private.Of(f.joined().member).InFlight(0).Waiting == 1 })
	require.Equal(t, "0/2", brief(f.fetch(g+"fetch?wait=5m&lease=1h")))
	f.post(g+"ack", receipts(batch[1:2], ""))

	f.expect(http.StatusBadRequest, "POST "+g+"renew", "{}")
	f.expect(http.StatusBadRequest, "POST "+g+"renew?lease=13h", receipts(batch, ""))
	f.expect(http.StatusForbidden, "POST "+g+"renew", receipts(batch, ""), "Authorization", "Bearer "+readToken)
	f.post(g+"seek?to=2", "")
	f.expect(http.StatusConflict, "POST "+g+"renew", receipts(batch[2:], ""))
	require.Equal(t, "2/1", brief(f.fetch(g+inOrder+"&limit=1")))
}

func TestRebalanceEndsLeases(t *testing.T) {
	testplan.Concurrent(t)
	f := start(t)
	const g = "orders/groups/g/"
	batches := slices.Concat(f.fetch(g+inOrder), f.fetch(g+inOrder))
	outside, err := group.Open(f.path("orders"), "g", nil)
	require.NoError(t, err)
	member, err := outside.Join(t.Context())
	require.NoError(t, err)
	f.await(func() bool { return len(member.Partitions()) == 1 })
	moved := slices.DeleteFunc(slices.Clone(batches), func(m delivery) bool { return m.Partition != member.Partitions()[0] })
	e := decode[apiError](t, f.expect(http.StatusConflict, "POST "+g+"renew", receipts(batches, "")))
	require.Equal(t, decode[struct{ Receipts []string }](t, receipts(moved, "")).Receipts, e.Expired)
	require.NoError(t, member.Close())
	again := f.fetch(g + inOrder + "&wait=5m")
	require.Equal(t, moved[0].ID, again[0].ID)
	require.Equal(t, "0/1 1/1 2/1 3/1 4/1", brief(again))
}

func TestOrderedBatch(t *testing.T) {
	f := start(t, func(o *Options) { o.MaxAttempts, o.RetryDelay = 2, time.Nanosecond })
	const g = "app/groups/g/"
	next := func(want string) []delivery {
		t.Helper()
		batch := f.fetch(g + inOrder + "&limit=4&wait=5m")
		require.Equal(t, want, brief(batch))
		require.Empty(t, f.fetch(g+inOrder+"&wait=0s"))
		return batch
	}
	batch := next("0/1 1/1 2/1 3/1")
	require.Contains(t, f.expect(http.StatusConflict, "POST "+g+"ack", receipts([]delivery{batch[0], batch[2]}, "")), "0@1 comes earlier")
	f.post(g+"nack", receipts(batch[1:2], ""))
	require.Empty(t, f.fetch(g+inOrder+"&wait=0s"), "the first message is still leased")
	e := decode[apiError](t, f.expect(http.StatusConflict, "POST "+g+"ack", receipts([]delivery{batch[0], batch[2]}, "")))
	require.Equal(t, []string{batch[2].Receipt}, e.Expired)

	f.post(g+"nack", receipts(next("1/2"), "")) // the last attempt
	e = decode[apiError](t, f.expect(http.StatusConflict, "POST "+g+inOrder, ""))
	require.Equal(t, "stuck", e.Reason)
	require.Regexp(t, `stopped at record 0@1 after 2 attempts.*"dead":true`, e.Message)
	batch = next("1/1 2/1 3/1 4/1")
	f.post(g+"nack", receipts(batch[:1], `,"dead":true`))
	f.post(g+"seek?to=2", "")
	batch = next("2/1 3/1 4/1 5/1")
	f.post(g+"nack", receipts(batch[:1], `,"dead":true`))
	f.post(g+"ack", receipts(batch[1:2], ""))
	f.post(g+"renew?lease=12h", receipts(batch[3:], ""))
	f.age(2 * time.Hour)
	next("4/2")
	f.expect(http.StatusConflict, "POST "+g+"ack", receipts(batch[3:], ""))

	require.NoError(t, f.Server.Close())
	f = serve(t, f.dir)
	f.post(g+"ack", receipts(next("4/2"), ""))
	next("5/1 6/1 7/1 8/1")
	require.EqualValues(t, 2, f.backlog("app/groups/g").DeadLetters)
}

func TestGroupRemembersAnOrderedFetch(t *testing.T) {
	limit := func(o *Options) { o.MaxAttempts = 1 }
	f := start(t, limit)
	const g = "app/groups/g/"
	f.post(g+"ack", receipts(f.fetch(g+inOrder+"&limit=1"), ""))
	require.NoError(t, f.Server.Close())
	f = serve(t, f.dir, limit)
	require.True(t, f.backlog("app/groups/g").Ordered)
	for range 2 {
		batch := f.fetch(g + "fetch?limit=3&lease=1h")
		require.Equal(t, "1/1 2/1 3/1", brief(batch))
		f.post(g+"nack", receipts(batch, ""))
		require.Contains(t, f.expect(http.StatusConflict, "POST "+g+"fetch?wait=0s", ""), "stopped at record 0@1 ")
	}
	require.Zero(t, f.backlog("app/groups/g").DeadLetters)
}

func TestOrderedFetchStopsBeforeAGap(t *testing.T) {
	f := start(t)
	appendLines(t, f.path("short"), &partition.Options{SegmentRecords: 2}, records(0, 6))
	const g = "short/groups/g/"
	f.post(g+"ack", receipts(f.fetch(g+inOrder+"&limit=2"), ""))
	p, err := partition.Open(f.path("short"), nil)
	require.NoError(t, err)
	_, err = p.ApplyTrim(partition.TrimPolicy{Before: 4, Force: true})
	require.NoError(t, err)
	require.NoError(t, p.Close())
	for range 2 {
		require.Contains(t, f.expect(http.StatusGone, "POST "+g+inOrder, ""), "seek?to=0@4")
	}
	f.post(g+"seek?to=0@4", "")
	require.Equal(t, "4/1 5/1", brief(f.fetch(g+inOrder)))
}

func TestBlockedPartitionLetsOthersContinue(t *testing.T) {
	f := start(t, func(o *Options) { o.RetryDelay = time.Hour })
	const g = "orders/groups/g/"
	blocked := f.fetch(g + inOrder + "&limit=2")
	f.post(g+"nack", receipts(blocked[:1], ""))
	for n := range 5 {
		batch := f.fetch(g + inOrder + "&limit=1")
		require.Equal(t, fmt.Sprintf("orders-%d@%d", 1-blocked[0].Partition, n), batch[0].ID)
		f.post(g+"ack", receipts(batch, ""))
	}
	require.Empty(t, f.fetch(g+inOrder+"&wait=0s"))
	require.Equal(t, 2, private.Of(f.joined().member).InFlight(blocked[0].Partition).Records, "nothing was read ahead")
}

func TestModesDoNotMix(t *testing.T) {
	t.Parallel()
	nats := natstest.Start(t, 1)
	f, other := serve(t, connect(t, nats, nil).Path("")), serve(t, connect(t, nats, nil).Path(""))
	f.post("app/records", records(0, 3))
	const g = "app/groups/g/"
	batch := f.fetch(g + inOrder + "&limit=2")
	require.Contains(t, f.expect(http.StatusConflict, "POST "+g+"fetch?ordered=false", ""), "ordered=true")
	require.Contains(t, other.expect(http.StatusConflict, "POST "+g+"fetch?ordered=false", ""), "ordered=true")
	f.post(g+"ack", receipts(batch, ""))

	// Refused fetches do not keep the server in the group.
	f.await(func() bool {
		f.consumers.mu.Lock()
		defer f.consumers.mu.Unlock()
		for _, con := range f.consumers.byKey {
			con.used = time.Time{}
			return con.users == 0
		}
		return true
	})
	f.await(func() bool {
		return strings.Contains(f.async("POST "+g+"fetch?ordered=false&lease=1h", nil)(), `"offset":2`)
	})
	require.Contains(t, f.expect(http.StatusConflict, "POST "+g+"fetch", ""), "ordered=false")
	require.Contains(t, f.expect(http.StatusConflict, "POST "+g+inOrder, ""), "ordered=false")
}

// Concurrent clients ack, nack, renew and crash. The model knows which records are finished and
// which partitions are being processed. A client updates it before each request that gives a
// message up, so the checks hold for any timing.
func TestLeaseModel(t *testing.T) {
	testplan.Concurrent(t)
	for _, ordered := range []bool{false, true} {
		t.Run(fmt.Sprint("ordered=", ordered), func(t *testing.T) {
			f := start(t, func(o *Options) { o.MaxAttempts, o.RetryDelay = -1, time.Microsecond })
			const g, partitions, each = "jobs/groups/g/", 4, 30
			require.NoError(t, topic.Create(f.path("jobs"), partitions, nil))
			for p := range partitions {
				appendLines(t, topic.PartitionPath(f.path("jobs"), p), nil, records(0, each))
			}
			var (
				mu       sync.Mutex
				held     = map[string]bool{}
				finished = map[string]bool{}
				next     [partitions]uint64
				busy     [partitions]int
				dead     int
			)
			check := func(ok bool, what string, about any) {
				if !ok {
					t.Errorf("%s: %v", what, about)
				}
			}
			post := func(path, body string) string {
				reply, ok := strings.CutPrefix(f.async("POST "+g+path, strings.NewReader(body))(), "200 ")
				check(ok, path, reply)
				return reply
			}
			giveUp := func(messages []delivery, finish bool) {
				mu.Lock()
				defer mu.Unlock()
				for _, m := range messages {
					delete(held, m.ID)
					busy[m.Partition]--
					if finish {
						finished[m.ID], next[m.Partition] = true, m.Offset+1
					}
				}
			}
			client := func(rng *rand.Rand) (done bool) {
				reply := post(fmt.Sprintf("fetch?ordered=%t&lease=1h&wait=20ms&limit=%d", ordered, 1+rng.IntN(8)), "")
				batch := decode[fetched](t, reply).Messages
				mu.Lock()
				for i, m := range batch {
					check(!held[m.ID] && !finished[m.ID], "delivered twice", m.ID)
					check(!ordered || busy[m.Partition] == i && m.Offset == next[m.Partition]+uint64(i), "out of order", reply)
					held[m.ID] = true
					busy[m.Partition]++
				}
				done = len(finished) == partitions*each
				mu.Unlock()
				for len(batch) > 0 {
					n := 1 + rng.IntN(len(batch))
					switch action := rng.IntN(20); {
					case action < 1: // a crash, whose leases end at once
						giveUp(batch, false)
						post("renew?lease=1ms", receipts(batch, ""))
						n = len(batch)
					case action < 5:
						named := batch[:n]
						if ordered {
							n = len(batch)
						}
						giveUp(batch[:n], false)
						post("nack", receipts(named, ""))
					case action < 6:
						n = 1
						giveUp(batch[:n], true)
						post("nack", receipts(batch[:n], `,"dead":true`))
						mu.Lock()
						dead++
						mu.Unlock()
					case action < 9:
						n = 0
						post("renew", receipts(batch, ""))
					default:
						giveUp(batch[:n], true)
						post("ack", receipts(batch[:n], ""))
					}
					batch = batch[n:]
				}
				return done
			}
			var clients sync.WaitGroup
			for i, seed := uint64(0), testplan.Seed(t); i < 5; i++ {
				rng := rand.New(rand.NewPCG(seed, i))
				clients.Go(func() {
					for deadline := time.Now().Add(2 * time.Minute); !t.Failed() && !client(rng); {
						check(time.Now().Before(deadline), "records were never delivered", i)
					}
				})
			}
			clients.Wait()
			backlog := f.backlog("jobs/groups/g")
			require.Zero(t, backlog.Lag)
			require.EqualValues(t, dead, backlog.DeadLetters)
		})
	}
}

func TestRetryForReplacesMaxAttempts(t *testing.T) {
	f := start(t, func(o *Options) { o.MaxAttempts, o.RetryFor, o.RetryDelay = 1, time.Hour, time.Nanosecond })
	const g = "app/groups/g/"
	for attempt := 1; attempt <= 3; attempt++ {
		batch := f.fetch(g + inOrder + "&limit=1&wait=5m")
		require.Equal(t, fmt.Sprint("0/", attempt), brief(batch))
		f.post(g+"nack", receipts(batch, ""))
	}
}

func TestFetchSaysThatTooManyAreLeased(t *testing.T) {
	f := start(t)
	f.post("many/records", strings.Repeat("{}\n", 1100))
	const fetch = "many/groups/g/fetch?wait=0s&lease=1h&limit=1000"
	require.Len(t, f.fetch(fetch), 1000)
	require.Len(t, f.fetch(fetch), 24)
	require.Regexp(t, `^\{"messages":\[\],.*"input_incomplete".*limit of records in flight`, f.post(fetch, ""))

	data, err := os.ReadFile(filepath.Join(f.dir, "many", "offsets.json"))
	require.NoError(t, err)
	require.Contains(t, string(data), `"leases":true`, "a crash of the server would be no attempt")
}
