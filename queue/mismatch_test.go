package queue_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
	"example.com/jlq/queue"
	"example.com/jlq/reader"
)

func TestChangedValue(t *testing.T) {
	for _, consumeOnly := range []bool{false, true} {
		path := t.TempDir()
		q, err := queue.Open[int](path, nil)
		require.NoError(t, err)
		_, err = q.EnqueueBatch([]int{100, 200})
		require.NoError(t, errors.Join(err, q.Close()))
		require.NoError(t, os.WriteFile(filepath.Join(path, "00000000000000000000.jsonl"), []byte("900\n200\n"), 0o600))

		var warning error
		opts := &queue.Options[int]{ConsumeOnly: consumeOnly}
		opts.Log.OnMismatch = reader.MismatchWarn // does not apply to delivery
		opts.Log.Notify = func(n *reader.Notice) { warning = n }
		q, err = queue.Open(path, opts)
		require.NoError(t, err)
		_, err = q.TryDequeue()
		require.ErrorIs(t, err, partition.ErrChecksum)
		require.NoError(t, errors.Join(warning, q.Close()))

		opts.Delivery.OnMismatch = reader.MismatchWarn
		q, err = queue.Open(path, opts)
		require.NoError(t, err)
		item, err := q.TryDequeue()
		require.NoError(t, err)
		require.Equal(t, 900, item.Value)
		require.ErrorIs(t, warning, partition.ErrChecksum)
		item.Ack()
		require.NoError(t, q.Close())
	}
}
