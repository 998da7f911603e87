package lost

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
)

func TestMerge(t *testing.T) {
	older := Evidence{Runs: []Run{{2, []uint32{1, 1, 1}}, {9, []uint32{1, 1}}}, Blocks: []Block{{0, 5, 9, 1, 0}, {5, 11, 9, 1, 0}}}
	newer := Evidence{Runs: []Run{{0, []uint32{2}}, {3, []uint32{2}}, {5, []uint32{2}}}, Blocks: []Block{{0, 5, 9, 2, 0}, {4, 7, 9, 2, 0}}}
	require.Equal(t, Evidence{
		Runs:   []Run{{0, []uint32{2}}, {2, []uint32{1, 2, 1, 2}}, {9, []uint32{1}}},
		Blocks: newer.Blocks,
	}, Merge(older, newer, 10))
}

func saved(t testing.TB, e Evidence) []byte {
	mem, pair := vfstest.NewMem(), segment.PairAt("/", 0)
	require.NoError(t, e.Save(mem, pair, 0o600))
	data, err := vfs.ReadFile(mem, pair.Evidence(), maxFileBytes)
	require.NoError(t, err)
	return data
}

// A changed byte must give an error or the same evidence, because other evidence would make a good copy look diverged.
func TestParseDetectsChanges(t *testing.T) {
	random := testplan.Rand(t)
	for range testplan.Count(50, 500, 20_000) {
		e := Evidence{Blocks: []Block{{Next: 1 + random.Uint64N(99), Bytes: 100, CRC: random.Uint32()}}}
		for k := random.Uint64N(5); k < 20; k += 1 + random.Uint64N(3) {
			e.AddLength(k, 1+random.Uint32N(300))
		}
		data := saved(t, e)
		got, err := parse(data)
		require.NoError(t, err)
		require.Equal(t, e, got)
		data[random.IntN(len(data))] ^= 1 << random.IntN(8)
		if got, err := parse(data); err == nil {
			require.Equal(t, e, got, "%s", data)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(saved(f, Evidence{Runs: []Run{{2, []uint32{8, 9}}}, Blocks: []Block{{0, 4, 33, 7, 1}}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		e, err := parse(data)
		if err != nil {
			return
		}
		for _, run := range e.Runs {
			require.EqualValues(t, run.Lengths[0], e.Length(run.First))
		}
	})
}
