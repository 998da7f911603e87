package main

import (
	"bytes"

	"github.com/mmcloughlin/avo/build"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// The scanner searches a string for stops, a window at a time. A stop is a quote, a backslash
// or a control character.
const window = 32

// The classes of the bytes after a backslash.
const shortEscape, hexDigit = 1, 2

type stringTables struct{ flip, bound, backslashes, commonEscapes, classes operand.Mem }

func declareStringTables() stringTables {
	repeated := func(name string, c byte) operand.Mem { return table(name, bytes.Repeat([]byte{c}, window)) }
	// VPSHUFB looks up each byte by its low four bits, in each 16-byte lane.
	lane := bytes.Repeat([]byte{0xff}, 16)
	for _, c := range []byte(`"\/nt`) {
		lane[c&15] = c
	}
	classes := make([]byte, 256)
	for _, c := range `"\/bfnrt` {
		classes[c] |= shortEscape
	}
	for _, c := range "0123456789abcdefABCDEF" {
		classes[c] |= hexDigit
	}
	return stringTables{
		flip:          repeated("flip", '"'^' '),
		bound:         repeated("bound", 0x80+' '),
		backslashes:   repeated("backslashes", '\\'),
		commonEscapes: table("commonEscapes", bytes.Repeat(lane, 2)),
		classes:       table("classes", classes),
	}
}

// stringState holds the registers with which the generated code searches a string for stops, in
// windows of 32 bytes. A stop is a quote, a backslash or a control character.
type stringState struct {
	tables                   stringTables
	flip, bound, backslashes reg.VecVirtual

	lastPair reg.GPVirtual  // the position at which the last two windows of the data start; may be negative
	base     reg.GPVirtual  // the position that bit 0 of stops stands for
	stops    reg.GPVirtual  // a bit for each upcoming stop that has been found; may be 0
	distance reg.GPVirtual  // the bytes from base to the first of those stops
	escapes  reg.GPVirtual  // 1 once a backslash has been seen
	allBytes reg.VecVirtual // the bitwise OR of all windows, which shows whether the strings are ASCII
}

func (s *scanner) prepareStrings(t stringTables) {
	s.stringState = stringState{
		tables: t, flip: vector(t.flip), bound: vector(t.bound), backslashes: vector(t.backslashes),
		lastPair: build.GP64(), base: zero(), stops: zero(), distance: build.GP64(), escapes: zero(), allBytes: build.YMM(),
	}
	build.LEAQ(operand.Mem{Base: s.size, Disp: -2 * window}, s.lastPair)
	build.VPXOR(s.allBytes, s.allBytes, s.allBytes)
}

func vector(from operand.Mem) reg.VecVirtual {
	v := build.YMM()
	build.VMOVDQU(from, v)
	return v
}

// str moves over a string. One search usually finds the stops of several strings. That matters
// because a search has to wait for the result of the one before it.
//
// If share is false, a search for the end of this string serves no other. The next search then
// starts at a key whatever the length of this string, which keeps the branches predictable.
func (s *scanner) str(share bool) {
	search, found := s.label(), s.label()
	build.BLSRQ(s.stops, s.stops) // the opening quote
	build.TZCNTQ(s.stops, s.distance)
	build.JCS(s.aside(func() {
		build.LEAQ(operand.Mem{Base: s.at, Disp: 1}, s.base)
		place(search)
		s.search()
		build.TZCNTQ(s.stops, s.distance)
		if !share {
			s.forgetStops()
		}
		build.JMP(found)
	}))
	place(found)
	build.BLSRQ(s.stops, s.stops)
	build.LEAQ(operand.Mem{Base: s.base, Index: s.distance, Scale: 1}, s.at)
	s.load()
	s.unless('"', s.aside(func() {
		s.unless('\\', fail)
		s.adjacentEscapes()
		s.searchPastEscapes(search)
		build.JMP(found)
	}))
	build.INCQ(s.at)
}

func (s *scanner) forgetStops() { build.XORL(s.stops.As32(), s.stops.As32()) }

// findStops sets stops for the window at position+offset. It returns the window and its backslashes.
func (s *scanner) findStops(position reg.Register, offset int, stops reg.GPVirtual) (text, backslashes reg.VecVirtual) {
	text, backslashes = vector(operand.Mem{Base: s.data, Index: position, Scale: 1, Disp: offset}), build.YMM()
	// The flip turns a quote into a space. The subtraction then sets the high bit for bytes up to that.
	isStop := build.YMM()
	build.VPXOR(text, s.flip, isStop)
	build.VPSUBUSB(isStop, s.bound, isStop)
	build.VPCMPEQB(text, s.backslashes, backslashes)
	build.VPOR(backslashes, isStop, isStop)
	build.VPMOVMSKB(isStop, stops.As32())
	build.VPOR(text, s.allBytes, s.allBytes)
	return text, backslashes
}

// search advances s.base until s.stops is not empty.
func (s *scanner) search() {
	high, done := build.GP64(), s.label()
	build.SUBQ(operand.U8(2*window), s.base)
	more := s.here()
	build.ADDQ(operand.U8(2*window), s.base)
	build.CMPQ(s.base, s.lastPair)
	build.JGT(s.aside(func() {
		build.Comment("The last window starts earlier, so that nothing is read past the end.")
		next, from := s.here(), build.GP64()
		build.LEAQ(operand.Mem{Base: s.lastPair, Disp: window}, from)
		build.CMPQ(s.base, from)
		build.CMOVQLT(s.base, from)
		s.findStops(from, 0, s.stops)
		build.NEGQ(from)
		build.ADDQ(s.base, from)
		build.SHRXQ(from, s.stops, s.stops)
		build.TESTQ(s.stops, s.stops)
		build.JNZ(done)
		build.ADDQ(operand.U8(window), s.base)
		build.CMPQ(s.base, s.size)
		build.JLT(next)
		build.JMP(fail)
	}))
	s.findStops(s.base, 0, s.stops)
	s.findStops(s.base, window, high)
	build.SHLQ(operand.U8(window), high)
	build.ORQ(high, s.stops)
	build.JZ(more)
	place(done)
}

// searchPastEscapes sets s.base and s.distance to the next stop that is not part of a common escape.
// It spares a string with many escapes a branch for each. Near the end of the data, it jumps to search.
func (s *scanner) searchPastEscapes(search label) {
	letters, common := vector(s.tables.commonEscapes), build.YMM()
	build.LEAQ(operand.Mem{Base: s.at, Disp: -window}, s.base)
	more := s.here()
	build.ADDQ(operand.U8(window), s.base)
	build.LEAQ(operand.Mem{Base: s.base, Disp: window}, s.distance)
	build.CMPQ(s.distance, s.size)
	build.JGT(search)
	text, backslashes := s.findStops(s.base, 0, s.stops)
	starts := escapeStarts(backslashes)
	build.VPSHUFB(text, letters, common)
	build.VPCMPEQB(text, common, common)
	build.VPMOVMSKB(common, s.c)
	build.SHRL(operand.U8(1), s.c)
	build.ANDL(s.c, starts)
	build.LEAL(operand.Mem{Base: starts.As64(), Index: starts.As64(), Scale: 2}, starts) // both bytes of each
	build.ANDNL(s.stops.As32(), starts, starts)
	build.JZ(more)
	build.TZCNTL(starts, s.distance.As32())
	s.forgetStops()
}

// escapeStarts returns a bit for every second backslash of each run, beginning with the first.
// Finding them with a subtraction is from simdjson, by Langdale, Lemire and others.
func escapeStarts(backslashes reg.VecVirtual) reg.GPVirtual {
	const odd = operand.U32(0xaaaaaaaa)
	all, starts := build.GP32(), build.GP32()
	build.VPMOVMSKB(backslashes, all)
	build.LEAL(operand.Mem{Base: all.As64(), Index: all.As64(), Scale: 1}, starts)
	build.ORL(odd, starts)
	build.SUBL(all, starts)
	build.XORL(odd, starts)
	build.ANDL(all, starts)
	return starts
}

// adjacentEscapes moves over one or more escapes.
func (s *scanner) adjacentEscapes() {
	classes, valid := build.GP64(), s.label()
	build.LEAQ(s.tables.classes, classes)
	build.MOVL(operand.U32(1), s.escapes.As32())
	test := func(offset int, class operand.U8) {
		build.MOVBLZX(s.byteAt(offset), s.c)
		build.TESTB(class, operand.Mem{Base: classes, Index: s.c.As64(), Scale: 1})
	}
	more := s.here()
	test(1, shortEscape)
	build.JNZ(valid)
	s.unless('u', fail)
	for i := range 4 {
		test(2+i, hexDigit)
		build.JZ(fail)
	}
	build.ADDQ(operand.U8(4), s.at)
	place(valid)
	build.ADDQ(operand.U8(2), s.at)
	s.load()
	s.when('\\', more)
}
