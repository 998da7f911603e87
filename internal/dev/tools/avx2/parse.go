package main

import (
	"encoding/binary"
	"fmt"

	"github.com/mmcloughlin/avo/attr"
	"github.com/mmcloughlin/avo/build"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// parse generates parseMarks, which package jsonl documents. It is a state machine with one
// label for each state. Every byte that it reads is a mark or precedes one.
//
// markAVX2 has checked the strings, and that a mark follows each. So the text between two marks
// is one whole string if it begins with a quote.
func parse() {
	build.TEXT("parseMarks", attr.NOSPLIT, "func(marks []uint64, rec *byte, members [][4]uint32) (end, count int)")
	nextWord := build.Load(build.Param("marks").Base(), build.GP64())
	endWord := build.Load(build.Param("marks").Len(), build.GP64())
	build.LEAQ(operand.Mem{Base: nextWord, Index: endWord, Scale: 8}, endWord)
	rec := build.Load(build.Param("rec"), build.GP64())
	member := build.Load(build.Param("members").Base(), build.GP64())
	room := build.Load(build.Param("members").Len(), build.GP64()) // negative once it is exceeded

	word, base := zero(), clone(operand.I32(-64)) // the marks that remain in a chunk; its position
	at, mark := clone(operand.I32(-1)), build.GP32()
	text, first := build.GP64(), build.GP32() // what precedes the mark, without white space
	open := clone(operand.U32(1))             // a stack of bits above a sentinel 1: 1 for an object, 0 for an array
	const inRoot = 0b11

	labels := 0
	label := func() (string, operand.LabelRef) {
		labels++
		name := fmt.Sprint("L", labels)
		return name, operand.LabelRef(name)
	}
	var rare []func() // code that is placed at the end, so that the usual path takes no jump
	ifEqual := func(r reg.Register, c byte, target operand.LabelRef) {
		build.CMPL(r, operand.U8(c))
		build.JEQ(target)
	}
	require := func(r reg.Register, c byte) {
		build.CMPL(r, operand.U8(c))
		build.JNE(operand.LabelRef("fail"))
	}
	load := func() { build.MOVBLZX(operand.Mem{Base: rec, Index: text, Scale: 1}, first) }
	step := func() {
		build.INCQ(text)
		load()
	}
	skipSpace := func() {
		test, toTest := label()
		space, toSpace := label()
		build.Label(test)
		build.CMPL(first, operand.U8(' '))
		build.JLS(toSpace)
		rare = append(rare, func() {
			build.Label(space)
			step()
			build.JMP(toTest)
		})
	}
	// advance moves to the next mark and loads the first byte of the text before it.
	advance := func() {
		find, toFind := label()
		refill, toRefill := label()
		build.LEAQ(operand.Mem{Base: at, Disp: 1}, text)
		build.Label(find)
		build.TZCNTQ(word, at)
		build.JCS(toRefill)
		build.BLSRQ(word, word)
		build.ADDQ(base, at)
		build.MOVBLZX(operand.Mem{Base: rec, Index: at, Scale: 1}, mark)
		load()
		skipSpace()
		rare = append(rare, func() {
			build.Label(refill)
			build.CMPQ(nextWord, endWord)
			build.JEQ(operand.LabelRef("fail"))
			build.MOVQ(operand.Mem{Base: nextWord}, word)
			build.ADDQ(operand.U8(8), nextWord)
			build.ADDQ(operand.U8(64), base)
			build.JMP(toFind)
		})
	}
	// ifMember runs code only if the innermost container is the record, and an object.
	ifMember := func(code func()) {
		skip, toSkip := label()
		build.CMPQ(open, operand.U8(inRoot))
		build.JNE(toSkip)
		code()
		build.Label(skip)
	}
	store := func(field int, position reg.GPVirtual) {
		build.MOVL(position.As32(), operand.Mem{Base: member, Disp: 4 * field})
	}
	digit := build.GP32()
	isDigit := func() {
		build.LEAL(operand.Mem{Base: first.As64(), Disp: -'0'}, digit)
		build.CMPL(digit, operand.U8(9))
	}
	digits := func() {
		more, toMore := label()
		isDigit()
		build.JHI(operand.LabelRef("fail"))
		build.Label(more)
		step()
		isDigit()
		build.JLS(toMore)
	}

	build.Comment("The record must be an object or an array.")
	advance()
	build.CMPQ(text, at)
	build.JNE(operand.LabelRef("fail"))

	build.Label("container")
	build.ADDQ(open, open)
	build.JCS(operand.LabelRef("fail"))
	ifEqual(mark, '[', "array")
	require(mark, '{')
	build.INCQ(open)
	advance()
	build.CMPL(first, operand.U8('}'))
	build.JNE(operand.LabelRef("key"))
	build.JMP(operand.LabelRef("close"))

	build.Label("array")
	advance()
	ifEqual(first, ']', "close")
	build.JMP(operand.LabelRef("value"))

	build.Label("comma")
	advance()
	build.TESTQ(operand.U32(1), open)
	build.JZ(operand.LabelRef("value"))

	build.Label("key")
	require(first, '"')
	require(mark, ':')
	ifMember(func() {
		store(0, text)
		store(1, at)
	})
	advance()
	ifMember(func() { store(2, text) })

	build.Label("value")
	build.CMPL(first, operand.U8('"'))
	build.JNE(operand.LabelRef("unquoted"))

	build.Label("separator")
	ifMember(func() {
		store(3, at)
		build.DECQ(room)
		build.JLE(operand.LabelRef("stored")) // later members overwrite the last one
		build.ADDQ(operand.U8(16), member)
		build.Label("stored")
	})
	ifEqual(mark, ',', "comma")
	build.Comment("The mark must close the innermost container.")
	build.MOVL(open.As32(), digit)
	build.ANDL(operand.U8(1), digit)
	build.SHLL(operand.U8(5), digit)
	build.ORL(operand.U8(']'), digit)
	build.CMPL(digit, mark)
	build.JNE(operand.LabelRef("fail"))

	build.Label("close")
	build.SHRQ(operand.U8(1), open)
	build.CMPQ(open, operand.U8(1))
	build.JEQ(operand.LabelRef("done"))
	advance()
	build.CMPQ(text, at)
	build.JEQ(operand.LabelRef("separator"))
	build.JMP(operand.LabelRef("fail"))

	build.Label("unquoted")
	build.CMPQ(text, at)
	build.JEQ(operand.LabelRef("container"))
	build.CMPL(first, operand.U8('9'))
	build.JHI(operand.LabelRef("keyword"))
	build.CMPL(first, operand.U8('-'))
	build.JNE(operand.LabelRef("integer"))
	step()
	build.Label("integer")
	ifEqual(first, '0', "zero")
	digits()
	build.Label("fraction")
	build.CMPL(first, operand.U8('.'))
	build.JNE(operand.LabelRef("exponent"))
	step()
	digits()
	build.Label("exponent")
	build.CMPQ(text, at)
	build.JEQ(operand.LabelRef("separator"))
	ifEqual(first, 'E', "sign")
	build.CMPL(first, operand.U8('e'))
	build.JNE(operand.LabelRef("scalarEnd"))
	build.Label("sign")
	step()
	ifEqual(first, '+', "signed")
	build.CMPL(first, operand.U8('-'))
	build.JNE(operand.LabelRef("power"))
	build.Label("signed")
	step()
	build.Label("power")
	digits()
	build.Label("scalarEnd")
	skipSpace()
	build.CMPQ(text, at)
	build.JEQ(operand.LabelRef("separator"))
	build.JMP(operand.LabelRef("fail"))

	build.Label("zero")
	step()
	build.JMP(operand.LabelRef("fraction"))

	build.Label("keyword")
	build.ADDQ(operand.U8(4), text)
	build.CMPQ(text, at)
	build.JHI(operand.LabelRef("fail"))
	build.MOVL(operand.Mem{Base: rec, Index: text, Scale: 1, Disp: -4}, digit)
	load()
	letters := func(word string) operand.U32 { return operand.U32(binary.LittleEndian.Uint32([]byte(word))) }
	for _, word := range []string{"true", "null"} {
		build.CMPL(digit, letters(word))
		build.JEQ(operand.LabelRef("scalarEnd"))
	}
	build.CMPL(digit, letters("false"))
	build.JNE(operand.LabelRef("fail"))
	require(first, 'e')
	step()
	build.JMP(operand.LabelRef("scalarEnd"))

	for _, emit := range rare {
		emit()
	}

	build.Label("fail")
	build.MOVQ(operand.I32(-1), at)
	build.Label("done")
	build.INCQ(at)
	build.Store(at, build.Return("end"))
	count := build.Load(build.Param("members").Len(), build.GP64())
	build.SUBQ(room, count)
	build.Store(count, build.Return("count"))
	build.RET()
}
