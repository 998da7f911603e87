package bench

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
)

// fetchAck takes the next records of a group, acks them durably, and returns their number.
type fetchAck func() (records int, err error)

// BenchmarkFetchAck consumes over the network: single records on 32 connections, and batches
// on one. Both servers sync before they answer an ack.
func BenchmarkFetchAck(b *testing.B) {
	for _, c := range []struct{ records, connections, total int }{{1, 32, 3200}, {100, 1, 10_000}} {
		set := JSON(c.total)
		// Each iteration has a new group. join returns a client that has joined it.
		run := func(b *testing.B, join func(group string, connection int) fetchAck) {
			var m Meter
			for i := 0; b.Loop(); i++ {
				clients := make([]fetchAck, c.connections)
				for n := range clients {
					clients[n] = join("g"+strconv.Itoa(i), n)
				}
				first, err := clients[0]()
				must(b, err)
				m.Measure(set.Len()-first, func() { err = drainGroup(clients, set.Len()-first) })
				must(b, err)
			}
			m.Report(b)
		}
		b.Run(fmt.Sprintf("records=%d/jlq", c.records), func(b *testing.B) {
			dir := b.TempDir()
			log, err := openStoreOS(filepath.Join(dir, "log"))
			require.NoError(b, err)
			require.NoError(b, errors.Join(appendAll(log, set, BatchSize), log.Close()))
			s := startServe(b, newFixtures(b).jlq(b), dir)
			run(b, func(group string, _ int) fetchAck { return s.connect().fetchAck(group, c.records) })
		})
		b.Run(fmt.Sprintf("records=%d/valkey", c.records), func(b *testing.B) {
			address := startValkey(b)
			admin := connectValkey(b, address)
			_, err := admin.do("MULTI") // one sync for all records
			for i := 0; i < set.Len() && err == nil; i++ {
				_, err = admin.do("XADD", "log", "*", "r", string(set.Record(i)))
			}
			must(b, err)
			_, err = admin.do("EXEC")
			must(b, err)
			run(b, func(group string, connection int) fetchAck {
				if connection == 0 {
					_, err := admin.do("XGROUP", "CREATE", "log", group, "0")
					must(b, err)
				}
				client := connectValkey(b, address)
				return func() (int, error) {
					records, err := client.fetchAck(group, c.records)
					return len(records), err
				}
			})
		})
	}
}

// drainGroup runs the clients until none gets a record, and checks how many they got.
func drainGroup(clients []fetchAck, want int) error {
	var all sync.WaitGroup
	var total atomic.Int64
	errs := make([]error, len(clients))
	for i, next := range clients {
		all.Go(func() {
			for n := 1; n > 0 && errs[i] == nil; {
				n, errs[i] = next()
				total.Add(int64(n))
			}
		})
	}
	all.Wait()
	return firstError(errors.Join(errs...), mustBe(int(total.Load()), want))
}

func (c *httpClient) fetchAck(group string, limit int) fetchAck {
	fetch, ack := fmt.Sprintf("v1/logs/log/groups/%s/fetch?wait=0s&limit=%d", group, limit), "v1/logs/log/groups/"+group+"/ack"
	var body []byte
	return func() (n int, err error) {
		reply, err := c.post(fetch, "application/json", nil)
		body = append(body[:0], `{"receipts":[`...)
		for err == nil {
			_, rest, found := bytes.Cut(reply, []byte(`receipt":"`))
			if !found {
				break
			}
			var receipt []byte
			receipt, reply, _ = bytes.Cut(rest, []byte(`"`))
			body = append(append(append(body, '"'), receipt...), `",`...)
			n++
		}
		if n > 0 {
			_, err = c.post(ack, "application/json", append(body[:len(body)-1], "]}"...))
		}
		return n, err
	}
}

// fetchAck reads and acks up to limit records of the stream "log".
func (c *valkeyClient) fetchAck(group string, limit int) (records []string, err error) {
	values, err := c.do("XREADGROUP", "GROUP", group, "consumer", "COUNT", strconv.Itoa(limit), "STREAMS", "log", ">")
	if err != nil || len(values) == 0 {
		return nil, err
	}
	ack := []string{"XACK", "log", group}
	for i := 1; i < len(values); i += 3 { // after the stream's name: ID, field and record
		ack, records = append(ack, values[i]), append(records, values[i+2])
	}
	if values, err = c.do(ack...); err == nil && values[0] != strconv.Itoa(len(records)) {
		err = fmt.Errorf("acked %s of %d records", values[0], len(records))
	}
	return records, err
}

// BenchmarkQueueDurable enqueues, dequeues and acks one record at a time. Each step is durable
// before the next begins.
func BenchmarkQueueDurable(b *testing.B) {
	set := JSON(200)
	b.Run("jlq", func(b *testing.B) {
		RunQueueByOne(b, set, func(dir string) (Queue, error) {
			q, err := openQueue(partition.SyncAlways, rawCodec{})(dir)
			return durableQueue{q.(jlqQueue)}, err
		})
	})
	b.Run("valkey", func(b *testing.B) {
		client := connectValkey(b, startValkey(b))
		RunQueueByOne(b, set, func(string) (Queue, error) {
			_, err := client.do("XGROUP", "CREATE", "log", "queue", "0", "MKSTREAM")
			return valkeyQueue{client}, err
		})
	})
}

// durableQueue commits each ack.
type durableQueue struct{ jlqQueue }

func (d durableQueue) Dequeue() ([]byte, error) {
	record, err := d.jlqQueue.Dequeue()
	return record, firstError(err, d.q.Sync())
}

type valkeyQueue struct{ client *valkeyClient }

func (v valkeyQueue) Enqueue(record []byte) error {
	_, err := v.client.do("XADD", "log", "*", "r", string(record))
	return err
}

func (v valkeyQueue) Dequeue() ([]byte, error) {
	records, err := v.client.fetchAck("queue", 1)
	if err = firstError(err, mustBe(len(records), 1)); err != nil {
		return nil, err
	}
	return []byte(records[0]), nil
}

func (v valkeyQueue) Close() error {
	_, err := v.client.do("DEL", "log")
	return err
}

// BenchmarkConsumePipe prints a million records to a pipe, as a new group and with cat.
func BenchmarkConsumePipe(b *testing.B) {
	f, set := newFixtures(b), JSON(ManyRecords)
	jlq := f.jlq(b)
	log := f.get(b, "consumed", func(dir string) { // a group changes the log
		require.NoError(b, os.Mkdir(dir, 0o700))
		require.NoError(b, Fixture(dir, set))
	})
	print := func(b *testing.B, m *Meter, args ...string) {
		var size int64
		m.Measure(set.Len(), func() { size = pipeTo(b, io.Discard, append([]string{jlq}, args...)...) })
		require.Equal(b, set.Size(), size)
	}
	b.Run("jlq", func(b *testing.B) {
		var m Meter
		for b.Loop() {
			print(b, &m, "consume", "-g", "bench", log)
			mustRun(b, jlq, "group", "reset", log, "bench", "start")
		}
		m.Report(b)
	})
	b.Run("cat", func(b *testing.B) {
		var m Meter
		for b.Loop() {
			print(b, &m, "cat", log)
		}
		m.Report(b)
	})
}
