package archive

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCacheIsLimitedByBytes(t *testing.T) {
	const half = cacheBytes/2 - itemBytes
	c := newCache()
	c.put("a", 1, half)
	c.put("b", 2, half)
	c.put("b", 3, half)
	require.Equal(t, 3, c.get("b"))
	require.Equal(t, 1, c.get("a"), "a replaced value takes no room")

	c.put("c", 4, 0)
	require.Nil(t, c.get("b"), "the least recently used value goes first")
	require.Equal(t, 1, c.get("a"))

	c.put("huge", 5, cacheBytes)
	require.Nil(t, c.get("huge"))
	require.Zero(t, c.size)
}
