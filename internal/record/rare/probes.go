package rare

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// Probe is a test for one byte of a text. Assembly code depends on the order of the fields.
type Probe struct {
	At      int  // the position of the byte in the text
	Value   byte // the byte, with the bits of Ignored set
	Ignored byte // the bits that may differ, such as the one for the case of a letter
}

// Passes reports whether c passes the test.
func (p Probe) Passes(c byte) bool { return c|p.Ignored == p.Value }

// differences tests the texts that start at the eight positions from i on. The result has a zero byte for each that passes.
func (p Probe) differences(data []byte, i int) uint64 {
	return binary.LittleEndian.Uint64(data[i+p.At:]) | uint64(p.Ignored)*ones ^ uint64(p.Value)*ones
}

// Probes are tests that a text must all pass. The first should be the one that passes least often. They need not differ.
type Probes [3]Probe

// Find returns the first position in [from, to) at which a text passes all the tests, or else to. data must have the
// tested bytes for each of those positions.
func (ps *Probes) Find(data []byte, from, to int) int {
	if hasVector && to-from >= 64 {
		_ = data[to-1+max(ps[0].At, ps[1].At, ps[2].At)] // The assembly code checks no bounds.
		return from + findAVX2(&data[from], to-from, ps)
	}
	a, b, c := ps[0], ps[1], ps[2]
	i := from
	for to-i >= 8 {
		// IndexByte is much faster than the loop below while it finds nothing, but is slow to start.
		if a.Ignored == 0 {
			shifted := data[a.At : a.At+to]
			i = OrEnd(bytes.IndexByte(shifted[i:], a.Value), i, shifted)
		}
		for stop := min(i+64, to-7); i < stop; i += 8 {
			if found := zeroBytes(a.differences(data, i) | b.differences(data, i) | c.differences(data, i)); found != 0 {
				return i + bits.TrailingZeros64(found)/8
			}
		}
	}
	for ; i < to; i++ {
		if a.Passes(data[i+a.At]) && b.Passes(data[i+b.At]) && c.Passes(data[i+c.At]) {
			return i
		}
	}
	return to
}

// ones has a 1 in each of its bytes.
const ones = 0x0101010101010101

// zeroBytes returns 0 if no byte of w is zero. Otherwise the lowest bit that is set in the result lies in the lowest such byte.
func zeroBytes(w uint64) uint64 { return (w - ones) &^ w & (0x80 * ones) }
