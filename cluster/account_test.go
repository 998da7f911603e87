package cluster_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// useLog stores records and a dead letter, and so needs every kind of stream.
func useLog(t *testing.T, path string, n int) {
	t.Helper()
	p := open(t, path, nil)
	fill(t, p, 0, n)
	require.Equal(t, records(0, n), contents(t, p))
	g := openGroup(t, path, nil)
	m := join(t, g)
	for msg, err := range m.MessagesToEnd(deadline(t)) {
		require.NoError(t, err)
		if msg.Offset == 1 {
			msg.Dead(io.ErrUnexpectedEOF)
		} else {
			msg.Ack()
		}
	}
	require.NoError(t, m.Close())
	require.EqualValues(t, n, lag(t, g).Committed)
	require.Len(t, deadLetters(t, g), 1)
}

func editStream(t *testing.T, js jetstream.JetStream, name string, change func(*jetstream.StreamConfig)) {
	t.Helper()
	config := plainStream(t, js, name).CachedInfo().Config
	change(&config)
	answered(t, func(ctx context.Context) (jetstream.Stream, error) { return js.UpdateStream(ctx, config) })
}

func TestManagedAccount(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	servers := natstest.Start(t, 1, `jetstream {limits {batch {max_msgs: 70}}}`,
		`accounts {A {users: [{user: u, password: p}], jetstream {max_file: 64MB, max_bytes_required: true}}}`, "no_auth_user: u")
	c, js := connect(t, servers.Address(), cluster.Options{}), plainClient(t, servers)
	useLog(t, c.Path("orders"), 1500)
	require.EqualValues(t, 4<<20, plainStream(t, js, "jlq~orders~0").CachedInfo().Config.MaxBytes)
	require.NoError(t, topic.Create(c.Path("wide"), 20, nil))

	source := open(t, t.TempDir(), nil)
	fill(t, source, 0, 300)
	other := connect(t, servers.Address(), cluster.Options{MaxStreamBytes: 200_000})
	_, err := mirror.Copy(deadline(t), source.Path(), other.Path("copy"), nil)
	require.NoError(t, err)
	p := open(t, other.Path("copy"), nil)
	_, err = p.AppendBatch(large(0, 30))
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.ErrorContains(t, err, "the stream has reached its limit")
	require.Equal(t, records(0, 300), contents(t, p))
}

func TestLostReplyToPartOfBatch(t *testing.T) {
	testplan.Concurrent(t)
	t.Parallel()
	network := startProxy(t, natstest.Start(t, 1, `jetstream {limits {batch {max_msgs: 10}}}`).Nodes[0])
	p := open(t, connect(t, network.address, cluster.Options{}).Path("orders"), nil)
	for i, end := range []int{20, 42} { // a part in the middle, and a last part of one record
		happened := network.once(fmt.Sprintf(`"jlq~orders~0","seq":%d`, end), drop, func() {})
		fill(t, p, 21*i, 21*i+21)
		require.True(t, happened())
	}
	require.Equal(t, records(0, 42), contents(t, p))
}

// Both domains have a log of the same name.
func TestDomains(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	port := natstest.Ports(t, 1)
	remote := fmt.Sprintf(`leafnodes {remotes: [{url: "nats://127.0.0.1:%d"}]}`, port)
	hub := natstest.Start(t, 1, "jetstream {domain: hub}", fmt.Sprintf("leafnodes {listen: 127.0.0.1:%d}", port))
	leaf := natstest.Start(t, 1, "server_name: leaf", "jetstream {domain: leaf}", remote)
	useLog(t, connect(t, leaf.Address(), cluster.Options{Domain: "hub"}).Path("orders"), 5)
	useLog(t, connect(t, leaf.Address(), cluster.Options{}).Path("orders"), 3)
	p := open(t, connect(t, hub.Address(), cluster.Options{}).Path("orders"), nil)
	fill(t, p, 5, 7)
	require.Equal(t, records(0, 7), contents(t, p))
	_, end := p.Bounds()
	for range 2 {
		appendOnce(t, p, "job", records(0, 2), int(end))
	}
	mustDelete(t, p.Path(), topic.Deletion{Log: true, Force: true})
	require.Equal(t, records(0, 3), contents(t, openReader(t, connect(t, hub.Address(), cluster.Options{Domain: "leaf"}).Path("orders"), nil)))
}

func TestLimitsAreNamed(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	servers := natstest.Start(t, 3, "jetstream {max_file_store: 2MB}")
	c, js := connect(t, servers.Address(), cluster.Options{}), plainClient(t, servers)
	before := open(t, c.Path("small"), nil)
	editStream(t, js, "jlq~small~0", func(config *jetstream.StreamConfig) { config.MaxMsgSize = 1000 })
	batch := append(append(records(0, 2), large(2, 3)...), record(3))
	_, err := before.AppendBatch(batch)
	require.ErrorContains(t, err, "max_msg_size")
	require.False(t, as[*partition.BatchError](t, err).Unknown)

	// A writer that knows the limit treats the record as invalid.
	p := open(t, c.Path("small"), nil)
	_, err = p.ReadFrom(strings.NewReader(string(lines(batch))))
	require.ErrorIs(t, err, partition.ErrTooLarge)
	require.Equal(t, records(0, 2), contents(t, p))

	p = open(t, c.Path("orders"), nil)
	for err = nil; err == nil; {
		_, err = p.AppendBatch(large(0, 50))
	}
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.ErrorContains(t, err, "max_file_store")
}

func TestBucketGetsReplicasOfItsLogs(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	servers := natstest.Start(t, 3)
	js := plainClient(t, servers)
	host := func(replicas int) *cluster.Cluster {
		return connect(t, servers.Address(), cluster.Options{Replicas: replicas})
	}
	replicas := func(stream string) int { return plainStream(t, js, stream).CachedInfo().Config.Replicas }
	require.NoError(t, topic.Create(host(1).Path("scratch"), 1, nil))
	useLog(t, host(0).Path("scratch/0"), 3)
	require.Equal(t, 1, replicas("KV_jlq"))
	require.Equal(t, 1, replicas("jlq~scratch~dead~billing~0"))

	require.NoError(t, topic.Create(host(0).Path("orders"), 1, nil))
	require.Equal(t, 3, replicas("KV_jlq"))

	// Release 9e84d87 left such buckets. A reader changes nothing, and a writer repairs them.
	editStream(t, js, "KV_jlq", func(config *jetstream.StreamConfig) { config.Replicas = 1 })
	require.Empty(t, contents(t, openReader(t, host(0).Path("orders/0"), nil)))
	require.Equal(t, 1, replicas("KV_jlq"))
	fill(t, open(t, host(1).Path("orders/0"), nil), 0, 1)
	require.Equal(t, 3, replicas("KV_jlq"))
	require.True(t, topic.IsTopic(host(0).Path("scratch"), nil))
}
