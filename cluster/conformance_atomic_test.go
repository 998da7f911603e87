package cluster_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// appendOnce appends data with a key, and requires that it has the offset want.
func appendOnce(t *testing.T, p *partition.Partition, key string, data [][]byte, want int) {
	t.Helper()
	first, err := p.AppendAtomic(data, &partition.AppendOptions{Key: key})
	require.NoError(t, err)
	require.EqualValues(t, want, first)
}

func testAtomic(t *testing.T, host newHost) {
	p := open(t, host(), nil)
	appendOnce(t, p, "", records(0, 3), 0)
	_, err := p.AppendAtomic([][]byte{record(3), []byte("{")}, nil)
	as[*partition.BatchError](t, err)
	for i, key := range []string{"", "job"} {
		next := uint64(3 + 2*i)
		data := records(int(next), int(next)+2)
		for _, wrong := range []uint64{next - 1, next + 1} {
			_, err = p.AppendAtomic(data, &partition.AppendOptions{Key: key, Expect: &wrong})
			require.Equal(t, next, as[*partition.ConflictError](t, err).Next)
		}
		for range 1 + i { // a repeat of a key ignores Expect
			first, err := p.AppendAtomic(data, &partition.AppendOptions{Key: key, Expect: &next})
			require.NoError(t, err)
			require.Equal(t, next, first)
		}
	}
	require.Equal(t, records(0, 7), contents(t, p))
}

func testKey(t *testing.T, host newHost) {
	p := open(t, host(), nil)
	appendOnce(t, p, "a", records(0, 3), 0)
	appendOnce(t, p, "b", records(3, 4), 3)
	fill(t, p, 4, 6)
	require.NoError(t, p.Close())

	p = open(t, host(), nil)
	appendOnce(t, p, "a", records(0, 3), 0)
	_, err := p.AppendAtomic(records(1, 4), &partition.AppendOptions{Key: "a"})
	require.ErrorIs(t, err, partition.ErrKeyReused)
	require.NoError(t, p.Trim(5))
	appendOnce(t, p, "b", records(3, 4), 3)
	fill(t, p, 6, 7)
	require.NoError(t, p.Close())

	mustDelete(t, host(), topic.Deletion{Log: true, Force: true})
	appendOnce(t, open(t, host(), nil), "b", records(0, 2), 0)
}

// Several hosts append with the same keys, beside a writer that never pauses.
func testKeyRace(t *testing.T, host newHost) {
	const hosts, keys = 3, 8
	shared := &partition.Options{Shared: true}
	busy := open(t, host(), shared)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	busyErr := make(chan error, 1)
	go func() {
		var err error
		for err == nil && ctx.Err() == nil {
			_, err = busy.Append(record(-1))
		}
		busyErr <- err
	}()
	var logs [hosts]*partition.Partition
	for i := range logs {
		logs[i] = open(t, host(), shared)
	}
	for n := range keys {
		var firsts [hosts]uint64
		var errs [hosts]error
		var wg sync.WaitGroup
		for i, p := range logs {
			wg.Go(func() {
				firsts[i], errs[i] = p.AppendAtomic(records(2*n, 2*n+2), &partition.AppendOptions{Key: strconv.Itoa(n)})
			})
		}
		wg.Wait()
		require.NoError(t, errors.Join(errs[:]...))
		require.Len(t, slices.Compact(firsts[:]), 1)
	}
	stop()
	require.NoError(t, <-busyErr)
	got := contents(t, openReader(t, host(), nil))
	require.Equal(t, records(0, 2*keys), slices.DeleteFunc(got, func(r []byte) bool { return slices.Equal(r, record(-1)) }))
}
