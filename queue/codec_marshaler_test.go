package queue

import (
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPointerMarshalerRoundTrip(t *testing.T) {
	type job struct{ N big.Int }
	want := job{*new(big.Int).Lsh(big.NewInt(1), 100)}
	q, err := Open[job](t.TempDir(), nil)
	require.NoError(t, err)
	_, err = q.Enqueue(want)
	require.NoError(t, err)
	item, err := q.Dequeue(t.Context())
	require.NoError(t, err)
	require.Equal(t, want.N.String(), item.Value.N.String())
	require.NoError(t, q.Close())
}
