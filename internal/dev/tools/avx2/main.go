// Avx2 generates jlq's assembly code with avo. It is a module of its own, so that users of
// jlq do not download avo. Run it from this directory:
//
//	go generate
package main

//go:generate go run . -out ../../../record/jsonl/structure_amd64.s -pkg jsonl structure
//go:generate go run . -out ../../../record/rare/vector_amd64.s -pkg rare vector
//go:generate go run . -out ../../../storage/checksum/crc_amd64.s -pkg checksum crc

import (
	"encoding/binary"
	"flag"
	"log"

	"github.com/mmcloughlin/avo/attr"
	"github.com/mmcloughlin/avo/build"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

func main() {
	flag.Parse()
	routines := map[string][]func(){
		"structure": {scan, skipText},
		"vector":    {find, findEscape, countLines, skipToNUL},
		"crc":       {updateCRC, hasVPCLMULQDQ},
	}[flag.Arg(0)]
	if routines == nil {
		log.Fatal("name a file to generate: structure, vector or crc")
	}
	build.ConstraintExpr("!purego")
	for _, generate := range routines {
		generate()
	}
	build.Generate()
}

// table declares read-only data. Its length is a multiple of 8.
func table(name string, data []byte) operand.Mem {
	mem := build.GLOBL(name, attr.RODATA|attr.NOPTR)
	for i := 0; i < len(data); i += 8 {
		build.DATA(i, operand.U64(binary.LittleEndian.Uint64(data[i:])))
	}
	return mem
}

// zero returns a new register that holds 0.
func zero() reg.GPVirtual {
	r := build.GP64()
	build.XORL(r.As32(), r.As32())
	return r
}

// clone returns a new register that holds the value of from.
func clone(from operand.Op) reg.GPVirtual {
	r := build.GP64()
	build.MOVQ(from, r)
	return r
}
