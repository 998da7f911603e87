package main

import (
	"github.com/mmcloughlin/avo/attr"
	"github.com/mmcloughlin/avo/build"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// pair generates indexPairAVX2, which package rare documents.
func pair() {
	build.TEXT("indexPairAVX2", attr.NOSPLIT, "func(p, q *byte, size int, a, b byte) int")
	var data [2]reg.Register
	var wanted [2]reg.VecVirtual
	for i, names := range [2][2]string{{"p", "a"}, {"q", "b"}} {
		data[i], wanted[i] = build.Load(build.Param(names[0]), build.GP64()), build.YMM()
		build.VMOVD(build.Load(build.Param(names[1]), build.GP32()), wanted[i].AsX())
		build.VPBROADCASTB(wanted[i].AsX(), wanted[i])
	}
	last := build.Load(build.Param("size"), build.GP64())
	build.SUBQ(operand.U8(64), last)
	at, found := zero(), build.GP64()

	build.Label("chunk")
	var both chunk
	for half := range both {
		second := build.YMM()
		both[half] = build.YMM()
		build.VPCMPEQB(operand.Mem{Base: data[0], Index: at, Scale: 1, Disp: 32 * half}, wanted[0], both[half])
		build.VPCMPEQB(operand.Mem{Base: data[1], Index: at, Scale: 1, Disp: 32 * half}, wanted[1], second)
		build.VPAND(second, both[half], both[half])
	}
	either := build.YMM()
	build.VPOR(both[0], both[1], either)
	build.VPMOVMSKB(either, found.As32())
	build.TESTL(found.As32(), found.As32())
	build.JNZ(operand.LabelRef("found"))
	build.ADDQ(operand.U8(64), at)
	build.CMPQ(at, last)
	build.JLE(operand.LabelRef("chunk"))
	build.Comment("The last chunk overlaps the one before it, in which nothing was found.")
	build.SUBQ(last, at)
	build.CMPQ(at, operand.U8(64))
	build.MOVQ(last, at)
	build.JNE(operand.LabelRef("chunk"))
	build.ADDQ(operand.U8(64), at)
	build.JMP(operand.LabelRef("done"))

	build.Label("found")
	build.TZCNTQ(both.bits(zero()), found)
	build.ADDQ(found, at)

	build.Label("done")
	build.Store(at, build.ReturnIndex(0))
	build.VZEROUPPER()
	build.RET()
}
