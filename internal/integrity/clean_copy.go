package integrity

import (
	"bytes"
	"cmp"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
)

// CleanCopy finds out how a file must be read so that a copy has all its whole records, and what that copy lacks.
//
// Reading by lines is preferred, because reading by values can mistake an object inside a damaged line for a record.
// The choice is made from stretches: an invalid line together with the following lines that seem to continue it.
type CleanCopy struct {
	Limit int // the size in bytes of the largest record that is read by default; set by the caller

	Marks     bool   // some line starts with a byte order mark
	Large     bool   // some line or stretch exceeds Limit, and was not examined
	Values    bool   // reading by lines would lose a whole record, or keep a part of one
	Inner     bool   // some valid line seems to be part of a damaged stretch, such as a stack trace
	Array     uint64 // the line of the first stretch that begins an array of objects, or 0
	Arrays    bool   // some valid line is an array, so arrays seem to be records and not lists of them
	Stretches int    // the number of stretches
	Damaged   int    // how many of them have text that is part of no whole value
	FirstLine uint64 // the line on which the first of those begins
	Input     string // another kind of input, such as "python", that would read one of those; may be empty

	stretch []byte // the lines of the current stretch, with their newlines
	line    uint64 // the line on which it begins
	reason  error  // why that line is invalid
	inner   bool   // one of its later lines is valid JSON
	open    bool   // its last line is indented, or ends where a member or element must follow
	pieces  []byte // a buffer that Finish reuses
}

// Add examines the next line, which has no newline, and whose number counts from 1. reason says why the line is
// invalid, and is nil for a valid one. Call [CleanCopy.Finish] after the last line.
func (c *CleanCopy) Add(number uint64, line []byte, reason error) {
	if reason == nil && len(c.stretch) == 0 && line[0] == '{' {
		return // Nearly every line is such a record.
	}
	data := jsonl.SkipBOM(line)
	c.Marks = c.Marks || len(data) < len(line)
	if reason != nil && jsonl.IsBlank(data) {
		return
	}
	if c.continues(data[0]) {
		c.inner = c.inner || reason == nil
	} else {
		c.Finish()
		if reason == nil {
			c.Arrays = c.Arrays || data[0] == '['
			return
		}
		c.line, c.reason, c.inner = number, reason, false
	}
	text := bytes.TrimRight(data, " \t\r")
	c.open = jsonl.IsSpace(text[0]) || bytes.ContainsAny(text[len(text)-1:], "{[,")
	if len(c.stretch) <= c.Limit {
		c.stretch = append(append(c.stretch, data...), '\n')
	}
}

// continues reports whether a line that begins with the byte first belongs to the current stretch.
func (c *CleanCopy) continues(first byte) bool {
	if len(c.stretch) == 0 {
		return false
	}
	if first == '{' || first == ']' {
		return c.stretch[0] == '[' && (c.open || first == ']')
	}
	return first == ' ' || first == '\t' || c.open && (first == '}' || first == '"')
}

// Finish judges the current stretch by the pieces into which reading by values divides it.
func (c *CleanCopy) Finish() {
	if len(c.stretch) == 0 {
		return
	}
	stretch := c.stretch
	c.stretch = c.stretch[:0]
	c.Stretches++
	if stretch[0] == '[' && bytes.HasPrefix(bytes.TrimSpace(stretch[1:]), []byte("{")) {
		c.Array = cmp.Or(c.Array, c.line)
	}
	if len(stretch) > c.Limit {
		c.Large, c.Values = true, true
		return
	}
	pieces, err := frame.AppendValues(c.pieces[:0], stretch)
	c.pieces = pieces
	// Only an object at either end counts as a whole record. One between damaged pieces was probably nested in them.
	var first, last bool
	damaged, number := err != nil, 0
	for piece := range bytes.Lines(pieces) {
		piece = bytes.TrimSpace(piece)
		complete := jsonl.Complete(piece)
		last = complete && piece[0] == '{'
		first = first || last && number == 0
		// The rest of a record follows, so the values before it were nested in that record.
		first = first && !bytes.ContainsAny(piece[:min(1, len(piece))], `}]"`)
		damaged = damaged || !complete
		number++
	}
	// Other text, such as a stack trace, has no records, even if it quotes values.
	start := bytes.TrimLeft(stretch, "\x00 \t")[0]
	records := start == '{' || start == '[' && c.Array == c.line || bytes.Contains(stretch, []byte("}{"))
	c.Values = c.Values || !damaged || records && (first || last || c.inner)
	c.Inner = c.Inner || damaged && c.inner
	if damaged {
		c.Damaged++
		c.FirstLine = cmp.Or(c.FirstLine, c.line)
		if input := frame.Kind(jsonl.SuggestInput(c.reason)); input == frame.Python || input == frame.Prefixed || input == frame.CRI {
			c.Input = cmp.Or(c.Input, string(input))
		}
	}
}
