package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
)

const (
	atomicBatch = 1000 // the most messages that the server accepts in one batch
	bareSubject = "bare"
	logStream   = "jlq~log~0"
)

// BenchmarkCluster measures three servers on loopback that fsync each write. All
// contestants use the same servers, and each iteration of a write uses a new stream.
func BenchmarkCluster(b *testing.B) {
	servers := natstest.Start(b, 3, natstest.SyncAlways)
	c, err := cluster.Connect(servers.Nodes[0].Address, nil)
	must(b, err)
	defer c.Close()
	conn, err := nats.Connect(servers.Nodes[0].Address)
	must(b, err)
	defer conn.Close()
	js, err := jetstream.New(conn)
	must(b, err)

	// lead moves a stream's leader to the node of the clients. A leader elsewhere adds a
	// hop, so a random election would favor one contestant.
	lead := func(b *testing.B, name string) jetstream.Stream {
		request := fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, servers.Nodes[0].Name)
		for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
			stream, err := js.Stream(b.Context(), name)
			if err == nil && stream.CachedInfo().Cluster.Leader == servers.Nodes[0].Name {
				return stream
			}
			_, _ = conn.Request("$JS.API.STREAM.LEADER.STEPDOWN."+name, request, time.Second) // the loop checks the result
		}
		b.Fatalf("cannot move the leader of %s", name)
		return nil
	}
	remove := func(b *testing.B, name string) {
		if err := js.DeleteStream(b.Context(), name); !errors.Is(err, jetstream.ErrStreamNotFound) {
			must(b, err)
		}
	}
	newLog := func(b *testing.B) *partition.Partition {
		remove(b, logStream)
		p, err := c.Open("log", nil)
		must(b, err)
		lead(b, logStream)
		return p
	}
	newStream := func(b *testing.B) *barePublisher {
		_, err := js.CreateStream(b.Context(), jetstream.StreamConfig{Name: bareSubject, Replicas: 3, AllowAtomicPublish: true})
		must(b, err)
		lead(b, bareSubject)
		return &barePublisher{ctx: b.Context(), js: js}
	}

	set := JSON(100_000)
	dir := fixture(b, set)
	b.Run("mirror/nats.go", func(b *testing.B) {
		var m Meter
		for b.Loop() {
			stream := newStream(b)
			m.Measure(set.Len(), func() { err = stream.mirror(dir, set.Len()) })
			must(b, errors.Join(err, stream.Close()))
		}
		m.Report(b)
	})
	b.Run("mirror/jlq", func(b *testing.B) {
		var m Meter
		for b.Loop() {
			must(b, newLog(b).Close())
			var result mirror.Result
			m.Measure(set.Len(), func() { result, err = mirror.Copy(b.Context(), dir, c.Path("log"), nil) })
			must(b, errors.Join(err, mustBe(int(result.Records), set.Len())))
		}
		m.Report(b)
	})

	b.Run("scan", func(b *testing.B) {
		p := newLog(b)
		defer p.Close()
		must(b, appendAll(jlqStore{p}, set, atomicBatch))
		stream := lead(b, logStream)
		b.Run("nats.go", func(b *testing.B) {
			RunScan(b, set, func() (Tally, error) { return bareScan(b.Context(), stream, set.Len()) })
		})
		b.Run("jlq", func(b *testing.B) { RunScan(b, set, jlqStore{p}.tally) })
		b.Run("local", func(b *testing.B) {
			local, err := partition.OpenReader(dir, nil)
			must(b, err)
			defer local.Close()
			RunScan(b, set, jlqStore{local}.tally)
		})
	})

	for _, work := range []struct {
		name string
		set  *Set
		size int
	}{{"append-one", set.First(500), 1}, {"append-batch", set, atomicBatch}} {
		b.Run(work.name+"/local", func(b *testing.B) {
			RunAppend(b, work.set, work.size, func(dir string) (Appender, error) {
				p, err := partition.Open(dir, nil)
				return jlqStore{p}, err
			})
		})
		b.Run(work.name+"/nats.go", func(b *testing.B) {
			RunAppend(b, work.set, work.size, func(string) (Appender, error) { return newStream(b), nil })
		})
		b.Run(work.name+"/jlq", func(b *testing.B) {
			RunAppend(b, work.set, work.size, func(string) (Appender, error) { return jlqStore{newLog(b)}, nil })
		})
	}

	b.Run("memory", func(b *testing.B) {
		jlq, url := jlqtest.Binary(b), servers.Nodes[0].Address+"/log"
		for _, n := range []int{100_000, 400_000} {
			b.Run(fmt.Sprintf("n=%d", n), func(b *testing.B) {
				dir := fixture(b, JSON(n))
				fresh := func() error { return newLog(b).Close() }
				b.Run("mirror", func(b *testing.B) { runJLQ(b, jlq, []string{"mirror", dir, url}, fresh) })
				b.Run("cat", func(b *testing.B) {
					// This copies nothing unless -bench has excluded the previous step.
					_, err := mirror.Copy(b.Context(), dir, c.Path("log"), nil)
					must(b, err)
					runJLQ(b, jlq, []string{"cat", url}, nil)
				})
				remove(b, logStream)
			})
		}
	})
}

// barePublisher appends to a stream with only the NATS client. Each batch is atomic, and has an expected sequence.
type barePublisher struct {
	ctx     context.Context
	js      jetstream.JetStream
	batchID string
	inBatch int // the number of messages in the open batch
	sent    int
}

func (p *barePublisher) Append(batch [][]byte) error {
	for i, record := range batch {
		if err := p.publish(record, i == len(batch)-1); err != nil {
			return err
		}
	}
	return nil
}

// Close deletes the stream.
func (p *barePublisher) Close() error { return p.js.DeleteStream(p.ctx, bareSubject) }

// mirror publishes the n lines of the log in dir.
func (p *barePublisher) mirror(dir string, n int) error {
	var sendErr error
	err := ScanLines(dir, func(record []byte) {
		if sendErr == nil {
			sendErr = p.publish(record, p.inBatch+1 == atomicBatch || p.sent+1 == n)
		}
	})
	return errors.Join(err, sendErr, mustBe(p.sent, n))
}

// publish adds a record to the open batch. If commit is set, it ends the batch and waits for the acknowledgment.
func (p *barePublisher) publish(record []byte, commit bool) error {
	msg := &nats.Msg{Subject: bareSubject, Header: nats.Header{}, Data: record}
	if p.inBatch == 0 {
		p.batchID = rand.Text()[:13]
		msg.Header.Set(jetstream.ExpectedLastSeqHeader, strconv.Itoa(p.sent))
	}
	p.inBatch++
	p.sent++
	if p.inBatch > 1 || !commit { // A single message is atomic without the cost of a batch.
		msg.Header.Set("Nats-Batch-Id", p.batchID)
		msg.Header.Set("Nats-Batch-Sequence", strconv.Itoa(p.inBatch))
		if !commit {
			return p.js.Conn().PublishMsg(msg)
		}
		msg.Header.Set("Nats-Batch-Commit", "1")
	}
	p.inBatch = 0
	ctx, cancel := context.WithTimeout(p.ctx, time.Minute)
	defer cancel()
	ack, err := p.js.PublishMsg(ctx, msg)
	if err != nil {
		return err
	}
	return mustBe(int(ack.Sequence), p.sent)
}

// bareScan reads n messages through an ordered consumer.
func bareScan(ctx context.Context, stream jetstream.Stream, n int) (t Tally, err error) {
	consumer, err := stream.OrderedConsumer(ctx, jetstream.OrderedConsumerConfig{})
	if err != nil {
		return t, err
	}
	// With the default expiry, a consumer that stalls at its start would lose ten seconds.
	messages, err := consumer.Messages(jetstream.PullMaxMessages(4096), jetstream.PullExpiry(2*time.Second), jetstream.PullHeartbeat(500*time.Millisecond))
	if err != nil {
		return t, err
	}
	defer messages.Stop()
	for t.Records < n {
		msg, err := messages.Next()
		if err != nil {
			return t, err
		}
		t.Add(msg.Data())
	}
	return t, nil
}
