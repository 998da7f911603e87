package linesearch

import "bytes"

var newline = []byte{'\n'}

// NthNewline returns the index of the n-th newline of p. n is at least 1, and p has that many.
func NthNewline(p []byte, n uint64) int {
	const chunk = 4 << 10
	at := 0
	for len(p)-at > chunk {
		lines := uint64(bytes.Count(p[at:at+chunk], newline))
		if lines >= n {
			break
		}
		n -= lines
		at += chunk
	}
	for ; n > 1; n-- {
		at += bytes.IndexByte(p[at:], '\n') + 1
	}
	return at + bytes.IndexByte(p[at:], '\n')
}

// LastNewline returns the index of the last newline of p, or -1. It passes over a long line many times faster than
// [bytes.LastIndexByte], which has no vector instructions.
func LastNewline(p []byte) int {
	const chunk = 1 << 10
	for len(p) > chunk && bytes.IndexByte(p[len(p)-chunk:], '\n') < 0 {
		p = p[:len(p)-chunk]
	}
	return bytes.LastIndexByte(p, '\n')
}

// AppendLineEnds appends the position after each newline of p, whose first byte is at position at.
// It stops early once positions has most+1 elements, which delimit that many lines.
func AppendLineEnds(positions []int64, p []byte, at int64, most int) []int64 {
	for done := 0; len(positions) <= most; {
		i := bytes.IndexByte(p[done:], '\n')
		if i < 0 {
			break
		}
		done += i + 1
		positions = append(positions, at+int64(done))
	}
	return positions
}
