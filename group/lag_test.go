package group

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

func TestLagsOpensNoFilePerGroup(t *testing.T) {
	opens := func(groups int) (n int) {
		mem := vfstest.NewMem()
		newTopicAt(t, mem, "orders", 3, 20)
		want := map[string][]PartitionLag{}
		for i := range groups {
			g, err := Open("orders", fmt.Sprint("g", i), &Options{FS: mem, Start: ToOffset(uint64(i))})
			require.NoError(t, err)
			require.NoError(t, g.Register(t.Context()))
			want[g.Name()], err = g.Lag(t.Context())
			require.NoError(t, err)
		}
		got, err := Lags(t.Context(), "orders", &Options{FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpOpen {
				n++
			}
			return nil
		})})
		require.NoError(t, err)
		require.Equal(t, want, got)
		return n
	}
	require.Equal(t, opens(2), opens(20))
}
