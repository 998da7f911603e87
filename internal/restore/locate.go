package restore

import (
	"bytes"
	"hash/crc32"
	"slices"

	"example.com/jlq/internal/storage/checksum"
)

// locate returns the position and the lines of b if the file has it intact at or after the position from.
func (s *survey) locate(b checksum.Block, from, expected, fromEnd int64) (position int64, lines []byte) {
	for _, position := range slices.Compact([]int64{expected, b.Start, fromEnd}) {
		if position >= from && position+b.Len() <= s.file.size {
			if lines := s.read(position, position+b.Len()); b.Matches(lines) {
				return position, lines
			}
		}
	}
	for _, near := range slices.Compact([]int64{expected, from + reach}) {
		start := max(near-reach, from)
		data := s.read(start, near+b.Len()+reach)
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
