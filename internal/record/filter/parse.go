package filter

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
)

// These limits bound the time and memory that an expression takes to compile.
const (
	maxFilterBytes = 256 << 10 // the length of an expression
	maxConditions  = 4096      // each is compared with the paths of those before it
	maxNesting     = 200       // the depth of parentheses and negations, and the length of a path
)

// CheckLength returns an [*Error] if text is too long for a filter.
func CheckLength(text string) error {
	if len(text) <= maxFilterBytes {
		return nil
	}
	return &Error{Expr: text, Reason: "longer than " + human.Size(maxFilterBytes) + "; to search for many values, use 'jlq grep -F -f FILE'"}
}

// parser reads an expression from left to right.
type parser struct {
	src   string
	bytes []byte // a copy of src for the JSON scanner; nil until the first literal
	pos   int
	now   time.Time
	depth int
	paths [][]step
	calls []call
	zone  *jsonl.DefaultZone // that of recordZone; nil unless the expression so far contains a time, such as @-3h

	conditions int // the number of single conditions so far
	steps      int // the size of the regular expressions so far, as [grep.Steps] counts it

	recordZone *time.Location // the zone of the records' times that have none

	doubts    []*grep.Doubt // the signs that a regular expression so far is literal text
	backspace bool          // one of them has \b with a single backslash
}

func (p *parser) fail(pos int, format string, args ...any) error {
	return &Error{Expr: p.src, Position: pos, Reason: fmt.Sprintf(format, args...)}
}

func (p *parser) space() {
	for p.pos < len(p.src) && strings.IndexByte(" \t\r\n", p.src[p.pos]) >= 0 {
		p.pos++
	}
}

// rest skips white space and returns the remaining input.
func (p *parser) rest() string {
	p.space()
	return p.src[p.pos:]
}

// take consumes mark if it comes next.
func (p *parser) take(mark string) bool {
	if strings.HasPrefix(p.rest(), mark) {
		p.pos += len(mark)
		return true
	}
	return false
}

// peekWord returns the word that comes next, or "".
func (p *parser) peekWord() string {
	rest := p.rest()
	return rest[:wordEnd(rest)]
}

// takeWord consumes the next word if it equals word.
func (p *parser) takeWord(word string) bool {
	if p.peekWord() != word {
		return false
	}
	p.pos += len(word)
	return true
}

func (p *parser) or() (*expr, error) { return p.chain(opOr, "||", "or", p.and) }

func (p *parser) and() (*expr, error) { return p.chain(opAnd, "&&", "and", p.not) }

// chain reads conditions joined by mark or word.
func (p *parser) chain(op op, mark, word string, next func() (*expr, error)) (*expr, error) {
	var parts []*expr
	for parts == nil || p.take(mark) || p.takeWord(word) {
		e, err := next()
		if err != nil {
			return nil, err
		}
		parts = append(parts, e)
	}
	return join(op, parts), nil
}

// join combines parts, in their order, into a balanced tree. A strict filter evaluates a subtree again at each level,
// which would take quadratic time in a chain.
func join(op op, parts []*expr) *expr {
	if len(parts) == 1 {
		return parts[0]
	}
	half := (len(parts) + 1) / 2
	return &expr{op: op, a: join(op, parts[:half]), b: join(op, parts[half:])}
}

// nested calls read, and fails instead if the expression is already nested maxNesting
// deep.
func (p *parser) nested(read func() (*expr, error)) (*expr, error) {
	if p.depth == maxNesting {
		return nil, p.fail(p.pos, "nested deeper than %d levels", maxNesting)
	}
	p.depth++
	defer func() { p.depth-- }()
	return read()
}

func (p *parser) not() (*expr, error) {
	if !p.take("!") {
		return p.condition()
	}
	e, err := p.nested(p.not)
	return &expr{op: opNot, a: e}, err
}

func (p *parser) condition() (*expr, error) {
	if open := p.pos; p.take("(") {
		e, err := p.nested(p.or)
		if err == nil && !p.take(")") {
			if p.rest() == "" {
				return nil, p.fail(open, "unmatched (")
			}
			return nil, p.unexpected()
		}
		return e, err
	}
	start := p.pos
	p.conditions++
	if p.conditions > maxConditions {
		return nil, p.fail(start, "more than %d conditions; for many values of one field, write .a in [1, 2]", maxConditions)
	}
	e, err := p.call()
	if e == nil && err == nil {
		var left operand
		if left, err = p.operand(); err == nil {
			e, err = p.comparison(start, left)
		}
	}
	if err != nil {
		return nil, err
	}
	e.start, e.end = start, p.pos
	e.indirect = len(e.left.rest)+len(e.right.rest) > 0 || e.left.convert == toLevel
	return e, p.checkConversion(e)
}

// comparisons lists the binary operators. <= and >= come before < and >, so that the
// longer symbol is tried first.
var comparisons = []struct {
	symbol  string
	op      op
	flipped op // the equivalent operator if the two sides are exchanged
}{
	{"==", opEqual, opEqual}, {"!=", opNotEqual, opNotEqual},
	{"<=", opLessEqual, opGreaterEqual}, {">=", opGreaterEqual, opLessEqual},
	{"<", opLess, opGreater}, {">", opGreater, opLess},
}

func (p *parser) comparison(start int, left operand) (*expr, error) {
	if p.take("=~") {
		if !left.isPath {
			return nil, p.fail(start, "the left side of =~ must be a path such as .a")
		}
		pattern, err := p.regexp()
		return &expr{op: opMatch, left: left, pattern: pattern}, err
	}
	if p.takeWord("in") {
		return p.in(start, left)
	}
	for _, c := range comparisons {
		if !p.take(c.symbol) {
			continue
		}
		right, err := p.operand()
		if err != nil {
			return nil, err
		}
		e := &expr{op: c.op, left: left, right: right}
		if right.isPath && !left.isPath {
			e = &expr{op: c.flipped, left: right, right: left}
		}
		if e.left.isTime || e.right.isTime && !e.left.isPath {
			return nil, p.fail(start, "a time can only be compared with a path")
		}
		return e, nil
	}
	switch {
	case left.isPath:
		return &expr{op: opTruthy, left: left}, nil
	case left.isTime || left.kind > kindTrue:
		if strings.HasPrefix(p.rest(), "=") {
			return nil, p.unexpected()
		}
		return nil, p.fail(start, "a value is not a condition; compare it with a path")
	case left.kind == kindTrue:
		return &expr{op: opTrue}, nil
	}
	return &expr{op: opFalse}, nil
}

// in reads the list that follows the keyword "in".
func (p *parser) in(start int, left operand) (*expr, error) {
	if !left.isPath {
		return nil, p.fail(start, "the left side of in must be a path such as .a")
	}
	if !p.take("[") {
		return nil, p.fail(p.pos, "expected a list such as [1, 2] after in")
	}
	e := &expr{op: opIn, left: left}
	for !p.take("]") {
		if len(e.list) > 0 && !p.take(",") {
			return nil, p.fail(p.pos, "expected , or ] in the list")
		}
		p.space()
		at := p.pos
		o, err := p.operand()
		if err != nil {
			return nil, err
		}
		if o.isPath || o.isTime {
			return nil, p.fail(at, "a list may contain only JSON values")
		}
		e.list = append(e.list, o)
	}
	return e, nil
}

// functions lists the functions that are conditions. Each takes a path and, except for
// exists, a string.
var functions = map[string]op{"exists": opExists, "startswith": opPrefix, "endswith": opSuffix, "contains": opContains}

// Calls returns the start of a call of each function, such as "exists(", in sorted order.
func Calls() (calls []string) {
	for _, names := range []iter.Seq[string]{maps.Keys(functions), maps.Keys(conversions), maps.Keys(fieldFunctions)} {
		for name := range names {
			calls = append(calls, strings.TrimSuffix(name, "()")+"(")
		}
	}
	slices.Sort(calls)
	return calls
}

// peekCall returns the name of the function that is called next, or "".
func (p *parser) peekCall() string {
	word := p.peekWord()
	if !strings.HasPrefix(strings.TrimLeft(p.src[p.pos+len(word):], " \t\r\n"), "(") {
		return ""
	}
	return word
}

// call reads a function call that is a condition, such as exists(.a). It returns nil if
// no such call comes next.
func (p *parser) call() (*expr, error) {
	word := p.peekCall()
	if word == "" || conversions[word] != asIs || fieldFunctions[word+"()"] != nil {
		return nil, nil
	}
	op, known := functions[word]
	if !known {
		return nil, p.fail(p.pos, "unknown function %s; 'jlq help filter' lists the functions", word)
	}
	p.pos += len(word)
	p.take("(")
	p.space()
	start := p.pos
	left, err := p.operand()
	if err == nil && !left.isPath {
		err = p.fail(start, "the first argument of %s must be a path such as .a", word)
	}
	var text string
	if err == nil && op != opExists {
		if !p.take(",") {
			return nil, p.fail(p.pos, `%s takes a path and a string: %s(.a, "x")`, word, word)
		}
		text, err = p.text()
	}
	if err == nil && !p.take(")") {
		err = p.fail(p.pos, "expected ) after the arguments of %s", word)
	}
	return &expr{op: op, left: left, text: []byte(text)}, err
}

// intern returns the slot of path in paths, adding it if necessary.
func intern(paths *[][]step, path []step) int {
	i := slices.IndexFunc(*paths, func(q []step) bool { return slices.Equal(q, path) })
	if i < 0 {
		i = len(*paths)
		*paths = append(*paths, path)
	}
	return i
}
