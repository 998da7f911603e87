package grep

import (
	"bytes"
	"regexp/syntax"
	"slices"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/rare"
)

// A file from Windows may start with a byte order mark, and files that were joined may have one on any line. No editor
// shows it, so it must not keep ^ from matching. A pattern that names the mark still finds it.

func isLineStart(re *syntax.Regexp) bool {
	return re.Op == syntax.OpBeginText || re.Op == syntax.OpBeginLine
}

func namesBOM(re *syntax.Regexp) bool {
	return re.Op == syntax.OpLiteral && slices.Contains(re.Rune, '\ufeff')
}

// hasBOM reports whether text contains a byte order mark. It first looks for the mark's first byte, which is faster and
// which most text lacks.
func hasBOM(text []byte) bool {
	first := bytes.IndexByte(text, jsonl.BOM[0])
	return first >= 0 && rare.Index(text, jsonl.BOM, 1, first) < len(text)
}

// appendWithoutBOMs appends text without the byte order marks at the starts of its lines.
func appendWithoutBOMs(dst, text []byte) []byte {
	for line := range bytes.Lines(text) {
		dst = append(dst, jsonl.SkipBOM(line)...)
	}
	return dst
}
