package checksum

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
	"slices"
)

// Find returns the index in data of the lines that form the block b when they are put between before and after, or
// [Missing]. The first of those lines may start anywhere in data. Find takes linear time.
func Find(data []byte, b Block, before, after []byte) int {
	length := b.Len() - int64(len(before)+len(after))
	if length <= 0 {
		return Missing
	}
	sumBefore := multiply(factor(length), Update(0, before))
	overAfter, sumAfter := factor(int64(len(after))), Update(0, after)
	matches := func(crc uint32) bool { return multiply(overAfter, sumBefore^crc)^sumAfter == b.CRC }
	r := reader{records: bytes.NewReader(data)} // It cannot fail.
	return int(r.search(0, int64(len(data))-length, length, false, matches))
}

// chunkBytes is the most that a reader reads at once. It holds any block of short lines.
const chunkBytes = 2 * BlockBytes

// reader computes the checksums of ranges of a records file in bounded memory. After an error it finds nothing.
type reader struct {
	records    io.ReaderAt
	err        error  // the first error other than io.EOF
	head, tail []byte // buffers for the bytes at the start and at the end of a range
}

// read returns the first chunk of the bytes [start, end), in the memory of buf. It is empty at the end of the file.
func (r *reader) read(buf []byte, start, end int64) []byte {
	if r.err != nil {
		return buf[:0]
	}
	size := int(min(end-start, chunkBytes))
	buf = slices.Grow(buf[:0], size)[:size]
	n, err := r.records.ReadAt(buf, start)
	if !errors.Is(err, io.EOF) {
		r.err = err
	}
	return buf[:n]
}

// sum returns the checksum of the bytes [start, end), and whether the file has them all.
func (r *reader) sum(start, end int64) (crc uint32, ok bool) {
	for ; start < end; start += int64(len(r.head)) {
		r.head = r.read(r.head, start, end)
		if len(r.head) == 0 {
			return 0, false
		}
		crc = Update(crc, r.head)
	}
	return crc, true
}

// holds reports whether b is intact at position.
func (r *reader) holds(b Block, position int64) bool {
	crc, ok := r.sum(position, position+b.Len())
	return ok && crc == b.CRC
}

// skipLines returns the position as many lines after start as b has, or end if the bytes [start, end) have fewer.
func (r *reader) skipLines(b Block, start, end int64) int64 {
	for n := b.Next - b.First; start < end; start += int64(len(r.head)) {
		r.head = r.read(r.head, start, min(start+b.Len(), end))
		if len(r.head) == 0 {
			break
		}
		for rest, found := r.head, true; found; {
			if n == 0 {
				return start + int64(len(r.head)-len(rest))
			}
			if _, rest, found = bytes.Cut(rest, []byte{'\n'}); found {
				n--
			}
		}
	}
	return end
}

// search slides a range of the given length over the file. It returns the first start in [first, last] at which matches
// accepts the range's checksum, or [Missing]. After first, it tries only ranges that end with a newline. If wholeLines
// is set they must also follow one, which saves time and makes a match by chance less likely.
//
// Each byte is summed at most twice, because crc(a+b) is crc(a) times a factor for the length of b, xor crc(b).
func (r *reader) search(first, last, length int64, wholeLines bool, matches func(crc uint32) bool) int64 {
	if first > last {
		return Missing
	}
	// These are the checksums of the bytes from first to the start of the range, and to its end.
	var toStart uint32
	toEnd, ok := r.sum(first, first+length)
	if !ok {
		return Missing
	}
	if matches(toEnd) {
		return first
	}
	over := factor(length)
	for start := first; start < last; start += int64(len(r.head)) {
		r.tail = r.read(r.tail, start+length, last+length)
		r.head = r.read(r.head, start, start+int64(len(r.tail)))
		if len(r.head) == 0 {
			break
		}
		leaving, entering := r.head, r.tail[:len(r.head)]
		summed, moved := 0, 0
		for line := range bytes.Lines(entering) {
			moved += len(line)
			if entering[moved-1] != '\n' || wholeLines && leaving[moved-1] != '\n' {
				continue
			}
			toStart = Update(toStart, leaving[summed:moved])
			toEnd = Update(toEnd, entering[summed:moved])
			summed = moved
			if matches(multiply(over, toStart) ^ toEnd) {
				return start + int64(moved)
			}
		}
		toStart = Update(toStart, leaving[summed:])
		toEnd = Update(toEnd, entering[summed:])
	}
	return Missing
}

// factor returns the polynomial by which a checksum is multiplied when n bytes are appended: x to the power of 8n.
func factor(n int64) uint32 {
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
