package index

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// shortLine is the mean line length in bytes below which appendShort is faster than
// appendLong. appendShort costs about 0.08 ns per byte and 1 ns per line. bytes.IndexByte
// costs 5 ns per call and almost nothing per byte.
const shortLine = 64

// appendLong appends to dst an entry for each newline in p, which starts at position base.
func appendLong(dst []byte, base int64, p []byte) []byte {
	for {
		i := bytes.IndexByte(p, '\n')
		if i < 0 {
			return dst
		}
		base += int64(i) + 1
		dst = AppendEntry(dst, base)
		p = p[i+1:]
	}
}

// appendShort is like appendLong, but compares eight bytes at a time in a machine word. dst
// must have capacity for all entries.
func appendShort(dst []byte, base int64, p []byte) []byte {
	for ; len(p) >= 32; p = p[32:] {
		a := newlines(binary.LittleEndian.Uint64(p))
		b := newlines(binary.LittleEndian.Uint64(p[8:]))
		c := newlines(binary.LittleEndian.Uint64(p[16:]))
		d := newlines(binary.LittleEndian.Uint64(p[24:]))
		if a|b|c|d != 0 {
			dst = appendMask(dst, base+1, a)
			dst = appendMask(dst, base+9, b)
			dst = appendMask(dst, base+17, c)
			dst = appendMask(dst, base+25, d)
		}
		base += 32
	}
	return appendLong(dst, base, p)
}

// newlines returns a mask with the top bit set in each byte of x that is a newline. No carry
// crosses a byte, so there are no false matches.
func newlines(x uint64) uint64 {
	const low7 = 0x7f7f7f7f7f7f7f7f
	x ^= 0x0a0a0a0a0a0a0a0a
	return ^(x&low7 + low7 | x | low7)
}

// appendMask appends an entry for each bit of mask: base for bit 7, base+1 for
// bit 15 and so on.
func appendMask(dst []byte, base int64, mask uint64) []byte {
	for ; mask != 0; mask &= mask - 1 {
		dst = AppendEntry(dst, base+int64(bits.TrailingZeros64(mask)>>3))
	}
	return dst
}
