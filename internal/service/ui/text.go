package ui

import (
	"strconv"

	"example.com/jlq/internal/base/cells"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/recordfmt"
)

// Int formats n in decimal.
func Int[N human.Integer](n N) string {
	if n < 0 {
		return strconv.FormatInt(int64(n), 10)
	}
	return strconv.FormatUint(uint64(n), 10)
}

// Count is [human.Count].
func Count[N human.Integer](n N, noun string) string { return human.Count(n, noun) }

// Records is Count(n, "record").
func Records[N human.Integer](n N) string { return Count(n, "record") }

// Visible escapes the characters of text that could control a terminal.
func Visible(text string) string { return string(recordfmt.AppendVisible(nil, []byte(text))) }

// Bytes formats a size in decimal units: "14.2 MB".
func Bytes(n int64) string { return human.Bytes(n) }

// TruncateLeft shortens text to at most the given number of characters by replacing
// its start with an ellipsis.
func TruncateLeft(text string, most int) string {
	letters := []rune(text)
	if len(letters) <= most {
		return text
	}
	if most < 2 {
		return ""
	}
	return "…" + string(letters[len(letters)-most+1:])
}

// Width estimates the number of terminal columns that printable text takes.
func Width(text string) int { return cells.Width(text) }

// Fit shortens text to at most width columns. It replaces the middle with an ellipsis,
// because paths and messages often differ only at one end.
func Fit(text string, width int) string {
	if Width(text) <= width {
		return text
	}
	tail := width / 3
	head, _ := cells.Start(text, width-tail-1)
	return text[:head] + "…" + text[len(text)-cells.End(text, tail):]
}
