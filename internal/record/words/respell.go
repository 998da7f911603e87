package words

import (
	"bytes"
	"slices"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
)

// AppendRespelled appends the values of a valid record that a filter can match under
// another spelling: strings with their escapes decoded, and numbers, also those in
// strings, in plain notation. A space follows each value.
func AppendRespelled(dst, record []byte) []byte {
	for i := 0; i < len(record); i++ {
		var number []byte
		switch c, start := record[i], i; {
		case c == '"':
			i = jsonl.SkipString(record, i) - 1
			text := record[start+1 : i]
			if bytes.IndexByte(text, '\\') >= 0 {
				n := len(dst)
				dst = append(jsonl.AppendUnescaped(dst, text), ' ')
				text = dst[n : len(dst)-1]
			}
			if len(text) > 0 && !isASCIILetter(text[0]) && !isASCIILetter(text[len(text)-1]) {
				number = numeral.Of(record[start : i+1])
			}
		case '0' <= c && c <= '9':
			number = record[start:jsonl.SkipValue(record, start)]
			i += len(number) - 1
			if record[i] != '0' && !slices.ContainsFunc(number, isASCIILetter) {
				continue // the notation is already plain
			}
		}
		if number != nil {
			dst = append(numeral.AppendPlain(dst, number), ' ')
		}
	}
	return dst
}

func isASCIILetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }
