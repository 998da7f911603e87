package jq

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/base/human"
)

// Error reports where and why a program does not compile.
type Error struct {
	Text     string
	Position int    // byte position in Text; len(Text) if the program is incomplete
	Reason   string // one line
}

// Error returns the reason and its location. Lines and columns count from 1.
func (e *Error) Error() string {
	line, number, at := e.line()
	where := fmt.Sprintf("column %d", utf8.RuneCountInString(line[:at])+1)
	if strings.Contains(e.Text, "\n") {
		where = fmt.Sprintf("line %d, %s", number, where)
	}
	return fmt.Sprintf("jq: %s, %s", e.Reason, where)
}

// String returns the error, the program line, and a caret under the position.
func (e *Error) String() string {
	line, _, at := e.line()
	return e.Error() + "\n" + human.Caret("    ", line, at)
}

// line returns the line that contains the error, its number, and the byte position of
// the error in it.
func (e *Error) line() (text string, number, at int) {
	at = min(e.Position, len(e.Text))
	start := strings.LastIndexByte(e.Text[:at], '\n') + 1
	text, _, _ = strings.Cut(e.Text[start:], "\n")
	return text, strings.Count(e.Text[:start], "\n") + 1, at - start
}

// Failure reports that a program failed on a record.
type Failure struct{ Reason string }

// Error returns the reason.
func (f *Failure) Error() string { return f.Reason }

// LimitError reports that a program used too much memory. The caller should stop
// running the program: other runners may return the same error for later records.
type LimitError struct {
	Record Record // the record that exceeded the limit, without its Data
	limit  string
}

// Error names the limit.
func (e *LimitError) Error() string { return "the program exceeds " + e.limit }

// Halt reports that a program called halt or halt_error.
type Halt struct {
	Code int    // the requested exit code; halt_error defaults to 5
	Text string // the message of halt_error; "" for halt

	HasValue bool // halt_error had an input other than null
}

// Error implements error.
func (h *Halt) Error() string { return cmp.Or(h.Text, "halted") }
