package checksum

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// blockLines is the number of lines in a block of these tests. The search depends on no particular size of block.
const blockLines = 10

func variedLine(i int) string { return fmt.Sprintf("[%*d]\n", 8+i*i%23, i) }
func equalLine(i int) string  { return fmt.Sprintf("[%16d]\n", i) }

// written returns the lines of count blocks, and those blocks.
func written(count int, line func(int) string) (lines []string, blocks Blocks) {
	var b Block
	for i := range count * blockLines {
		lines = append(lines, line(i))
		b.Next, b.End, b.CRC = b.Next+1, b.End+int64(len(lines[i])), Update(b.CRC, []byte(lines[i]))
		if b.Next%blockLines == 0 {
			blocks = append(blocks, b)
			b = Block{First: b.Next, Next: b.Next, Start: b.End, End: b.End}
		}
	}
	return lines, blocks
}

// meter counts the bytes that are read, and fails once they exceed limit.
type meter struct {
	io.ReaderAt
	read, limit int64
}

var errLimit = errors.New("too many bytes were read")

func (m *meter) ReadAt(p []byte, at int64) (int, error) {
	m.read += int64(len(p))
	if m.read > m.limit {
		return 0, errLimit
	}
	return m.ReaderAt.ReadAt(p, at)
}

// missing returns the indexes of the blocks that Locate does not find in lines, and checks the other positions and the
// cost.
func missing(t *testing.T, lines []string, blocks Blocks) (indexes []int) {
	data := []byte(strings.Join(lines, ""))
	limit := 256 * max(int64(len(data)), blocks[len(blocks)-1].End)
	positions, err := Locate(&meter{ReaderAt: bytes.NewReader(data), limit: limit}, int64(len(data)), blocks)
	require.NoError(t, err)
	end := int64(0)
	for i, position := range positions {
		if position == Missing {
			indexes = append(indexes, i)
			continue
		}
		require.GreaterOrEqual(t, position, end)
		end = position + blocks[i].Len()
		require.True(t, blocks[i].Matches(data[position:end]))
	}
	return indexes
}

func between(from, to int) (indexes []int) {
	for i := from; i < to; i++ {
		indexes = append(indexes, i)
	}
	return indexes
}

func TestLocate(t *testing.T) {
	junk := func(n int) []string { return slices.Repeat([]string{"[\"some other line\"]\n"}, n) }
	for name, c := range map[string]struct {
		edit func(l []string) []string
		want []int
	}{
		"intact":            {func(l []string) []string { return l }, nil},
		"empty":             {func(l []string) []string { return nil }, between(0, 100)},
		"truncated":         {func(l []string) []string { return l[:975] }, between(97, 100)},
		"distant deletions": {func(l []string) []string { return slices.Concat(l[:15], l[16:805], l[806:]) }, []int{1, 80}},
		"large deletions":   {func(l []string) []string { return slices.Concat(l[:15], l[405:425], l[905:]) }, append(between(1, 41), between(42, 91)...)},
		"large insertions":  {func(l []string) []string { return slices.Concat(l[:15], junk(5000), l[15:35], junk(900), l[35:995]) }, []int{1, 3, 99}},
		"between blocks":    {func(l []string) []string { return slices.Concat([]string{"\uFEFF"}, l[:20], junk(1), l[20:]) }, nil},
		"moved to the end":  {func(l []string) []string { return slices.Concat(l[:10], l[40:], l[10:40]) }, between(1, 4)},
		"moved to the top":  {func(l []string) []string { return slices.Concat(l[970:], l[:970]) }, between(97, 100)},
		"joined":            {func(l []string) []string { return slices.Concat(l[:19], []string{"[]"}, l[20:995]) }, []int{1, 99}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, line := range []func(int) string{variedLine, equalLine} {
				lines, blocks := written(100, line)
				require.Equal(t, c.want, missing(t, c.edit(lines), blocks))
			}
		})
	}
}

// If all lines are equal, every block has the same checksum and matches at any line. Locate must still report only the
// blocks that an edit has changed. The log has 30 blocks of ten lines, so line 15 is in block 1.
func TestLocateAmongIdenticalBlocks(t *testing.T) {
	const line, shorter, sameLength = "[0]\n", "[]\n", "[1]\n"
	lines, blocks := written(30, func(int) string { return line })
	inserting := func(text string, at int) []string { return slices.Insert(slices.Clone(lines), at, text) }
	replacing := func(text string, at ...int) []string {
		edited := slices.Clone(lines)
		for _, i := range at {
			edited[i] = text
		}
		return edited
	}
	for name, c := range map[string]struct {
		edited  []string
		missing []int // the indexes of the blocks that are not found
	}{
		"first line deleted":     {lines[1:], []int{29}}, // This is indistinguishable from a deleted last line.
		"shorter line inserted":  {inserting(shorter, 15), []int{1}},
		"two lines shortened":    {replacing(shorter, 15, 205), []int{1, 20}},
		"lines changed in place": {replacing(sameLength, 12, 21, 30, 151), []int{1, 2, 3, 15}},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, c.missing, missing(t, c.edited, blocks)) })
	}

	// Block 2 also matches at its old position, but the inserted line has moved it.
	t.Run("line of the same length inserted", func(t *testing.T) {
		data := strings.NewReader(strings.Join(inserting(sameLength, 15), ""))
		positions, err := Locate(data, data.Size(), blocks)
		require.NoError(t, err)
		require.Equal(t, []int64{0, Missing, blocks[2].Start + int64(len(sameLength))}, positions[:3])
	})
}

// Each block that is damaged also grows, so the few intact ones lie far from any position that is known.
func TestLocateInHeavyDamage(t *testing.T) {
	for _, intact := range [][]int{nil, {777}, {301, 1203, 1207, 1999}} {
		lines, blocks := written(2000, variedLine)
		want := slices.DeleteFunc(between(0, 2000), func(i int) bool { return slices.Contains(intact, i) })
		for _, i := range want {
			lines[i*blockLines+5] = strings.Repeat(" ", 50) + "[]\n"
		}
		require.Equal(t, want, missing(t, slices.Delete(lines, 1, 3), blocks))
	}
}

func TestLocateAfterRandomEdits(t *testing.T) {
	rng := testplan.Rand(t)
	for range testplan.Count(100, 1000, 20_000) {
		original, blocks := written(1+rng.IntN(40), []func(int) string{variedLine, equalLine}[rng.IntN(2)])
		lines := slices.Clone(original)
		for range 1 << rng.IntN(6) {
			at, n := rng.IntN(len(lines)+1), 1+rng.IntN(1<<rng.IntN(7))
			if rng.IntN(2) == 0 {
				lines = slices.Delete(lines, at, min(at+n, len(lines)))
			} else {
				lines = slices.Insert(lines, at, slices.Repeat([]string{equalLine(-1)}, n)...)
			}
		}
		var want []int
		edited := strings.Join(lines, "")
		for i, b := range blocks {
			if !strings.Contains(edited, strings.Join(original[b.First:b.Next], "")) {
				want = append(want, i)
			}
		}
		got := missing(t, lines, blocks)
		if 2*len(want) <= len(blocks) {
			require.Equal(t, want, got)
		} else {
			require.Subset(t, got, want) // The search is bounded, so amid this much damage it may give up on a block.
		}
	}
}

func TestLocateReadsIntactFileOnce(t *testing.T) {
	lines, blocks := written(50, variedLine)
	data := strings.NewReader(strings.Join(lines, ""))
	_, err := Locate(&meter{ReaderAt: data, limit: data.Size()}, data.Size(), blocks)
	require.NoError(t, err)
	_, err = Locate(&meter{ReaderAt: data, limit: data.Size() - 1}, data.Size(), blocks)
	require.ErrorIs(t, err, errLimit)
}

func TestLocateBlocksLongerThanTheBuffer(t *testing.T) {
	lines, blocks := written(5, func(i int) string { return fmt.Sprintf("[%*d]\n", chunkBytes/7+i, i) })
	require.Equal(t, []int{0, 2, 4}, missing(t, slices.Concat(lines[1:22], lines[29:49]), blocks))
}

func TestFind(t *testing.T) {
	lines, blocks := written(3, variedLine)
	join := func(from, to int) []byte { return []byte(strings.Join(lines[from:to], "")) }
	data, b := join(0, 30), blocks[1]
	require.Equal(t, int(b.Start), Find(data, b, nil, nil))
	require.Equal(t, 0, Find(join(10, 20), b, nil, nil))
	require.Equal(t, 2, Find(append([]byte("xx"), join(10, 20)...), b, nil, nil))
	require.Equal(t, len(lines[12]), Find(join(12, 19), b, join(10, 13), join(18, 20)))
	require.Equal(t, Missing, Find(join(11, 30), b, nil, nil))
	require.Equal(t, Missing, Find(join(10, 19), b, nil, nil))
	require.Equal(t, Missing, Find(data, b, join(10, 20), nil))
}
