package otlp

import (
	"bytes"
	"slices"
	"strconv"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
)

// parseUnsigned parses an integer of the given number of bits, in any notation that [plainNumber] knows.
func parseUnsigned(value []byte, bits int) (uint64, error) {
	if n, err := strconv.ParseUint(string(value), 10, bits); err == nil {
		return n, nil
	}
	return strconv.ParseUint(plainNumber(value), 10, bits)
}

// parseSigned parses an int64 in any notation that [plainNumber] knows, or the name of a severity such as
// SEVERITY_NUMBER_WARN2. An unknown severity is 0.
func parseSigned(value []byte) (int64, error) {
	if name, ok := bytes.CutPrefix(value, []byte("SEVERITY_NUMBER_")); ok {
		return severityNumber(name), nil
	}
	if n, err := strconv.ParseInt(string(value), 10, 64); err == nil {
		return n, nil
	}
	return strconv.ParseInt(plainNumber(value), 10, 64)
}

// severityNumber returns the number of a severity such as WARN2, or 0 if it is unknown.
func severityNumber(name []byte) int64 {
	for i, group := range severities {
		if suffix, ok := bytes.CutPrefix(name, []byte(group)); ok {
			return int64(1 + 4*i + max(0, slices.Index([]string{"", "2", "3", "4"}, string(suffix))))
		}
	}
	return 0
}

// plainNumber rewrites a JSON number such as 1.5e3 or 2.0 without its exponent and needless zeros, because protobuf's
// JSON allows those in an integer. A float64 would round a time in nanoseconds. The result is not an integer unless
// text is one.
func plainNumber(text []byte) string {
	if len(bytes.Trim(text, "0123456789+-.eE")) > 0 || jsonl.CheckText(text) != nil {
		return ""
	}
	magnitude := string(numeral.AppendPlain(nil, text))
	if numeral.Parse(text).Sign < 0 {
		return "-" + magnitude
	}
	return magnitude
}
