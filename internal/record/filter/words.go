package filter

import (
	"bytes"
	"slices"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/words"
)

// Words returns the words that a matching record has, either as it is stored or in
// the result of [AppendRespelled].
func (f *Filter) Words() *words.Need { return f.root.words() }

func (e *expr) words() *words.Need {
	switch {
	case e.op == opAnd:
		return words.All(e.a.words(), e.b.words())
	case e.op == opOr:
		return words.Any(e.a.words(), e.b.words())
	case !e.left.isPath || e.left.computed || e.left.convert > toNumber:
		return nil
	}
	switch e.op {
	case opEqual, opIn:
		var choices []*words.Need
		for _, o := range e.others() {
			choices = append(choices, o.words())
		}
		return words.Any(choices...)
	case opMatch:
		return e.pattern.words()
	case opPrefix:
		return words.Template(string(e.text) + words.Wildcard)
	case opSuffix:
		return words.Template(words.Wildcard + string(e.text))
	case opContains:
		return words.Template(words.Wildcard + string(e.text) + words.Wildcard)
	}
	return nil
}

// words returns the words of a value that equals o.
func (o *operand) words() *words.Need {
	switch {
	case o.isPath || o.isTime:
	case o.kind == kindString:
		return words.Template(o.text)
	case o.kind == kindNumber:
		return words.Template(string(appendPlainNumber(nil, o.raw)))
	case o.kind == kindTrue || o.kind == kindFalse:
		return words.Template(string(o.raw))
	}
	return nil // null equals a missing field
}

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
				number = Number(record[start : i+1])
			}
		case '0' <= c && c <= '9':
			number = record[start : start+scalarEnd(record[start:])]
			i += len(number) - 1
			if record[i] != '0' && !slices.ContainsFunc(number, isASCIILetter) {
				continue // the notation is already plain
			}
		}
		if number != nil {
			dst = append(appendPlainNumber(dst, number), ' ')
		}
	}
	return dst
}

func isASCIILetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }

// appendPlainNumber appends the magnitude of a JSON number without an exponent or
// needless zeros. It appends nothing if that would take many zeros.
func appendPlainNumber(dst, raw []byte) []byte {
	const zeros = "0000000000000000000000000000000000000000"
	d := parseDecimal(raw)
	if d.sign == 0 {
		return append(dst, '0')
	}
	if d.huge != nil || max(d.point, -d.point) > int64(len(zeros)) {
		return dst
	}
	left := int(d.point) // digits before the point
	if left <= 0 {
		dst, left = append(append(dst, "0."...), zeros[:-left]...), -1
	}
	for _, digit := range bytes.TrimRight(d.digits, "0.") {
		if digit == '.' {
			continue
		}
		if left == 0 {
			dst = append(dst, '.')
		}
		dst, left = append(dst, digit), left-1
	}
	return append(dst, zeros[:max(left, 0)]...)
}

// FinishSkipped is [Watch.Finish] for a query that skipped records by their words. It
// reports an absent field only if the records that were read suggest a replacement.
func (w *Watch) FinishSkipped() {
	w.reportPatterns(true)
	w.mu.Lock()
	defer w.mu.Unlock()
	known := w.known.Load()
	absent := slices.DeleteFunc(w.absences(known, true), func(a absence) bool { return a.meant == nil })
	w.report(*known, absent, " that was read")
	w.finishLevels()
}
