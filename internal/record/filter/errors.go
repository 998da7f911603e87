package filter

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"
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
	line = strings.ReplaceAll(line, "\t", " ")
	return fmt.Sprintf("%s\n    %s\n    %s^", e.Error(), line, strings.Repeat(" ", utf8.RuneCountInString(line[:at])))
}

// line returns the line that contains the error, and the byte position in it.
func (e *Error) line() (text string, at int) {
	start := strings.LastIndexByte(e.Expr[:e.Position], '\n') + 1
	text, _, _ = strings.Cut(e.Expr[start:], "\n")
	return text, e.Position - start
}

// operatorHints explains operators that users know from other languages.
var operatorHints = []struct{ mark, want string }{
	{"=", "unknown operator =; use == to compare"},
	{"&", "unknown operator &; use &&"},
	{"|", `pipes are not supported; use || for "or", or pass the field as an argument: contains(.a, "x")`},
	{"!~", "unknown operator !~; use !(.a =~ \"re\")"},
	{"~", `unknown operator ~; use =~ "re" to match a regular expression`},
	{"not", "unknown operator not; use !(...) to negate a condition"},
	{"'", "strings need double quotes"},
}

// unexpected returns the error for text after a complete condition.
func (p *parser) unexpected() error {
	rest := p.rest()
	for _, m := range operatorHints {
		if strings.HasPrefix(rest, m.mark) {
			return p.fail(p.pos, "%s", m.want)
		}
	}
	if rest[0] == ')' {
		return p.fail(p.pos, "unmatched )")
	}
	return p.fail(p.pos, "unexpected %s; expected &&, || or the end of the filter", quoted(rest))
}

// functionHints gives the equivalents of common jq functions.
var functionHints = map[string]string{
	"select":   "write the condition by itself",
	"tonumber": "use number(.a)",
	"any":      `use .a[] == "x" to test each element`,
	"has":      "use exists(.a) to test for a field",
	"test":     `use .a =~ "re" to match a regular expression`,
	"match":    `use .a =~ "re" to match a regular expression`,
}
