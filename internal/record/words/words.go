// Package words defines the tokens of the search index, and conditions on them.
//
// A word is a maximal run of letters, marks, digits and underscores, as for grep -w.
// Words are compared by a hash that ignores letter case. Search indexes store these
// hashes, so any change to them requires a new version of that format.
package words

import (
	"unicode"
	"unicode/utf8"
)

// Hash identifies a word. It is never 0.
type Hash uint64

// The parameters of 64-bit FNV-1a, which is applied to code points instead of bytes.
const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

// foldedASCII holds the result of fold for each ASCII character. It is 0 for a byte that
// is not ASCII or cannot be part of a word.
var foldedASCII = func() (table [256]byte) {
	for c := range rune(utf8.RuneSelf) {
		if c == '_' || '0' <= c && c <= '9' || 'A' <= c && c <= 'Z' {
			table[c] = byte(c)
		} else if 'a' <= c && c <= 'z' {
			table[c] = byte(c - 'a' + 'A')
		}
	}
	return table
}()

// Allows reports whether r can be part of a word.
func Allows(r rune) bool {
	if r < utf8.RuneSelf {
		return foldedASCII[r] != 0
	}
	return unicode.In(r, unicode.L, unicode.M, unicode.N)
}

// fold returns the lowest code point that equals r if case is ignored, or 0 if r
// cannot be part of a word.
func fold(r rune) rune {
	if !Allows(r) {
		return 0
	}
	lowest := r
	for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
		lowest = min(lowest, other)
	}
	return lowest
}

// Each calls visit for each word of text, which is text[start:end]. Invalid UTF-8
// separates words.
func Each(text []byte, visit func(h Hash, start, end int)) {
	for i := 0; i < len(text); {
		h, start, size := uint64(fnvOffset), i, 0
		for ; i < len(text); i += size {
			r := rune(foldedASCII[text[i]])
			if size = 1; r == 0 {
				if text[i] < utf8.RuneSelf {
					break
				}
				r, size = utf8.DecodeRune(text[i:])
				if r = fold(r); r == 0 {
					break
				}
			}
			h = (h ^ uint64(r)) * fnvPrime
		}
		if i > start {
			// FNV leaves the high bits of short words alike.
			h = (h ^ h>>32) * 0x9e3779b97f4a7c15
			visit(Hash(h^h>>32|1), start, i)
		}
		i += size
	}
}
