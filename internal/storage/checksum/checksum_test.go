package checksum

import (
	"bytes"
	"math"
	"math/rand/v2"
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
	var blocks Blocks
	for i := range int64(5 * pageEntries) {
		blocks = append(blocks, Block{First: uint64(2 * i), Next: uint64(2*i + 2), Start: 4 * i, End: 4*i + 4})
	}
	mem := vfstest.NewMem()
	require.NoError(t, vfs.ReplaceFile(mem, "crc", blocks.Encode(), 0o600))
	f, err := Open(mem, "crc")
	require.NoError(t, err)
	for n := 2*len(blocks) - 1; n >= 0; n -= 159 {
		page, err := f.Page(uint64(n))
		require.NoError(t, err)
		require.Contains(t, page, blocks[n/2])
	}
	require.NoError(t, f.Close())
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
		c, err := OpenChecker(mem, "crc", bytes.NewReader(records), int64(len(records)), func(uint64) (int64, error) { return -1, nil })
		require.NoError(t, err)
		require.NoError(t, c.Advance(math.MaxInt64))
		require.Subset(t, blocks, c.Changed)
		require.NoError(t, c.Close())
	})
}

func TestFromPassesDamagedEntries(t *testing.T) {
	const n = 4 * pageEntries
	var blocks Blocks
	for i := range int64(n) {
		blocks = append(blocks, Block{First: uint64(i), Next: uint64(i + 1), Start: 2 * i, End: 2*i + 2})
	}
	data := blocks.Encode()
	data[n/2*entrySize] ^= 1 // the first entry that the search reads
	mem := vfstest.NewMem()
	require.NoError(t, vfs.ReplaceFile(mem, "/crc", data, 0o600))
	f, err := Open(mem, "/crc")
	require.NoError(t, err)
	defer f.Close()
	var got Blocks
	for b, err := range f.From(n - 3) {
		require.NoError(t, err)
		got = append(got, b)
	}
	require.Equal(t, blocks[n-3:], got)
}
