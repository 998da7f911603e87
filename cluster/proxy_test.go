package cluster_test

import (
	"bytes"
	"context"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/group"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

type verdict = natstest.Verdict

const (
	pass = natstest.Pass
	drop = natstest.Drop
	cut  = natstest.Cut
)

// proxy gives short names to the parts of a natstest.Proxy that most tests use.
type proxy struct {
	*natstest.Proxy
	address string
	rule    *atomic.Pointer[func(frame []byte) verdict]
	once    func(text string, v verdict, meanwhile func()) (happened func() bool)
}

func startProxy(t *testing.T, node *natstest.Node) *proxy {
	p := natstest.StartProxy(t, node)
	return &proxy{p, p.Address, &p.Rule, p.Once}
}

var listen = natstest.Listen

// recordAck identifies the acknowledgement of an append.
const recordAck = `{"stream":"jlq~orders~0",`

func TestLostMessages(t *testing.T) {
	testplan.Concurrent(t)
	t.Parallel()
	for name, c := range map[string]struct {
		batch   int // selects the size: 1 record for batch 0, and 20 for batch 1
		text    string
		verdict verdict
	}{
		"reply to a record":       {0, recordAck, drop},
		"reply to a batch":        {1, recordAck, drop},
		"reply and connection":    {1, recordAck, cut},
		"record":                  {0, `"i":0}`, drop},
		"first record of a batch": {1, `"i":0}`, drop},
		"middle of a batch":       {1, `"i":10}`, drop},
		"commit of a batch":       {1, `"i":19}`, drop},
		"connection in a batch":   {1, `"i":10}`, cut},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := natstest.Start(t, 1).Nodes[0]
			network := startProxy(t, node)
			rival := open(t, connect(t, node.Address, cluster.Options{}).Path("orders"), nil)
			p := open(t, connect(t, network.address, cluster.Options{}).Path("orders"), nil)
			var books ledger
			rivalErr := make(chan error, 1)
			network.once(c.text, c.verdict, func() { rivalErr <- books.append(rival, "rival", 3) })
			require.NoError(t, books.append(p, "first", c.batch))
			require.NoError(t, <-rivalErr)

			// AppendAt must not mistake its own batch for a conflict.
			id := batchID{"second", c.batch}
			_, next := rival.Bounds()
			happened := network.once(c.text, c.verdict, func() {})
			require.NoError(t, p.AppendAt(next, id.records()...))
			await(t, "the fault", happened)
			books.ack(id, next)
			books.check(t, contents(t, rival))
		})
	}
}

// AppendAt must not mistake an equal batch of a rival for its own.
func TestLostAppendAtLosesToRival(t *testing.T) {
	testplan.Concurrent(t)
	t.Parallel()
	node := natstest.Start(t, 1).Nodes[0]
	network := startProxy(t, node)
	rival := open(t, connect(t, node.Address, cluster.Options{}).Path("orders"), nil)
	p := open(t, connect(t, network.address, cluster.Options{}).Path("orders"), nil)
	rivalErr := make(chan error, 1)
	network.once(string(record(2)), drop, func() { rivalErr <- rival.AppendAt(0, records(0, 3)...) })
	as[*partition.ConflictError](t, p.AppendAt(0, records(0, 3)...))
	require.NoError(t, <-rivalErr)
	require.Equal(t, records(0, 3), contents(t, p))
}

func TestRivalBetweenPartsOfABatch(t *testing.T) {
	t.Parallel()
	node := natstest.Start(t, 1).Nodes[0]
	network := startProxy(t, node)
	rival := open(t, connect(t, node.Address, cluster.Options{}).Path("orders"), nil)
	p := open(t, connect(t, network.address, cluster.Options{}).Path("orders"), nil)
	rivalErr := make(chan error, 1)
	interrupt := func() {
		_, err := rival.Append(record(-1))
		rivalErr <- err
	}

	// AppendBatch promises consecutive offsets, so it must stop.
	network.once(recordAck, pass, interrupt)
	_, err := p.AppendBatch(records(0, 1500))
	require.NoError(t, <-rivalErr)
	failed := as[*partition.BatchError](t, err)
	require.Equal(t, partition.BatchError{Stored: 1000, Err: failed.Err}, *failed)

	// ReadFrom does not, so it must continue.
	network.once(recordAck, pass, interrupt)
	_, err = p.ReadFrom(bytes.NewReader(lines(records(1000, 2500))))
	require.NoError(t, err)
	require.NoError(t, <-rivalErr)
	require.Equal(t, slices.Concat(records(0, 1000), records(-1, 0), records(1000, 2000), records(-1, 0), records(2000, 2500)), contents(t, p))
}

func TestLostReplyToReader(t *testing.T) {
	testplan.Concurrent(t)
	t.Parallel()
	node := natstest.Start(t, 1).Nodes[0]
	network := startProxy(t, node)
	fill(t, open(t, connect(t, node.Address, cluster.Options{}).Path("orders"), nil), 0, 100)
	for _, v := range []verdict{drop, cut} {
		happened := network.once(string(record(50)), v, func() {})
		require.Equal(t, records(0, 100), contents(t, openReader(t, connect(t, network.address, cluster.Options{}).Path("orders"), nil)))
		require.True(t, happened())
	}
}

func TestLostRepliesToGroup(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	t.Parallel()
	network := startProxy(t, natstest.Start(t, 1).Nodes[0])
	path := connect(t, network.address, cluster.Options{Lease: time.Hour}).Path("orders")
	fill(t, open(t, path, nil), 0, 10)

	// This rule drops the reply to the first attempt of every commit, lease and dead letter.
	write := regexp.MustCompile(`(?s)^HPUB \S+ (\S+) .*Jlq-Write: (\w+)`)
	var attempted, lost sync.Map
	var dropped atomic.Bool
	network.rule.Store(new(func(frame []byte) verdict {
		if m := write.FindStringSubmatch(string(frame)); m != nil {
			if _, again := attempted.LoadOrStore(m[2], true); !again {
				lost.Store(m[1], true)
			}
		} else if words := strings.Fields(string(frame)); len(words) > 1 {
			if _, ok := lost.Load(words[1]); ok {
				dropped.Store(true)
				return drop
			}
		}
		return pass
	}))
	g := openGroup(t, path, &group.Options{CommitEvery: -1})
	m := join(t, g)
	var got []int
	for msg, err := range m.MessagesToEnd(deadline(t)) {
		require.NoError(t, err)
		require.Equal(t, 1, msg.Attempts)
		if got = append(got, int(msg.Offset)); msg.Offset == 3 {
			msg.Dead(io.ErrUnexpectedEOF)
		} else {
			msg.Ack()
		}
	}
	require.Equal(t, span(0, 10), got)
	require.NoError(t, m.Close())
	require.True(t, dropped.Load())
	l := lag(t, g)
	require.EqualValues(t, 10, l.Committed)
	require.Nil(t, l.Member)
	require.Len(t, contents(t, openReader(t, private.Of(g).DeadPath(0), nil)), 1)
}

// A member must not deliver the records of a read that outlasted its lease.
func TestLeaseEndsDuringRead(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	t.Parallel()
	t.Run("idle", func(t *testing.T) { testLeaseEndsDuringRead(t, false) })
	t.Run("busy", func(t *testing.T) { testLeaseEndsDuringRead(t, true) })
}

// A busy member finds the next record directly after an ack, so it takes the fast path.
func testLeaseEndsDuringRead(t *testing.T, busy bool) {
	t.Parallel()
	node := natstest.Start(t, 1).Nodes[0]
	network := startProxy(t, node)
	direct := connect(t, node.Address, cluster.Options{}).Path("orders")
	p := open(t, direct, nil)
	fill(t, p, 0, 1)
	opts := &group.Options{CommitEvery: -1, MaxAttempts: -1}
	old := join(t, openGroup(t, connect(t, network.address, cluster.Options{Lease: childLease}).Path("orders"), opts))
	ctx := deadline(t)
	delivered := make(chan uint64, 100)
	work, finish := context.WithCancel(ctx)
	defer finish()
	go func() {
		defer close(delivered)
		for msg, err := range old.Messages(ctx) {
			if err == nil {
				delivered <- msg.Offset
				if busy {
					<-work.Done()
				}
				msg.Ack()
			}
		}
	}()
	require.Zero(t, <-delivered)

	// The network stalls from the reply that holds record 1 until the takeover is complete.
	var stalled atomic.Bool
	stall, heal := context.WithCancel(ctx)
	defer heal()
	network.rule.Store(new(func(frame []byte) verdict {
		if bytes.Contains(frame, record(1)) || stalled.Load() {
			stalled.Store(true)
			<-stall.Done()
		}
		return pass
	}))
	fill(t, p, 1, 3)
	finish()
	await(t, "the read", stalled.Load)
	m := join(t, openGroup(t, direct, opts))
	for take(t, m, 1)[0] != 2 {
	}
	require.NoError(t, m.Close())
	fill(t, p, 3, 4)
	heal()
	for offset := range delivered {
		if offset != 0 {
			require.EqualValues(t, 3, offset)
			return
		}
	}
	t.Fatal("the old owner did not recover")
}

func TestUnknownOutcome(t *testing.T) {
	testplan.Concurrent(t)
	t.Parallel()
	node := natstest.Start(t, 1).Nodes[0]
	network := startProxy(t, node)
	direct := open(t, connect(t, node.Address, cluster.Options{}).Path("orders"), nil)
	p := openHasty(t, network.address)

	// The server stores the batch, and then none of its replies arrives.
	var stored atomic.Bool
	network.rule.Store(new(func(frame []byte) verdict {
		if bytes.Contains(frame, []byte(recordAck)) {
			stored.Store(true)
		}
		if stored.Load() && bytes.Contains(frame, []byte("MSG ")) {
			return drop
		}
		return pass
	}))
	var err error
	await(t, "an attempt that reaches the server", func() bool {
		_, err = p.AppendBatch(records(0, 5))
		require.ErrorIs(t, err, cluster.ErrUnavailable)
		return as[*partition.BatchError](t, err).Unknown
	})
	require.ErrorContains(t, err, "may have been stored")
	await(t, "the batch", stored.Load)
	require.Equal(t, records(0, 5), contents(t, direct))
}
