package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/store"
)

// A member counts as one whatever its clock said when it joined, and the others
// leave it its share.
func TestMembersOfWrongClocks(t *testing.T) {
	mem := vfstest.NewMem()
	newTopic(t, mem, 6, 0)
	g := open(t, mem, "orders", Options{})
	first := join(t, g)
	for _, at := range []time.Time{time.Unix(0, 0), time.Unix(-1e6, 0), time.Date(2261, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(3000, 1, 1, 0, 0, 0, 0, time.UTC)} {
		odd, err := g.membersDir().Join(newID(at)).Lock(store.Presence, 0o600, []byte(`{"pid":1}`))
		require.NoError(t, err)
		members, err := g.Members()
		require.NoError(t, err)
		require.Len(t, members, 2, "%v", at)
		require.NoError(t, first.balance(t.Context()))
		require.Len(t, first.Partitions(), 3, "%v", at)
		require.NoError(t, odd.Close())
		require.NoError(t, first.balance(t.Context()))
		require.Len(t, first.Partitions(), 6, "%v", at)
	}
	require.NoError(t, first.Close())
}
