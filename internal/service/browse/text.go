package browse

import (
	"slices"
	"strings"

	"example.com/jlq/internal/base/cells"
	"example.com/jlq/internal/service/ui"
)

// Color is an entry of the terminal's palette, so its theme keeps the text readable.
type Color uint8

// The colors from Red on have their ANSI numbers.
const (
	DefaultColor Color = iota
	Red
	Green
	Yellow
	Blue
	Magenta
	Cyan
)

// Style is the appearance of text.
type Style struct {
	Color                         Color
	Bold, Dim, Reverse, Underline bool
}

var (
	faint   = Style{Dim: true}
	strong  = Style{Bold: true}
	keyword = Style{Color: Blue}
	warning = Style{Color: Yellow}
	failure = Style{Color: Red, Bold: true}
	matched = Style{Color: Yellow, Reverse: true, Underline: true}
)

// Span is text in one style. Its field is private, so that all text passes through styled.
type Span struct {
	text  string
	Style Style
}

// Text returns the text, which has no control characters.
func (s Span) Text() string { return s.text }

// Width returns the number of cells that the text takes.
func (s Span) Width() int { return cells.Width(s.text) }

// styled escapes the characters of text that could control a terminal.
func styled(text string, style Style) Span { return Span{ui.Visible(text), style} }

func plain(text string) Span { return styled(text, Style{}) }

func spaces(n int) Span { return Span{text: strings.Repeat(" ", max(n, 0))} }

// Line is one line of the screen.
type Line []Span

// String returns the text without styles.
func (l Line) String() string {
	var b strings.Builder
	for _, s := range l {
		b.WriteString(s.text)
	}
	return b.String()
}

func (l Line) width() (n int) {
	for _, s := range l {
		n += s.Width()
	}
	return n
}

// slice returns the bytes [from, to) of the text.
func (l Line) slice(from, to int) (part Line) {
	for _, s := range l {
		n := len(s.text)
		if start, end := max(from, 0), min(to, n); start < end {
			part = append(part, Span{s.text[start:end], s.Style})
		}
		from, to = from-n, to-n
	}
	return part
}

// skip removes the first n cells. A space replaces the second half of a wide character.
func (l Line) skip(n int) Line {
	text := l.String()
	length, used := cells.Start(text, n)
	if used < n {
		length, used = cells.Start(text, n+1)
	}
	return append(Line{spaces(used - n)}, l.slice(length, len(text))...)
}

// fit pads or shortens l to width cells. A shortened line ends with an ellipsis.
func (l Line) fit(width int) Line {
	if width <= 0 {
		return nil
	}
	text := l.String()
	length, used := cells.Start(text, width)
	if length == len(text) {
		return append(slices.Clip(l), spaces(width-used))
	}
	length, used = cells.Start(text, width-1)
	return append(l.slice(0, length), spaces(width-1-used), styled("…", faint))
}

// wrap breaks l into lines of at most width cells, after a space if one is near.
func (l Line) wrap(width int) (lines []Line) {
	text := l.String()
	for start := 0; start < len(text) || lines == nil; {
		length, _ := cells.Start(text[start:], max(width, 2)) // any character fits
		if space := strings.LastIndexByte(text[start:start+length], ' '); start+length < len(text) && space > length/2 {
			length = space + 1
		}
		lines = append(lines, l.slice(start, start+length))
		start += length
	}
	return lines
}

// highlight marks the matches of a search, which may be nil.
func (l Line) highlight(s *search) (marked Line) {
	if s == nil {
		return l
	}
	text, done := l.String(), 0
	for start, end := range s.highlight.Find([]byte(text)) {
		marked = append(append(marked, l.slice(done, start)...), styled(text[start:end], matched))
		done = end
	}
	return append(marked, l.slice(done, len(text))...)
}

// inverted returns l as a bar of one color, in which only matches keep their own.
func (l Line) inverted(color Color) Line {
	bar := slices.Clone(l)
	for i, s := range bar {
		if s.Style != matched {
			bar[i].Style = Style{Color: color, Reverse: true, Bold: s.Style.Bold}
		}
	}
	return bar
}

// textLines splits text at its newlines, and expands its tabs.
func textLines(text string, style Style) (lines []Line) {
	for line := range strings.SplitSeq(strings.TrimSuffix(text, "\n"), "\n") {
		lines = append(lines, Line{styled(strings.ReplaceAll(strings.TrimSuffix(line, "\r"), "\t", "    "), style)})
	}
	return lines
}

// parseColored converts one line of package recordfmt, with the sequences of [recordfmt.Colors].
func parseColored(text string) Line {
	parts := strings.Split(text, "\x1b[")
	line := Line{plain(parts[0])}
	for _, part := range parts[1:] {
		codes, rest, _ := strings.Cut(part, "m")
		var style Style
		for code := range strings.SplitSeq(codes, ";") {
			switch {
			case code == "1":
				style.Bold = true
			case code == "90": // gray is the background of some themes
				style.Dim = true
			case len(code) == 2 && code[0] == '3':
				style.Color = Color(code[1] - '0')
			}
		}
		line = append(line, styled(rest, style))
	}
	return line
}
