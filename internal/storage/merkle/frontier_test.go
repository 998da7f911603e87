package merkle

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/tlog"
)

func TestFrontier(t *testing.T) {
	var stored []tlog.Hash
	oracle := tlog.HashReaderFunc(func(indexes []int64) (hashes []tlog.Hash, _ error) {
		for _, i := range indexes {
			hashes = append(hashes, stored[i])
		}
		return hashes, nil
	})
	read := func(level int, index int64, dst []byte) error {
		for ; len(dst) > 0; dst, index = dst[tlog.HashSize:], index+1 {
			copy(dst, stored[tlog.StoredHashIndex(level*TileHeight, index)][:])
		}
		return nil
	}
	f := &Frontier{next: 7}
	for size := int64(1); size <= 2*TileWidth+3; size++ {
		record := fmt.Appendf(nil, `{"n":%d}`, size-1)
		added, err := tlog.StoredHashes(size-1, record, oracle)
		require.NoError(t, err)
		stored = append(stored, added...)
		c := &Checkpoint{First: 7, Size: size}
		c.Root, err = tlog.TreeHash(size, oracle)
		require.NoError(t, err)

		require.False(t, f.Matches(c))
		require.Nil(t, ParseFrontier(f.Bytes(), c))
		f.Add(append(record, '\n'), nil)
		require.True(t, f.Matches(c))
		require.Equal(t, f, ParseFrontier(f.Bytes(), c))
		loaded, err := LoadFrontier(read, c, c.Next(), TopLevel(uint64(size)))
		require.NoError(t, err)
		require.Equal(t, f, loaded)
		if size == 3 { // clusters store this encoding; the hashes are those of the proof in docs/reference/format.md
			require.Len(t, f.Bytes(), 2*tlog.HashSize)
			require.Equal(t, "PR3ndt8IbBrp9wSdK7DAR1rRQYX5h+Bk6NENyy20oyI=", tlog.Hash(f.Bytes()[tlog.HashSize:]).String())
			require.Equal(t, "LP73YnWX4AtWSXV3Stco7yEHBnWfym1kE4xt/By/LNo=", c.Root.String())
		}
	}
}
