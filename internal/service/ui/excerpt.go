package ui

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/record/recordfmt"
)

// excerptColumns is how much of a bad line is shown.
const excerptColumns = 64

// Spot is a position in text of one or more lines.
type Spot struct {
	Line   int    // the line number, counted from 0
	Column int    // the column in characters, counted from 1
	text   []byte // the line that holds the spot
	at     int    // byte position in text
}

// Locate returns the spot at byte pos of raw, clamped to its length. The spot refers to raw.
func Locate(raw []byte, pos int) Spot {
	pos = max(0, min(pos, len(raw)))
	begin := bytes.LastIndexByte(raw[:pos], '\n') + 1
	end := len(raw)
	if i := bytes.IndexByte(raw[pos:], '\n'); i >= 0 {
		end = pos + i
	}
	return Spot{
		Line:   bytes.Count(raw[:pos], []byte("\n")),
		Column: utf8.RuneCount(raw[begin:pos]) + 1,
		text:   raw[begin:end],
		at:     pos - begin,
	}
}

// Excerpt returns two indented lines: the escaped text around the spot, and a caret
// under it.
func (s Spot) Excerpt() string {
	// The excerpt starts at the start of the line, or so that the spot is near the middle.
	const before = excerptColumns / 2
	from := s.at
	for width := 0; from > 0; {
		_, size := utf8.DecodeLastRune(s.text[:from])
		width += utf8.RuneCount(recordfmt.AppendVisible(nil, s.text[from-size:from]))
		if width > before {
			break
		}
		from -= size
	}
	line, caret := make([]byte, 0, excerptColumns), -1
	if from > 0 {
		line = append(line, "..."...)
	}
	width := len(line)
	rest := s.text[from:]
	for pos := from; len(rest) > 0; {
		_, size := utf8.DecodeRune(rest)
		if pos >= s.at && caret < 0 {
			caret = width
		}
		cell := recordfmt.AppendVisible(nil, rest[:size])
		if width+utf8.RuneCount(cell) > excerptColumns {
			line = append(line, "..."...)
			break
		}
		line = append(line, cell...)
		width += utf8.RuneCount(cell)
		rest, pos = rest[size:], pos+size
	}
	if caret < 0 {
		caret = width
	}
	return "    " + string(line) + "\n    " + strings.Repeat(" ", caret) + "^"
}
