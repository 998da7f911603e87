package words

import (
	"bytes"
	"iter"
	"unicode/utf8"

	"example.com/jlq/internal/record/jsonl"
)

// LineBreak stands for an escaped newline, which must not end the line. Both . and \s in a pattern match it.
const LineBreak = '\f'

// maxDecodings limits how often a line is decoded. Each level of JSON within a string doubles the backslashes, so only a
// contrived line has more levels, and that could take quadratic time.
const maxDecodings = 16

// Decoder replaces the JSON escapes of lines. Its zero value is ready for use by one goroutine.
type Decoder struct {
	buffers [2][]byte
}

// Forms yields line with its JSON escapes replaced, and then the result of decoding that again, for each level of JSON
// within a string. It yields nothing if line has no escape. Each form is valid until the next is requested.
//
// A backslash that is left after decoding may stand for itself, as in C:\temp. A form is therefore decoded again only if
// a quote was escaped, as those of JSON in a string are, or if it has \u or \/.
//
// Search indexes hold the words of these forms, so a change to them requires a new version of that format.
func (d *Decoder) Forms(line []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		text, nested := line, true
		for depth := 0; depth < maxDecodings && bytes.IndexByte(text, '\\') >= 0; depth++ {
			if !nested && !bytes.Contains(text, []byte(`\u`)) && !bytes.Contains(text, []byte(`\/`)) {
				return
			}
			form := &d.buffers[depth%2]
			*form, nested = appendDecoded((*form)[:0], text)
			if len(*form) == len(text) || !yield(*form) {
				return
			}
			text = *form
		}
	}
}

// appendDecoded appends text with its JSON escapes replaced. quoted reports whether one of them was that of a quote.
func appendDecoded(dst, text []byte) (_ []byte, quoted bool) {
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 {
			return append(dst, text...), quoted
		}
		r, size := jsonl.DecodeEscape(text[i:])
		switch r {
		case '\n':
			r = LineBreak
		case '"':
			quoted = true
		}
		dst = utf8.AppendRune(append(dst, text[:i]...), r)
		text = text[i+size:]
	}
}
