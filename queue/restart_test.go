package queue_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/queue"
)

func TestRestartRepeatsOnlyTheFailedJob(t *testing.T) {
	path := t.TempDir()
	opts := &queue.Options[int]{Delivery: group.Options{MaxAttempts: 3, RetryDelay: time.Hour, RetryMax: time.Hour}}
	for run, want := range []int{5000, 1, 1, 0} {
		q, err := queue.Open(path, opts)
		require.NoError(t, err)
		if run == 0 {
			_, err = q.EnqueueBatch(make([]int, want))
			require.NoError(t, err)
		}
		n, err := q.Len()
		require.NoError(t, err)
		require.Equal(t, want, n, "run %d", run)
		for range want {
			item, err := q.TryDequeue()
			require.NoError(t, err)
			require.Equal(t, run+1, item.Attempts)
			if item.Offset == 0 {
				item.Nack(errors.New("failed"))
			} else {
				item.Ack()
			}
		}
		_, err = q.TryDequeue()
		require.ErrorIs(t, err, queue.ErrEmpty)
		require.NoError(t, q.Close())
	}
}
