package filter

import (
	"bytes"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
)

// Held says what a string holds, if a sort orders it by that value and not as text.
type Held uint8

// The kinds of value that a sort finds in strings. The zero value means none.
const (
	HeldNumber Held = iota + 1
	HeldTime
)

// AppendSortOrder is [AppendOrder] for a sort, which orders some strings by the value that they hold. A string that
// [numeral.Of] can read has the key of that number. An RFC 3339 time sorts among the strings as if it were written in UTC.
// Blank strings and "-" come before all other values, so that a sort for the greatest number does not begin with them.
// raw is not null.
func AppendSortOrder(dst, raw []byte) ([]byte, Held) {
	if kindOf(raw) != kindString {
		return AppendOrder(dst, raw), 0
	}
	if IsPlaceholder(raw) {
		return append(dst, byte(kindNull)+1, byte(len(raw))), 0
	}
	if raw[1] == ' ' && len(bytes.TrimSpace(inside(raw))) == 0 {
		return AppendSortOrder(dst, []byte(`""`))
	}
	if c := raw[1]; isASCIILetter(c) {
		return AppendOrder(dst, raw), 0
	}
	if t, ok := rfc3339(raw); ok {
		dst = append(dst, byte(kindString)+1)
		if t.Year() > 9999 { // The greatest time in a zone west of UTC has five digits, which would sort first as text.
			dst = append(dst, "9999."...)
		}
		dst = t.AppendFormat(dst, time.RFC3339Nano)
		dst[len(dst)-1] = 0 // This replaces the Z, which would put a whole second after its fractions.
		return dst, HeldTime
	}
	if n := numeral.Of(raw); n != nil {
		return AppendOrder(dst, n), HeldNumber
	}
	return AppendOrder(dst, raw), 0
}

// rfc3339 returns, in UTC, the time in a raw string that has a date, a time of day and a zone as in RFC 3339.
func rfc3339(raw []byte) (time.Time, bool) {
	if len(raw) < len(`"2006-01-02T15:04:05Z"`) || !startsWithYear(raw) {
		return time.Time{}, false
	}
	text := inside(raw)
	if bytes.IndexByte(text, '\\') >= 0 { // .NET escapes the plus sign.
		text = jsonl.AppendUnescaped(nil, text)
	}
	offset := text[max(len(text)-len("+07:00"), 0):]
	hasOffset := len(offset) == len("+07:00") && (offset[0] == '+' || offset[0] == '-') && offset[3] == ':'
	if !hasOffset && text[len(text)-1]|0x20 != 'z' {
		return time.Time{}, false
	}
	t, ok := jsonl.ValueTime(raw)
	return t.UTC(), ok
}
