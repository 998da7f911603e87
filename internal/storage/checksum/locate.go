package checksum

import (
	"io"
	"slices"
)

// Missing is the position of a block that was not found.
const Missing = -1

// Locate returns the current position of each block in a records file of the given size, or [Missing] for a block that
// the file does not hold intact. The blocks must be in the order of writing. Those that are found keep that order and do
// not overlap, so of two blocks that changed places, one is missing. Any bytes may lie between two found blocks.
//
// Locate reads an intact file once. Even if every block is damaged, its time is about linear in size, and it holds only
// two small buffers. In return, it can miss a lone intact block that has moved far within dozens of damaged ones.
func Locate(records io.ReaderAt, size int64, blocks Blocks) ([]int64, error) {
	l := locator{reader: reader{records: records}, spare: 64 * min(size, 4<<20)}
	positions := slices.Repeat([]int64{Missing}, len(blocks))
	l.locate(gap{blocks: blocks, positions: positions, end: size})
	return positions, l.err
}

// locator holds the state of one call of [Locate].
type locator struct {
	reader
	spare int64 // how many more bytes may be read to search for every block where a sample would be cheaper
}

// gap is the part of a records file between two found blocks, with the blocks that were written between those two.
type gap struct {
	blocks     Blocks
	positions  []int64 // receives the position of each of the blocks
	start, end int64   // the current positions of the gap
	shift      int64   // how many bytes the block before the gap has moved
}

// split records that block i is at position, and returns the gaps on either side of it.
func (g gap) split(i int, position int64) (before, after gap) {
	b := g.blocks[i]
	g.positions[i] = position
	before = gap{g.blocks[:i], g.positions[:i], g.start, position, g.shift}
	after = gap{g.blocks[i+1:], g.positions[i+1:], position + b.Len(), g.end, position - b.Start}
	return before, after
}

// locate finds the blocks of g.
func (l *locator) locate(g gap) {
	for len(g.blocks) > 0 && l.err == nil {
		i, position := l.nearest(g)
		if position == Missing {
			l.locateScattered(g)
			return
		}
		before, after := g.split(i, position)
		// The search may have skipped intact blocks. Most of them have moved as far as the one that it found.
		for i--; i >= 0 && l.isAt(before, i, g.blocks[i].Start+after.shift); i-- {
			before, _ = before.split(i, g.blocks[i].Start+after.shift)
		}
		l.locate(before)
		g = after
	}
}

// nearest returns the index and the position of an intact block near the start of g. The position is [Missing] if it
// finds none. It doubles its reach in each round, so its cost follows the size of the edit. That also makes it prefer a
// near block to one that was moved far ahead, which would leave no room for the blocks in between.
func (l *locator) nearest(g gap) (i int, position int64) {
	first := g.blocks[0]
	if l.isAt(g, 0, first.Start+g.shift) {
		return 0, first.Start + g.shift
	}
	growth := g.end - g.blocks[len(g.blocks)-1].End
	next, byLines := 1, g.start
	for reach := 2 * max(first.Len(), 1); l.err == nil; reach *= 2 {
		// The places that simple edits give the later blocks come first, because among identical lines a search would find
		// a damaged block again just after its damage. The hints are the place of a block if the edits before it kept the
		// size, if no edit follows it, if they kept the number of lines, and if it was written after them.
		for count := g.blocks.countWithin(4 * reach); next < count; next++ {
			start := g.blocks[next].Start
			byLines = l.skipLines(g.blocks[next-1], byLines, g.end)
			hints := []int64{start + g.shift, start + growth, byLines, start}
			// Identical lines can match several hints. If the file has grown, start+growth comes first, or an insertion
			// would pass for lines that were appended.
			if growth > g.shift {
				hints[0], hints[1] = hints[1], hints[0]
			}
			for _, hint := range slices.Compact(hints) {
				if l.isAt(g, next, hint) {
					return next, hint
				}
			}
		}

		// To search for every block would take quadratic time. Once the spare bytes are spent, a round searches only for
		// a sample that costs about twice its reach.
		count, width := g.blocks.countWithin(reach), min(reach, g.end-g.start)
		cost := int64(count) * width
		step := 1 + int(cost/(2*reach+1))
		if step > 1 && cost <= l.spare {
			l.spare -= cost
			step = 1
		}
		for i := step / 2; i < count; i += step {
			if position := l.searchGap(g, i, g.start, g.start+reach); position != Missing {
				return i, position
			}
		}
		if count == len(g.blocks) && width < reach {
			break
		}
	}
	return 0, Missing
}

// locateScattered finds the blocks of a gap in which so few are intact that a sample has none. It searches for each
// block only around the places where it would be if the edits had kept the size, kept the number of lines, or deleted
// the blocks before it.
func (l *locator) locateScattered(g gap) {
	byLines := g.start
	for i := 0; i < len(g.blocks) && l.err == nil; {
		b := g.blocks[i]
		position := int64(Missing)
		for _, hint := range slices.Compact([]int64{b.Start + g.shift, byLines, g.start + b.Len()}) {
			if position == Missing {
				position = l.searchGap(g, i, hint-b.Len(), hint+b.Len())
			}
		}
		if position == Missing {
			byLines = l.skipLines(b, byLines, g.end)
			i++
			continue
		}
		_, g = g.split(i, position)
		i, byLines = 0, g.start
	}
}

// isAt reports whether block i of g is intact at position, and lies within g there.
func (l *locator) isAt(g gap, i int, position int64) bool {
	b := g.blocks[i]
	return g.start <= position && position+b.Len() <= g.end && l.holds(b, position)
}

// searchGap returns the first start of a line in [first, last] at which block i of g is intact and lies within g, or
// [Missing].
func (l *locator) searchGap(g gap, i int, first, last int64) int64 {
	b := g.blocks[i]
	matches := func(crc uint32) bool { return crc == b.CRC }
	return l.search(max(first, g.start), min(last, g.end-b.Len()), b.Len(), true, matches)
}

// countWithin returns how many of the blocks would start within the first size bytes if they were laid end to end.
func (bs Blocks) countWithin(size int64) (n int) {
	for ; n < len(bs) && size > 0; n++ {
		size -= bs[n].Len()
	}
	return n
}
