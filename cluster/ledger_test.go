package cluster_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
)

// batchID identifies batch N of a producer. A producer sends its batches in order.
type batchID struct {
	Producer string
	N        int
}

func (id batchID) records() (all [][]byte) {
	sizes := []int{1, 20, 1, 2, 300}
	for i := range sizes[id.N%len(sizes)] {
		all = append(all, fmt.Appendf(nil, `{"producer":%q,"n":%d,"i":%d}`, id.Producer, id.N, i))
	}
	return all
}

// ledger records what producers were told. It is safe for concurrent use.
type ledger struct {
	mu      sync.Mutex
	acked   map[batchID]uint64 // the first offset
	unknown map[batchID]bool   // batches that may be stored without an acknowledgement
}

// append appends a batch to p and records the outcome.
func (l *ledger) append(p *partition.Partition, producer string, n int) error {
	id := batchID{producer, n}
	first, err := p.AppendBatch(id.records())
	if err == nil {
		l.ack(id, first)
	} else if failed, ok := errors.AsType[*partition.BatchError](err); ok && failed.Unknown {
		l.doubt(id)
	}
	return err
}

func (l *ledger) ack(id batchID, first uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.acked == nil {
		l.acked = map[batchID]uint64{}
	}
	l.acked[id] = first
}

func (l *ledger) doubt(id batchID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unknown == nil {
		l.unknown = map[batchID]bool{}
	}
	l.unknown[id] = true
}

// count returns the number of acknowledged batches of a producer.
func (l *ledger) count(producer string) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.acked {
		if id.Producer == producer {
			n++
		}
	}
	return n
}

// check requires that log consists of whole batches, that it has each acknowledged batch at
// its offset and in order, and that it has no batch twice and none that was refused.
func (l *ledger) check(t *testing.T, log [][]byte) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	found := map[batchID]uint64{}
	next := map[string]int{}
	for offset := 0; offset < len(log); {
		var id batchID
		require.NoError(t, json.Unmarshal(log[offset], &id))
		want := id.records()
		got := log[offset:min(offset+len(want), len(log))]
		require.True(t, bytes.Equal(lines(want), lines(got)), "batch %v at offset %d is not whole", id, offset)
		_, twice := found[id]
		require.False(t, twice, "batch %v is stored again at offset %d", id, offset)
		found[id] = uint64(offset)
		if _, acked := l.acked[id]; acked {
			require.GreaterOrEqual(t, id.N, next[id.Producer], "batch %v is out of order", id)
			next[id.Producer] = id.N + 1
		} else {
			require.True(t, l.unknown[id], "batch %v was refused, but is at offset %d", id, offset)
		}
		offset += len(want)
	}
	for id, first := range l.acked {
		offset, ok := found[id]
		require.True(t, ok, "batch %v is lost; it was acknowledged at offset %d", id, first)
		require.Equal(t, first, offset, "the offset of batch %v", id)
	}
}
