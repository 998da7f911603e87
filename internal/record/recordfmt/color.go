package recordfmt

import (
	"bytes"

	"example.com/jlq/internal/record/jsonl"
)

// class is a kind of token that has its own color.
type class uint8

const (
	plainText class = iota // white space and punctuation
	keyText
	stringText
	numberText
	wordText // true, false, null
	metaText // offsets, IDs and logger names
	timeText
	messageText
	infoText
	warnText
	errorText
	matchText
	colorOff
)

// Palette holds the terminal escape sequence that starts the color of each class of
// token, or "" for no color.
type Palette [colorOff + 1]string

// Colors is a palette that is readable on dark and light backgrounds.
var Colors = Palette{
	keyText:     "\x1b[34m",
	stringText:  "\x1b[32m",
	numberText:  "\x1b[36m",
	wordText:    "\x1b[35m",
	metaText:    "\x1b[90m",
	timeText:    "\x1b[90m",
	messageText: "\x1b[1m",
	infoText:    "\x1b[32m",
	warnText:    "\x1b[33m",
	errorText:   "\x1b[1;31m",
	matchText:   "\x1b[1;31m",
	colorOff:    "\x1b[0m",
}

// paint appends text in the color of c.
func (p *Palette) paint(dst []byte, c class, text string) []byte {
	if p[c] == "" {
		return append(dst, text...)
	}
	return append(append(append(dst, p[c]...), text...), p[colorOff]...)
}

// AppendColored appends src, valid JSON of one or more lines, in the colors of p.
// It escapes characters that a terminal would interpret.
func AppendColored(dst, src []byte, p Palette) []byte {
	for i := 0; i < len(src); {
		class := wordText
		switch c := src[i]; c {
		case ' ', '\n', '{', '}', '[', ']', ':', ',':
			dst = append(dst, c)
			i++
			continue
		case '"':
			class = stringText
		case '-', '0', '1', '2', '3', '4', '5', '6', '7', '8', '9':
			class = numberText
		}
		end := jsonl.SkipToken(src, i)
		if class == stringText && bytes.HasPrefix(src[jsonl.SkipSpace(src, end):], []byte{':'}) {
			class = keyText
		}
		dst = append(dst, p[class]...)
		dst = AppendVisible(dst, src[i:end])
		dst = append(dst, p[colorOff]...)
		i = end
	}
	return dst
}
