package partition

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/reader"
)

// A checksum block that is split between two reads is compared by neither.
func TestScanComparesEveryChecksum(t *testing.T) {
	for _, size := range []int{30, 230, 3000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			dir, n := filepath.Join(t.TempDir(), "p"), min(20_000, 5<<20/size)
			p := mustOpen(t, dir, nil)
			_, err := p.ReadFrom(strings.NewReader(strings.Repeat(`"`+strings.Repeat("x", size)+"\"\n", n)))
			require.NoError(t, err)
			require.NoError(t, p.Close())
			log, err := reader.Open(dir, nil)
			require.NoError(t, err)
			defer func() { require.NoError(t, log.Close()) }()
			for name, pieces := range map[string][]reader.Piece{
				"serial":   {log.Blocks(0, uint64(n))},
				"parallel": slices.Collect(log.Pieces(t.Context(), 0, uint64(n))),
			} {
				compared := 0
				for _, piece := range pieces {
					for lines, err := range piece {
						require.NoError(t, err)
						require.True(t, lines.Valid, "%s, offset %d", name, lines.First)
						compared += lines.Count
					}
				}
				require.Equal(t, n, compared, name)
			}
		})
	}
}
