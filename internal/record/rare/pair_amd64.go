//go:build !purego

package rare

import "golang.org/x/sys/cpu"

var hasVector = cpu.X86.HasAVX2 && cpu.X86.HasBMI1 && cpu.X86.HasBMI2 && cpu.X86.HasPOPCNT

// indexPairAVX2 returns the first i below size with p[i]|ignored == a and q[i]|ignored == b,
// or else size, which must be at least 64. internal/dev/tools/avx2 generates it.
//
//go:noescape
func indexPairAVX2(p, q *byte, size int, a, b, ignored byte) int

// countLinesAVX2 is [CountLines] for a size that is a positive multiple of 64.
//
//go:noescape
func countLinesAVX2(p *byte, size int) (n int, hasNUL bool)

// skipToNULAVX2 returns the position of the first 256 bytes that include a NUL, or size, which is a positive multiple of 256.
//
//go:noescape
func skipToNULAVX2(p *byte, size int) int
