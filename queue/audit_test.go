package queue_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/partition"
	"example.com/jlq/queue"
)

func TestAuditLog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "jobs")
	key, err := audit.GenerateKey("shop", path+".key")
	require.NoError(t, err)
	q, err := queue.Open(path, &queue.Options[int]{Log: partition.Options{SigningKey: key}, DropConsumed: true})
	require.NoError(t, err)
	_, err = q.Enqueue(7)
	require.NoError(t, errors.Join(err, q.Close()))
	proof, err := audit.Prove(t.Context(), path, 0)
	require.NoError(t, err)
	_, err = audit.Check(proof, []byte("7"), key.Public())
	require.NoError(t, err)

	_, err = queue.Open[int](path, nil)
	require.ErrorIs(t, err, partition.ErrNoKey)
	q, err = queue.Open(path, &queue.Options[int]{ConsumeOnly: true})
	require.NoError(t, err)
	item, err := q.Dequeue(t.Context())
	require.NoError(t, err)
	require.Equal(t, 7, item.Value)
	item.Ack()
	require.NoError(t, q.Close())
}
