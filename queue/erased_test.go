package queue

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/partition"
)

// The queue's writer still has the erased values in its cache of recent records.
func TestErasedValuesAreNotDequeued(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "queue")
	q, err := Open[int](dir, nil)
	require.NoError(t, err)
	_, err = q.EnqueueBatch([]int{10, 11, 12})
	require.NoError(t, err)
	require.NoError(t, q.p.Roll())
	var entry erasure.Entry
	entry.Add(0)
	entry.Add(2)
	_, err = private.Of(&partition.Options{}).Erase(t.Context(), dir, entry)
	require.NoError(t, err)

	item, err := q.TryDequeue()
	require.NoError(t, err)
	require.Equal(t, 11, item.Value)
	item.Ack()
	_, err = q.TryDequeue()
	require.ErrorIs(t, err, ErrEmpty)
	n, err := q.Len()
	require.NoError(t, err)
	require.Zero(t, n)
	require.NoError(t, q.Close())
}
