package tally

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCountCacheIsBounded(t *testing.T) {
	const fit = 64
	var c Cache
	for i := range uint64(10 * fit) {
		c.Put(Key{From: i}, Counted{size: cacheBytes / fit})
		c.Put(Key{From: i}, Counted{size: cacheBytes / fit})
	}
	require.Len(t, c.blocks, fit)
	require.Equal(t, cacheBytes, c.bytes)
}
