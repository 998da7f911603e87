package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/cluster"
	"example.com/jlq/group"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// plainClient connects as a program that does not use jlq.
func plainClient(t *testing.T, servers *natstest.Cluster) jetstream.JetStream {
	t.Helper()
	conn, err := nats.Connect(servers.Nodes[0].Address, nats.Timeout(patience))
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	require.NoError(t, err)
	return js
}

// answered repeats a request of a plain client until it gets a reply, which must not be an error.
// Replicated servers drop some requests, especially about a stream that is new.
func answered[T any](t *testing.T, request func(context.Context) (T, error)) (result T) {
	t.Helper()
	var err error
	await(t, "a reply to the plain client", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		result, err = request(ctx)
		refusal, ok := errors.AsType[*jetstream.APIError](err)
		return !errors.Is(err, context.DeadlineExceeded) && !(ok && refusal.Code == http.StatusServiceUnavailable)
	})
	require.NoError(t, err)
	return result
}

func plainStream(t *testing.T, js jetstream.JetStream, name string) jetstream.Stream {
	t.Helper()
	return answered(t, func(ctx context.Context) (jetstream.Stream, error) { return js.Stream(ctx, name) })
}

// singleLog starts a server with the log orders, which has the records in [0, n).
func singleLog(t *testing.T, n int, config ...string) (*cluster.Cluster, *partition.Partition, jetstream.JetStream) {
	t.Helper()
	t.Parallel()
	servers := natstest.Start(t, 1, config...)
	c := connect(t, servers.Address(), cluster.Options{})
	p := open(t, c.Path("orders"), nil)
	fill(t, p, 0, n)
	return c, p, plainClient(t, servers)
}

func TestPlainClientReadsStreams(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string]int{"server": 1, "cluster": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers := natstest.Start(t, nodes)
			c := connect(t, servers.Address(), cluster.Options{})
			fill(t, open(t, c.Path("app.log"), nil), 0, 1500)
			_, ids := fillTopic(t, c.Path("orders"), 2, 50)
			want := map[string][][]byte{"jlq~app=log~0": records(0, 1500)}
			for n, id := range ids {
				stream := []string{"jlq~orders~0", "jlq~orders~1"}[id.Partition]
				want[stream] = append(want[stream], record(n))
			}
			require.Len(t, want, 3)

			js := plainClient(t, servers)
			for name, data := range want {
				stream := plainStream(t, js, name)
				require.Equal(t, nodes, stream.CachedInfo().Config.Replicas)
				consumer := answered(t, func(ctx context.Context) (jetstream.Consumer, error) {
					return stream.OrderedConsumer(ctx, jetstream.OrderedConsumerConfig{})
				})
				messages, err := consumer.Messages(jetstream.PullExpiry(2*time.Second), jetstream.PullHeartbeat(500*time.Millisecond))
				require.NoError(t, err)
				for offset := range data {
					msg, err := messages.Next(jetstream.NextMaxWait(patience))
					require.NoError(t, err)
					meta, err := msg.Metadata()
					require.NoError(t, err)
					require.EqualValues(t, offset+1, meta.Sequence.Stream)
					require.Equal(t, data[offset], msg.Data())
				}
				messages.Stop()
			}

			open(t, connect(t, servers.Address(), cluster.Options{Replicas: 1}).Path("scratch"), nil)
			require.Equal(t, 1, plainStream(t, js, "jlq~scratch~0").CachedInfo().Config.Replicas)
		})
	}
}

func TestPurgedStream(t *testing.T) {
	c, p, js := singleLog(t, 100)
	g := openGroup(t, c.Path("orders"), nil)
	require.NoError(t, g.Register(deadline(t)))
	stream := plainStream(t, js, "jlq~orders~0")
	require.NoError(t, stream.Purge(deadline(t), jetstream.WithPurgeSequence(41)))

	trimmed := &partition.RangeError{Offset: 39, Start: 40, Next: 100}
	_, err := p.Get(39)
	require.Equal(t, trimmed, as[*partition.RangeError](t, err))
	_, _, err = collect(p.Records(39))
	require.Equal(t, trimmed, as[*partition.RangeError](t, err))
	requireBounds(t, p, 40, 100)
	require.Equal(t, records(40, 100), contents(t, p))
	_, offsets, err := collect(p.Backward(100))
	require.NoError(t, err)
	require.Equal(t, reversed(span(40, 100)), offsets)
	count, err := openSource(t, c.Path("orders")).Count(deadline(t), nil)
	require.NoError(t, err)
	require.EqualValues(t, 60, count)

	require.EqualValues(t, 40, lag(t, g).Lost)
	m := join(t, g)
	for _, err := range m.Messages(deadline(t)) {
		require.EqualValues(t, 40, as[*group.LostError](t, err).To)
		break
	}
	require.Equal(t, span(40, 100), take(t, m, 60))

	// An empty stream keeps its offsets, although the writer's last message is gone.
	require.NoError(t, stream.Purge(deadline(t)))
	requireBounds(t, p, 100, 100)
	require.Empty(t, contents(t, p))
	for n := 100; n < 140; n++ {
		fill(t, p, n, n+1)
	}
	require.Equal(t, records(100, 140), contents(t, p))
}

// requireDamage requires that offset 5 of 10 is unreadable, and that no other record moves.
func requireDamage(t *testing.T, path string) {
	t.Helper()
	p := openReader(t, path, nil)
	_, err := p.Get(5)
	require.EqualValues(t, 5, as[*partition.CorruptError](t, err).Offset)
	data, err := p.Get(6)
	require.NoError(t, err)
	require.Equal(t, record(6), data)
	_, offsets, err := collect(p.Records(0))
	require.EqualValues(t, 5, as[*partition.CorruptError](t, err).Offset)
	require.Equal(t, span(0, 5), offsets)
	_, offsets, err = collect(p.Backward(10))
	require.EqualValues(t, 5, as[*partition.CorruptError](t, err).Offset)
	require.Equal(t, reversed(span(6, 10)), offsets)

	intact := append(records(0, 5), records(6, 10)...)
	skipping := openReader(t, path, &partition.Options{Skip: func(partition.Damage) error { return nil }})
	all, offsets, err := collect(skipping.Records(0))
	require.NoError(t, err)
	require.Equal(t, append(span(0, 5), span(6, 10)...), offsets)
	require.Equal(t, intact, all)

	s := openSource(t, path)
	_, err = s.Copy(deadline(t), nil, io.Discard)
	as[*partition.CorruptError](t, err)
	var out bytes.Buffer
	stats, err := s.Copy(deadline(t), &query.Query{OnBad: query.Skip}, &out)
	require.NoError(t, err)
	require.EqualValues(t, 1, stats.Skipped)
	require.Equal(t, string(lines(intact)), out.String())
}

func TestDeletedMessage(t *testing.T) {
	c, _, js := singleLog(t, 10)
	require.NoError(t, plainStream(t, js, "jlq~orders~0").DeleteMsg(deadline(t), 6))
	requireDamage(t, c.Path("orders"))
}

func TestForeignMessageWithNewline(t *testing.T) {
	c, p, js := singleLog(t, 4)
	for _, data := range [][]byte{record(4), []byte("{\n}")} {
		_, err := js.Publish(deadline(t), "jlq.orders.0.other", data)
		require.NoError(t, err)
	}
	fill(t, p, 6, 10)
	requireDamage(t, c.Path("orders"))
}

func TestForeignAndDeletedStreams(t *testing.T) {
	c, p, js := singleLog(t, 10)
	_, err := js.CreateStream(deadline(t), jetstream.StreamConfig{Name: "jlq~other~0", Subjects: []string{"other"}})
	require.NoError(t, err)
	_, err = c.Open("other", nil)
	require.ErrorIs(t, err, partition.ErrNotLog)

	require.NoError(t, js.DeleteStream(deadline(t), "jlq~orders~0"))
	_, err = p.Append(record(10))
	require.ErrorIs(t, err, fs.ErrNotExist)
	fill(t, open(t, c.Path("orders"), nil), 0, 20)
	_, _, err = collect(p.Records(10))
	require.ErrorIs(t, err, partition.ErrReplaced)
}

func TestMaxPayload(t *testing.T) {
	c, p, _ := singleLog(t, 1, "max_payload: 4096")
	number := func(size int) []byte { return bytes.Repeat([]byte("1"), size) }
	tooLarge := func(err error) {
		t.Helper()
		require.ErrorIs(t, err, partition.ErrTooLarge)
		require.ErrorContains(t, err, "max_payload")
	}
	_, err := p.Append(number(4097))
	tooLarge(err)
	_, err = p.AppendBatch(append(records(1, 1200), number(4097)))
	tooLarge(err)
	require.Equal(t, 1199, as[*partition.RecordError](t, err).Index)
	require.Zero(t, as[*partition.BatchError](t, err).Stored)
	require.False(t, as[*partition.BatchError](t, err).Unknown)
	_, err = p.ReadFrom(bytes.NewReader(lines([][]byte{record(1), number(4097), record(2)})))
	tooLarge(err)
	require.Equal(t, 1, as[*partition.BatchError](t, err).Stored)

	// Headers count too, so each size near the limit must be stored whole or refused.
	want := records(0, 2)
	for size := 3800; size <= 4096; size += 8 {
		batch := [][]byte{number(size), number(size)}
		if _, err := p.AppendBatch(batch); err == nil {
			want = append(want, batch...)
		} else {
			tooLarge(err)
		}
	}
	require.Greater(t, len(want), 2)
	require.Equal(t, want, contents(t, p))
	data, err := p.Get(uint64(len(want) - 1))
	require.NoError(t, err)
	require.Equal(t, want[len(want)-1], data)

	// The dead letter of the largest record must not block its group.
	g := openGroup(t, c.Path("orders"), &group.Options{Start: group.ToLast(1)})
	for msg, err := range join(t, g).MessagesToEnd(deadline(t)) {
		require.NoError(t, err)
		msg.Dead(io.ErrUnexpectedEOF)
	}
	require.Len(t, deadLetters(t, g), 1)
}

func TestNeedsFiles(t *testing.T) {
	c, p, _ := singleLog(t, 10)
	require.ErrorIs(t, p.Roll(), cluster.ErrNeedsFiles)
	key, err := audit.GenerateKey("example.com/shop", filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	for _, opts := range []partition.Options{{SegmentBytes: 1 << 20}, {Retention: partition.Retention{MaxSegments: 1}}, {Compress: true}, {SigningKey: key}} {
		_, err := c.Open("new", &opts)
		require.ErrorIs(t, err, cluster.ErrNeedsFiles)
	}
	_, err = partition.OpenReader(c.Path("new"), nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	for rec, err := range p.Records(0) {
		require.NoError(t, err)
		require.Negative(t, rec.Position)
	}
}

func TestNamesAndClose(t *testing.T) {
	c, p, _ := singleLog(t, 1)
	for _, name := range []string{"Orders", "a b", "a*", "a>", "a~0", "a=b"} {
		_, err := c.Open(name, nil)
		require.ErrorIs(t, err, topic.ErrName, name)
	}
	_, err := c.Open("", nil)
	require.Error(t, err)

	require.NoError(t, c.Close())
	_, err = p.AppendBatch(records(1, 3))
	require.ErrorIs(t, err, fs.ErrClosed)
	_, err = c.Open("orders", nil)
	require.ErrorContains(t, err, "cluster.Connect")
	require.NoDirExists(t, "nats:")
}

func TestUnreachable(t *testing.T) {
	t.Parallel()
	for name, serve := range map[string]func(net.Conn){
		"closes": func(conn net.Conn) { conn.Close() },
		"silent": func(conn net.Conn) { io.Copy(io.Discard, conn) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			host := strings.TrimPrefix(listen(t, serve), "nats://")
			_, err := cluster.Connect("nats://alice:"+secret+"@"+host, &cluster.Options{Timeout: time.Second})
			require.ErrorIs(t, err, cluster.ErrUnavailable)
			require.ErrorContains(t, err, host)
			require.NotContains(t, err.Error(), secret)
		})
	}
}

func TestOnlyClusterLinksNATS(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	deps := func(packages ...string) string {
		out, err := exec.Command("go", append([]string{"list", "-deps"}, packages...)...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	require.Contains(t, deps("."), "nats-io")
	require.NotContains(t, deps("../partition", "../topic", "../group", "../query", "../mirror"), "nats-io")
}

func TestTopicRefusesLeftoverRecords(t *testing.T) {
	t.Parallel()
	path := connect(t, natstest.Start(t, 1).Address(), cluster.Options{}).Path("orders")
	require.NoError(t, topic.Create(path, 1, nil))
	leftover, err := store.Resolve(nil, path+"/2").OpenOrCreateLog(t.Context(), 0)
	require.NoError(t, err)
	_, _, err = leftover.Append(nil, [][]byte{record(0)})
	require.NoError(t, err)

	_, err = topic.AddPartitions(path, 2, nil)
	require.ErrorIs(t, err, topic.ErrNotEmpty)
	m, err := topic.AddPartitions(path, 1, nil)
	require.NoError(t, err)
	require.Equal(t, 2, m.Partitions)

	err = nil
	for _, err = range open(t, path+"/0", nil).Verify(t.Context()) {
		break
	}
	require.ErrorIs(t, err, cluster.ErrNeedsFiles)
}
