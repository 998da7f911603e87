package filter

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/base/human"
)

// Error reports where and why an expression does not compile.
type Error struct {
	Expr     string
	Position int    // index of the offending byte in Expr, or len(Expr) if it is incomplete
	Reason   string // one line
	What     string // the kind of expression; "" means "filter"
}

// Error returns the reason and the column, in characters from 1.
func (e *Error) Error() string {
	line, at := e.line()
	return fmt.Sprintf("%s: %s, column %d", cmp.Or(e.What, "filter"), e.Reason, utf8.RuneCountInString(line[:at])+1)
}

// String returns the error, the expression, and a caret under the position.
func (e *Error) String() string {
	line, at := e.line()
	return e.Error() + "\n" + human.Caret("    ", line, at)
}

// line returns the line that contains the error, and the byte position in it.
func (e *Error) line() (text string, at int) {
	start := strings.LastIndexByte(e.Expr[:e.Position], '\n') + 1
	text, _, _ = strings.Cut(e.Expr[start:], "\n")
	return text, e.Position - start
}

// unexpected returns the error for text after a complete condition.
func (p *parser) unexpected() error {
	rest := p.rest()
	if rest[0] == ')' {
		return p.fail(p.pos, "unmatched )")
	}
	return p.fail(p.pos, "unexpected %s; the operators are == != < <= > >= =~ in && || and a leading !", quoted(rest))
}
