package jsonl

import (
	"bytes"
	"errors"
	"fmt"

	"example.com/jlq/internal/record/charset"
)

const (
	// MaxDepth limits the nesting of arrays and objects in a record.
	MaxDepth = 1000

	// DefaultMaxBytes is the default size limit of a record.
	DefaultMaxBytes = 16 << 20
)

// CheckStrict returns nil if rec is exactly one JSON value (RFC 8259) in valid UTF-8,
// with optional white space but no newline, at most [MaxDepth] deep and maxBytes long.
// maxBytes 0 means [DefaultMaxBytes], and a negative value means no limit. For a record
// that [CheckFrame] rejects, it returns the same error.
func CheckStrict(rec []byte, maxBytes int) error {
	if err := checkSize(rec, maxBytes); err != nil {
		return err
	}
	var unused [1]memberBounds
	if vectorScan(rec, unused[:]).valid(rec) {
		return nil
	}
	return checkPortable(rec)
}

// checkPortable is CheckStrict without the size limit and the vector scanner.
func checkPortable(rec []byte) error {
	pos, reason := scan(rec, false)
	if reason == "" {
		return nil
	}
	// A framing error is more useful than a syntax error, even an earlier one.
	if err := checkFrame(rec); err != nil {
		return err
	}
	return syntaxError(rec, pos, reason)
}

// CheckFrame returns nil if rec can be stored as one line: it is not empty, has no
// newline or NUL, and is at most maxBytes long. maxBytes is as for [CheckStrict].
func CheckFrame(rec []byte, maxBytes int) error {
	if err := checkSize(rec, maxBytes); err != nil {
		return err
	}
	return checkFrame(rec)
}

func checkSize(rec []byte, maxBytes int) error {
	if maxBytes == 0 {
		maxBytes = DefaultMaxBytes
	}
	if maxBytes > 0 && len(rec) > maxBytes {
		return fmt.Errorf("%w: %d bytes, the limit is %d", ErrTooLarge, len(rec), maxBytes)
	}
	return nil
}

func checkFrame(rec []byte) error {
	if len(rec) == 0 {
		return &SyntaxError{0, "no value", ErrEmpty}
	}
	if i := bytes.IndexByte(rec, '\n'); i >= 0 {
		return &SyntaxError{i, "newline", ErrNewline}
	}
	if i := bytes.IndexByte(rec, 0); i >= 0 {
		reason := "NUL byte"
		if charset.Misencoded(rec) {
			reason += " (" + charset.Advice + ")"
		}
		return &SyntaxError{i, reason, ErrNUL}
	}
	return nil
}

// ErrUnterminated is matched by the warning about a last line that was left for a later read.
var ErrUnterminated = errors.New("did not read the last line, which has no newline and may be unfinished")

// Complete reports whether rec is one JSON object or array of any size. A last line
// without a newline is then known not to be torn. A number or keyword does not count,
// because it could have been truncated.
func Complete(rec []byte) bool {
	rec = SkipBOM(rec)
	i := SkipSpace(rec, 0)
	if i == len(rec) || rec[i] != '{' && rec[i] != '[' {
		return false
	}
	var members [1]memberBounds
	if vectorScan(rec, members[:]).valid(rec) {
		return true
	}
	_, reason := scan(rec, false)
	return reason == ""
}
