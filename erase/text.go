package erase

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"unicode/utf8"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
)

// maxNesting limits how often escapes are decoded. Each level of JSON within a string doubles the backslashes, so only a
// contrived record has more levels, and that could take quadratic time.
const maxNesting = 16

// findText returns the bytes of line that must become asterisks to remove text, in ascending order and without
// offsets. If line is JSON, it stays valid, and outside reports an occurrence that is not within one string.
func findText(line, text []byte) (masks []erasure.Mask, outside bool) {
	anywhere := occurrences(line, text, false, maxNesting)
	if len(anywhere) == 0 || erasure.IsBlank(line) {
		return nil, false
	}
	if !isJSON(line) {
		return anywhere, false
	}
	rest := occurrences(line, text, true, maxNesting)
	for i := 0; ; {
		quote := bytes.IndexByte(line[i:], '"')
		if quote < 0 {
			return masks, outside || len(rest) > 0
		}
		start := i + quote + 1
		i = jsonl.SkipString(line, start-1)
		for _, m := range occurrences(line[start:i-1], text, true, maxNesting) {
			masks = append(masks, erasure.Mask{Start: start + m.Start, End: start + m.End})
		}
		for ; len(rest) > 0 && rest[0].End < i; rest = rest[1:] {
			outside = outside || rest[0].Start < start
		}
	}
}

// isJSON reports whether data is one JSON value. Like most parsers, it accepts invalid UTF-8 in strings.
func isJSON(data []byte) bool { return json.Valid(jsonl.SkipBOM(data)) }

// occurrences returns the ascending and disjoint runs of data that spell text in any Unicode form, as they are or after
// their escapes are decoded up to depth times.
// If escaped is set, a backslash in data is known to start an escape, which no run divides.
func occurrences(data, text []byte, escaped bool, depth int) (found []erasure.Mask) {
	hasEscapes := bytes.IndexByte(data, '\\') >= 0
	starts, ends := walker{data: data}, walker{data: data}
	// Decoding keeps a text without backslashes, and shows whether it is a part of an escape of nested JSON.
	leaveToDecoded := escaped && hasEscapes && depth > 0 && bytes.IndexByte(text, '\\') < 0
	for from := 0; !leaveToDecoded; {
		i := bytes.Index(data[from:], text)
		if i < 0 {
			break
		}
		m := erasure.Mask{Start: from + i, End: from + i + len(text)}
		from = m.Start + 1 // occurrences may overlap
		if !escaped || !hasEscapes || starts.isBoundary(m.Start) && ends.isBoundary(m.End) {
			found = appendRun(found, m)
		}
	}
	if !leaveToDecoded {
		starts, ends = walker{data: data}, walker{data: data}
		for _, m := range respellings(data, text) {
			if !escaped || !hasEscapes || starts.isBoundary(m.Start) && ends.isBoundary(m.End) {
				found = append(found, m)
			}
		}
		found = mergeRuns(found)
	}
	if !hasEscapes || depth == 0 {
		return found
	}

	decoded := unescape(data)
	if len(decoded) == len(data) {
		return found
	}
	// A string may hold JSON, or a text such as C:\new in which a backslash stands for itself.
	inner := occurrences(decoded, text, false, depth-1)
	if len(inner) > 0 && escaped && isJSON(decoded) {
		inner = occurrences(decoded, text, true, depth-1)
	}
	w := walker{data: data}
	for _, m := range inner {
		found = append(found, erasure.Mask{Start: w.stored(m.Start), End: w.stored(m.End)})
	}
	return mergeRuns(found)
}

// mergeRuns sorts runs in place, and joins those that overlap or touch.
func mergeRuns(runs []erasure.Mask) []erasure.Mask {
	slices.SortFunc(runs, func(a, b erasure.Mask) int { return cmp.Compare(a.Start, b.Start) })
	merged := runs[:0]
	for _, m := range runs {
		merged = appendRun(merged, m)
	}
	return merged
}

// appendRun appends m, which must not start before the last run, or extends that run if they overlap or touch.
func appendRun(runs []erasure.Mask, m erasure.Mask) []erasure.Mask {
	if n := len(runs) - 1; n >= 0 && m.Start <= runs[n].End {
		runs[n].End = max(runs[n].End, m.End)
		return runs
	}
	return append(runs, m)
}

// unescape decodes the JSON escapes in data, which need not be JSON.
func unescape(data []byte) []byte {
	decoded := make([]byte, 0, len(data))
	for {
		i := bytes.IndexByte(data, '\\')
		if i < 0 {
			return append(decoded, data...)
		}
		r, size := jsonl.DecodeEscape(data[i:])
		decoded = utf8.AppendRune(append(decoded, data[:i]...), r)
		data = data[i+size:]
	}
}

// walker moves forward through data by single bytes and whole escapes.
type walker struct {
	data        []byte
	at, decoded int // the position in data, and in the result of [unescape]
}

func (w *walker) step() {
	size, decoded := 1, 1
	if w.data[w.at] == '\\' {
		var r rune
		r, size = jsonl.DecodeEscape(w.data[w.at:])
		decoded = utf8.RuneLen(r)
	}
	w.at, w.decoded = w.at+size, w.decoded+decoded
}

// isBoundary reports whether a position in data is not inside an escape. The positions must not decrease.
func (w *walker) isBoundary(position int) bool {
	for w.at < position {
		w.step()
	}
	return w.at == position
}

// stored returns the position in data that corresponds to one in its decoded form. The positions must not decrease.
func (w *walker) stored(decoded int) int {
	for w.decoded < decoded {
		w.step()
	}
	return w.at
}
