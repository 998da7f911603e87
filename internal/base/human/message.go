package human

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// Integer holds the types that [Count] accepts.
type Integer interface {
	~int | ~int32 | ~int64 | ~uint | ~uint32 | ~uint64
}

// Count formats n with a noun whose plural ends in s: "1 segment", "2 segments".
func Count[N Integer](n N, noun string) string {
	switch {
	case n == 1:
		return "1 " + noun
	case n < 0:
		return strconv.FormatInt(int64(n), 10) + " " + noun + "s"
	}
	return strconv.FormatUint(uint64(n), 10) + " " + noun + "s"
}

// Excerpt returns the first 60 characters of text for a message, and "…" if there are more.
// It escapes what is not [Printable], as in \x1b.
func Excerpt(text []byte) string {
	var b strings.Builder
	for n := 0; len(text) > 0; n++ {
		if n == 60 {
			return b.String() + "…"
		}
		_, size := utf8.DecodeRune(text)
		c := string(text[:size])
		if text = text[size:]; !Printable(c) {
			c = strings.Trim(strconv.Quote(c), `"`)
		}
		b.WriteString(c)
	}
	return b.String()
}

// Printable reports whether text is UTF-8 that a terminal shows as it is, on one line.
func Printable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) })
}
