package grep

import (
	"bytes"
	"iter"
	"unicode/utf8"

	"example.com/jlq/internal/record/jsonl"
)

// This file implements Options.Decoded. A search runs on a decoded copy, and its results are
// mapped back to the stored bytes.

// lineBreak stands for an escaped newline, which must not end the line. Both . and \s match it.
const lineBreak = '\f'

func hasEscapes(text []byte) bool { return bytes.IndexByte(text, '\\') >= 0 }

// appendDecoded appends text with its JSON escapes replaced. The lines remain the same in number.
func appendDecoded(dst, text []byte) []byte {
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 {
			return append(dst, text...)
		}
		r, size := jsonl.DecodeEscape(text[i:])
		if r == '\n' {
			r = lineBreak
		}
		dst, text = utf8.AppendRune(append(dst, text[:i]...), r), text[i+size:]
	}
}

// decode returns text as the patterns see it. The result is valid until the next call.
func (s *search) decode(text []byte) []byte {
	if s.m.ignoresBOM && hasBOM(text) {
		s.unmarked = appendWithoutBOMs(s.unmarked[:0], text)
		text = s.unmarked
	}
	if s.m.ignoresColors {
		if plain := DropColors(s.plain, text); len(plain) < len(text) {
			s.plain, text = plain, plain
		}
	}
	if !s.m.opts.Decoded || !hasEscapes(text) {
		return text
	}
	s.decoded = appendDecoded(s.decoded[:0], text)
	return s.decoded
}

// storedLines converts ranges of whole lines in decoded to the same lines in stored.
func storedLines(runs iter.Seq2[int, int], decoded, stored []byte, yield func(start, end int) bool) {
	inDecoded, inStored := 0, 0
	convert := func(at int) int {
		for inDecoded < at {
			inDecoded, inStored = lineEnd(decoded, inDecoded), lineEnd(stored, inStored)
		}
		return inStored
	}
	for start, end := range runs {
		if !yield(convert(start), convert(end)) {
			return
		}
	}
}

// findDecoded is Find for a line with escapes.
func (m *Matcher) findDecoded(line []byte, each func(start, end int) bool) {
	inDecoded, inStored := 0, 0
	convert := func(at int) int {
		for inDecoded < at {
			decodedSize, storedSize := 1, 1
			if line[inStored] == '\\' {
				r, size := jsonl.DecodeEscape(line[inStored:])
				decodedSize, storedSize = utf8.RuneLen(r), size
			}
			inDecoded, inStored = inDecoded+decodedSize, inStored+storedSize
		}
		return inStored
	}
	m.find(appendDecoded(nil, line), func(start, end int) bool { return each(convert(start), convert(end)) })
}
