package filter

import (
	"bytes"
	"regexp"
	"strings"
	"sync"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
)

// This file decides when values of different types may mean the same. Filters, sorts, joins and
// counts share it.

// Unquoted returns the number or boolean that a raw string holds in its plainest spelling, or else
// raw. Different strings therefore stay different, such as "7" and "007", or "1.1" and "1.10".
func Unquoted(raw []byte) []byte {
	if kindOf(raw) != kindString {
		return raw
	}
	text := inside(raw)
	if len(text) == 0 || text[0] > '9' && text[0] != 't' && text[0] != 'f' && text[0] != '\\' {
		return raw
	}
	if bytes.Contains(text, []byte(`\u00`)) {
		text = jsonl.AppendUnescaped(nil, text)
	}
	if string(text) == "true" || string(text) == "false" {
		return text
	}
	digits := bytes.TrimPrefix(text, []byte("-"))
	n := numeral.LeadingDigits(digits)
	if n == 0 || n > 1 && digits[0] == '0' || string(text) == "-0" {
		return raw
	}
	if rest := digits[n:]; len(rest) == 0 || rest[0] == '.' && numeral.LeadingDigits(rest[1:]) == len(rest)-1 && rest[len(rest)-1] > '0' {
		return text
	}
	return raw
}

// IsPlaceholder reports whether a raw value is missing, null, or what loggers write in place of that.
func IsPlaceholder(raw []byte) bool {
	return kindOf(raw) == kindNull || string(raw) == `"-"` || string(raw) == `""`
}

// Types is a set of the types that the values of a field have.
type Types uint32

// The members of Types.
const (
	Booleans Types = 1 << iota
	Numbers
	Strings
	Arrays
	Objects
	quotedBooleans
	quotedNumbers
)

var typeOfKind = [...]Types{kindFalse: Booleans, kindTrue: Booleans, kindNumber: Numbers, kindString: Strings, kindArray: Arrays, kindObject: Objects}

// TypeOf returns the type of a raw value. A placeholder has none.
func TypeOf(raw []byte) Types {
	if IsPlaceholder(raw) {
		return 0
	}
	return typeOfKind[kindOf(raw)]
}

// SpellingOf is like TypeOf, but also marks a string that holds a number or a boolean, so that
// [Types.Respelled] can detect it.
func SpellingOf(raw []byte) Types {
	t := TypeOf(raw)
	if t == Strings {
		switch TypeOf(Unquoted(raw)) {
		case Booleans:
			t |= quotedBooleans
		case Numbers:
			t |= quotedNumbers
		}
	}
	return t
}

// Mixed reports whether t, which comes from TypeOf, has several types.
func (t Types) Mixed() bool { return t&(t-1) != 0 }

// Wrapped reports whether t has both containers and numbers or strings. The same value may then
// occur both by itself and in an array or object.
func (t Types) Wrapped() bool { return t&(Arrays|Objects) != 0 && t&(Numbers|Strings) != 0 }

// Respelled reports whether t, which comes from SpellingOf, has numbers or booleans both with and
// without quotes, such as 7 and "7".
func (t Types) Respelled() bool {
	return t&Numbers != 0 && t&quotedNumbers != 0 || t&Booleans != 0 && t&quotedBooleans != 0
}

// String returns a text such as "numbers and strings".
func (t Types) String() string {
	var names []string
	for i, name := range []string{"booleans", "numbers", "strings", "arrays", "objects"} {
		if t&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, " and ")
}

var timeName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:(?:^|[."@])(?i:t|time|created|updated)|(?:\b|_)(?:ts|at)|At|(?i:timestamp|date|epoch))"?$`)
})

// NamesTime reports whether the name of a field suggests that its numbers are Unix times, and
// not sizes or durations.
func NamesTime(field string) bool { return timeName().MatchString(field) }

// UnixUnit guesses the unit of a raw Unix time from its number of digits. It returns 1 for seconds,
// 2 for ms, 4 for µs and 8 for ns. It returns 0 for a value that cannot be a recent Unix time.
func UnixUnit(raw []byte) uint8 {
	switch n := numeral.LeadingDigits(raw); n {
	case 10, 13, 16, 19:
		return 1 << ((n - 10) / 3)
	}
	return 0
}
