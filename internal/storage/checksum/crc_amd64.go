//go:build !purego

package checksum

import "golang.org/x/sys/cpu"

var hasVector = cpu.X86.HasSSE42 && cpu.X86.HasAVX2 && hasVPCLMULQDQ()

// hasVPCLMULQDQ reports whether a processor with AVX2 has carry-less multiplication of vectors. Package cpu
// reports that only together with AVX-512, which many such processors lack.
func hasVPCLMULQDQ() bool

// updateAVX2 extends a CRC32C with steps*stepBytes bytes at p. steps must be positive. Unlike crc32.Update, it
// inverts neither crc nor the result. internal/dev/tools/avx2 generates it.
//
//go:noescape
func updateAVX2(crc uint32, p *byte, steps int) uint32
