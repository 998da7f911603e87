package otlp

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"example.com/jlq/internal/record/jsonl"
)

// parseUnsigned parses an integer of the given number of bits, in any notation that [plainInteger] knows.
func parseUnsigned(value []byte, bits int) (uint64, error) {
	if n, err := strconv.ParseUint(string(value), 10, bits); err == nil {
		return n, nil
	}
	return strconv.ParseUint(plainInteger(string(value)), 10, bits)
}

// parseSigned parses an int64 in any notation that [plainInteger] knows, or the name of a severity such as
// SEVERITY_NUMBER_WARN2. An unknown severity is 0.
func parseSigned(value []byte) (int64, error) {
	if name, ok := bytes.CutPrefix(value, []byte("SEVERITY_NUMBER_")); ok {
		return severityNumber(name), nil
	}
	if n, err := strconv.ParseInt(string(value), 10, 64); err == nil {
		return n, nil
	}
	return strconv.ParseInt(plainInteger(string(value)), 10, 64)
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

// plainInteger rewrites a JSON number such as 1.5e3 or 2.0 without its fraction and exponent, because protobuf's
// JSON allows those in an integer. It returns "" for anything but an integer of at most 20 digits.
// It moves the decimal point in the text, because a float64 would round a time in nanoseconds.
func plainInteger(number string) string {
	const maxDigits = int64(len("18446744073709551615"))
	if strings.Trim(number, "0123456789+-.eE") != "" || jsonl.CheckText([]byte(number)) != nil {
		return ""
	}
	unsigned, negative := strings.CutPrefix(number, "-")
	mantissa, exponent, hasExponent := strings.Cut(strings.ToLower(unsigned), "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	whole = strings.TrimPrefix(whole, "0")
	digits := strings.TrimRight(whole+fraction, "0")
	if digits == "" {
		return "0"
	}
	point := int64(len(whole)) // the number of digits before the decimal point
	if hasExponent {
		shift, err := strconv.ParseInt(exponent, 10, 32)
		if err != nil {
			return ""
		}
		point += shift
	}
	if point < int64(len(digits)) || point > maxDigits {
		return ""
	}
	digits += strings.Repeat("0", int(point)-len(digits))
	if negative {
		return "-" + digits
	}
	return digits
}
