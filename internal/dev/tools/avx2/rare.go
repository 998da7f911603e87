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

// findEscape generates findEscapeAVX2, which package rare documents. Vectors find "u00" before a digit below 8, and the
// tables decide.
func findEscape() {
	const columnsField = 256 // the layout of rare.Escapes
	build.TEXT("findEscapeAVX2", attr.NOSPLIT, "func(p *byte, size int, wanted *byte) int")
	base, size := build.Load(build.Param("p"), build.GP64()), build.Load(build.Param("size"), build.GP64())
	tables := build.Load(build.Param("wanted"), build.GP64())
	repeated := func(c byte) reg.VecVirtual {
		value, vector := build.GP32(), build.YMM()
		build.MOVL(operand.U32(c), value)
		build.VMOVD(value, vector.AsX())
		build.VPBROADCASTB(vector.AsX(), vector)
		return vector
	}
	letter, digit, eight := repeated('u'), repeated('0'), repeated('8')
	at, found, hit := zero(), build.GP64(), build.GP64()

	build.Label("chunk")
	var passed [2]reg.VecVirtual
	for half := range passed {
		data := operand.Mem{Base: base, Index: at, Scale: 1, Disp: 32 * half}
		passed[half] = build.YMM()
		build.VPCMPEQB(data.Offset(1), letter, passed[half])
		below := build.YMM()
		build.VPCMPGTB(data.Offset(4), eight, below)
		build.VPAND(below, passed[half], passed[half])
		for _, offset := range []int{2, 3} {
			equal := build.YMM()
			build.VPCMPEQB(data.Offset(offset), digit, equal)
			build.VPAND(equal, passed[half], passed[half])
		}
	}
	either := build.YMM()
	build.VPOR(passed[0], passed[1], either)
	build.VPMOVMSKB(either, found.As32())
	build.TESTL(found.As32(), found.As32())
	build.JNZ(operand.LabelRef("found"))
	build.Label("next")
	build.ADDQ(operand.U8(64), at)
	build.CMPQ(at, size)
	build.JL(operand.LabelRef("chunk"))
	build.MOVQ(size, hit)
	build.JMP(operand.LabelRef("done"))

	build.Label("found")
	high := build.GP64()
	build.VPMOVMSKB(passed[0], found.As32())
	build.VPMOVMSKB(passed[1], high.As32())
	build.SHLQ(operand.U8(32), high)
	build.ORQ(high, found)

	build.Label("hit")
	build.TZCNTQ(found, hit)
	build.ADDQ(at, hit)
	escape, row, column := operand.Mem{Base: base, Index: hit, Scale: 1}, build.GP64(), build.GP64()
	build.MOVBQZX(escape.Offset(4), row)
	build.MOVBQZX(escape.Offset(5), column)
	build.MOVBQZX(operand.Mem{Base: tables, Index: row, Scale: 1}, row)
	build.MOVBQZX(operand.Mem{Base: tables, Index: column, Scale: 1, Disp: columnsField}, column)
	build.TESTQ(row, column)
	build.JZ(operand.LabelRef("rejected"))
	build.CMPB(escape, operand.U8('\\'))
	build.JE(operand.LabelRef("done"))
	build.Label("rejected")
	build.BLSRQ(found, found)
	build.JNZ(operand.LabelRef("hit"))
	build.JMP(operand.LabelRef("next"))

	build.Label("done")
	build.Store(hit, build.ReturnIndex(0))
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
