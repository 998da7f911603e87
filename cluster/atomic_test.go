package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// keyedSteps has a text from each write of an append with a key.
var keyedSteps = map[string]string{"intent": `"intent":`, "batch": "Jlq-Write", "commit": "Nats-Batch-Commit", "entry": `"entries":`}

// stallKeyed starts to append records(0, 3) with the key "job", and holds the write of a step in the
// network. Until resume is called, other clients cannot tell that from a kill.
func stallKeyed(t *testing.T, node *natstest.Node, name, step string) (resume func() (uint64, error)) {
	network := startProxy(t, node)
	p := open(t, connect(t, network.address, cluster.Options{}).Path(name), nil)
	reached, reach := context.WithCancel(deadline(t))
	held, release := context.WithCancel(t.Context())
	network.rule.Store(new(func(frame []byte) verdict {
		if bytes.Contains(frame, []byte(keyedSteps[step])) {
			reach()
			<-held.Done()
		}
		return pass
	}))
	var first uint64
	done := make(chan error, 1)
	go func() {
		var err error
		first, err = p.AppendAtomic(records(0, 3), &partition.AppendOptions{Key: "job"})
		done <- err
	}()
	<-reached.Done()
	require.ErrorIs(t, reached.Err(), context.Canceled)
	return func() (uint64, error) {
		release()
		err := <-done
		return first, err
	}
}

func TestKeyOfStalledClient(t *testing.T) {
	t.Parallel()
	node := natstest.Start(t, 1).Nodes[0]
	for step := range keyedSteps {
		for _, trim := range []string{"never", "before", "after"} { // the repeat
			name := step + "-trim-" + trim
			t.Run(name, func(t *testing.T) {
				p := open(t, connect(t, node.Address, cluster.Options{}).Path(name), nil)
				resume := stallKeyed(t, node, name, step)
				other, err := p.Append(record(-1))
				require.NoError(t, err)
				if trim == "before" {
					require.NoError(t, p.Trim(other+1))
				}
				want := 1
				if step == "entry" {
					want = 0
				}
				appendOnce(t, p, "job", records(0, 3), want)
				if trim == "after" {
					require.NoError(t, p.Trim(4))
				}
				first, err := resume()
				require.NoError(t, err)
				require.EqualValues(t, want, first)
				fill(t, p, 4, 5)
			})
		}
	}
}

func TestKeyAfterLostReply(t *testing.T) {
	testplan.Concurrent(t)
	t.Parallel()
	node := natstest.Start(t, 1).Nodes[0]
	for name, ack := range map[string]string{"intent": `keys~intent~0","seq":1`, "batch": `jlq~batch~0","seq":3`, "entry": `keys~entry~0","seq":2`} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			network := startProxy(t, node)
			p := open(t, connect(t, network.address, cluster.Options{}).Path(name), nil)
			happened := network.once(ack, drop, nil)
			appendOnce(t, p, "job", records(0, 3), 0)
			require.True(t, happened())
			appendOnce(t, p, "job", records(0, 3), 0)
			require.Equal(t, records(0, 3), contents(t, p))
		})
	}
}

func TestKeyAfterPurgeOfEvidence(t *testing.T) {
	t.Parallel()
	servers := natstest.Start(t, 1)
	resume := stallKeyed(t, servers.Nodes[0], "orders", "entry")
	require.NoError(t, plainStream(t, plainClient(t, servers), "jlq~orders~0").Purge(deadline(t)))
	p := open(t, connect(t, servers.Address(), cluster.Options{}).Path("orders"), nil)
	_, err := p.AppendAtomic(records(0, 3), &partition.AppendOptions{Key: "job"})
	require.ErrorContains(t, err, "was interrupted")
	_, err = resume()
	require.NoError(t, err)
	requireBounds(t, p, 3, 3)
}

func TestKeysLastAsLongAsTheirLog(t *testing.T) {
	t.Parallel()
	servers := natstest.Start(t, 1)
	path := func() string { return connect(t, servers.Address(), cluster.Options{}).Path("orders") }
	for i := range 3 {
		appendOnce(t, open(t, path(), nil), "job", records(0, 3), 0)
		editStream(t, plainClient(t, servers), "jlq~orders~0", func(c *jetstream.StreamConfig) { c.Description = strings.Repeat("x", i) })
		servers.Nodes[0].Restart()
		servers.Wait()
	}

	// Release 0.3.0 deletes only this stream. The old entry must not pass for trimmed.
	js := plainClient(t, servers)
	require.NoError(t, js.DeleteStream(deadline(t), "jlq~orders~0"))
	p := open(t, path(), nil)
	fill(t, p, 0, 5)
	require.NoError(t, p.Trim(5))
	appendOnce(t, p, "job", records(0, 3), 5)

	mustDelete(t, path(), topic.Deletion{Log: true, Force: true})
	_, err := js.Stream(deadline(t), "jlq-keys~orders~0")
	require.ErrorIs(t, err, jetstream.ErrStreamNotFound)
}

func TestAtomicLimits(t *testing.T) {
	t.Parallel()
	servers := natstest.Start(t, 1, `jetstream {limits {batch {max_msgs: 70}}}`,
		`accounts {A {users: [{user: u, password: p}], jetstream {max_file: 500KB}}}`, "no_auth_user: u")
	host := func() *partition.Partition {
		return open(t, connect(t, servers.Address(), cluster.Options{}).Path("orders"), nil)
	}
	for _, key := range []string{"", "job"} {
		for limit, data := range map[string][][]byte{"limit of 70 records": records(0, 71), "limit of 70": records(0, 1001), "storage limit of 500": large(0, 60)} {
			_, err := host().AppendAtomic(data, &partition.AppendOptions{Key: key})
			full := strings.HasPrefix(limit, "storage")
			require.Equal(t, full, errors.Is(err, syscall.ENOSPC))
			require.Equal(t, !full, errors.Is(err, partition.ErrNotAtomic))
			require.ErrorContains(t, err, limit)
		}
	}
	require.Zero(t, plainStream(t, plainClient(t, servers), "jlq-keys~orders~0").CachedInfo().State.Msgs)
	p := host()
	require.Equal(t, 70, private.Of(p).FitAtomic(records(0, 200)))
	appendOnce(t, p, "job", records(0, 70), 0)
}

func TestKeyOfSplitBatch(t *testing.T) {
	testplan.Concurrent(t)
	t.Parallel()
	for _, event := range []string{"rival", "restart", "trim"} {
		t.Run(event, func(t *testing.T) {
			s := startFullServer(t)
			p, data, opts := s.direct, large(0, 100), &partition.AppendOptions{Key: "job"}
			fill(t, p, 0, 1)
			_, err := p.AppendAtomic(data, opts)
			require.ErrorIs(t, err, syscall.ENOSPC)
			require.True(t, as[*partition.BatchError](t, err).Unknown)
			require.NoError(t, s.free())
			require.NoError(t, p.Trim(1)) // saves the entry
			part := len(contents(t, p))
			entries, err := private.Of(p).Entries(deadline(t), batches.NewKey("job"))
			require.NoError(t, err)
			split := batches.Last(entries)
			require.EqualValues(t, 100-part, split.Cut)

			switch event {
			case "rival":
				_, err = p.AppendBatch(data[part:])
				require.NoError(t, err)
				entries, err = private.Of(p).Entries(deadline(t), split.Key)
				require.NoError(t, err)
				require.Equal(t, split, batches.Last(entries))
				appendOnce(t, p, "job", data[:2], 101)
			case "restart":
				s.servers.Nodes[0].Restart()
				s.servers.Wait()
				_, err = private.Of(p).StoreAtomic(batches.Request{Records: data[part:], Input: split.Input, After: split})
				// nats-server 2.12 discards the rest of a split batch, so the client stores it.
				if isVersion212(t, s.servers) {
					require.NoError(t, err)
				} else {
					require.ErrorIs(t, err, batches.ErrStale)
					appendOnce(t, p, "job", data, 1)
				}
				s.requireRecords(data)
			case "trim":
				require.NoError(t, p.Trim(2))
				_, err = p.AppendAtomic(data, opts)
				require.ErrorContains(t, err, "a trim has dropped")
				s.requireRecords(data[1:part])
			}
		})
	}
}

func TestTrimSettlesKeyAfterLostReply(t *testing.T) {
	t.Parallel()
	node := natstest.Start(t, 1).Nodes[0]
	network := startProxy(t, node)
	p := open(t, connect(t, network.address, cluster.Options{}).Path("orders"), nil)
	resume := stallKeyed(t, node, "orders", "entry")
	appendOnce(t, p, "later", records(3, 4), 3)
	happened := network.once(keyedSteps["intent"], drop, nil)
	require.NoError(t, p.Trim(4))
	require.True(t, happened())
	appendOnce(t, p, "job", records(0, 3), 0)
	_, err := resume()
	require.NoError(t, err)
}

func TestLogWithoutKeysNeedsNoKeyPermissions(t *testing.T) {
	t.Parallel()
	servers := natstest.Start(t, 1, "no_auth_user: u",
		`authorization {users: [{user: u, password: p, permissions: {publish: {deny: "$JS.API.*.*.jlq-keys~orders~0"}}}]}`)
	path := connect(t, servers.Address(), cluster.Options{}).Path("orders")
	p := open(t, path, nil)
	fill(t, p, 0, 3)
	require.NoError(t, private.Of(p.Log()).Remote().SettleKeys(deadline(t)))
	mustDelete(t, path, topic.Deletion{Log: true, Force: true})
}

func TestLongInputTakesOneKey(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	servers := natstest.Start(t, 1,
		`accounts {A {users: [{user: u, password: p}], jetstream {max_file: 100MB, max_bytes_required: true}}}`, "no_auth_user: u")
	p := private.Of(open(t, connect(t, servers.Address(), cluster.Options{}).Path("orders"), nil))
	key := batches.NewKey("job")
	var stored []batches.Entry
	for n := range uint64(66) {
		e, err := p.StoreAtomic(batches.Request{Records: records(0, 1), Input: batches.Input{Key: key, From: n, To: n + 1}, After: batches.Last(stored)})
		require.NoError(t, err)
		stored = append(stored, e)
	}
	entries, err := p.Entries(deadline(t), key)
	require.NoError(t, err)
	require.Equal(t, stored[2:], entries)
	info := plainStream(t, plainClient(t, servers), "jlq-keys~orders~0").CachedInfo()
	require.EqualValues(t, 1, info.State.Msgs)
	require.Greater(t, info.Config.MaxMsgs, int64(batches.Window))
	require.EqualValues(t, 64<<20, info.Config.MaxBytes)
}
