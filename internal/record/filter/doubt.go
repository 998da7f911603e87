package filter

import (
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/record/numeral"
)

// A doubt is a comparison whose result follows from the types of its values, so that
// it is probably not what the user meant. Evaluation records doubts as it meets them.

// fieldSet is a set of the paths in a filter. Bit i stands for Filter.fields[i].
type fieldSet uint64

// maxFields is the number of distinct paths that can cause warnings.
const maxFields = 64

// fact is something that a record has shown about a field. Most facts are doubts: signs that a comparison did not do
// what the user meant.
type fact uint8

const (
	present        fact = iota // a record has the field
	otherSpelling              // a string such as "5.0" was tested for equality with its number in another spelling
	missingBelow               // a comparison was true because the field is missing
	nullBelow                  // a comparison was true because the field is null
	numberAsString             // the field's first value is a number, but is compared with a string such as "500"
	arrayAsScalar              // the field's first value is an array, but is compared with a scalar
	otherLevels                // the field's first value is a level such as 30 or "INFO", but is compared with "error"
	textOrder                  // the order of two values differs from that of the numbers or times in them, but may be intended
	notTime                    // a value without digits was compared with a time
	otherType                  // a value's type decided a condition in any other way
	unusable                   // a comparison with a number or a time, or a function such as duration(), could not read a value that has digits; or text order is wrong
	unconverted                // level(PATH) could not read a value, or number() could not in a test for equality
	dateOrder                  // a date that only a layout can read was ordered as text
	factCount
)

// facts holds, for each kind of fact, the set of fields for which it has been seen.
type facts [factCount]fieldSet

func (f *facts) add(other *facts) {
	for i := range f {
		f[i] |= other[i]
	}
}

// beyond reports whether f has a doubt that known lacks.
func (f *facts) beyond(known *facts) bool {
	return f[otherSpelling]&^known[otherSpelling]|f[missingBelow]&^known[missingBelow]|f[nullBelow]&^known[nullBelow]|
		f[textOrder]&^known[textOrder]|f[notTime]&^known[notTime]|f[otherType]&^known[otherType]|f[unusable]&^known[unusable]|
		f[unconverted]&^known[unconverted]|f[dateOrder]&^known[dateOrder] != 0
}

// doubtClass is a group of doubts that one kind of correction removes.
type doubtClass uint8

const (
	spellingDoubts doubtClass = iota + 1
	nullDoubts
	textDoubts
	timeDoubts
	typeDoubts
	unusableDoubts
	conversionDoubts
	dateDoubts
)

// valueDoubts maps a class of doubts to the fact that records it. It omits nullDoubts, whose warning shows no value.
var valueDoubts = [...]fact{
	spellingDoubts: otherSpelling, textDoubts: textOrder, timeDoubts: notTime, typeDoubts: otherType,
	unusableDoubts: unusable, conversionDoubts: unconverted, dateDoubts: dateOrder,
}

// field is a distinct path in a filter expression, or level(). The warnings about a filter refer to
// fields.
type field struct {
	name string
	path []step
	bit  fieldSet // the set that contains only this field
	// word is text to search for, as a quick test of whether a record may have the field. It is the last key of path
	// that is an ASCII word, with its quotes, and may be empty.
	word anchored
	uses []use // the field's occurrences in the expression
	// optional suppresses the warning that records lack the field. It is set for level(), and if the expression tests
	// the field with exists().
	optional bool
	parent   bool // the path of another field starts with this one
}

// use is one occurrence of a field in a filter expression.
type use struct {
	in *expr // the single condition in which the field occurs
	*operand
	negated bool // the condition is inside a negation
}

// always reports whether every condition on the field satisfies ok.
func (f *field) always(ok func(*expr) bool) bool {
	return !slices.ContainsFunc(f.uses, func(u use) bool { return !ok(u.in) })
}

func (e *expr) isExists() bool { return e.op == opExists }

// comparesWith reports whether e compares an unconverted value only with operands that satisfy ok.
func (e *expr) comparesWith(ok func(*operand) bool) bool {
	others := e.others()
	return e.left.convert == asIs && len(others) > 0 && !slices.ContainsFunc(others, func(o *operand) bool { return !ok(o) })
}

// collectFields fills f.fields. It also stores in each condition what evaluation needs in order to recognize a doubtful
// comparison.
func (f *Filter) collectFields() {
	var visit func(e *expr, negated bool)
	visit = func(e *expr, negated bool) {
		if e == nil {
			return
		}
		visit(e.a, negated || e.op == opNot)
		visit(e.b, negated)
		e.numeric = e.comparesWith(func(o *operand) bool { return o.kind == kindNumber })
		e.onLevel = suggestsLevel(formatPath(e.left.path))
		e.readings = e.findReadings(f.now.Location())
		e.quick = e.readings == nil && e.comparesWith(func(o *operand) bool { return o.small })
		e.plainKinds = e.findPlainKinds()
		if e.op.orders() {
			e.leftName = formatPath(e.left.path)
			e.looseDate = NeedsLayout(e.leftName, e.right.raw)
			e.sortable = e.right.kind == kindString && sortableDate().MatchString(e.right.text)
			e.date = e.findDate()
		}
		for _, o := range []*operand{&e.left, &e.right} {
			if !o.isPath || o.computed {
				continue
			}
			name := formatPath(o.path)
			if o.convert == toLevel {
				name = LevelField
				e.tabulateLevels()
				f.expectsNoLevel = f.expectsNoLevel || e.op == opTruthy || e.isExists() ||
					slices.ContainsFunc(e.others(), func(o *operand) bool { return o.kind == kindNull })
			}
			i := slices.IndexFunc(f.fields, func(f field) bool { return f.name == name })
			if i < 0 && len(f.fields) < maxFields {
				i = len(f.fields)
				f.fields = append(f.fields, field{name: name, path: o.path, bit: 1 << i, optional: o.convert == toLevel})
			}
			if i >= 0 {
				o.field, f.fields[i].uses = f.fields[i].bit, append(f.fields[i].uses, use{e, o, negated})
			}
		}
	}
	visit(f.root, false)

	for i := range f.fields {
		field := &f.fields[i]
		for _, s := range field.path {
			if s.key != "" && wordEnd(s.key) == len(s.key) && utf8.RuneCountInString(s.key) == len(s.key) {
				field.word = anchor(quotedKey(s.key))
			}
		}
		tested := slices.ContainsFunc(field.uses, func(u use) bool { return u.in.isExists() })
		for j := range f.fields {
			if other := &f.fields[j]; field.name != LevelField && len(other.path) > len(field.path) && slices.Equal(other.path[:len(field.path)], field.path) {
				field.parent, other.optional = true, other.optional || tested
			}
		}
		for _, u := range field.uses {
			e := u.in
			field.optional = field.optional || tested && (field.parent || u.negated || !e.isExists())
			lower := e.op.orders() && (u.operand == &e.left) == (e.op <= opLessEqual)
			// A test such as exists() cannot be tied to one element, so it cannot correct a path with [].
			correctable := len(u.rest) == 0 && (e.right.isPath || e.right.kind > kindNumber)
			u.belowAll = lower && correctable && e.left.convert == asIs && !tested && !u.negated
		}
	}
}

// doubtOrder checks whether the types of left and right, and not their content, decide their order. If so, it records
// that doubt in d. It reports whether the comparison must count as false, because d.without selects the doubt.
func (e *expr) doubtOrder(d *doc, left, right []byte) bool {
	switch l, r := TypeOf(left), TypeOf(right); {
	case l == Strings && r == Strings:
		return e.doubtDates(d, left, right)
	case l == r, l == 0, r == 0:
	case e.right.isPath && r&(Numbers|Strings) == 0:
		return d.doubtValue(otherType, &e.right, right)
	case r&(Numbers|Strings) != 0: // a comparison with any other literal deliberately tests the type
		return d.doubtValue(otherType, &e.left, left)
	}
	lower := &e.left
	if e.op >= opGreater {
		lower, left, right = &e.right, right, left
	}
	switch l, r := kindOf(left), kindOf(right); {
	case l != kindNull || !lower.belowAll || r == kindNull && !e.op.holds(0):
		return false
	case left == nil:
		d.doubts[missingBelow] |= lower.field
	default:
		d.doubts[nullBelow] |= lower.field
	}
	return d.without == nullDoubts
}

// doubtSpelling is called when the string left has failed a test for equality with numbers. It records a doubt in d if
// only the spelling differs, as in "5.0" == 5, and reports whether the comparison must count as false.
func (e *expr) doubtSpelling(d *doc, left []byte) bool {
	n := numeral.Of(left)
	return n != nil && e.equalsAny(d, n, e.right.raw) && d.doubtValue(otherSpelling, &e.left, left)
}

// doubtText records a doubt in d if the comparison e would have another result if its values were compared by their
// meaning, such as a duration or a time, and not as they are written. found reports that, and omit reports whether the
// comparison must count as false.
func (e *expr) doubtText(d *doc, left, right []byte) (found, omit bool) {
	c, order := e.meantOrder(left, right)
	if c == asIs || e.op.holds(order) == e.op.holds(d.order(left, right, &e.right)) {
		return false, false
	}
	// Text may be what the user wants for two fields, for digits such as those of an ID, and for a date, which then selects
	// by the day that the record states. A test for equality must not fail a query, because a search index skips records.
	isDay := c == toTime && e.right.kind == kindString && !strings.Contains(e.right.text, ":")
	if e.right.isPath || c == toNumber || isDay || !e.op.orders() {
		return true, d.doubtValue(textOrder, &e.left, left)
	}
	return true, d.doubtValue(unusable, &e.left, left)
}

// doubtMiss is called when an equality or a search has failed. It records a doubt in d if only the type of a value
// caused that, and reports whether the comparison must count as false.
func (e *expr) doubtMiss(d *doc, left, right []byte) bool {
	switch k := kindOf(left); {
	case e.plainKinds&(1<<k) != 0, e.right.isPath && k == kindOf(right):
	case e.misses(left, right, 0):
		return d.doubtValue(otherType, &e.left, left)
	case e.right.isPath && e.misses(right, left, 0):
		return d.doubtValue(otherType, &e.right, right)
	}
	return false
}

// findPlainKinds returns a bit for each kind of JSON value whose type needs no warning if it fails the equality or
// search e.
func (e *expr) findPlainKinds() uint8 {
	kinds := uint8(1 << kindNull)
	for k := kindFalse; k <= kindObject; k++ {
		if e.comparesWith(func(o *operand) bool { return typeOfKind[o.kind] == typeOfKind[k] }) {
			kinds |= 1 << k
		}
	}
	if e.op >= opMatch || e.numeric { // doubtSpelling examines the strings that are compared with numbers
		kinds |= 1 << kindString
	}
	if e.left.convert != asIs || e.op < opMatch && e.comparesWith(func(o *operand) bool { return !o.isPath && o.kind == kindNull }) {
		return math.MaxUint8
	}
	return kinds
}

// doubtUnconverted records a doubt in d about a value of o that the conversion of e cannot read. It reports whether the
// comparison must count as false. A word without digits, such as "timeout", raises no doubt. Neither does a comparison
// with null, which expects unreadable values. For level(PATH), any value raises the doubt, as an unknown level does for
// level(). So does a missing one, if the filter has turned to PATH because level() found nothing.
func (e *expr) doubtUnconverted(d *doc, o *operand, value []byte) bool {
	compares := e.op == opIn || e.right.isPath || e.right.kind == kindNumber
	switch {
	case !compares:
		return false
	case e.left.convert == toNumber && !e.op.orders():
		// This is only a doubt. A search index skips such records, and must not decide whether a query fails.
		return hasDigits(value) && d.doubtValue(unconverted, o, value)
	case e.left.convert != toNamedLevel:
		return hasDigits(value) && d.doubtValue(unusable, o, value)
	case kindOf(value) == kindNull:
		return d.levelRead && d.found == 0 && d.doubtValue(unconverted, o, []byte("null"))
	case e.op.orders() && numeral.Of(value) != nil: // Only level() knows the scales of the loggers.
		return d.doubtValue(unusable, o, value)
	}
	return d.doubtValue(unconverted, o, value)
}

// doubtValue records a doubt about the field of o, whose value in the record is value. If d.without selects that doubt,
// it keeps value as an example for the warning and returns true: the comparison must then count as false.
func (d *doc) doubtValue(doubt fact, o *operand, value []byte) bool {
	d.doubts[doubt] |= o.field
	if o.field == 0 || valueDoubts[d.without] != doubt {
		return false
	}
	d.example = value
	return true
}

// verdict is the result of a condition in three-valued logic. A doubt is a comparison whose outcome follows from the
// types of its values, probably against the user's intent. The result is unknown if it depends on a doubt, and the
// field doubts is then not zero.
type verdict struct {
	value   bool
	doubts  facts
	example []byte // the record's value in a doubtful comparison, for the warning
}

// judge evaluates e in three-valued logic, in which a comparison is unknown if it raises a doubt of the class
// d.without. The result therefore omits a doubt if the rest of the expression decides the outcome anyway.
func (e *expr) judge(d *doc) (v verdict) {
	switch e.op {
	case opNot:
		v = e.a.judge(d)
		v.value = !v.value
		return v
	case opAnd, opOr:
		decisive := e.op == opOr
		if v = e.a.judge(d); v.doubts == (facts{}) && v.value == decisive {
			return v
		}
		b := e.b.judge(d)
		if v.doubts == (facts{}) || b.doubts == (facts{}) && b.value == decisive {
			return b
		}
		v.doubts.add(&b.doubts)
		return v
	}
	d.doubts = facts{}
	v.value = e.eval(d)
	switch {
	case v.value:
	case d.without != nullDoubts:
		doubt := valueDoubts[d.without]
		v.doubts[doubt], v.example = d.doubts[doubt], d.example
	default:
		v.doubts[missingBelow], v.doubts[nullBelow] = d.doubts[missingBelow], d.doubts[nullBelow]
	}
	return v
}
