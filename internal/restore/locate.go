package restore

import (
	"bytes"
	"hash/crc32"
	"slices"

	"example.com/jlq/internal/storage/checksum"
)

// reach is how far from its expected position a run of lines is searched for.
const reach = checksum.BlockBytes

// part is a checksum block, or a range of records that has none. End is -1 in a last part without a checksum.
type part struct {
	checksum.Block
	summed bool
}

// plan decides what happens to each record of the segment.
func (p *planner) plan() {
	if !p.measure() {
		return
	}
	var parts []part
	var last checksum.Block
	for _, b := range p.sums {
		if b.First > last.Next {
			parts = append(parts, part{Block: checksum.Block{First: last.Next, Next: b.First, Start: last.End, End: b.Start}})
		}
		parts, last = append(parts, part{b, true}), b
	}
	if last.Next < p.count || p.following == noNext {
		parts = append(parts, part{Block: checksum.Block{First: last.Next, Next: p.count, Start: last.End, End: -1}})
	}

	// The intact blocks divide the file. The parts between two of them must account for the bytes between them.
	from := 0
	for i, b := range parts {
		if !p.proceeds() {
			return
		} else if !b.summed {
			continue
		}
		expected := p.at + b.Start - parts[from].Start
		if position, lines := p.locate(b.Block, expected, p.size-(last.End-b.Start)); lines != nil {
			p.restoreParts(parts[from:i], position)
			p.keepBlock(b.Block, lines)
			from = i + 1
		}
	}
	p.restoreParts(parts[from:], p.size)
	if p.following == noNext && !p.broken && p.at == p.size && p.source.end > p.pair.Base+p.k {
		p.Warn("the copy goes on past the end of the log; those records are not restored, because nothing in the log shows that they were lost")
	}
}

// locate returns the position and the lines of b if the rest of the file has it intact, and otherwise nil. expected is
// where it is if nothing has moved since the last intact block, and fromEnd if nothing has moved after it.
func (p *planner) locate(b checksum.Block, expected, fromEnd int64) (position int64, lines []byte) {
	for _, position := range slices.Compact([]int64{expected, b.Start, fromEnd}) {
		if position >= p.at && position+b.Len() <= p.size {
			if lines := p.read(position, position+b.Len()); b.Matches(lines) {
				return position, lines
			}
		}
	}
	for _, near := range slices.Compact([]int64{expected, p.at + reach}) {
		start := max(near-reach, p.at)
		data := p.read(start, near+b.Len()+reach)
		if i := find(data, b, nil, nil); i >= 0 {
			return start + int64(i), data[i:][:b.Len()]
		}
	}
	return 0, nil
}

// find returns the index in data of the lines that form the block b when they are put between before and after, or -1.
// It takes linear time, because the CRC of two joined strings is that of the first, multiplied by a factor for the
// length of the second, xor that of the second.
func find(data []byte, b checksum.Block, before, after []byte) int {
	size := int(b.Len()) - len(before) - len(after)
	if size <= 0 || size > len(data) {
		return -1
	}
	over, overAfter := factor(size), factor(len(after))
	sumBefore, sumAfter := checksum.Update(0, before), checksum.Update(0, after)
	var toStart, toEnd uint32 // the CRCs of data[:start] and data[:end]
	for start, end, next := 0, 0, size-1; ; next = end {
		i := bytes.IndexByte(data[next:], '\n')
		if i < 0 {
			return -1
		}
		next += i + 1
		toStart, toEnd = checksum.Update(toStart, data[start:next-size]), checksum.Update(toEnd, data[end:next])
		start, end = next-size, next
		if multiply(multiply(toStart^sumBefore, over)^toEnd, overAfter)^sumAfter == b.CRC {
			return start
		}
	}
}

// factor returns x to the power of 8n, in the arithmetic of multiply.
func factor(n int) uint32 {
	const one = 1 << 31
	result, square := uint32(one), uint32(one>>8)
	for ; n > 0; n >>= 1 {
		if n&1 != 0 {
			result = multiply(result, square)
		}
		square = multiply(square, square)
	}
	return result
}

// multiply multiplies two polynomials modulo that of CRC32C. The highest bit holds the lowest power.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b * (a >> 31)
		b = b>>1 ^ crc32.Castagnoli*(b&1)
	}
	return product
}
