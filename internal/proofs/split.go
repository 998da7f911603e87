package proofs

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"example.com/jlq/internal/record/charset"
)

// errTooLarge means that a proof has more than [MaxBytes].
var errTooLarge = errors.New("it is too large to be a proof")

// splitter divides concatenated proofs, in bounded memory.
//
// A checkpoint starts with the user's text, which could equal the header of a proof. So a header starts the next proof
// only after two blank lines, when the signatures have begun. Every other line stays with the proof before it, whose
// check then judges that line. No byte is dropped.
type splitter struct {
	lines *bufio.Scanner
	count int    // the number of lines that have been read
	ahead []byte // the header of the next proof, or nil if there is no further proof
}

func newSplitter(r io.Reader) *splitter {
	lines := bufio.NewScanner(charset.NewReader(r))
	lines.Buffer(make([]byte, bufio.MaxScanTokenSize), MaxBytes+1)
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) { // Unlike bufio.ScanLines, it keeps the end of each line.
		if i := bytes.IndexByte(data, '\n'); i >= 0 {
			return i + 1, data[:i+1], nil
		}
		if atEOF && len(data) > 0 {
			return len(data), data, nil
		}
		return 0, nil, nil
	})
	return &splitter{lines: lines}
}

// next returns the text of the next proof, and the number of its first line. The first call always succeeds, with an
// empty text for an empty input. A later call is allowed only if more reports true.
func (s *splitter) next() (text []byte, firstLine int, err error) {
	text, firstLine = s.ahead, max(s.count, 1)
	s.ahead = nil
	separators, afterText := 0, text != nil
	for s.lines.Scan() {
		s.count++
		line := s.lines.Bytes()
		content := bytes.TrimSpace(bytes.TrimPrefix(line, []byte("\ufeff")))
		if separators >= 2 && string(content) == header {
			s.ahead = bytes.Clone(line)
			break
		}
		if afterText && len(content) == 0 {
			separators++
		}
		afterText = len(content) > 0
		if text = append(text, line...); len(text) > MaxBytes {
			return nil, firstLine, errTooLarge
		}
	}
	if s.lines.Err() == bufio.ErrTooLong {
		return nil, firstLine, errTooLarge
	}
	return text, firstLine, s.lines.Err()
}

// more reports whether a proof follows the one that next has returned.
func (s *splitter) more() bool { return s.ahead != nil }
