package checksum

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// However lines are divided into batches and saves, the blocks tile the file.
func TestBlocksCoverTheRecords(t *testing.T) {
	for seed := range uint64(30) {
		rng, mem := rand.New(rand.NewPCG(seed, 0)), vfstest.NewMem()
		var records []byte
		positions := []int64{0}
		for range 20 {
			var blocks Blocks
			for range rng.IntN(4) {
				first := len(positions) - 1
				for range 1 + rng.IntN(30) {
					records = append(append(records, bytes.Repeat([]byte{byte('a' + rng.IntN(26))}, rng.IntN(1<<rng.IntN(15)))...), '\n')
					positions = append(positions, int64(len(records)))
				}
				blocks.Add(uint64(first), records[positions[first]:], positions[first+1:], true)
			}
			f, err := Create(vfs.Like(mem), "crc")
			require.NoError(t, err)
			last, err := f.Last()
			require.NoError(t, err)
			require.NoError(t, f.Append(last, blocks))
			require.NoError(t, f.Close())
		}
		data, err := vfs.ReadFile(mem, "crc", 1<<20)
		require.NoError(t, err)
		require.LessOrEqual(t, len(data)/entrySize, 2*len(records)/BlockBytes+1, "small saves share a block")
		next := uint64(0)
		for _, b := range decode(data) {
			require.Equal(t, Block{next, b.Next, positions[next], positions[b.Next], b.CRC, true}, b)
			require.True(t, b.Matches(records[b.Start:b.End]))
			require.Less(t, b.Len(), int64(2*BlockBytes))
			next = b.Next
		}
		require.Len(t, positions, int(next)+1)
	}
}

func TestDamagedEntryIsIgnored(t *testing.T) {
	for bit := range entrySize * 8 {
		entry := Blocks{{Next: 1, End: 2}}.Encode()
		require.Len(t, decode(entry), 1)
		entry[bit/8] ^= 1 << (bit % 8)
		require.Empty(t, decode(entry))
	}
	require.Empty(t, decode(make([]byte, entrySize)))
}

func TestPage(t *testing.T) {
	const entries = 5 * pageEntries
	var blocks Blocks
	for i := range int64(entries) {
		blocks = append(blocks, Block{First: uint64(2 * i), Next: uint64(2*i + 2), Start: 4 * i, End: 4*i + 4})
	}
	for _, damaged := range [][2]int{{0, 0}, {0, 100}, {entries/2 - 1, entries / 2}, {50, 250}, {entries - 2, entries}} {
		data := blocks.Encode()
		clear(data[damaged[0]*entrySize : damaged[1]*entrySize])
		intact, mem := decode(data), vfstest.NewMem()
		require.NoError(t, vfs.ReplaceFile(mem, "crc", data, 0o600))
		f, err := Open(mem, "crc")
		require.NoError(t, err)
		defer f.Close()
		for n := range uint64(2*entries + 2) {
			page, err := f.Page(n, false)
			require.NoError(t, err)
			require.LessOrEqual(t, len(page), pageEntries+1)
			after := sort.Search(len(intact), func(i int) bool { return intact[i].Next > n })
			require.Subset(t, page, intact[max(after-1, 0):min(after+1, len(intact))])
			if n%37 != 0 {
				continue
			}
			for _, to := range []uint64{n + 1, n + 3*pageEntries, math.MaxUint64} {
				outside := func(b Block) bool { return b.Next <= n || b.First >= to }
				got, err := ReadRange(mem, "crc", n, to)
				require.NoError(t, err)
				require.True(t, slices.Equal(slices.DeleteFunc(slices.Clone(intact), outside), slices.DeleteFunc(got, outside)), "%d:%d", n, to)
			}
		}
	}
}

func FuzzChecker(f *testing.F) {
	f.Add([]byte{}, uint64(0), int64(0), uint32(2), []byte("1\n"))
	f.Add(make([]byte, entrySize), uint64(math.MaxUint64), int64(-1), uint32(math.MaxUint32), []byte{})
	f.Fuzz(func(t *testing.T, file []byte, first uint64, start int64, length uint32, records []byte) {
		// Random bytes almost never pass an entry's own CRC, so one entry is encoded.
		file = append(Blocks{{First: first, Next: first + 1, Start: start, End: start + int64(length)}}.Encode(), file...)
		blocks := decode(file)
		require.Equal(t, blocks, decode(blocks.Encode()))
		mem := vfstest.NewMem()
		require.NoError(t, vfs.ReplaceFile(mem, "crc", file, 0o600))
		c, err := OpenChecker(mem, "crc", bytes.NewReader(records), func() (int64, error) { return int64(len(records)), nil })
		require.NoError(t, err)
		require.NoError(t, c.Advance(math.MaxInt64))
		require.Subset(t, blocks, c.Changed)
		require.NoError(t, c.Close())
	})
}
