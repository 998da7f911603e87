package ui

import (
	"fmt"
	"strconv"

	"example.com/jlq/internal/record/recordfmt"
)

type integer interface {
	~int | ~int32 | ~int64 | ~uint | ~uint32 | ~uint64
}

// Int formats n in decimal.
func Int[N integer](n N) string {
	if n < 0 {
		return strconv.FormatInt(int64(n), 10)
	}
	return strconv.FormatUint(uint64(n), 10)
}

// Count formats n with a noun whose plural ends in s: "1 segment", "2 segments".
func Count[N integer](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return Int(n) + " " + noun + "s"
}

// Records is Count(n, "record").
func Records[N integer](n N) string { return Count(n, "record") }

// Visible escapes the characters of text that could control a terminal.
func Visible(text string) string { return string(recordfmt.AppendVisible(nil, []byte(text))) }

// Bytes formats a size in decimal units: "14.2 MB".
func Bytes(n int64) string {
	if n < 1000 {
		return fmt.Sprintf("%d B", n)
	}
	value, units := float64(n)/1000, "kMGTPE"
	for value >= 999.95 {
		value /= 1000
		units = units[1:]
	}
	return fmt.Sprintf("%.1f %cB", value, units[0])
}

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
