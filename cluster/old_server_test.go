package cluster_test

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// The tests in this file pass with every supported nats-server. '.ci/run full nats' runs them with the oldest ones.

const inDomain = "jetstream {domain: hub}"

func isVersion212(t *testing.T, servers *natstest.Cluster) bool {
	return strings.HasPrefix(plainClient(t, servers).Conn().ConnectedServerVersion(), "2.12.")
}

func TestConditionsInDomain(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	servers := natstest.Start(t, 1, inDomain)
	p := open(t, connect(t, servers.Address(), cluster.Options{}).Path("orders"), nil)
	js := plainClient(t, servers)
	sent, err := js.Conn().SubscribeSync("jlq.~hub.orders.0.*")
	require.NoError(t, err)
	require.NoError(t, js.Conn().FlushWithContext(deadline(t)))
	fill(t, p, 0, 3)

	// The network delivers that batch a second time.
	for i := range 3 {
		late, err := sent.NextMsgWithContext(deadline(t))
		require.NoError(t, err)
		late.Reply = ""
		if i < 2 {
			require.NoError(t, js.Conn().PublishMsg(late))
			continue
		}
		_, err = js.PublishMsg(deadline(t), late)
		require.Equal(t, jetstream.JSErrCodeStreamWrongLastSequence, as[*jetstream.APIError](t, err).ErrorCode)
	}

	// A writer has 16 lanes, so most of these appends use one that is not empty.
	for n := 3; n < 123; n += 6 {
		fill(t, p, n, n+3)
		fill(t, p, n+3, n+4)
		appendOnce(t, p, string(record(n)), records(n+4, n+6), n+4)
	}
	require.Equal(t, records(0, 123), contents(t, p))
}

func TestReplicatedLogInDomain(t *testing.T) {
	testplan.From(t, testplan.Full)
	t.Parallel()
	servers := natstest.Start(t, 3, inDomain)
	p := open(t, connect(t, servers.Address(), cluster.Options{}).Path("orders"), nil)
	require.NoError(t, p.AppendAt(0, records(0, 3)...), "a mirror works with every version")
	_, single := p.Append(record(3))
	_, batch := p.AppendBatch(records(4, 7))
	_, keyed := p.AppendAtomic(records(7, 10), &partition.AppendOptions{Key: "job"})
	old := regexp.MustCompile(`^2\.12\.[0-7]$`).MatchString(plainClient(t, servers).Conn().ConnectedServerVersion())
	if !old {
		require.NoError(t, errors.Join(single, batch, keyed))
		require.Equal(t, records(0, 10), contents(t, p))
		return
	}
	for _, err := range []error{single, batch, keyed} {
		require.ErrorContains(t, err, "upgrade the servers to 2.12.8")
	}
	require.Equal(t, records(0, 3), contents(t, p))
}

// The metadata holds another time of creation than the server reports, as it does after an older server has changed that.
func TestKeysAfterChangeOfCreationTime(t *testing.T) {
	t.Parallel()
	servers := natstest.Start(t, 1)
	js := plainClient(t, servers)
	host := func() *partition.Partition {
		return open(t, connect(t, servers.Address(), cluster.Options{}).Path("orders"), nil)
	}
	appendOnce(t, host(), "reported", records(0, 3), 0) // where release 0.4.0 stores every key
	editStream(t, js, "jlq~orders~0", func(c *jetstream.StreamConfig) { c.Metadata["jlq.created"] = "1970-01-01T00:00:00.000000255Z" })
	for range 2 {
		appendOnce(t, host(), "reported", records(0, 3), 0)
		appendOnce(t, host(), "pinned", records(3, 6), 3)
	}
	require.Equal(t, records(0, 6), contents(t, host()))
	last, err := plainStream(t, js, "jlq-keys~orders~0").GetLastMsgForSubject(deadline(t), "jlq.~~.orders.0.*")
	require.NoError(t, err)
	require.Contains(t, last.Subject, ".ff-")
}

// Release 0.4.0 creates a stream without the time of creation in its metadata.
func TestKeysOfEarlierLogSurviveRestarts(t *testing.T) {
	testplan.From(t, testplan.Full)
	t.Parallel()
	servers := natstest.Start(t, 1)
	p := open(t, connect(t, servers.Address(), cluster.Options{}).Path("orders"), nil)
	appendOnce(t, p, "earlier", records(0, 3), 0)
	editStream(t, plainClient(t, servers), "jlq~orders~0", func(c *jetstream.StreamConfig) { delete(c.Metadata, "jlq.created") })
	for range 2 {
		servers.Nodes[0].Restart()
		servers.Wait()
		appendOnce(t, p, "later", records(3, 6), 3)
	}
	appendOnce(t, p, "earlier", records(0, 3), 0)
	require.Equal(t, records(0, 6), contents(t, p))
}

func TestKeysWithoutPermissionToUpdate(t *testing.T) {
	testplan.From(t, testplan.Full)
	t.Parallel()
	servers := natstest.Start(t, 1, "no_auth_user: u",
		`authorization {users: [{user: u, password: p, permissions: {publish: {deny: "$JS.API.STREAM.UPDATE.*"}}}]}`)
	p := open(t, connect(t, servers.Address(), cluster.Options{}).Path("orders"), nil)
	fill(t, p, 0, 3)
	_, err := p.AppendAtomic(records(3, 6), &partition.AppendOptions{Key: "job"})
	if !isVersion212(t, servers) {
		require.NoError(t, err)
		return
	}
	require.ErrorContains(t, err, "can lose idempotency keys")
	requireBounds(t, p, 0, 3)
}

// nats-server 2.12 skips the large records that exceed the account's limit, and stores the small one after them.
// Release 2.15.4 refuses the whole batch instead.
func TestBatchWithGap(t *testing.T) {
	testplan.From(t, testplan.Full)
	t.Parallel()
	for name, data := range map[string][][]byte{
		"acknowledged": slices.Concat(large(0, 60), records(60, 61)),
		"refused":      slices.Concat(large(0, 60), records(60, 61), large(61, 62)),
	} {
		t.Run(name, func(t *testing.T) {
			servers := natstest.Start(t, 1, `accounts {A {users: [{user: u, password: p}], jetstream {max_file: 500KB}}}`, "no_auth_user: u")
			p := open(t, connect(t, servers.Address(), cluster.Options{}).Path("orders"), nil)
			fill(t, p, 0, 20)
			_, err := p.AppendBatch(data)
			require.ErrorIs(t, err, syscall.ENOSPC)
			failed := as[*partition.BatchError](t, err)
			stored := contents(t, p)[20:]
			require.Equal(t, len(stored) > 0, failed.Unknown, "%d records are stored", len(stored))
			require.True(t, slices.EqualFunc(data[:failed.Stored], stored[:failed.Stored], bytes.Equal))
		})
	}
}

// A request for several records deadlocks nats-server 2.12.0 and 2.12.1 if an append arrives meanwhile.
func TestReadsBesideAppends(t *testing.T) {
	testplan.From(t, testplan.Full)
	c, p, _ := singleLog(t, 1000)
	reader := openReader(t, c.Path("orders"), nil)
	appended := make(chan error, 1)
	go func() {
		var err error
		for n := 1000; n < 3000 && err == nil; n++ {
			_, err = p.Append(record(n))
		}
		appended <- err
	}()
	for done := false; !done; {
		done = len(appended) > 0
		got := contents(t, reader)
		require.Equal(t, records(0, len(got)), got)
	}
	require.NoError(t, <-appended)
}
