package cluster_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
)

func TestCopyCheckpointNeedsFiles(t *testing.T) {
	t.Parallel()
	p := open(t, connect(t, natstest.Start(t, 1).Address(), cluster.Options{}).Path("copy"), nil)
	err := private.Of(p).CopyCheckpoint(t.Context(), &merkle.Checkpoint{}, nil)
	require.ErrorIs(t, err, store.ErrNeedsFiles)
}
