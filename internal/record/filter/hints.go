package filter

import "strings"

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
