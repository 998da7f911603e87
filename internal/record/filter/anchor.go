package filter

import (
	"bytes"
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/record/rare"
)

// anchored is a text and the position of its rarest byte, which a search for the text looks for
// first. The text has no backslash or control character, and any quote in it is the start or the
// end of a JSON string.
type anchored struct {
	text   string
	at     int    // the index in text of its rarest byte
	escape string // the prefix, such as \u00, of every JSON escape that could stand for a character of text
}

func anchor(text string) anchored {
	a := anchored{text: text, escape: `\u00`}
	for i := range len(text) {
		if rare.Rank(text[i]) > rare.Rank(text[a.at]) {
			a.at = i
		}
		if text[i] >= utf8.RuneSelf {
			a.escape = `\u`
		}
	}
	if strings.Contains(text, "/") {
		a.escape = `\`
	}
	return a
}

// index returns the first position of the text at or after i, or len(data).
func (a *anchored) index(data []byte, i int) int { return rare.Index(data, a.text, a.at, i) }

// indexEscape returns the first position at or after i of what may be an escape of one of
// the text's characters, or len(data).
func (a *anchored) indexEscape(data []byte, i int) int {
	for ; ; i++ {
		if i = rare.Index(data, a.escape, 0, i); len(a.escape) < 4 || i+6 > len(data) {
			return i
		}
		var c [1]byte
		if _, err := hex.Decode(c[:], data[i+4:i+6]); err != nil || strings.IndexByte(a.text, c[0]) >= 0 && c[0] != '"' {
			return i
		}
	}
}

// occursIn reports whether data may contain the text in any spelling.
func (a *anchored) occursIn(data []byte) bool {
	return a.index(data, 0) < len(data) || bytes.IndexByte(data, '\\') >= 0 && a.indexEscape(data, 0) < len(data)
}
