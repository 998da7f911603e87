package faulttest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// retriedLog is a partition or topic with small segments and a follower for each partition.
type retriedLog struct {
	path      string
	dirs      []string // of its partitions
	followed  [][]string
	followers sync.WaitGroup
	stop      context.CancelFunc

	mu     sync.Mutex
	inputs []*retriedInput
}

// retriedInput is the records of one append, and what its attempts have acknowledged.
type retriedInput struct {
	key      string
	records  []string
	atomic   bool
	optional bool          // it was killed, and cannot be repeated
	acks     [][]topic.ID  // for each attempt, the IDs of the first records
	spans    []retriedSpan // for each partition, from the server's response
}

// retriedSpan is the part of a response that describes one partition.
type retriedSpan struct {
	Partition    int
	First, Count uint64
	Runs         []retriedSpan
}

const lastRetried = `"end"`

func newRetriedLog(t *testing.T, path string, isTopic bool) *retriedLog {
	l := &retriedLog{path: path, dirs: []string{path}}
	if isTopic {
		require.NoError(t, topic.Create(path, 2, nil))
		l.dirs = []string{topic.PartitionPath(path, 0), topic.PartitionPath(path, 1)}
	} else {
		p, err := partition.Open(path, nil)
		require.NoError(t, err)
		require.NoError(t, p.Close())
	}
	require.NoError(t, partition.WriteConfig(path, nil, partition.Config{SegmentBytes: 32 << 10}))

	ctx, stop := context.WithCancel(t.Context())
	l.stop, l.followed = stop, make([][]string, len(l.dirs))
	for n, dir := range l.dirs {
		log, err := reader.Open(dir, nil)
		require.NoError(t, err)
		t.Cleanup(func() {
			l.followers.Wait()
			require.NoError(t, log.Close())
		})
		l.followers.Go(func() {
			for r, err := range log.Follow(ctx, 0) {
				if err != nil {
					t.Errorf("following %s: %v", dir, err)
				}
				if err != nil || string(r.Data) == lastRetried {
					return
				}
				l.followed[n] = append(l.followed[n], string(r.Data))
			}
		})
	}
	return l
}

// newInput returns count records that the log must have in the end. All records differ.
func (l *retriedLog) newInput(count int, atomic bool) *retriedInput {
	l.mu.Lock()
	defer l.mu.Unlock()
	in := &retriedInput{key: fmt.Sprint("input-", len(l.inputs)), atomic: atomic}
	for n := range count {
		in.records = append(in.records, fmt.Sprintf(`{"input":%q,"n":%d,"pad":%q}`, in.key, n, strings.Repeat("x", n*37%400)))
	}
	l.inputs = append(l.inputs, in)
	return in
}

// check compares the log with its inputs and with what its followers saw. No producer may be running.
func (l *retriedLog) check(t *testing.T) {
	stored := make([][]string, len(l.dirs))
	places := map[string]topic.ID{}
	for n, dir := range l.dirs {
		p, err := partition.Open(dir, nil)
		require.NoError(t, err)
		for r, err := range p.Records(0) {
			require.NoError(t, err)
			record := string(r.Data)
			_, twice := places[record]
			require.False(t, twice, "duplicate: %s", record)
			places[record] = topic.ID{Partition: n, Offset: r.Offset}
			stored[n] = append(stored[n], record)
		}
		_, err = p.Append([]byte(lastRetried))
		require.NoError(t, errors.Join(err, p.Close()))
	}
	defer time.AfterFunc(runLimit, l.stop).Stop()
	l.followers.Wait()
	require.Equal(t, stored, l.followed, "a follower saw other records")

	for _, in := range l.inputs {
		if _, found := places[in.records[0]]; found || !in.optional {
			in.check(t, places)
		}
	}
	require.Empty(t, places, "records of no input, or of a partial batch")
	stdout, stderr, code := runJLQ(t, "", "verify", l.path)
	require.Zero(t, code, stdout+stderr)
}

// check removes the records of in from places.
func (in *retriedInput) check(t *testing.T, places map[string]topic.ID) {
	var ids []topic.ID
	offsets := map[int][]uint64{}
	for i, record := range in.records {
		id, found := places[record]
		require.True(t, found, "lost: %s", record)
		delete(places, record)
		ids = append(ids, id)
		offsets[id.Partition] = append(offsets[id.Partition], id.Offset)
		if in.atomic {
			require.Equal(t, topic.ID{Partition: ids[0].Partition, Offset: ids[0].Offset + uint64(i)}, id, record)
		}
	}
	for _, list := range offsets {
		require.True(t, slices.IsSorted(list), "%s is out of order", in.key)
	}
	for _, acks := range in.acks {
		require.True(t, slices.Equal(ids[:len(acks)], acks), "%s is at %v, but was acknowledged at %v", in.key, ids, acks)
	}
	for _, span := range in.spans {
		if span.Runs == nil {
			span.Runs = []retriedSpan{span}
		}
		var acked []uint64
		for _, run := range span.Runs {
			for i := range run.Count {
				acked = append(acked, run.First+i)
			}
		}
		require.Equal(t, offsets[span.Partition], acked, in.key)
	}
}
