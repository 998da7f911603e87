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

// skip returns a position in [from, to] before which no text passes the test. It uses bytes.IndexByte, which has vector
// code on most processors.
func (p Probe) skip(data []byte, from, to int) int {
	data = data[p.At : p.At+to]
	switch bits.OnesCount8(p.Ignored) {
	case 0:
	case 1:
		// Two byte values pass, so search for each. The limit bounds the work that the first search wastes if the other
		// value comes earlier.
		data = data[:min(to, from+2048)]
		data = data[:OrEnd(bytes.IndexByte(data[from:], p.Value), from, data)]
	default:
		return from
	}
	return OrEnd(bytes.IndexByte(data[from:], p.Value&^p.Ignored), from, data)
}

// Probes is three tests, all of which a text must pass. The test that passes least often should come first. A test may
// be repeated.
type Probes [3]Probe

// Find returns the first position in [from, to) at which a text passes all the tests, or else to. data must have the
// tested bytes for each of those positions.
func (ps *Probes) Find(data []byte, from, to int) int {
	if hasVector && to-from >= 64 {
		_ = data[to-1+max(ps[0].At, ps[1].At, ps[2].At)] // The assembly code checks no bounds.
		return from + findAVX2(&data[from], to-from, ps)
	}
	const step = 128
	a, b, c := ps[0], ps[1], ps[2]
	i := from
	for ; to-i >= step; i = a.skip(data, i+step, to) {
		// Test eight positions at a time, because skip is slow to start.
		forA, forB, forC := (*[step]byte)(data[i+a.At:]), (*[step]byte)(data[i+b.At:]), (*[step]byte)(data[i+c.At:])
		wideA, wideB, wideC := a.widen(), b.widen(), c.widen()
		for k := 0; k <= step-8; k += 8 {
			if found := zeroBytes(wideA.test(forA[k:]) | wideB.test(forB[k:]) | wideC.test(forC[k:])); found != 0 {
				return i + k + bits.TrailingZeros64(found)/8
			}
		}
	}
	for ; i < to; i = a.skip(data, i+1, to) {
		if a.Passes(data[i+a.At]) && b.Passes(data[i+b.At]) && c.Passes(data[i+c.At]) {
			return i
		}
	}
	return to
}

// wideProbe repeats the fields of a Probe in each of eight bytes.
type wideProbe struct{ value, ignored uint64 }

func (p Probe) widen() wideProbe { return wideProbe{uint64(p.Value) * ones, uint64(p.Ignored) * ones} }

// test returns a word that has a zero byte for each of the first eight bytes of data that passes.
func (p wideProbe) test(data []byte) uint64 {
	return (binary.LittleEndian.Uint64(data) | p.ignored) ^ p.value
}

// ones has a 1 in each of its bytes.
const ones = 0x0101010101010101

// zeroBytes returns 0 if no byte of w is zero. Otherwise the lowest bit that is set in the result lies in the lowest such byte.
func zeroBytes(w uint64) uint64 { return (w - ones) &^ w & (0x80 * ones) }
