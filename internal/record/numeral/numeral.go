// Package numeral reads JSON numbers exactly, however they are spelled. Filters and the search index share it, because
// they must agree on which spellings are the same number.
package numeral

import (
	"bytes"
	"regexp"
	"slices"
	"sync"

	"example.com/jlq/internal/record/jsonl"
)

// looseNumber captures the minus sign, integer part, fraction and exponent.
var looseNumber = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:\+|(-))?(\d*)\.?(\d*)([eE][+-]?\d+)?$`) })

// Of returns the JSON number that a raw value is or, as a string, contains. It
// returns nil for other values. A string may have surrounding white space, a plus sign,
// leading zeros, and no digit on one side of the point. The result may be part of value.
func Of(value []byte) []byte {
	if len(value) == 0 {
		return nil
	}
	switch value[0] {
	case '"':
		return inString(value[1:max(len(value)-1, 1)])
	case 'n', 'f', 't', '[', '{':
		return nil
	}
	return value
}

// inString is [Of] for the text between the quotes of a string.
func inString(text []byte) []byte {
	if isPlainNumber(text) {
		return text
	}
	if bytes.IndexByte(text, '\\') >= 0 {
		text = jsonl.AppendUnescaped(nil, text)
	}
	text = bytes.TrimSpace(text)
	if !slices.ContainsFunc(text, isDigit) || len(bytes.TrimLeft(text, "0123456789+-.eE")) > 0 {
		return nil
	}
	if jsonl.CheckStrict(text, -1) == nil {
		return text
	}
	m := looseNumber().FindSubmatch(text)
	if m == nil || len(m[2])+len(m[3]) == 0 {
		return nil
	}
	whole := bytes.TrimLeft(m[2], "0")
	if len(whole) == 0 {
		whole = []byte("0")
	}
	if len(m[3]) == 0 {
		return slices.Concat(m[1], whole, m[4])
	}
	return slices.Concat(m[1], whole, []byte("."), m[3], m[4])
}

// isPlainNumber reports whether text is a JSON number without a sign or an exponent, as most quoted numbers are.
func isPlainNumber(text []byte) bool {
	n := LeadingDigits(text)
	if n == 0 || n > 1 && text[0] == '0' {
		return false
	}
	rest := text[n:]
	return len(rest) == 0 || len(rest) > 1 && rest[0] == '.' && LeadingDigits(rest[1:]) == len(rest)-1
}

// LeadingDigits returns the number of ASCII digits at the start of text.
func LeadingDigits(text []byte) (n int) {
	for n < len(text) && isDigit(text[n]) {
		n++
	}
	return n
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
