package topic

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

// TestCreateSyncs checks that the partitions share one sync of their names, which precedes topic.json.
func TestCreateSyncs(t *testing.T) {
	const n = 2 * maxCreating
	fsys := vfstest.NewFault(vfstest.NewMem(), nil)
	require.NoError(t, Create("orders", n, inMemory(fsys)))
	ops := fsys.Ops()
	synced := slices.IndexFunc(ops, func(op vfstest.Op) bool { return op.Kind == vfstest.OpSyncDir && op.Path == "orders" })
	require.Less(t, synced, slices.IndexFunc(ops, func(op vfstest.Op) bool {
		return op.Kind == vfstest.OpRename && filepath.ToSlash(op.Path) == "orders/topic.json.tmp"
	}))
	require.Equal(t, 6*n+4, fsys.Syncs())
}
