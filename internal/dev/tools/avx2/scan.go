package main

import (
	"encoding/binary"
	"fmt"

	"github.com/mmcloughlin/avo/attr"
	"github.com/mmcloughlin/avo/build"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

type label = operand.LabelRef

const fail label = "fail"

func place(l label) { build.Label(string(l)) }

// scanner generates scanAVX2, which package jsonl documents. That is a state machine with a label
// for each state. The record, a nested object and an array each have their own copy of the states,
// so that no state has to test where it is.
//
// The data ends in a newline or a closing bracket. A step over any other byte therefore needs no
// bounds check.
type scanner struct {
	data, size reg.Register
	at         reg.GPVirtual // the position of the next byte
	c          reg.GPVirtual // the byte that was loaded last
	stringState

	labels int
	// rare holds functions that generate the code for unusual cases, which is placed last so that the usual path takes no jump.
	rare []func()
}

func scan() {
	tables := declareStringTables()
	build.TEXT("scanAVX2", attr.NOSPLIT, "func(data []byte, members [][4]uint32) (end int, escapes bool, count int, ascii bool)")
	s := &scanner{
		data: build.Load(build.Param("data").Base(), build.GP64()),
		size: build.Load(build.Param("data").Len(), build.GP64()),
		at:   zero(),
		c:    build.GP32(),
	}
	s.prepareStrings(tables)
	member := build.Load(build.Param("members").Base(), build.GP64())
	room := build.Load(build.Param("members").Len(), build.GP64()) // negative once it is exceeded
	open := clone(operand.U32(1))                                  // a stack of bits above a sentinel 1: 1 for an object, 0 for an array
	const inRecord = 0b11

	s.expect('{', "notObject")
	build.MOVQ(operand.U32(inRecord), open)
	s.object("record", func(field int) {
		build.MOVL(s.at.As32(), operand.Mem{Base: member, Disp: 4 * field})
		if field == valueEnd {
			build.DECQ(room)
			build.JLE(label("stored")) // later members overwrite the last one
			build.ADDQ(operand.U8(16), member)
			place("stored")
		}
	})

	place("close")
	build.INCQ(s.at)
	build.SHRQ(operand.U8(1), open)
	build.CMPQ(open, operand.U8(1))
	build.JNE(label("resume"))

	place("done")
	build.Store(s.at, build.Return("end"))
	count := build.Load(build.Param("members").Len(), build.GP64())
	build.SUBQ(room, count)
	build.Store(count, build.Return("count"))
	build.Store(s.escapes.As8(), build.Return("escapes"))
	build.VPMOVMSKB(s.allBytes, s.c)
	build.TESTL(s.c, s.c)
	build.SETEQ(s.c.As8())
	build.Store(s.c.As8(), build.Return("ascii"))
	build.VZEROUPPER()
	build.RET()

	place("resume")
	build.CMPQ(s.at, s.size)
	build.JEQ(fail)
	build.CMPQ(open, operand.U8(inRecord))
	build.JEQ(label("recordNext"))
	build.TESTB(operand.U8(1), open.As8())
	build.JNZ(label("objectNext"))
	build.JMP(label("arrayNext"))

	place("object")
	build.ADDQ(open, open)
	build.JCS(fail)
	build.INCQ(open)
	s.object("object", func(int) {})
	build.JMP(label("close"))

	place("notObject")
	s.unless('[', fail)
	place("array")
	build.ADDQ(open, open)
	build.JCS(fail)
	s.list("array", ']', func() { s.value("arrayNext", func() {}) })
	build.JMP(label("close"))

	for i := 0; i < len(s.rare); i++ { // rare code can add more
		s.rare[i]()
	}
	place(fail)
	build.XORL(s.at.As32(), s.at.As32())
	build.JMP(label("done"))
}

// The fields of jsonl.memberBounds.
const (
	keyStart = iota
	keyEnd
	valueStart
	valueEnd
)

// object moves from an opening brace to the closing one. It calls note at each bound of a member.
func (s *scanner) object(name label, note func(field int)) {
	s.list(name, '}', func() {
		s.expect('"', fail)
		note(keyStart)
		s.str(true)
		note(keyEnd)
		s.expect(':', fail)
		build.INCQ(s.at)
		s.value(name+"Next", func() { note(valueStart) })
		note(valueEnd)
	})
}

// list moves from an opening bracket to the closing one, over items with commas between them.
func (s *scanner) list(name label, closer byte, item func()) {
	place(name + "Start")
	build.MOVBLZX(s.byteAt(1), s.c)
	s.when(closer, s.aside(func() {
		build.INCQ(s.at)
		build.JMP(label("close"))
	}))
	build.CMPL(s.c, operand.U8(' '))
	build.JLS(s.aside(func() { s.space(name+"Start", fail) }))

	place(name + "Item")
	build.INCQ(s.at)
	item()
	place(name + "Separator")
	s.load()
	s.when(',', name+"Item")
	s.unless(closer, s.aside(func() { s.space(name+"Separator", fail) }))
}

// value moves over a value and places the label next after it. It calls atStart at the first byte.
func (s *scanner) value(next label, atStart func()) {
	start := s.here()
	atStart()
	s.load()
	s.unless('"', s.aside(func() {
		build.CMPL(s.c, operand.U8(' '))
		build.JLS(s.aside(func() { s.space(start, fail) }))
		build.CMPL(s.c, operand.U8('9'))
		build.JHI(s.aside(func() {
			s.when('{', "object")
			s.when('[', "array")
			s.keyword(next)
		}))
		s.number(next)
	}))
	s.str(next == "arrayNext") // an array has no keys at which a search could start
	place(next)
}

// number moves over the number that starts with c, and jumps to next.
func (s *scanner) number(next label) {
	integer, fraction, exponent, sign, power := s.label(), s.label(), s.label(), s.label(), s.label()
	stepTo := func(target label) label {
		return s.aside(func() {
			s.step()
			build.JMP(target)
		})
	}
	s.when('-', stepTo(integer))
	place(integer)
	s.when('0', stepTo(fraction))
	s.digits()
	place(fraction)
	s.unless('.', exponent)
	s.step()
	s.digits()
	place(exponent)
	build.ORL(operand.U8('e'-'E'), s.c)
	s.unless('e', next)
	s.step()
	s.when('+', sign)
	s.unless('-', power)
	place(sign)
	s.step()
	place(power)
	s.digits()
	build.JMP(next)
}

// digits moves over one or more digits, of which c is the first. It loads the byte after them.
func (s *scanner) digits() {
	compare := func() {
		digit := build.GP32()
		build.LEAL(operand.Mem{Base: s.c.As64(), Disp: -'0'}, digit)
		build.CMPL(digit, operand.U8(9))
	}
	compare()
	build.JHI(fail)
	more := s.here()
	s.step()
	compare()
	build.JLS(more)
}

// keyword moves over true, false or null, and jumps to next.
func (s *scanner) keyword(next label) {
	compare := func(word string) { build.CMPL(s.c, operand.U32(binary.LittleEndian.Uint32([]byte(word)))) }
	build.ADDQ(operand.U8(4), s.at)
	build.CMPQ(s.at, s.size)
	build.JGE(fail)
	build.MOVL(s.byteAt(-4), s.c)
	compare("true")
	build.JEQ(next)
	compare("null")
	build.JEQ(next)
	compare("false")
	build.JNE(fail)
	s.load()
	s.unless('e', fail)
	build.INCQ(s.at)
	build.JMP(next)
}

// expect moves over white space, and jumps to otherwise unless the next byte is want.
func (s *scanner) expect(want byte, otherwise label) {
	retry := s.here()
	s.load()
	s.unless(want, s.aside(func() { s.space(retry, otherwise) }))
}

// space moves by one byte and jumps to retry if c is white space. If not, it jumps to otherwise.
func (s *scanner) space(retry, otherwise label) {
	build.INCQ(s.at)
	s.when(' ', retry)
	s.forgetStops() // these control characters are among them
	s.when('\t', retry)
	s.when('\r', retry)
	build.DECQ(s.at)
	build.JMP(otherwise)
}

func (s *scanner) byteAt(offset int) operand.Mem {
	return operand.Mem{Base: s.data, Index: s.at, Scale: 1, Disp: offset}
}

func (s *scanner) load() { build.MOVBLZX(s.byteAt(0), s.c) }

func (s *scanner) step() {
	build.INCQ(s.at)
	s.load()
}

func (s *scanner) when(c byte, target label) {
	build.CMPL(s.c, operand.U8(c))
	build.JEQ(target)
}

func (s *scanner) unless(c byte, target label) {
	build.CMPL(s.c, operand.U8(c))
	build.JNE(target)
}

func (s *scanner) label() label {
	s.labels++
	return label(fmt.Sprint("L", s.labels))
}

// here places a new label.
func (s *scanner) here() label {
	l := s.label()
	place(l)
	return l
}

// aside returns the label of code that is placed out of line. The code must end in a jump.
func (s *scanner) aside(code func()) label {
	l := s.label()
	s.rare = append(s.rare, func() {
		place(l)
		code()
	})
	return l
}
