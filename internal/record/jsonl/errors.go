package jsonl

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"

	"example.com/jlq/internal/record/charset"
)

// Reasons for rejecting a record. All except [ErrTooLarge] are wrapped in a
// [*SyntaxError].
var (
	ErrNewline  = errors.New("newline in a record")         // from CheckStrict and CheckFrame
	ErrNUL      = errors.New("NUL byte in a record")        // from CheckStrict and CheckFrame
	ErrEmpty    = errors.New("empty record")                // no bytes or, for CheckStrict, only white space
	ErrTooLarge = errors.New("record too large")            // from both checks, before they read the record
	ErrDepth    = errors.New("record is nested too deeply") // deeper than MaxDepth
	ErrUTF8     = errors.New("invalid UTF-8 in a record")   // anywhere, not only in strings
)

// SyntaxError reports where and why a record is invalid.
type SyntaxError struct {
	// Position is the index of the first invalid byte, or the length of the record if
	// it is incomplete.
	Position int
	// Reason is a one-line description without control characters.
	Reason string
	// Err is the reason as a sentinel, such as [ErrNUL], or nil for ordinary bad syntax.
	Err error
}

// Error implements error.
func (e *SyntaxError) Error() string {
	return "invalid record at byte " + strconv.Itoa(e.Position) + ": " + e.Reason
}

// Unwrap returns Err.
func (e *SyntaxError) Unwrap() error { return e.Err }

// BOM is the UTF-8 byte order mark. A line of input may begin with one, but a record that jlq stores may not.
const BOM = "\xef\xbb\xbf"

// syntaxError converts the result of scan to an error.
func syntaxError(d []byte, pos int, reason string) *SyntaxError {
	switch {
	case reason == tooDeep:
		reason = fmt.Sprintf("nested deeper than %d levels", MaxDepth)
		return &SyntaxError{pos, reason, ErrDepth}
	case bytes.HasPrefix(d, []byte(BOM)):
		return &SyntaxError{pos, "byte order mark", nil}
	case IsBlank(d):
		return &SyntaxError{pos, "no value", ErrEmpty}
	}
	err := &SyntaxError{Position: pos}
	switch r, n := utf8.DecodeRune(d[pos:]); {
	case pos == len(d):
		err.Reason = "unexpected end " + reason
	case r < ' ':
		err.Reason = fmt.Sprintf("raw control byte 0x%02x %s", r, reason)
	case r == utf8.RuneError && n == 1:
		err.Reason, err.Err = fmt.Sprintf("invalid UTF-8 (byte 0x%02x) %s", d[pos], reason), ErrUTF8
	default:
		err.Reason = strconv.QuoteRune(r) + " " + reason
	}
	if cause := likelyCause(d, pos, reason); cause != "" {
		err.Reason += " (" + cause + ")"
	} else if err.Err == ErrUTF8 && reason == inString { // Elsewhere, the byte is more likely damage.
		err.Reason += " (" + charset.Advice + ")"
	}
	return err
}
