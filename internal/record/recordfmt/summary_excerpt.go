package recordfmt

import (
	"bytes"
	"slices"
	"unicode/utf8"

	"example.com/jlq/internal/base/cells"
	"example.com/jlq/internal/record/jsonl"
)

// excerpt is a part of a record that a summary shows, as far as it fits.
type excerpt struct {
	node       int    // the value in the outline that the excerpt belongs to, or none for the whole line
	raw        []byte // stored bytes
	start, end int    // the bounds of the match in raw; equal if there is none
	decoded    bool   // raw is the content of a JSON string, and is shown without its escapes
	labeled    bool   // raw is the value of node, and is shown after its key
	continued  bool   // raw starts in the middle of the record's JSON
}

const (
	ellipsis  = "…" // marks a cut, and takes one column
	lineBreak = " ↵ "
)

// appendExcerpt appends the text around the match of e, or else its start. It returns the columns that the text
// takes, which are at most width.
func (s *Summarizer) appendExcerpt(dst []byte, e *excerpt, width int) (_ []byte, used int) {
	text, start, end, more := s.flatten(e, width)
	if start < end {
		// The match stands a third from the left, unless the text ends soon or the match needs the space.
		const minLead = 8
		rest, match := cells.Width(text[start:]), cells.Width(text[start:end])
		lead := max(min(width/3, width-match-1), min(width/3, minLead), width-rest-1)
		if cut := e.continued || e.start > lookBack(width); cut || cells.Width(text[:start]) > lead {
			from := len(text[:start]) - cells.End(text[:start], lead-1)
			text = slices.Replace(text, 0, from, []byte(ellipsis)...)
			start, end = start-from+len(ellipsis), end-from+len(ellipsis)
		}
	}
	text = keepStart(text, 0, width, more)
	s.flat = text
	if start == end || start >= len(text) {
		return append(dst, text...), cells.Width(text)
	}
	for end = min(end, len(text)); end < len(text) && !utf8.RuneStart(text[end]); { // the ellipsis may be there now
		end++
	}
	for !utf8.RuneStart(text[start]) {
		start--
	}
	dst = s.palette.paint(append(dst, text[:start]...), matchText, string(text[start:end]))
	return append(dst, text[end:]...), cells.Width(text)
}

// appendWrapped appends the label and the start of the only excerpt in up to two rows of at most width columns.
func (s *Summarizer) appendWrapped(dst []byte, width int) []byte {
	const maxRagged = 20 // how many bytes a row may end early, in order to end at a space
	dst, used := s.appendLabel(dst, 0, false, width/2)
	text, _, _, more := s.flatten(&s.excerpts[0], 2*width)
	if n, _ := cells.Start(text, width-used); n < len(text) {
		if space := bytes.LastIndexByte(text[:n+1], ' '); space > max(0, n-maxRagged) {
			n = space
		}
		dst = append(append(dst, text[:n]...), "\n"+rowIndent...)
		text, used = bytes.TrimLeft(text[n:], " "), 0
	}
	return append(dst, keepStart(text, 0, width-used, more)...)
}

// lookBack returns how many stored bytes before a match can fill width columns.
func lookBack(width int) int { return len(`\u00e9`) * width }

// flatten returns one line with enough of e to fill width columns on each side of the match, and the bounds of the match
// in it. more reports that e continues after the line. The next call overwrites the line.
func (s *Summarizer) flatten(e *excerpt, width int) (text []byte, start, end int, more bool) {
	from := charStart(e.raw, 0, max(0, e.start-lookBack(width)))
	text = s.flat[:0]
	if e.start < e.end {
		text, _ = appendFlat(text, e.raw[from:e.start], e.decoded, 2*len(`\u0000`)*(e.start-from))
		start = len(text)
		text, more = appendFlat(text, e.raw[e.start:e.end], e.decoded, width)
		end = len(text)
	}
	if !more {
		text, more = appendFlat(text, e.raw[e.end:], e.decoded, width)
	}
	s.flat = text
	if !e.decoded {
		return text, start, end, more
	}
	// White space at the ends says nothing, unless it is the match.
	if start < end {
		after := bytes.TrimRight(text[end:], lineBreak)
		blank := start - len(bytes.TrimLeft(text[:start], lineBreak))
		return text[blank : end+len(after)], start - blank, end - blank, more
	}
	return bytes.Trim(text, lineBreak), 0, 0, more
}

// appendFlat appends the start of raw as one line that is safe for a terminal, and stops once that can fill width
// columns. more reports that it stopped early. If decode is set, raw is the content of a JSON string. Its escapes are
// then decoded, and each run of white space becomes one space, or a sign for a line break.
func appendFlat(dst, raw []byte, decode bool, width int) (_ []byte, more bool) {
	var char [utf8.UTFMax]byte
	for limit := len(dst) + utf8.UTFMax*(width+1); len(raw) > 0 && len(dst) < limit; {
		if n := wordPrefix(raw[:min(len(raw), limit-len(dst))]); n > 0 {
			dst, raw = append(dst, raw[:n]...), raw[n:]
			continue
		}
		if !decode {
			_, size := utf8.DecodeRune(raw)
			dst, raw = AppendVisible(dst, raw[:size]), raw[size:]
			continue
		}
		r, size := decodeChar(raw)
		if !isBlank(r) {
			dst, raw = AppendVisible(dst, utf8.AppendRune(char[:0], r)), raw[size:]
			continue
		}
		space := " "
		for ; isBlank(r); r, size = decodeChar(raw) {
			if raw = raw[size:]; r == '\n' {
				space = lineBreak
			}
		}
		dst = append(dst, space...)
	}
	return dst, len(raw) > 0
}

// decodeChar returns the first character of the content of a JSON string, and its stored size.
func decodeChar(raw []byte) (r rune, size int) {
	if len(raw) > 0 && raw[0] == '\\' {
		return jsonl.DecodeEscape(raw)
	}
	return utf8.DecodeRune(raw)
}

func isBlank(r rune) bool { return r == ' ' || r == '\n' || r == '\t' || r == '\r' }

// charStart returns the start of the character or JSON escape that holds raw[at], or at if that is len(raw). A character
// must start at from, which is at most at.
func charStart(raw []byte, from, at int) int {
	for {
		i := bytes.IndexByte(raw[from:at], '\\')
		if i < 0 {
			break
		}
		_, size := jsonl.DecodeEscape(raw[from+i:])
		if from+i+size > at {
			return from + i
		}
		from += i + size
	}
	for back := 1; back < utf8.UTFMax && at > from && at < len(raw) && !utf8.RuneStart(raw[at]); back++ {
		at--
	}
	return at
}

// keepStart cuts the end of text[begin:] so that it takes at most width columns, and marks the cut. more reports that
// the text is already cut.
func keepStart(text []byte, begin, width int, more bool) []byte {
	if !more && cells.Width(text[begin:]) <= width {
		return text
	}
	n, _ := cells.Start(text[begin:], width-1)
	return append(text[:begin+n], ellipsis...)
}

// keepEnd cuts the start of text[begin:] so that it takes at most width columns, and marks the cut.
func keepEnd(text []byte, begin, width int) []byte {
	if cells.Width(text[begin:]) <= width {
		return text
	}
	return slices.Replace(text, begin, len(text)-cells.End(text[begin:], width-1), []byte(ellipsis)...)
}
