package integrity

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

// Only the old index says where the lines of a hole end, so the hole stays if the index vanishes after the planning.
func TestApplyFillsNothingWithoutIndex(t *testing.T) {
	mem, hole := vfstest.NewMem(), damagedStates()["hole"]
	hole.put(t, mem)
	p, err := setting{synced: 900}.plan(mem)
	require.NoError(t, err)
	require.NoError(t, mem.Remove(firstPair.Index))
	require.ErrorIs(t, p.apply(), fs.ErrNotExist)
	require.Equal(t, hole.recs, read(t, mem, firstPair.Records))
}
