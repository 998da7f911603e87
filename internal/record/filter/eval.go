package filter

import (
	"bytes"
	"time"

	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
)

type op uint8

const (
	opTrue op = iota
	opFalse
	opTruthy // left is neither false nor null
	opAnd
	opOr
	opNot
	opEqual
	opNotEqual
	opLess
	opLessEqual
	opGreater
	opGreaterEqual
	opIn
	opMatch
	opExists
	opPrefix
	opSuffix
	opContains
)

// expr is a node in the syntax tree of a filter: a single condition, or a logical combination.
type expr struct {
	op          op
	a, b        *expr // the operands of opAnd and opOr; opNot uses only a
	left, right operand
	list        []operand    // the values that opIn accepts
	pattern     *regularExpr // the regular expression of opMatch
	text        []byte       // the string that opPrefix, opSuffix and opContains search for
	start, end  int          // the byte range of a single condition in the filter's text
	// indirect is set if an operand is level() or a path that contains []. Its value cannot simply be read from a slot.
	indirect bool
	numeric  bool // left is compared only with number literals
	quick    bool // left is compared only with small number literals, and a number there raises no doubt
	onLevel  bool // the name of the left operand suggests that it holds a level
	// readings lists the possible meanings of the right operand, such as a level, a number or a time, likeliest first.
	readings []reading
	// In a comparison of order, leftName is the path of the left operand, and looseDate is set if the right one is a
	// literal date that cannot be read, such as "01/02/2026".
	leftName  string
	looseDate bool
	sortable  bool      // in a comparison of order, the right operand is a literal time that sorts as text
	date      time.Time // in a comparison of order with a literal such as "2026-03", the start of that date; otherwise zero
	// plainKinds has a bit for each kind of JSON value that is unsurprising on the left of this condition. If a value
	// of such a kind fails an equality or a search, the filter does not warn about its type.
	plainKinds uint8

	forLevel [jsonl.LevelFatal + 1]bool // if left is level(), the result of the condition for each level
}

// operand is one side of a condition: a path into the record, or a literal. level() counts as a path
// without steps.
type operand struct {
	isPath   bool
	computed bool // the value comes from a function such as source(), not from the record
	path     []step
	// slot is an index into the values that are extracted from each record. It selects the value at path or, if path
	// contains [], at the part before the first [].
	slot       int
	rest       []step     // the steps of path from its first [] on
	convert    conversion // the function, such as number(), that is applied to the value
	start, end int        // the operand's byte range in the filter's text

	field fieldSet // identifies the path in warnings; empty if the filter has too many paths
	// belowAll is set on the lesser side of a comparison, such as .a in .a < "m", if a null there deserves a warning. Null
	// sorts below all values, so it makes the comparison true, probably by accident.
	belowAll bool

	// The remaining fields describe a literal.
	raw    []byte // the literal as compact JSON
	kind   kind
	text   string // the value of a string, unescaped
	number number
	small  bool // the literal is a number that fits in the field number
	isTime bool
	time   time.Time
	moment string             // with isTime, the time as it was written, without @ and quotes
	zone   *jsonl.DefaultZone // with isTime, reads the values that are compared with it
	// ownZone means that zone is that of FIELD@ZONE, which the record's origin does not replace.
	ownZone bool
}

// value returns the operand's value in a record, or nil if it is missing.
func (o *operand) value(d *doc) []byte {
	if o.isPath {
		return d.slots[o.slot]
	}
	return o.raw
}

func (e *expr) eval(d *doc) bool {
	switch e.op {
	case opTrue:
		return true
	case opFalse:
		return false
	case opAnd:
		return e.a.eval(d) && e.b.eval(d)
	case opOr:
		return e.a.eval(d) || e.b.eval(d)
	case opNot:
		return !e.a.eval(d)
	}
	switch {
	case !e.indirect:
		return e.test(d, e.left.value(d), e.right.value(d))
	case e.left.convert == toLevel:
		return e.forLevel[d.level()]
	}
	return e.testAny(d, [2][]byte{e.left.value(d), e.right.value(d)}, [2][]step{e.left.rest, e.right.rest})
}

// testAny follows the remaining steps from the values of both operands. It reports
// whether the condition holds for any choice of elements.
func (e *expr) testAny(d *doc, values [2][]byte, steps [2][]step) bool {
	for side := range steps {
		for len(steps[side]) > 0 {
			s := steps[side][0]
			steps[side] = steps[side][1:]
			if !s.any {
				values[side] = s.child(values[side])
				continue
			}
			if kindOf(values[side]) == kindArray {
				for element := range jsonl.Elements(values[side]) {
					values[side] = element
					if e.testAny(d, values, steps) {
						return true
					}
				}
			}
			return false
		}
	}
	return e.test(d, values[0], values[1])
}

// test applies a single condition to the values of its operands.
func (e *expr) test(d *doc, left, right []byte) bool {
	if e.quick && kindOf(left) == kindNumber {
		if n, ok := parseNumber(left); ok {
			return e.holdsForNumber(n)
		}
	}
	if c := e.left.convert; c != asIs {
		rawLeft, rawRight := left, right
		if left = c.apply(left); e.right.isPath {
			right = c.apply(right)
		}
		if left == nil && e.doubtUnconverted(d, &e.left, rawLeft) || right == nil && e.doubtUnconverted(d, &e.right, rawRight) {
			return false
		}
		if (left == nil || right == nil) && (e.op.orders() || e.right.isPath) {
			return e.op == opNotEqual
		}
	}
	switch e.op {
	case opTruthy:
		if (string(left) == `"false"` || string(left) == `"False"`) && d.doubtValue(otherType, &e.left, left) {
			return false
		}
		return kindOf(left) > kindFalse
	case opExists:
		return left != nil
	case opMatch, opPrefix, opSuffix, opContains:
		found := e.searches(left, &d.patterns)
		if !found {
			e.doubtMiss(d, left, nil)
		}
		return found
	}
	if e.right.isTime {
		return e.comparesTime(d, left)
	}
	if e.op.orders() && e.mixesNumber(left, right) {
		left, right = e.asNumber(d, &e.left, left), e.asNumber(d, &e.right, right)
		if left == nil || right == nil {
			return false
		}
	}
	if e.readings != nil {
		if found, omit := e.doubtText(d, left, right); found {
			return !omit && e.op.holds(d.order(left, right, &e.right))
		}
	}
	switch {
	case e.op.orders():
		if (kindOf(left) != kindNumber || e.right.kind != kindNumber) && e.doubtOrder(d, left, right) {
			return false
		}
		return e.op.holds(d.order(left, right, &e.right))
	case e.equalsAny(d, left, right):
		return e.op != opNotEqual
	case e.numeric && kindOf(left) == kindString && e.doubtSpelling(d, left):
		return false
	}
	return !e.doubtMiss(d, left, right) && e.op == opNotEqual
}

// holdsForNumber applies the single condition e, which has quick set, to n.
func (e *expr) holdsForNumber(n number) bool {
	if e.op != opIn {
		return e.op.holds(n.compare(e.right.number))
	}
	for i := range e.list {
		if n.compare(e.list[i].number) == 0 {
			return true
		}
	}
	return false
}

// mixesNumber reports whether e compares a number with a value of another type, which must then be read as a number. A
// field is never converted for a literal of another type, so that a condition such as .a < "" can test its type.
func (e *expr) mixesNumber(left, right []byte) bool {
	if kindOf(left) != kindNumber {
		return kindOf(right) == kindNumber
	}
	return e.left.isPath == e.right.isPath && kindOf(right) != kindNumber
}

// asNumber reads value, which is that of o, as number() does. It returns nil if value holds no number.
func (e *expr) asNumber(d *doc, o *operand, value []byte) []byte {
	n := numeral.Of(value)
	if n == nil && d.whole(value) && hasDigits(value) {
		d.doubtValue(unusable, o, value)
	}
	return n
}

func (o op) orders() bool { return opLess <= o && o <= opGreaterEqual }

// holds reports whether the comparison o is true of two values whose order is given as by [cmp.Compare].
func (o op) holds(order int) bool {
	switch o {
	case opEqual:
		return order == 0
	case opNotEqual:
		return order != 0
	case opLess:
		return order < 0
	case opLessEqual:
		return order <= 0
	case opGreater:
		return order > 0
	}
	return order >= 0
}

// equalsAny reports whether left equals right or, if e is an "in", one of the values in its list.
func (e *expr) equalsAny(d *doc, left, right []byte) bool {
	if e.op != opIn {
		return e.equal(d, left, right, &e.right)
	}
	for i := range e.list {
		if o := &e.list[i]; e.equal(d, left, o.raw, o) {
			return true
		}
	}
	return false
}

// equal reports whether left equals right, which is the value of o.
func (e *expr) equal(d *doc, left, right []byte, o *operand) bool {
	if o.kind == kindString && e.left.isPath {
		return kindOf(left) == kindString && jsonl.StringIs(inside(left), o.text)
	}
	switch l, r := kindOf(left), kindOf(right); {
	case l == kindString && r == kindNumber:
		return spells(left, right)
	case l == kindNumber && r == kindString && e.left.isPath == o.isPath:
		return spells(right, left)
	}
	return d.order(left, right, o) == 0
}

// spells reports whether a raw string is a raw number in quotes. Other spellings do not count, because strings such as
// "007" and "1.10" are often IDs and versions, which differ from 7 and 1.1.
func spells(quoted, number []byte) bool {
	text := inside(quoted)
	if len(text) > len(number) && bytes.IndexByte(text, '\\') >= 0 {
		return jsonl.StringIs(text, string(number))
	}
	return bytes.Equal(text, number)
}

// order compares left with right, which is the value of o.
func (d *doc) order(left, right []byte, o *operand) int {
	if o.small && kindOf(left) == kindNumber {
		if n, ok := parseNumber(left); ok {
			return n.compare(o.number)
		}
	}
	if !d.whole(left) || o.isPath && !d.whole(right) {
		return 0
	}
	return CompareValues(left, right)
}

// whole reports whether raw is safe for CompareValues, and sets d.broken if not. The scanner that extracted raw accepts
// malformed numbers and keywords, and does not bound nesting. whole does not allocate.
func (d *doc) whole(raw []byte) bool {
	if len(raw) == 0 || raw[0] == '"' || jsonl.CheckStrict(raw, -1) == nil {
		return true
	}
	d.broken = true
	return false
}

func (e *expr) comparesTime(d *doc, left []byte) bool {
	// Against @20260303, the number 20260302 is a date too, not Unix time.
	if len(left) == len(e.right.raw) && kindOf(left) == kindNumber {
		return e.op.holds(CompareNumbers(left, e.right.raw))
	}
	var t time.Time
	var ok bool
	if d.origin == nil || e.right.ownZone {
		t, ok = e.right.zone.ValueTime(left)
	} else {
		t, ok = d.origin.ValueTime(left, d.line(), e.right.zone)
	}
	if ok {
		return e.op.holds(t.Compare(e.right.time))
	}
	doubt := notTime
	if hasDigits(left) { // A value such as "03/02/2026" is probably a time, on either side of the bound.
		doubt = unusable
	}
	if kindOf(left) != kindNull && d.doubtValue(doubt, &e.left, left) {
		return false
	}
	return e.op == opNotEqual
}

// searches reports whether value satisfies e, which is =~, startswith, endswith or contains. Only contains also accepts
// an array. For =~, it adds to evidence any sign of whether the pattern was meant differently.
func (e *expr) searches(value []byte, evidence *grep.Evidence) bool {
	switch kindOf(value) {
	case kindString:
		if e.op == opMatch {
			return e.pattern.matches(inside(value), evidence)
		}
		return e.holds(inside(value))
	case kindArray:
		return e.op == opContains && e.hasElement(value)
	}
	return false
}

// holds reports whether the raw string text begins with, ends with or contains e.text.
func (e *expr) holds(text []byte) bool {
	var room [256]byte
	if bytes.IndexByte(text, '\\') >= 0 {
		text = jsonl.AppendUnescaped(room[:0], text)
	}
	switch e.op {
	case opPrefix:
		return bytes.HasPrefix(text, e.text)
	case opSuffix:
		return bytes.HasSuffix(text, e.text)
	}
	return bytes.Contains(text, e.text)
}

// hasElement reports whether an element of the array is the string e.text.
func (e *expr) hasElement(array []byte) bool {
	for v := range jsonl.Elements(array) {
		if v[0] == '"' && jsonl.StringIs(inside(v), string(e.text)) {
			return true
		}
	}
	return false
}
