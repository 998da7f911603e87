package cluster_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/group"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// receiver is a running follower or consumer.
type receiver struct {
	seen    sync.Map     // the data of its records
	records atomic.Int32 // the number of distinct records
	pauses  atomic.Int32 // the pauses that it has announced, less those that it has resumed from
	ended   chan error
}

// Write takes one line of the receiver's logger.
func (c *receiver) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "paused until the cluster is available") {
		c.pauses.Add(1)
	} else if strings.Contains(string(line), "resumed") {
		c.pauses.Add(-1)
	}
	return len(line), nil
}

func (c *receiver) receive(data []byte) {
	if _, repeated := c.seen.LoadOrStore(string(data), true); !repeated {
		c.records.Add(1)
	}
}

func (c *receiver) follow(ctx context.Context, path string) error {
	top, err := topic.Open(path, &topic.Options{Partition: partition.Options{Logger: slog.New(slog.NewTextHandler(c, nil))}})
	if err != nil {
		return err
	}
	defer top.Close()
	for rec, err := range top.Follow(ctx, nil, nil) {
		if err != nil {
			return err
		}
		c.receive(rec.Data)
	}
	return nil
}

func (c *receiver) consume(ctx context.Context, path string) error {
	g, err := group.Open(path, "billing", &group.Options{Logger: slog.New(slog.NewTextHandler(c, nil))})
	if err != nil {
		return err
	}
	m, err := g.Join(ctx)
	if err != nil {
		return err
	}
	defer m.Close()
	return m.Handle(ctx, func(_ context.Context, msg *group.Message) error {
		c.receive(msg.Data)
		return nil
	})
}

func TestOutageIsAPauseUnlessATimeoutIsSet(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	const records = 10
	servers := natstest.Start(t, 1)
	admin := connect(t, servers.Address(), cluster.Options{})
	top, _ := fillTopic(t, admin.Path("patient"), 3, records)
	fillTopic(t, admin.Path("hasty"), 3, records)
	start := func(name string, run func(*receiver, context.Context, string) error) *receiver {
		conn := connect(t, servers.Address(), cluster.Options{Timeout: 2 * time.Second, Lease: 3 * time.Second})
		if name == "patient" {
			cluster.ActAsDefault(conn)
		}
		c := &receiver{ended: make(chan error, 1)}
		go func() {
			defer close(c.ended)
			err := cluster.ErrUnavailable
			for errors.Is(err, cluster.ErrUnavailable) && c.records.Load() < records { // a slow machine can reach the timeout
				c.pauses.Store(0)
				err = run(c, t.Context(), conn.Path(name))
			}
			c.ended <- err
		}()
		t.Cleanup(func() { <-c.ended })
		await(t, "the first records", func() bool { return c.records.Load() == records })
		return c
	}
	patient := []*receiver{start("patient", (*receiver).follow), start("patient", (*receiver).consume)}
	hasty := []*receiver{start("hasty", (*receiver).follow), start("hasty", (*receiver).consume)}

	servers.Nodes[0].Kill()
	for _, c := range hasty {
		await(t, "the end", func() bool { return len(c.ended) > 0 })
		require.ErrorIs(t, <-c.ended, cluster.ErrUnavailable)
	}
	for _, c := range patient {
		await(t, "one warning", func() bool { return c.pauses.Load() == 1 })
	}
	servers.Nodes[0].Restart()
	appendKeyed(t, top, records, 2*records)
	for _, c := range patient {
		await(t, "the work to resume", func() bool {
			if len(c.ended) > 0 {
				require.NoError(t, <-c.ended)
			}
			return c.records.Load() == 2*records && c.pauses.Load() == 0
		})
	}
}
