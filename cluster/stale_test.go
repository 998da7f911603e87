package cluster_test

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
)

// storeVersions makes the file of the log orders "old" and then "new". The bucket keeps both.
func storeVersions(t *testing.T, servers *natstest.Cluster) {
	t.Helper()
	file := wordFile(connect(t, servers.Address(), cluster.Options{}).Path("orders"))
	require.NoError(t, file.Update(0, func([]byte) ([]byte, error) { return []byte("old"), nil }))
	editStream(t, plainClient(t, servers), "KV_jlq", func(config *jetstream.StreamConfig) { config.MaxMsgsPerSubject = 10 })
	require.NoError(t, file.Update(0, func([]byte) ([]byte, error) { return []byte("new"), nil }))
}

// staleRead returns a proxy rule that gives the nth read of a file its first version, as a
// deposed leader would. reads counts the reads.
func staleRead(n int64, reads *atomic.Int64) func(frame []byte) verdict {
	return func(frame []byte) verdict {
		if i := bytes.Index(frame, []byte(`{"last_by_subj":"$KV.`)); i >= 0 && reads.Add(1) == n {
			request := frame[i : len(frame)-len("\r\n")]
			copy(request, fmt.Sprintf("%-*s", len(request), `{"seq":1}`))
		}
		return pass
	}
}

// A caller keeps what the last call of its function computed, such as the number of a new
// partition. That call must be the one whose result is stored.
func TestUpdateIgnoresOlderVersion(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	servers := natstest.Start(t, 1)
	storeVersions(t, servers)
	network := startProxy(t, servers.Nodes[0])
	var reads atomic.Int64
	var lost atomic.Bool
	stale := staleRead(1, &reads)
	network.rule.Store(new(func(frame []byte) verdict {
		if lost.Load() {
			return stale(frame)
		} else if bytes.Contains(frame, []byte(`{"stream":"KV_jlq",`)) {
			lost.Store(true)
			return drop
		}
		return pass
	}))

	file := wordFile(connect(t, network.address, cluster.Options{}).Path("orders"))
	var last string
	require.NoError(t, file.Update(0, func(old []byte) ([]byte, error) {
		last = string(old)
		return append(old, " more"...), nil
	}))
	require.Greater(t, reads.Load(), int64(1))
	require.Equal(t, "new", last)
	words, err := readWords(file)
	require.NoError(t, err)
	require.Equal(t, []string{"new", "more"}, words)
}

// A replica that is silent may be a deposed leader that is about to return.
func TestOneStaleReplyIsOutvoted(t *testing.T) {
	servers := proxiedCluster(t)
	storeVersions(t, servers)
	leader := servers.Leader()
	moveLeaders(t, leader, "KV_jlq")
	except(servers, leader)[0].Kill()
	time.Sleep(3 * time.Second) // the least silence that counts; more changes nothing

	for _, n := range []int64{1, 2} {
		network := startProxy(t, leader)
		var reads atomic.Int64
		network.rule.Store(new(staleRead(n, &reads)))
		words, err := readWords(wordFile(connect(t, network.address, cluster.Options{}).Path("orders")))
		require.NoError(t, err)
		require.Equal(t, []string{"new"}, words)
		require.GreaterOrEqual(t, reads.Load(), n)
	}
}
