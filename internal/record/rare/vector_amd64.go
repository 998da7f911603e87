//go:build !purego

package rare

import "golang.org/x/sys/cpu"

var hasVector = cpu.X86.HasAVX2 && cpu.X86.HasBMI1 && cpu.X86.HasBMI2 && cpu.X86.HasPOPCNT

// findAVX2 is [Probes.Find] for the size positions from p on. size must be at least 64.
// internal/dev/tools/avx2 generates it.
//
//go:noescape
func findAVX2(p *byte, size int, probes *Probes) int

// findEscapeAVX2 is [Escapes.Index] for the size positions from p on, and returns size if it finds nothing. size is a
// positive multiple of 64, and five more bytes must follow.
//
//go:noescape
func findEscapeAVX2(p *byte, size int, wanted *Escapes) int

// countLinesAVX2 is [CountLines] for a size that is a positive multiple of 64.
//
//go:noescape
func countLinesAVX2(p *byte, size int) (n int, hasNUL bool)

// skipToNULAVX2 returns the position of the first 256 bytes that include a NUL, or size, which is a positive multiple of 256.
//
//go:noescape
func skipToNULAVX2(p *byte, size int) int
