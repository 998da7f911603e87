package frame

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"example.com/jlq/internal/record/jsonl"
)

// values converts a sequence of JSON values, putting each on its own line.
type values struct {
	unwrap  bool     // the elements of top-level arrays are the records
	inArray bool     // the input is inside such an array
	around  listTail // skips the other members of the objects that enclose such an array
	// unenclosed is set once an array of records has appeared outside any object. Later objects are then records
	// themselves, and are not searched for such an array.
	unenclosed bool
	found      *Format // found.Opaque counts the objects that had no array of records; must be set if unwrap is

	midLine bool // the indentation of the current line has been passed
	indent  int  // the indentation of the current line, in bytes

	textEnds string      // while text that is not JSON is being copied, the bytes that end it; otherwise ""
	rough    *roughValue // the invalid or oversized value that is being copied, or nil
}

// AppendValues appends to dst the lines that a [Reader] of the kind [Values] makes of text, which must be UTF-8. It is for
// many short texts, for which the buffers of a Reader would cost more than the conversion.
func AppendValues(dst, text []byte) ([]byte, error) {
	var v values
	for {
		out, n, err := v.convert(dst, text[:min(len(text), window)], len(text) < window)
		if err != nil || n == 0 && len(out) == len(dst) {
			return out, err
		}
		dst, text = out, text[n:]
	}
}

func (v *values) convert(dst, data []byte, atEOF bool) ([]byte, int, error) {
	more, listless := canGrow(data, atEOF), false
	switch {
	case len(data) == 0 && atEOF && (v.inArray || v.around.depth > 0):
		return dst, 0, fmt.Errorf("%w: the JSON array is truncated (%w)", ErrMalformed, io.ErrUnexpectedEOF)
	case len(data) > 0 && v.around.depth > 0 && !v.inArray:
		n, err := v.around.skip(data, more)
		v.midLine = true
		return dst, n, err
	case v.rough != nil:
		dst, n, done := v.rough.copy(dst, data, atEOF)
		if done || len(data) == 0 && atEOF {
			dst, v.rough = append(dst, '\n'), nil
		}
		return dst, n, nil
	case v.textEnds != "":
		dst, n := v.copyText(dst, data, atEOF)
		return dst, n, nil
	}

	start := skip(data, 0, " \t")
	if start == len(data) {
		if more {
			return dst, 0, nil
		}
		return dst, start, nil
	}
	if !v.midLine {
		v.indent = start
	}
	rest := data[start:]
	c := rest[0]
	switch {
	case c == '\n' || c == '\r' || c == jsonl.RS:
		v.midLine = false
		return dst, start + 1, nil
	case c == ',' || c == ']' && v.inArray:
		v.midLine, v.inArray = true, v.inArray && c == ','
		return dst, start + 1, nil
	case hasPrefix(rest, jsonl.BOM):
		return dst, start + len(jsonl.BOM), nil
	case c == jsonl.BOM[0] && len(rest) < len(jsonl.BOM) && more:
		return dst, 0, nil
	case v.unwrap && !v.inArray && !v.unenclosed && c == '{':
		lists, whole := findLists(rest, 0, 1)
		leading, _ := nextMember(rest, 0)
		switch {
		case !whole && more:
			return dst, 0, nil
		case !slices.ContainsFunc(lists, func(l list) bool { return !l.weak }),
			leading.at == 0 && (v.found.Opaque > 0 || isEvent(rest)): // records may have arrays too
			listless = true
		case len(lists) > 1:
			return dst, 0, severalLists(lists[0].key, lists[1].key)
		default:
			v.midLine, v.inArray = true, true
			return dst, start + lists[0].at + 1, v.around.begin(rest, lists[0])
		}
	}

	n, ok := jsonl.FirstValue(rest)
	// Text such as "[INFO] up" or "200 OK" also begins like a value. Unless the start
	// is unmistakable, what follows the value decides.
	isJSON := beginsObject(rest) || beginsObjectArray(rest) || bytes.IndexByte(rest[:n], '\n') >= 0
	if !isJSON {
		after := skip(rest, n, " \t")
		if after == len(rest) && more {
			return dst, 0, nil
		}
		isJSON = after == len(rest) || ok && strings.IndexByte("\r\n\x1e,]{", rest[after]) >= 0 ||
			c == '[' && (v.inArray || rest[after] == '[') || c == '{' && (v.midLine || rest[after] == 0 || !isWord(rest[after]))
	}
	switch {
	case isJSON && c == '[' && v.unwrap && !v.inArray:
		v.midLine, v.inArray, v.unenclosed = true, true, true
		return dst, start + 1, nil
	case isJSON && ok && (n < len(rest) || c == '{' || c == '[' || atEOF && !v.inArray):
		v.midLine = true
		if listless {
			v.found.Opaque++
		}
		return append(jsonl.AppendCompact(dst, rest[:n]), '\n'), start + n, nil
	case n == len(rest) && more:
		return dst, 0, nil
	case isJSON && (c == '{' || c == '[' || c == '"'):
		v.midLine = true
		if listless {
			v.found.Opaque++
		}
		rough := &roughValue{indent: v.indent, invalid: n < len(rest) || atEOF}
		if rough.invalid {
			if cut := nextRecord(rest, n, v.indent); cut > 0 {
				dst, n, _ = rough.copy(dst, rest[:cut], true)
				return append(dst, '\n'), start + n, nil
			}
		}
		if v.inArray && atEOF && n == len(rest) {
			return dst, len(data), nil // the truncation is reported instead
		}
		v.rough = rough
		dst, n, _ = rough.copy(dst, rest[:1], true)
		return dst, start + n, nil
	}
	v.textEnds = "\n\x1e"
	if v.midLine && v.inArray {
		v.textEnds = "\n\x1e{,]"
	} else if v.midLine || c == 0 {
		v.textEnds = "\n\x1e{"
	}
	return append(dst, data[:start+1]...), start + 1, nil
}

// copyText copies more of a line that is not JSON to dst, and returns the number of bytes that it consumed.
// The line also ends between } and {, because input that starts in the middle of a record may have no
// newline at all.
func (v *values) copyText(dst, data []byte, atEOF bool) ([]byte, int) {
	n, done := 0, atEOF && !v.inArray
	for ; n < len(data); n++ {
		if strings.IndexByte(v.textEnds, data[n]) >= 0 {
			done = true
			break
		}
		if hasPrefix(data[n:], "}{") {
			n, done = n+1, true
			break
		}
		if data[n] == '}' && n+1 == len(data) && !atEOF {
			break
		}
	}
	if dst = append(dst, data[:n]...); done {
		dst, v.textEnds, v.midLine = append(dst, '\n'), "", true
	}
	return dst, n
}
