package inspect

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

func TestSizesQuantiles(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := rapid.SliceOfN(rapid.OneOf(rapid.Int64Range(0, 100), rapid.Int64Range(0, 1<<40)), 1, 50).Draw(t, "sizes")
		s := new(histogram)
		for _, n := range all {
			s.add(n)
		}
		slices.Sort(all)
		require.Equal(t, all[len(all)-1], s.max)
		for _, q := range []float64{0, 0.5, 0.99, 1} {
			want := all[min(len(all)-1, int(q*float64(len(all))))]
			got := s.quantile(q)
			require.LessOrEqual(t, got, want)
			require.GreaterOrEqual(t, float64(got), float64(want)*(1-1.0/64))
			if want < exactSizes {
				require.Equal(t, want, got)
			}
		}
	})
}

// The sizes do not depend on how much of the file is indexed.
func TestMeasure(t *testing.T) {
	records := []byte("a\n\nccc\n" + strings.Repeat("d", 600_000) + "\nfragment")
	path := filepath.Join(t.TempDir(), "x.jsonl")
	require.NoError(t, os.WriteFile(path, records, 0o600))
	seg := reader.SegmentInfo{Records: path, Index: path + ".index", Bytes: int64(len(records))}
	var entries []byte
	for n, position := range []int64{0, 2, 3, 7, 600_008} {
		entries = index.AppendEntry(entries, position)
		require.NoError(t, os.WriteFile(seg.Index, entries, 0o600))
		seg.Count = uint64(n)
		m := newMeasurer(t.Context(), segment.LocalLog{Path: path, Plain: true}.Segments(vfs.OS), 4)
		if n > 0 {
			end, err := m.addIndex(seg, seg.Count)
			require.NoError(t, err)
			require.Equal(t, position, end)
		}
		require.NoError(t, m.addUnindexed(seg))
		require.EqualValues(t, 4, m.count)
		require.EqualValues(t, 600_000, m.max)
		require.EqualValues(t, 3, m.quantile(0.5))
	}
}
