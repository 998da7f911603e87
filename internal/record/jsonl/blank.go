package jsonl

import (
	"bytes"

	"example.com/jlq/internal/record/charset"
)

// IsBlank reports whether a line is empty or only JSON white space, apart from a byte order mark.
// Such a line separates records and is not one itself. It may include its newline.
func IsBlank(line []byte) bool {
	for _, c := range SkipBOM(line) {
		if !IsSpace(c) {
			return false
		}
	}
	return true
}

// CountBlank returns the number of blank lines in a block. It ignores a last line without a newline.
func CountBlank(block []byte) int {
	var s Survey
	s.Add(block)
	return int(s.Blank)
}

// Survey finds the lines that make a count of newlines differ from the number of records. The zero value is at
// the start of a line.
type Survey struct {
	Blank      uint64 // the number of blank lines that have ended
	Misencoded bool   // some lines are in another encoding than UTF-8

	hasText bool // the unfinished line is not blank
}

// Add examines the next block of text, which may end anywhere. It passes quickly over the lines that start with a
// visible ASCII character.
func (s *Survey) Add(block []byte) {
	suspect := false
	for rest := block; len(rest) > 0; {
		// A misencoded line starts with a NUL byte or a byte order mark.
		suspect = suspect || rest[0] == 0 || rest[0] >= 0xfe
		end := bytes.IndexByte(rest, '\n')
		if end < 0 {
			s.hasText = s.hasText || !IsBlank(rest)
			break
		}
		if !s.hasText && IsBlank(rest[:end]) {
			s.Blank++
		}
		if hasVector {
			end += skipTextAVX2(rest[end:])
		}
		next := bytes.IndexByte(rest[end:], '\n')
		s.hasText = next < 0
		if next < 0 {
			break
		}
		rest = rest[end+next+1:]
	}
	s.Misencoded = s.Misencoded || suspect && charset.HasMisencoded(block)
}

// Write is [Survey.Add] as an [io.Writer]. It never fails.
func (s *Survey) Write(block []byte) (int, error) {
	s.Add(block)
	return len(block), nil
}
