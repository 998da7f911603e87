package tally

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// appendCanonical appends a JSON value in the spelling that all equal values share.
// A missing value is null.
func appendCanonical(dst, raw []byte, scratch *decimal) []byte {
	switch {
	case raw == nil:
		return append(dst, "null"...)
	case raw[0] == '"':
		if bytes.IndexByte(raw, '\\') >= 0 {
			var buf [256]byte
			return jsonl.AppendQuoted(dst, string(jsonl.AppendUnescaped(buf[:0], raw[1:len(raw)-1])))
		}
	case raw[0] == '{' || raw[0] == '[':
		// Decoding takes linear time, whereas skipping to each nested value does not.
		var value any
		decoder := json.NewDecoder(bytes.NewReader(raw))
		decoder.UseNumber()
		if decoder.Decode(&value) != nil {
			return jsonl.AppendCompact(dst, raw) // too deep for the decoder
		}
		return appendDecoded(dst, value, scratch)
	case isShortInteger(raw):
	case scratch.parse(raw):
		return scratch.append(dst)
	}
	return append(dst, raw...)
}

// isShortInteger reports whether a JSON value consists only of digits, and is short
// enough to be canonical as it is.
func isShortInteger[T string | []byte](value T) bool {
	for i := range len(value) {
		if value[i] < '0' || value[i] > '9' {
			return false
		}
	}
	return len(value) <= len(zeros)
}

func appendDecoded(dst []byte, value any, scratch *decimal) []byte {
	switch v := value.(type) {
	case map[string]any:
		dst = append(dst, '{')
		for _, key := range slices.Sorted(maps.Keys(v)) {
			dst = append(jsonl.AppendQuoted(dst, key), ':')
			dst = append(appendDecoded(dst, v[key], scratch), ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), '}')
	case []any:
		dst = append(dst, '[')
		for _, element := range v {
			dst = append(appendDecoded(dst, element, scratch), ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), ']')
	case string:
		return jsonl.AppendQuoted(dst, v)
	case json.Number:
		return appendCanonical(dst, []byte(v), scratch)
	case bool:
		return strconv.AppendBool(dst, v)
	}
	return append(dst, "null"...)
}

// typeOrder ranks JSON values by their first byte, as jq orders types. Numbers have rank 0.
var typeOrder = [256]int8{'n': -3, 'f': -2, 't': -1, '"': 1, '[': 2, '{': 3}

// compareValues orders two equally long lists of NUL-terminated canonical values.
func compareValues(a, b string) (c int) {
	for c == 0 && a != "" {
		i, j := strings.IndexByte(a, 0), strings.IndexByte(b, 0)
		x, y := a[:i], b[:j]
		a, b = a[i+1:], b[j+1:]
		switch c = cmp.Compare(typeOrder[x[0]], typeOrder[y[0]]); {
		case c != 0:
		case isShortInteger(x) && isShortInteger(y):
			c = cmp.Or(i-j, strings.Compare(x, y))
		case typeOrder[x[0]] == 0:
			c = filter.CompareNumbers([]byte(x), []byte(y))
		default:
			c = strings.Compare(x[:len(x)-1], y[:len(y)-1]) // the closing quote would put "a b" before "a"
		}
	}
	return c
}
