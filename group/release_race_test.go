package group

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

// A partition may be released, and its log closed, after a loop has listed it. The loop
// continues with the other partitions.
func TestLoopMeetsWhatWasJustGivenUp(t *testing.T) {
	bubble(t, 3, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		s := (*m.list.Load())[0]
		require.NoError(t, m.releasePartitions([]int{0}))
		_, _, err := s.claim.log.Bounds(t.Context())
		require.ErrorIs(t, err, fs.ErrClosed)
		p := loop{m: m, ctx: t.Context(), toEnd: true, seen: map[*stream]bool{}}
		require.Equal(t, errBlocked, p.attach(s))
		list := []*stream{s}
		m.list.Store(&list)
		n, err := m.Waiting(t.Context())
		require.NoError(t, err)
		require.Zero(t, n)
		require.NoError(t, m.Close())
	})
}
