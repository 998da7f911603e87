package recordfmt

import (
	"unicode/utf8"

	"example.com/jlq/internal/record/jsonl"
)

const (
	// maxShown is the most bytes that a terminal shows of a value that is cut.
	maxShown = 2000
	// hugeText is the size in bytes above which [Options.CutHuge] applies. It is well above that of a stack trace.
	hugeText = 256 << 10

	cutMark = "..."
)

// cutsHuge reports whether a value must be cut, although values of its kind are normally shown whole. If so, it calls
// [Options.OnCut].
func (v *logView) cutsHuge(value []byte) bool {
	if !v.opts.CutHuge || v.opts.nextWhole || len(value) <= hugeText {
		return false
	}
	if v.opts.OnCut != nil {
		v.opts.OnCut()
	}
	return true
}

// appendCut appends the start of value, which is how the stored value raw is shown. If that would hide the first match
// in raw, it appends the text around the match instead.
func (v *logView) appendCut(dst, raw, value []byte) []byte {
	from, to := v.window(raw)
	if from == 0 {
		cut := maxShown
		for cut > maxShown-utf8.UTFMax && !utf8.RuneStart(value[cut]) {
			cut--
		}
		return append(AppendVisible(dst, value[:cut]), cutMark...)
	}
	v.cut = AppendReadable(v.cut[:0], raw[from:to])
	dst = AppendVisible(append(dst, cutMark...), v.cut)
	if to < len(raw) {
		dst = append(dst, cutMark...)
	}
	return dst
}

// cutString returns a JSON string with the text around the first match in the stored string raw, or else its start. The
// next call overwrites the result.
func (v *logView) cutString(raw []byte) []byte {
	if raw[0] != '"' { // journald stores some messages as arrays of bytes
		raw = jsonl.AppendQuoted(nil, string(v.text(raw)))
	}
	content := raw[1 : len(raw)-1]
	from, to := v.window(content)
	v.cut = append(v.cut[:0], '"')
	if from > 0 {
		v.cut = append(v.cut, cutMark...)
	}
	v.cut = append(v.cut, content[from:to]...)
	if to < len(content) {
		v.cut = append(v.cut, cutMark...)
	}
	return append(v.cut, '"')
}

// window returns the part of a stored value that a cut keeps. It starts at 0, unless the output is a terminal and the
// first match would then be hidden.
func (v *logView) window(raw []byte) (from, to int) {
	if v.opts.Terminal {
		if start, end := firstMatch(raw, v.opts.Find); end > maxShown {
			from = charStart(raw, 0, max(0, start-maxShown/4))
		}
	}
	return from, charStart(raw, from, min(from+maxShown, len(raw)))
}
