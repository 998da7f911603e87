package cluster_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
)

// fullServer is a single server whose storage limit falls within a batch of large(0, 100).
type fullServer struct {
	t       *testing.T
	servers *natstest.Cluster
	network *proxy
	path    string               // the log orders, through network
	direct  *partition.Partition // the same log, on a connection of its own
	other   jetstream.Stream     // takes up most of the space
}

// large returns the records in [from, to), of about 10 KB each.
func large(from, to int) (all [][]byte) {
	for n := from; n < to; n++ {
		all = append(all, fmt.Appendf(nil, `{"n":%d,"pad":%q}`, n, strings.Repeat("p", 10_000)))
	}
	return all
}

func startFullServer(t *testing.T) *fullServer {
	t.Parallel()
	s := &fullServer{t: t, servers: natstest.Start(t, 1, "jetstream {max_file_store: 2MB}")}
	c := connect(t, s.servers.Address(), cluster.Options{})
	_, err := open(t, c.Path("other"), nil).AppendBatch(large(0, 170))
	require.NoError(t, err)
	s.other = plainStream(t, plainClient(t, s.servers), "jlq~other~0")
	s.direct = open(t, c.Path("orders"), nil)
	s.network = startProxy(t, s.servers.Nodes[0])
	s.path = connect(t, s.network.address, cluster.Options{}).Path("orders")
	return s
}

// beforeRetry calls do once, when a write that follows a partly stored batch reaches the proxy.
// stored is the number of records in the log.
func (s *fullServer) beforeRetry(do func(stored int) error) {
	var done atomic.Bool
	s.network.rule.Store(new(func(frame []byte) verdict {
		if !done.Load() && bytes.Contains(frame, []byte("Jlq-Write")) {
			_, next, err := s.direct.Log().Bounds(s.t.Context())
			if err == nil && next > 0 {
				done.Store(true)
				err = do(int(next))
			}
			if err != nil {
				s.t.Error(err)
			}
		}
		return pass
	}))
	s.t.Cleanup(func() { require.True(s.t, done.Load(), "no batch was stored in part") })
}

func (s *fullServer) free() error { return s.other.Purge(s.t.Context()) }

// rivalBeforeRetry frees space and appends record -1 after a partly stored batch. It returns a
// function that gives the offset of that record.
func (s *fullServer) rivalBeforeRetry() (offset func() int) {
	var at atomic.Int64
	s.beforeRetry(func(stored int) error {
		at.Store(int64(stored))
		if err := s.free(); err != nil {
			return err
		}
		_, err := s.direct.Append(record(-1))
		return err
	})
	return func() int { return int(at.Load()) }
}

// requireRecords does not print the records, because they are large.
func (s *fullServer) requireRecords(want [][]byte) {
	s.t.Helper()
	got := contents(s.t, s.direct)
	require.Equal(s.t, len(want), len(got))
	require.True(s.t, slices.EqualFunc(want, got, bytes.Equal))
}

func TestPartialBatchIsCompleted(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	for name, store := range map[string]func(t *testing.T, path string){
		"AppendBatch": func(t *testing.T, path string) {
			first, err := open(t, path, nil).AppendBatch(large(0, 100))
			require.NoError(t, err)
			require.Zero(t, first)
		},
		"AppendAt": func(t *testing.T, path string) {
			require.NoError(t, open(t, path, nil).AppendAt(0, large(0, 100)...))
		},
		"mirror": func(t *testing.T, path string) {
			source := open(t, t.TempDir(), nil)
			require.NoError(t, source.AppendAt(0, large(0, 100)...))
			_, err := mirror.Copy(deadline(t), source.Path(), path, nil)
			require.NoError(t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startFullServer(t)
			s.beforeRetry(func(int) error { return s.free() })
			store(t, s.path)
			s.requireRecords(large(0, 100))
		})
	}
}

func TestRivalAfterPartialBatch(t *testing.T) {
	testplan.Concurrent(t)
	t.Parallel()
	t.Run("AppendBatch stops", func(t *testing.T) {
		s := startFullServer(t)
		rival := s.rivalBeforeRetry()
		_, err := open(t, s.path, nil).AppendBatch(large(0, 100))
		failed := as[*partition.BatchError](t, err)
		require.Equal(t, partition.BatchError{Stored: rival(), Err: failed.Err}, *failed)
		as[*partition.ConflictError](t, err)
		s.requireRecords(append(large(0, rival()), record(-1)))
	})
	t.Run("ReadFrom continues", func(t *testing.T) {
		s := startFullServer(t)
		rival := s.rivalBeforeRetry()
		_, err := open(t, s.path, nil).ReadFrom(bytes.NewReader(lines(large(0, 100))))
		require.NoError(t, err)
		s.requireRecords(slices.Concat(large(0, rival()), records(-1, 0), large(rival(), 100)))
	})
}

func TestPartialBatchIsCounted(t *testing.T) {
	testplan.From(t, testplan.CI)
	s := startFullServer(t)
	_, err := open(t, s.path, nil).AppendBatch(large(0, 100))
	failed := as[*partition.BatchError](t, err)
	require.Positive(t, failed.Stored)
	require.True(t, failed.Unknown, "the server stores the rest when it restarts")
	s.requireRecords(large(0, failed.Stored))

	// A refusal stores nothing more.
	_, err = s.direct.AppendBatch(large(100, 200))
	refused := as[*partition.BatchError](t, err)
	require.Equal(t, partition.BatchError{Err: refused.Err}, *refused)
	s.requireRecords(large(0, failed.Stored))

	// If only the last record exceeds the limit, the server replies with an error.
	require.NoError(t, plainStream(t, plainClient(t, s.servers), "jlq~orders~0").Purge(deadline(t)))
	_, err = s.direct.AppendBatch(large(0, failed.Stored+1))
	again := as[*partition.BatchError](t, err)
	require.Equal(t, [2]int{failed.Stored, failed.Stored}, [2]int{int(again.First), again.Stored})
	s.requireRecords(large(0, failed.Stored))
}

// A server that restarts stores the rest of a partial batch by itself. The client must
// recognize those records, although it has begun to send them again.
func TestServerCompletesPartialBatch(t *testing.T) {
	testplan.From(t, testplan.CI)
	s := startFullServer(t)
	p := open(t, s.path, nil)
	s.beforeRetry(func(int) error {
		err := s.free()
		s.network.once("Nats-Expected-Last-Sequence", cut, func() {
			s.servers.Nodes[0].Kill()
			s.servers.Nodes[0].Restart()
		})
		return err
	})
	first, err := p.AppendBatch(large(0, 100))
	require.NoError(t, err)
	require.Zero(t, first)
	s.requireRecords(large(0, 100))
}
