package human

import (
	"strings"
	"unicode/utf8"
)

// Caret returns line, and beneath it a caret under the byte position at. Both start with indent. Only the part of a
// long line around that position is shown.
func Caret(indent, line string, at int) string {
	const around = 200 // bytes on each side
	before, after := line[:at], line[at:]
	if len(before) > around {
		before = "…" + strings.ToValidUTF8(before[len(before)-around:], "")
	}
	if len(after) > around {
		after = strings.ToValidUTF8(after[:around], "") + "…"
	}
	shown := strings.ReplaceAll(before+after, "\t", " ")
	return indent + shown + "\n" + indent + strings.Repeat(" ", utf8.RuneCountInString(before)) + "^"
}
