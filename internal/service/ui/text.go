package ui

import (
	"slices"
	"strconv"
	"unicode"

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

// wide covers the main blocks of East Asian characters and emoji, which take two columns.
var wide = [][2]rune{
	{0x1100, 0x115f}, {0x26a1, 0x26a1}, {0x2705, 0x2705}, {0x2728, 0x2728}, {0x274c, 0x274c}, {0x2e80, 0xa4cf}, {0xac00, 0xd7a3},
	{0xf900, 0xfaff}, {0xfe30, 0xfe6f}, {0xff01, 0xff60}, {0xffe0, 0xffe6}, {0x1f300, 0x1faff}, {0x20000, 0x3fffd},
}

func runeWidth(r rune) int {
	switch {
	case r < 0x300:
	case unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf):
		return 0
	case slices.ContainsFunc(wide, func(block [2]rune) bool { return block[0] <= r && r <= block[1] }):
		return 2
	}
	return 1
}

// Width estimates the number of terminal columns that printable text takes.
func Width(text string) (n int) {
	for _, r := range text {
		n += runeWidth(r)
	}
	return n
}

// Fit shortens text to at most width columns. It replaces the middle with an ellipsis,
// because paths and messages often differ only at one end.
func Fit(text string, width int) string {
	total := Width(text)
	if total <= width {
		return text
	}
	head, column, tail := 0, 0, width/3
	for i, r := range text {
		if column < width-tail {
			head = i
		} else if total-column <= tail && runeWidth(r) > 0 {
			return text[:head] + "…" + text[i:]
		}
		column += runeWidth(r)
	}
	return text[:head] + "…"
}
