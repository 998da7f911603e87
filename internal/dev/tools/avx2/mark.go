package main

import (
	"bytes"

	"github.com/mmcloughlin/avo/attr"
	"github.com/mmcloughlin/avo/build"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// chunk is 64 bytes of input, or a comparison result for each of them.
type chunk [2]reg.VecVirtual

// each applies an instruction to both halves of a chunk.
func (c chunk) each(do func(half, result reg.VecVirtual)) (results chunk) {
	for i, half := range c {
		results[i] = build.YMM()
		do(half, results[i])
	}
	return results
}

// bits returns one bit for each byte of c, without the lowest shift bits.
func (c chunk) bits(shift reg.Register) reg.GPVirtual {
	low, high := build.GP64(), build.GP64()
	build.VPMOVMSKB(c[0], low.As32())
	build.VPMOVMSKB(c[1], high.As32())
	build.SHLQ(operand.U8(32), high)
	build.ORQ(high, low)
	build.SHRXQ(shift, low, low)
	return low
}

// mark generates markAVX2, which package jsonl documents. Finding strings with a
// carry-less multiplication is from Langdale and Lemire, "Parsing Gigabytes of JSON per
// Second" (2019), and finding escapes with a subtraction is from their simdjson.
func mark() {
	repeated := func(name string, c byte) operand.Mem { return table(name, bytes.Repeat([]byte{c}, 32)) }
	// VPSHUFB looks up each byte by its low four bits, in each 16-byte lane.
	byLowBits := func(name, members string) operand.Mem {
		lane := bytes.Repeat([]byte{0xff}, 16)
		for _, c := range []byte(members) {
			lane[c&15] = c
		}
		return table(name, bytes.Repeat(lane, 2))
	}
	const shortEscape, hexDigit = 1, 2
	classes := make([]byte, 256)
	for _, c := range "/bfnrt" {
		classes[c] |= shortEscape
	}
	for _, c := range "0123456789abcdefABCDEF" {
		classes[c] |= hexDigit
	}
	constants := []operand.Mem{
		repeated("quotes", '"'), repeated("backslashes", '\\'), repeated("spaces", ' '), repeated("controls", 0x1f),
		byLowBits("whitespace", " \t\r"), byLowBits("punctuation", ",:{}"),
	}
	classTable := table("classes", classes)

	build.TEXT("markAVX2", attr.NOSPLIT, "func(marks *uint64, rec *byte, size int) (ok, escapes, ascii bool)")
	vector := func(i int) reg.VecVirtual {
		v := build.YMM()
		build.VMOVDQU(constants[i], v)
		return v
	}
	quotes, backslashes, spaces, controls, whitespace, punctuation := vector(0), vector(1), vector(2), vector(3), vector(4), vector(5)
	allBytes := build.YMM()
	build.VPXOR(allBytes, allBytes, allBytes)
	marks := build.Load(build.Param("marks"), build.GP64())
	next := build.Load(build.Param("rec"), build.GP64())
	end := build.Load(build.Param("size"), build.GP64())
	build.ADDQ(next, end)
	result := func(name string) operand.Mem {
		b, err := build.Return(name).Resolve()
		if err != nil {
			panic(err)
		}
		return b.Addr
	}
	build.MOVB(operand.U8(0), result("ok"))
	build.MOVB(operand.U8(0), result("escapes"))

	build.Comment("The state between chunks: all ones inside a string; 1 after a backslash; 1 after a string.")
	inString, afterBackslash, afterString := zero(), zero(), zero()

	build.Label("chunk")
	build.Comment("The last chunk overlaps the one before it, so that nothing is read past the end.")
	from := build.GP64()
	build.LEAQ(operand.Mem{Base: end, Disp: -64}, from)
	build.CMPQ(next, from)
	build.CMOVQCS(next, from)
	in := chunk{build.YMM(), build.YMM()}
	for i, half := range in {
		build.VMOVDQU(operand.Mem{Base: from, Disp: 32 * i}, half)
		build.VPOR(half, allBytes, allBytes)
	}
	isQuote := in.each(func(x, r reg.VecVirtual) { build.VPCMPEQB(x, quotes, r) })
	isBackslash := in.each(func(x, r reg.VecVirtual) { build.VPCMPEQB(x, backslashes, r) })

	build.Comment("Skip ordinary text inside a string.")
	special, found := build.YMM(), build.GP64()
	build.VPMINUB(in[0], in[1], special)
	build.VPMAXUB(special, controls, special)
	build.VPCMPEQB(special, controls, special)
	for _, half := range append(isQuote[:], isBackslash[:]...) {
		build.VPOR(half, special, special)
	}
	build.VPMOVMSKB(special, found.As32())
	build.ORQ(afterBackslash, found)
	build.XORQ(inString, found)
	build.INCQ(found) // 0 if nothing was found and inString is all ones
	build.JZ(operand.LabelRef("store"))

	overlap := clone(next)
	build.SUBQ(from, overlap)
	quote, backslash := isQuote.bits(overlap), isBackslash.bits(overlap)
	escaped := clone(backslash)
	build.ORQ(afterBackslash, escaped)
	build.JZ(operand.LabelRef("strings"))

	build.Comment("In each run of backslashes, every second one starts an escape. A borrow finds them.")
	build.MOVB(operand.U8(1), result("escapes"))
	starts, odd := build.GP64(), clone(operand.U64(0xaaaaaaaaaaaaaaaa))
	build.ANDNQ(backslash, afterBackslash, afterBackslash)
	build.LEAQ(operand.Mem{Base: afterBackslash, Index: afterBackslash, Scale: 1}, starts)
	build.ORQ(odd, starts)
	build.SUBQ(afterBackslash, starts)
	build.XORQ(odd, starts)
	build.XORQ(starts, escaped)
	build.ANDQ(backslash, starts)
	build.SHRQ(operand.U8(63), starts)
	build.MOVQ(starts, afterBackslash)

	build.Comment("Check the escapes other than those of a quote or a backslash.")
	others := backslash
	build.ORQ(quote, others)
	build.ANDNQ(escaped, others, others)
	build.ANDNQ(quote, escaped, quote)
	class, at, c := build.GP64(), build.GP64(), build.GP64()
	build.LEAQ(classTable, class)
	build.Label("escape")
	build.TZCNTQ(others, at)
	build.JCS(operand.LabelRef("strings"))
	build.BLSRQ(others, others)
	build.ADDQ(next, at)
	build.CMPQ(at, end)
	build.JCC(operand.LabelRef("done"))
	build.MOVBLZX(operand.Mem{Base: at}, c.As32())
	build.TESTB(operand.U8(shortEscape), operand.Mem{Base: class, Index: c, Scale: 1})
	build.JNZ(operand.LabelRef("escape"))
	build.CMPL(c.As32(), operand.U8('u'))
	build.JNE(operand.LabelRef("done"))
	build.ADDQ(operand.U8(4), at)
	build.CMPQ(at, end)
	build.JCC(operand.LabelRef("done"))
	for i := range 4 {
		build.MOVBLZX(operand.Mem{Base: at, Disp: -i}, c.As32())
		build.TESTB(operand.U8(hexDigit), operand.Mem{Base: class, Index: c, Scale: 1})
		build.JZ(operand.LabelRef("done"))
	}
	build.JMP(operand.LabelRef("escape"))

	build.Label("strings")
	build.Comment("A byte is in a string if an odd number of quotes end with it or before it.")
	parity, ones, text := build.XMM(), build.XMM(), build.GP64()
	build.VMOVQ(quote, parity)
	build.VPCMPEQB(ones, ones, ones)
	build.VPCLMULQDQ(operand.U8(0), ones, parity, parity)
	build.VMOVQ(parity, text)
	build.XORQ(inString, text)
	build.MOVQ(text, inString)
	build.SARQ(operand.U8(63), inString)

	build.Comment("A control character must be white space outside strings.")
	space := in.each(func(x, r reg.VecVirtual) {
		build.VPSHUFB(x, whitespace, r)
		build.VPCMPEQB(x, r, r)
	}).bits(overlap)
	build.ANDNQ(space, text, space)
	control := in.each(func(x, r reg.VecVirtual) {
		build.VPMAXUB(x, controls, r)
		build.VPCMPEQB(r, controls, r)
	}).bits(overlap)
	build.ANDNQ(control, space, control)
	build.JNZ(operand.LabelRef("done"))

	build.Comment("Setting bit 5 turns square brackets into braces.")
	folded := build.YMM()
	marked := in.each(func(x, r reg.VecVirtual) {
		build.VPSHUFB(x, punctuation, r)
		build.VPOR(x, spaces, folded)
		build.VPCMPEQB(folded, r, r)
	}).bits(overlap)
	build.ANDNQ(marked, text, found)

	build.Comment("Punctuation must follow each string. A carry moves over the white space between them.")
	build.ANDNQ(quote, text, quote)
	build.LEAQ(operand.Mem{Base: afterString, Index: quote, Scale: 2}, afterString)
	build.SHRQ(operand.U8(63), quote)
	build.ADDQ(space, afterString)
	build.ADCQ(operand.U8(0), quote)
	build.ORQ(found, space)
	build.ANDNQ(afterString, space, space)
	build.JNZ(operand.LabelRef("done"))
	build.MOVQ(quote, afterString)

	build.Label("store")
	build.MOVQ(found, operand.Mem{Base: marks})
	build.ADDQ(operand.U8(8), marks)
	build.ADDQ(operand.U8(64), next)
	build.CMPQ(next, end)
	build.JCS(operand.LabelRef("chunk"))
	build.ORQ(afterString, inString)
	build.SETEQ(result("ok"))

	build.Label("done")
	high := build.GP32()
	build.VPMOVMSKB(allBytes, high)
	build.TESTL(high, high)
	build.SETEQ(result("ascii"))
	build.VZEROUPPER()
	build.RET()
}
