package jsonl

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math/bits"
)

// This file is the skipping scanner. It finds the ends of tokens and values
// without validating them. Even on invalid input, every position that it returns
// is at most len(d).

var (
	isDelimiter = byteSet(" \t\r\n,:{}[]\"")
	isScalar    = byteSet("0123456789+-.eEtrufalsn") // the bytes that occur in a number, true, false or null
)

func byteSet(members string) (set [256]bool) {
	for _, c := range []byte(members) {
		set[c] = true
	}
	return set
}

// SkipBOM returns d without leading byte order marks. There are several if an empty file was joined to another.
func SkipBOM(d []byte) []byte {
	for len(d) >= len(BOM) && string(d[:len(BOM)]) == BOM { // unlike bytes.TrimPrefix, this makes no call
		d = d[len(BOM):]
	}
	return d
}

// IsSpace reports whether c is JSON white space.
func IsSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

// BeginsValue reports whether a value can begin with c.
func BeginsValue(c byte) bool { return allows[c]&wantValue != 0 }

// SkipSpace returns the first position at or after i that is not white space.
func SkipSpace(d []byte, i int) int {
	// The comparison with ' ' lets compact JSON leave the loop in one branch.
	for i < len(d) && d[i] <= ' ' && IsSpace(d[i]) {
		i++
	}
	return i
}

// SkipString returns the position after the string whose opening quote is d[i],
// or len(d) if the string is unterminated.
func SkipString(d []byte, i int) int {
	i++ // the opening quote
	// Most strings are short, so testing two words beats a call of IndexByte.
	if i+16 <= len(d) {
		w := d[i : i+16 : i+16]
		m := quotes(binary.LittleEndian.Uint64(w))
		if m == 0 {
			m = quotes(binary.LittleEndian.Uint64(w[8:]))
			i += 8
		}
		i += bits.TrailingZeros64(m) / 8
		if m != 0 && d[i-1] != '\\' {
			return i + 1
		}
	}
	n := bytes.IndexByte(d[i:], '"')
	if n < 0 {
		return len(d)
	}
	i += n
	if d[i-1] != '\\' {
		return i + 1
	}
	// The quote may be escaped. Decode from the first backslash before it. More
	// escaped quotes usually follow, too close together for IndexByte.
	for d[i-1] == '\\' {
		i--
	}
	for ; i < len(d); i = plain(d, i+1) {
		switch d[i] {
		case '"':
			return i + 1
		case '\\':
			i++
		}
	}
	return len(d)
}

// quotes sets the high bit of each byte of w that is a double quote. Only the
// lowest bit that it sets is exact.
func quotes(w uint64) uint64 {
	const lo, hi = 0x0101010101010101, 0x8080808080808080
	w ^= lo * '"'
	return (w - lo) &^ w & hi
}

// SkipToken returns the position after the token at i < len(d): a string, one
// byte of punctuation or white space, or any other bytes up to the next of these.
func SkipToken(d []byte, i int) int {
	switch c := d[i]; {
	case c == '"':
		return SkipString(d, i)
	case isDelimiter[c]:
		return i + 1
	}
	for i < len(d) && !isDelimiter[d[i]] {
		i++
	}
	return i
}

// SkipValue returns the position after the value that begins at i < len(d), or
// len(d) if the value is unterminated. A number or keyword ends at the first byte
// that cannot be part of one, so the caller sees any garbage that follows it.
func SkipValue(d []byte, i int) int {
	switch c := d[i]; {
	case c == '"':
		return SkipString(d, i)
	case c != '{' && c != '[':
		for i++; i < len(d) && isScalar[d[i]]; {
			i++
		}
		return i
	}
	for depth := 0; i < len(d); {
		switch d[i] {
		case '"':
			i = SkipString(d, i)
			continue
		case '{', '[':
			depth++
		case '}', ']':
			depth--
			if depth == 0 {
				return i + 1
			}
		}
		i++
	}
	return len(d)
}

// Elements yields the elements of the array that begins at d[0]. It stops at the
// end of the array or where the array is malformed.
func Elements(d []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := SkipSpace(d, 1); i < len(d) && BeginsValue(d[i]); i = SkipSpace(d, i+1) {
			end := SkipValue(d, i)
			if !yield(d[i:end:end]) {
				return
			}
			if i = SkipSpace(d, end); i == len(d) || d[i] != ',' {
				return
			}
		}
	}
}

// Members calls visit for each member of obj, with the key as it appears between
// its quotes. It reports whether obj is one complete object. obj must have no
// white space around it.
func Members(obj []byte, visit func(key, value []byte)) bool {
	return membersUntil(obj, new(bool), visit)
}

// membersUntil is like [Members], but returns true as soon as visit sets *done.
func membersUntil(obj []byte, done *bool, visit func(key, value []byte)) bool {
	if len(obj) < 2 || obj[0] != '{' {
		return false
	}
	i := SkipSpace(obj, 1)
	if i < len(obj) && obj[i] == '}' {
		return i == len(obj)-1
	}
	for ; i < len(obj) && obj[i] == '"'; i = SkipSpace(obj, i+1) {
		end := SkipString(obj, i)
		colon := SkipSpace(obj, end)
		start := SkipSpace(obj, colon+1)
		if start >= len(obj) || obj[colon] != ':' || !BeginsValue(obj[start]) {
			return false
		}
		key := obj[i+1 : end-1]
		if c := obj[start]; c == '{' || c == '[' {
			end = SkipValue(obj, start)
		} else {
			end = SkipToken(obj, start) // a value such as -Infinity must not hide the other members
		}
		if i = SkipSpace(obj, end); i == len(obj) {
			return false
		}
		visit(key, obj[start:end:end])
		if obj[i] != ',' {
			return obj[i] == '}' && i == len(obj)-1
		}
		if *done {
			return true
		}
	}
	return false
}
