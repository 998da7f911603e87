package cluster_test

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/partition"
)

// patience bounds every wait and every operation that must succeed. Only a bug reaches it.
const patience = 2 * time.Minute

func TestMain(m *testing.M) {
	if role := os.Getenv(childRole); role != "" {
		fmt.Fprintln(os.Stderr, runChild(role, os.Args[1]))
		os.Exit(1)
	}
	// The tests mostly wait for elections and leases, so more of them than cores can run.
	// The command line overrides this value.
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// connect returns a connection that acts as a host of its own until t ends.
func connect(t *testing.T, address string, opts cluster.Options) *cluster.Cluster {
	t.Helper()
	if opts.Timeout == 0 {
		opts.Timeout = patience
	}
	if opts.Lease == 0 {
		opts.Lease = patience
	}
	if opts.Logger == nil { // equal options would share a connection
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	c, err := cluster.Connect(address, &opts)
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func open(t *testing.T, path string, opts *partition.Options) *partition.Partition {
	t.Helper()
	o := *cmp.Or(opts, &partition.Options{})
	o.FS = cmp.Or(o.FS, nosync.BelowCI())
	p, err := partition.Open(path, &o)
	require.NoError(t, err)
	t.Cleanup(func() { p.Close() })
	return p
}

func openReader(t *testing.T, path string, opts *partition.Options) *partition.Partition {
	t.Helper()
	p, err := partition.OpenReader(path, opts)
	require.NoError(t, err)
	t.Cleanup(func() { p.Close() })
	return p
}

// deadline returns a context that ends a test that would otherwise hang.
func deadline(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// await polls done on the test's goroutine, so done may use require.
func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !done(); time.Sleep(20 * time.Millisecond) {
		require.True(t, time.Now().Before(end), "still waiting for %s", what)
	}
}

// as requires that err wraps an E, and returns it.
func as[E error](t *testing.T, err error) (target E) {
	t.Helper()
	require.ErrorAs(t, err, &target)
	return target
}

// at returns the time of record n.
func at(n int) time.Time { return time.Date(2026, 3, 1, 0, 0, n, 0, time.UTC) }

// record returns record n of a test log. Every tenth is an error.
func record(n int) []byte {
	level := "info"
	if n%10 == 0 {
		level = "error"
	}
	return fmt.Appendf(nil, `{"time":%q,"level":%q,"n":%d}`, at(n).Format(time.RFC3339), level, n)
}

// records returns the records in [from, to).
func records(from, to int) (all [][]byte) {
	for n := from; n < to; n++ {
		all = append(all, record(n))
	}
	return all
}

func lines(all [][]byte) []byte { return append(bytes.Join(all, []byte("\n")), '\n') }

// fill appends the records in [from, to) and requires that they get those offsets.
func fill(t *testing.T, p *partition.Partition, from, to int) {
	t.Helper()
	first, err := p.AppendBatch(records(from, to))
	require.NoError(t, err)
	require.EqualValues(t, from, first)
}

// collect returns the data and offsets that seq yields before it ends or fails.
func collect(seq iter.Seq2[partition.Record, error]) (data [][]byte, offsets []int, _ error) {
	for rec, err := range seq {
		if err != nil {
			return data, offsets, err
		}
		data, offsets = append(data, bytes.Clone(rec.Data)), append(offsets, int(rec.Offset))
	}
	return data, offsets, nil
}

// contents returns all records of p.
func contents(t *testing.T, p *partition.Partition) [][]byte {
	t.Helper()
	data, _, err := collect(p.Records(partition.Earliest))
	require.NoError(t, err)
	return data
}

// span returns the integers in [from, to).
func span(from, to int) (all []int) {
	for n := from; n < to; n++ {
		all = append(all, n)
	}
	return all
}

func requireBounds(t *testing.T, p *partition.Partition, start, next uint64) {
	t.Helper()
	gotStart, gotNext, err := p.Log().Bounds(deadline(t))
	require.NoError(t, err)
	require.Equal(t, [2]uint64{start, next}, [2]uint64{gotStart, gotNext})
}
