package main

import (
	"github.com/mmcloughlin/avo/attr"
	"github.com/mmcloughlin/avo/build"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// countLines generates countLinesAVX2, which package rare documents.
func countLines() {
	build.TEXT("countLinesAVX2", attr.NOSPLIT, "func(p *byte, size int) (n int, hasNUL bool)")
	next, left := build.Load(build.Param("p"), build.GP64()), build.Load(build.Param("size"), build.GP64())
	newline, least, count := build.YMM(), build.YMM(), zero()
	char := build.GP32()
	build.MOVL(operand.U32('\n'), char)
	build.VMOVD(char, newline.AsX())
	build.VPBROADCASTB(newline.AsX(), newline)
	build.VMOVDQU(newline, least) // the smallest byte so far in each lane

	build.Label("chunk")
	for half := range 2 {
		in, found := build.YMM(), build.GP64()
		build.VMOVDQU(operand.Mem{Base: next, Disp: 32 * half}, in)
		build.VPMINUB(in, least, least)
		build.VPCMPEQB(in, newline, in)
		build.VPMOVMSKB(in, found.As32())
		build.POPCNTQ(found, found)
		build.ADDQ(found, count)
	}
	build.ADDQ(operand.U8(64), next)
	build.SUBQ(operand.U8(64), left)
	build.JG(operand.LabelRef("chunk"))
	build.Store(count, build.ReturnIndex(0))

	hasNUL := build.GP8()
	build.VPXOR(newline, newline, newline)
	build.VPCMPEQB(least, newline, least)
	build.VPTEST(least, least)
	build.SETNE(hasNUL)
	build.Store(hasNUL, build.ReturnIndex(1))
	build.VZEROUPPER()
	build.RET()
}

// find generates findAVX2, which package rare documents.
func find() {
	const probeSize, valueField, ignoredField = 16, 8, 9 // the layout of rare.Probe
	build.TEXT("findAVX2", attr.NOSPLIT, "func(p *byte, size int, probes *byte) int")
	base, stored := build.Load(build.Param("p"), build.GP64()), build.Load(build.Param("probes"), build.GP64())
	var probes [3]struct {
		data           reg.GPVirtual
		value, ignored reg.VecVirtual
	}
	for i := range probes {
		p, fields := &probes[i], operand.Mem{Base: stored, Disp: probeSize * i}
		p.data, p.value, p.ignored = clone(base), build.YMM(), build.YMM()
		build.ADDQ(fields, p.data)
		build.VPBROADCASTB(fields.Offset(valueField), p.value)
		build.VPBROADCASTB(fields.Offset(ignoredField), p.ignored)
	}
	last := build.Load(build.Param("size"), build.GP64())
	build.SUBQ(operand.U8(64), last)
	at, found := zero(), build.GP64()

	build.Label("chunk")
	var passed [2]reg.VecVirtual
	for half := range passed {
		for i, p := range probes {
			equal := build.YMM()
			build.VPOR(operand.Mem{Base: p.data, Index: at, Scale: 1, Disp: 32 * half}, p.ignored, equal)
			build.VPCMPEQB(equal, p.value, equal)
			if i > 0 {
				build.VPAND(passed[half], equal, equal)
			}
			passed[half] = equal
		}
	}
	either := build.YMM()
	build.VPOR(passed[0], passed[1], either)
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
	high := build.GP64()
	build.VPMOVMSKB(passed[0], found.As32())
	build.VPMOVMSKB(passed[1], high.As32())
	build.SHLQ(operand.U8(32), high)
	build.ORQ(high, found)
	build.TZCNTQ(found, found)
	build.ADDQ(found, at)

	build.Label("done")
	build.Store(at, build.ReturnIndex(0))
	build.VZEROUPPER()
	build.RET()
}

// skipToNUL generates skipToNULAVX2, which package rare documents.
func skipToNUL() {
	build.TEXT("skipToNULAVX2", attr.NOSPLIT, "func(p *byte, size int) int")
	base, size := build.Load(build.Param("p"), build.GP64()), build.Load(build.Param("size"), build.GP64())
	next, nul, least := build.GP64(), build.YMM(), build.YMM()
	build.MOVQ(base, next)
	build.ADDQ(base, size)
	build.VPXOR(nul, nul, nul)

	build.Label("chunk")
	build.VMOVDQU(operand.Mem{Base: next}, least)
	for at := 32; at < 256; at += 32 {
		build.VPMINUB(operand.Mem{Base: next, Disp: at}, least, least)
	}
	build.VPCMPEQB(least, nul, least)
	build.VPTEST(least, least)
	build.JNZ(operand.LabelRef("done"))
	build.ADDQ(operand.U32(256), next)
	build.CMPQ(next, size)
	build.JB(operand.LabelRef("chunk"))

	build.Label("done")
	build.SUBQ(base, next)
	build.Store(next, build.ReturnIndex(0))
	build.VZEROUPPER()
	build.RET()
}
