package grep

import (
	"encoding/binary"
	"slices"
	"unicode"
	"unicode/utf8"
)

// folder maps all cases of a letter to one, so that folded texts can be compared as
// bytes. It is indexed by rune and covers only ASCII and the letters of the patterns. An
// entry of 0 leaves the rune unchanged.
type folder []rune

// newFolder returns a folder for the letters of texts.
func newFolder(texts []string) folder {
	f := make(folder, utf8.RuneSelf)
	add := func(r rune) {
		if int(r) < len(f) && f[r] != 0 {
			return
		}
		for other := r; ; {
			f = append(f, make(folder, max(0, int(other)+1-len(f)))...)
			f[other] = r
			if other = unicode.SimpleFold(other); other == r {
				return
			}
		}
	}
	for r := 'a'; r <= 'z'; r++ { // ASCII must fold to lower case, as it does in copyLower
		add(r)
	}
	for _, text := range texts {
		for _, r := range text {
			if r >= utf8.RuneSelf {
				add(r)
			}
		}
	}
	return f
}

// fold returns text in folded form, reusing buf. The result has as many characters
// as text, but their sizes may differ: U+212A folds to k.
func (f folder) fold(buf, text []byte) []byte {
	buf = buf[:0]
	for len(text) > 0 {
		buf = slices.Grow(buf, len(text))
		n := copyLower(buf[len(buf):len(buf)+len(text)], text)
		buf, text = buf[:len(buf)+n], text[n:]
		for stop := max(0, len(text)-8); len(text) > stop; {
			r, size := utf8.DecodeRune(text)
			if int(r) < len(f) && f[r] != 0 {
				buf = utf8.AppendRune(buf, f[r])
			} else {
				buf = append(buf, text[:size]...)
			}
			text = text[size:]
		}
	}
	return buf
}

// copyLower copies src to dst in lower case, 8 bytes at a time, and stops before a
// word that is incomplete or not ASCII. It returns the number of bytes copied.
func copyLower(dst, src []byte) (n int) {
	const ones, high = 0x0101010101010101, 0x8080808080808080
	dst = dst[:len(src)]
	for ; n < len(src)-7; n += 8 {
		w := binary.LittleEndian.Uint64(src[n : n+8 : n+8])
		if w&high != 0 {
			break
		}
		upper := (w + (0x80-'A')*ones) &^ (w + (0x80-'Z'-1)*ones) & high
		binary.LittleEndian.PutUint64(dst[n:n+8:n+8], w|upper>>2)
	}
	return n
}
