package cluster_test

import (
	"bytes"
	"io/fs"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// The new stream has as many records as the old one, so no offset gives it away.
func TestRecreatedStreamIsNoticed(t *testing.T) {
	t.Parallel()
	servers := natstest.Start(t, 1)
	c, js := connect(t, servers.Address(), cluster.Options{}), plainClient(t, servers)
	const n = 200
	for name, use := range map[string]func(p *partition.Partition, recreate func()) error{
		"append": func(p *partition.Partition, recreate func()) error {
			recreate()
			_, err := p.Append(record(n))
			return err
		},
		"append-at": func(p *partition.Partition, recreate func()) error { recreate(); return p.AppendAt(n, record(n)) },
		"get":       func(p *partition.Partition, recreate func()) error { recreate(); _, err := p.Get(3); return err },
		"scan": func(p *partition.Partition, recreate func()) error {
			for rec, err := range p.Records(partition.Earliest) {
				if err != nil {
					return err
				}
				require.Contains(t, string(rec.Data), "pad")
				if rec.Offset == 0 {
					recreate()
				}
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, open(t, c.Path(name), nil).AppendAt(0, large(0, n)...))
			p := open(t, c.Path(name), nil)
			requireBounds(t, p, 0, n)
			var successor *partition.Partition
			err := use(p, func() {
				require.NoError(t, js.DeleteStream(deadline(t), "jlq~"+name+"~0"))
				successor = open(t, c.Path(name), nil)
				fill(t, successor, 0, n)
			})
			require.ErrorIs(t, err, partition.ErrReplaced)
			require.Equal(t, records(0, n), contents(t, successor))
		})
	}
}

func TestRecreatedTopicIsNoticed(t *testing.T) {
	t.Parallel()
	servers := natstest.Start(t, 1)
	path, js := connect(t, servers.Address(), cluster.Options{}).Path("orders"), plainClient(t, servers)
	require.NoError(t, topic.Create(path, 1, nil))
	old, err := topic.OpenReader(path, nil)
	require.NoError(t, err)
	defer old.Close()
	g := openGroup(t, path, nil)

	require.NoError(t, js.DeleteStream(deadline(t), "jlq~orders~0"))
	require.NoError(t, plainStream(t, js, "KV_jlq").Purge(deadline(t)))
	require.NoError(t, topic.Create(path, 4, nil))
	require.ErrorIs(t, old.Refresh(), partition.ErrReplaced)
	require.NoError(t, openGroup(t, path, nil).Register(deadline(t)))
	lags, err := g.Lag(deadline(t))
	require.NoError(t, err)
	require.ErrorIs(t, lags[3].Err, partition.ErrReplaced)
}

// The new log has the same records, so the check of the last committed one would pass.
func TestGroupsOfDeletedStream(t *testing.T) {
	c, p, js := singleLog(t, 5)
	m := join(t, openGroup(t, p.Path(), nil))
	require.Equal(t, span(0, 5), take(t, m, 5))
	require.NoError(t, m.Close())
	require.NoError(t, js.DeleteStream(deadline(t), "jlq~orders~0"))
	fill(t, open(t, c.Path("orders"), nil), 0, 7)
	require.Equal(t, span(0, 2), take(t, join(t, openGroup(t, p.Path(), nil)), 2))
}

func TestBackupOutlivesBucket(t *testing.T) {
	_, p, js := singleLog(t, 5)
	require.NoError(t, openGroup(t, p.Path(), nil).Register(deadline(t)))
	settings := partition.Config{MaxRecords: 1000}
	require.NoError(t, partition.WriteConfig(p.Path(), nil, settings))
	backup := t.TempDir()
	_, err := mirror.Copy(deadline(t), p.Path(), backup, &mirror.Options{Groups: true})
	require.NoError(t, err)

	require.NoError(t, js.DeleteStream(deadline(t), "KV_jlq"))
	_, err = mirror.Copy(deadline(t), p.Path(), backup, &mirror.Options{Groups: true})
	require.ErrorContains(t, err, "lost its offsets")
	require.ErrorContains(t, err, "lost its settings")
	require.EqualValues(t, 5, lag(t, openGroup(t, backup, nil)).Lag)
	kept, _, err := partition.ReadConfig(backup, nil)
	require.NoError(t, err)
	require.Equal(t, settings, kept)
}

func TestOutageDoesNotHideTopic(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	node := natstest.Start(t, 1).Nodes[0]
	require.NoError(t, topic.Create(connect(t, node.Address, cluster.Options{}).Path("orders"), 2, nil))
	network := startProxy(t, node)
	network.rule.Store(new(func(frame []byte) verdict {
		if bytes.Contains(frame, []byte("MSG.GET.KV_jlq")) {
			return drop
		}
		return pass
	}))
	_, err := query.Open(connect(t, network.address, cluster.Options{Timeout: time.Second}).Path("orders"), nil)
	require.ErrorIs(t, err, cluster.ErrUnavailable)
}

// With a subscriber, the server no longer reports that a request has nobody to answer it.
func TestSubscriberToEverything(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	servers := natstest.Start(t, 1)
	js := plainClient(t, servers)
	_, err := js.Conn().SubscribeSync(">")
	require.NoError(t, err)
	require.NoError(t, js.Conn().Flush())
	c := connect(t, servers.Address(), cluster.Options{})
	p := open(t, c.Path("orders"), nil)
	fill(t, p, 0, 3)
	require.Equal(t, span(0, 3), take(t, join(t, openGroup(t, p.Path(), nil)), 3))

	require.NoError(t, js.DeleteStream(deadline(t), "jlq~orders~0"))
	_, err = p.Append(record(3))
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestProducerUnderRetention(t *testing.T) {
	testplan.Concurrent(t)
	t.Parallel()
	start := func(t *testing.T) (*proxy, *partition.Partition, jetstream.Stream) {
		t.Parallel()
		servers := natstest.Start(t, 1)
		network := startProxy(t, servers.Nodes[0])
		p := open(t, connect(t, network.address, cluster.Options{}).Path("orders"), nil)
		return network, p, plainStream(t, plainClient(t, servers), "jlq~orders~0")
	}
	t.Run("the condition is dropped, and the batch is lost", func(t *testing.T) {
		network, p, stream := start(t)
		fill(t, p, 0, 3)
		require.NoError(t, stream.Purge(deadline(t)))
		happened := network.once(string(record(5)), drop, func() {})
		fill(t, p, 3, 6)
		require.True(t, happened())
		require.Equal(t, records(3, 6), contents(t, p))
	})
	// The condition of the first batch, an empty lane, is true again.
	t.Run("the batch is dropped, and the reply is lost", func(t *testing.T) {
		network, p, stream := start(t)
		purged := make(chan error, 1)
		network.once(recordAck, drop, func() { purged <- stream.Purge(t.Context()) })
		_, err := p.AppendBatch(records(0, 3))
		require.NoError(t, <-purged)
		require.True(t, as[*partition.BatchError](t, err).Unknown)
		requireBounds(t, p, 3, 3)
	})
	t.Run("part of the batch is dropped, and the reply is lost", func(t *testing.T) {
		network, p, stream := start(t)
		purged := make(chan error, 1)
		network.once(recordAck, drop, func() { purged <- stream.Purge(t.Context(), jetstream.WithPurgeSequence(3)) })
		fill(t, p, 0, 5)
		require.NoError(t, <-purged)
		require.Equal(t, records(2, 5), contents(t, p))
	})
}
