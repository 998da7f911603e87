package render

import (
	"bytes"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/query"
)

// Highlight makes p color the matches of patterns in the text that it prints. That text has colors of its own, which the
// patterns do not see. It must be called before the first record.
func (p *Printer) Highlight(patterns *query.Grep) {
	p.highlight = private.Of(patterns).WithoutColors()
}

// appendHighlighted appends formatted text with the matches of patterns in the color of a match. After each match, the
// text's own color continues.
func appendHighlighted(dst, text []byte, patterns *query.Grep) []byte {
	for line := range bytes.Lines(text) {
		var color []byte // the last color code in line[:done]
		done := 0
		for start, end := range patterns.Find(bytes.TrimSuffix(line, []byte{'\n'})) {
			dst = append(dst, line[done:start]...)
			dst = append(dst, colorOff+matchColor...)
			for from, to := range grep.ColorCodes(line[done:end]) {
				if code := line[done+from : done+to]; code[0] == '\x1b' { // A code in a JSON escape is printed as text.
					color = code
					dst = append(dst, line[start:max(start, done+from)]...)
					start = max(start, done+to)
				}
			}
			dst = append(dst, line[start:end]...)
			dst = append(append(dst, colorOff...), color...)
			done = end
		}
		dst = append(dst, line[done:]...)
	}
	return dst
}
