//go:build !purego

package jsonl

import "golang.org/x/sys/cpu"

var hasVector = cpu.X86.HasAVX2 && cpu.X86.HasBMI1 && cpu.X86.HasBMI2

// scanAVX2 returns the position after the object or array that data begins with. It returns 0 if
// that is invalid, contains a newline or has more than 63 levels. It does not check UTF-8. data
// must have at least [windowBytes], and end in a newline or a closing bracket. Nothing outside
// it is read. internal/dev/tools/avx2 generates the code.
//
// count is the number of members of the object. Their bounds are stored in members if they all fit.
// members must not be empty. ascii may be false because of bytes after the value.
//
// The two boolean results are not adjacent, because the compiler would then read both with one
// load, which stalls.
//
//go:noescape
func scanAVX2(data []byte, members [][4]uint32) (end int, escapes bool, count int, ascii bool)

// skipTextAVX2 returns the length of a prefix of block in which a visible ASCII character follows
// each newline. It may be up to 64 bytes shorter than the longest such prefix.
//
//go:noescape
func skipTextAVX2(block []byte) int
