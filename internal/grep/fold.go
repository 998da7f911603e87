package grep

import (
	"encoding/binary"
	"slices"
	"unicode"
	"unicode/utf8"
)

// folder maps all cases of a letter to one, so that folded texts can be compared
// as bytes. It is indexed by rune and covers only the letters of the patterns. Zero
// leaves a rune unchanged.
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
	for r := 'a'; r <= 'z'; r++ { // fold lowers ASCII without the table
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
	const ones, high = 0x0101010101010101, 0x8080808080808080
	buf = slices.Grow(buf[:0], len(text))
	for len(text) > 0 {
		for len(text) >= 8 {
			w := binary.LittleEndian.Uint64(text)
			if w&high != 0 {
				break
			}
			upper := (w + (0x80-'A')*ones) &^ (w + (0x80-'Z'-1)*ones) & high
			buf, text = binary.LittleEndian.AppendUint64(buf, w|upper>>2), text[8:]
		}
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
