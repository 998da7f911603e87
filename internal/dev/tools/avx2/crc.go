package main

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/mmcloughlin/avo/attr"
	"github.com/mmcloughlin/avo/build"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// The crc32 instruction and carry-less multiplication run on different units of the processor, so each step of the
// checksum gives some bytes to either.
const (
	scalarBytes = 128
	vectorBytes = 256
	stepBytes   = scalarBytes + vectorBytes // must equal the constant in package checksum
)

// updateCRC generates updateAVX2, which package checksum documents.
//
// After each step, the vector registers hold vectorBytes bytes that have the same CRC as all the data so far. Two
// properties of a CRC allow that. Bytes can be replaced by zeros if their CRC is xored into the four bytes after them.
// They can also be moved n bits toward the end, by multiplying them by x^n modulo the CRC's polynomial.
func updateCRC() {
	// The first half of 16 bytes is 64 bits farther from the end than the second. Each exponent is lowered by 33, because
	// the product of a reflected 32-bit factor comes out shifted by that many bits.
	const distance = 8 * stepBytes
	powers := binary.LittleEndian.AppendUint64(nil, powerOfX(distance+64-33))
	powers = binary.LittleEndian.AppendUint64(powers, powerOfX(distance-33))
	stored := table("factors", powers)

	build.TEXT("updateAVX2", attr.NOSPLIT, "func(crc uint32, p *byte, steps int) uint32")
	crc, factors := build.GP64(), build.YMM()
	build.Load(build.Param("crc"), crc.As32())
	next, steps := build.Load(build.Param("p"), build.GP64()), build.Load(build.Param("steps"), build.GP64())
	build.VBROADCASTI128(stored, factors)
	var sums [vectorBytes / 32]reg.VecVirtual
	for i := range sums {
		sums[i] = build.YMM()
		build.VPXOR(sums[i], sums[i], sums[i])
	}

	build.Label("step")
	for at := 0; at < scalarBytes; at += 8 {
		build.CRC32Q(operand.Mem{Base: next, Disp: at}, crc)
	}
	for i, sum := range sums {
		first := build.YMM()
		build.VPCLMULQDQ(operand.U8(0x00), factors, sum, first)
		build.VPCLMULQDQ(operand.U8(0x11), factors, sum, sum)
		build.VPXOR(operand.Mem{Base: next, Disp: scalarBytes + 32*i}, first, first)
		build.VPXOR(first, sum, sum)
	}
	build.VMOVQ(crc, reg.X14) // This clears the upper half of Y14, which avo does not know of a virtual register.
	build.VPXOR(reg.Y14, sums[0], sums[0])
	build.XORL(crc.As32(), crc.As32())
	build.ADDQ(operand.U32(stepBytes), next)
	build.DECQ(steps)
	build.JNZ(operand.LabelRef("step"))

	rest := build.AllocLocal(vectorBytes)
	for i, sum := range sums {
		build.VMOVDQU(sum, rest.Offset(32*i))
	}
	for at := 0; at < vectorBytes; at += 8 {
		build.CRC32Q(rest.Offset(at), crc)
	}
	build.Store(crc.As32(), build.ReturnIndex(0))
	build.VZEROUPPER()
	build.RET()
}

// powerOfX returns x^n modulo the polynomial of CRC32C. As in that CRC, bit 31 is the coefficient of x^0.
func powerOfX(n int) uint64 {
	power := uint64(1) << 31
	for range n {
		power = power>>1 ^ crc32.Castagnoli*(power&1)
	}
	return power
}

// hasVPCLMULQDQ generates the function of that name, which package checksum documents.
func hasVPCLMULQDQ() {
	const leaf, bit = 7, 10
	build.TEXT("hasVPCLMULQDQ", attr.NOSPLIT, "func() bool")
	build.MOVL(operand.U32(leaf), reg.EAX)
	build.XORL(reg.ECX, reg.ECX)
	build.CPUID()
	build.BTL(operand.U8(bit), reg.ECX)
	build.SETCS(reg.AL)
	build.Store(reg.AL, build.ReturnIndex(0))
	build.RET()
}
