package charset

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/rare"
)

// Advice is the text of every refusal for an encoding. It has no parentheses, so that a message can put it in a pair.
const Advice = "the text is not UTF-8; convert it with 'iconv -f ENCODING -t UTF-8'"

// ErrUnsupported is the error for text that is neither UTF-8 nor UTF-16 with a byte order mark at its start.
var ErrUnsupported = errors.New(Advice)

// Notice returns the notice for a log that has [Misencoded] lines.
func Notice(log string) *notice.Notice {
	return notice.Newf(notice.EncodingMixed, log, "some lines are not read correctly: %s", Advice)
}

// Misencoded reports whether a line, without its newline, ends as JSON does in UTF-16 or UTF-32 of either byte order: with
// two characters that NUL bytes pad. The NUL bytes that a crash leaves are adjacent instead.
//
// Nothing converts such a line. The test exists so that a search does not silently miss it, and a writer does not take it
// for damage.
func Misencoded(line []byte) bool {
	for _, padding := range [...]string{"\x00", "\x00\x00\x00"} {
		if rest, ok := cutPadded(line, padding); ok {
			if _, ok = cutPadded(rest, padding); ok {
				return true
			}
		}
	}
	return false
}

// cutPadded removes the padding and the one byte before it from the end of line. That byte must not be NUL.
func cutPadded(line []byte, padding string) (rest []byte, ok bool) {
	rest, ok = bytes.CutSuffix(line, []byte(padding))
	if !ok || len(rest) == 0 || rest[len(rest)-1] == 0 {
		return nil, false
	}
	return rest[:len(rest)-1], true
}

// HasMisencoded reports whether [Misencoded] holds for a line of block that has its newline. Ordinary text costs one
// search for a NUL byte.
func HasMisencoded(block []byte) bool {
	for {
		nul := rare.FindNUL(block)
		length := bytes.IndexByte(block[nul:], '\n')
		if length < 0 {
			return false
		}
		end := nul + length
		if Misencoded(block[rare.LineStart(block, 0, nul):end]) {
			return true
		}
		block = block[end+1:]
	}
}

// wholeUTF16 passes on the bytes of UTF-16, and fails if they end with a newline of UTF-8. That happens when a program
// appends to a file that PowerShell has created. Its lines would be converted to nonsense, which no search finds.
type wholeUTF16 struct {
	src  io.Reader
	last [2]byte
}

func (w *wholeUTF16) Read(p []byte) (int, error) {
	n, err := w.src.Read(p)
	for _, b := range p[max(n-2, 0):n] {
		w.last = [2]byte{w.last[1], b}
	}
	// A newline of UTF-16 has a NUL byte before or after it, and so does each ASCII character.
	if err == io.EOF && w.last[1] == '\n' && w.last[0] != 0 {
		return n, fmt.Errorf("lines in UTF-8 follow a first part in which %w", ErrUnsupported)
	}
	return n, err
}
