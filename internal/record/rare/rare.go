// Package rare searches for a string by its rarest bytes. For a JSON key this is
// several times as fast as bytes.Index, which stops at every quote.
package rare

import (
	"bytes"
	"encoding/binary"
)

// common lists JSON punctuation and digits, then letters by frequency in English.
const common = `"0123456789 :,.-_{}[]etaoinsrhldcumfpgwybvkxjqz`

var rank = func() (rank [256]uint8) {
	for i := range rank {
		rank[i] = uint8(len(common))
	}
	for i := range len(common) {
		rank[common[i]] = uint8(i)
	}
	return rank
}()

// Rank estimates how rare c is in logs. Higher is rarer.
func Rank(c byte) int { return int(rank[c]) }

// Vectorized reports whether the searches use vector instructions, which makes them several times as fast.
func Vectorized() bool { return hasVector }

// Index returns the first position of text in data at or after i, or len(data).
// text[at] should be its rarest byte.
func Index(data []byte, text string, at, i int) int {
	last := len(text) - 1
	probes := Probes{{At: at, Value: text[at]}, {At: 0, Value: text[0]}, {At: last, Value: text[last]}}
	for end := len(data) - last; ; i++ {
		i = probes.Find(data, i, end)
		if i >= end {
			return len(data)
		}
		if string(data[i:i+len(text)]) == text {
			return i
		}
	}
}

// CountLines returns the number of newlines in data, and whether it has a NUL byte.
// If [Vectorized] is true, that takes no longer than the count alone.
func CountLines(data []byte) (n int, hasNUL bool) {
	if size := len(data) &^ 63; hasVector && size > 0 {
		n, hasNUL = countLinesAVX2(&data[0], size)
		data = data[size:]
	}
	return n + bytes.Count(data, []byte{'\n'}), hasNUL || bytes.IndexByte(data, 0) >= 0
}

// FindNUL returns the position of the first NUL byte, or len(data). It is faster than bytes.IndexByte for long data.
func FindNUL(data []byte) (at int) {
	if size := len(data) &^ 255; hasVector && size > 0 {
		at = skipToNULAVX2(&data[0], size)
	}
	return OrEnd(bytes.IndexByte(data[at:], 0), at, data)
}

// LineStart returns the position after the last newline in data[from:at], or else from.
// Unlike bytes.LastIndexByte, it tests eight bytes at a time.
func LineStart(data []byte, from, at int) int {
	for ; at-from >= 8; at -= 8 {
		if zeroBytes(binary.LittleEndian.Uint64(data[at-8:at])^'\n'*ones) != 0 {
			break
		}
	}
	return from + bytes.LastIndexByte(data[from:at], '\n') + 1
}

// OrEnd converts the result i of a search in data[at:] to a position in data.
// No match gives len(data).
func OrEnd(i, at int, data []byte) int {
	if i < 0 {
		return len(data)
	}
	return at + i
}

// Tally measures a prefilter, to detect when it rejects too few lines to be worth running.
type Tally struct {
	skipped int // bytes in the lines that the prefilter rejected
	read    int // bytes in the lines that it let through
}

// fairSample is the number of bytes to read before judging a prefilter.
const fairSample = 16 << 10

// Add counts the bytes of skipped lines and of lines that were read.
func (t *Tally) Add(skipped, read int) {
	t.skipped += skipped
	t.read += read
}

// Most reports whether the prefilter has let through more bytes than it has rejected, once there are enough to judge.
func (t *Tally) Most() bool { return t.read > fairSample && t.skipped < t.read }
