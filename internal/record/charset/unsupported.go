package charset

import (
	"bytes"
	"errors"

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
