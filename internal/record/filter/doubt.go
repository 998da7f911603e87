package filter

import (
	"slices"
	"unicode/utf8"
)

// A doubt is a comparison whose result follows from the types of its values, so that
// it is probably not what the user meant. Evaluation records doubts as it meets them.

// fieldSet has one bit for each of Filter.fields.
type fieldSet uint64

// maxFields is the number of distinct paths that can cause warnings.
const maxFields = 64

// fact is something that a record shows about a field.
type fact uint8

const (
	present        fact = iota
	stringAsNumber      // a string was compared with a number
	missingBelow        // a comparison was true because the field is missing
	nullBelow           // or because it is null
	numberAsString      // its first value is a number, but it is compared with "500"
	arrayAsScalar       // its first value is an array, but it is compared with a scalar
	otherLevels         // its first value is a level such as 30 or "INFO", but it is compared with "error"
	textOrder           // the order of two strings differs from that of the levels, numbers or times in them
	holdsLevel          // the value in that comparison was the record's level
	notTime             // a value that is no time was compared with one
	factCount
)

// facts holds the fields of which each fact is known.
type facts [factCount]fieldSet

func (f *facts) add(other *facts) {
	for i := range f {
		f[i] |= other[i]
	}
}

// beyond reports whether f has a doubt that known lacks.
func (f *facts) beyond(known *facts) bool {
	return f[stringAsNumber]&^known[stringAsNumber]|f[missingBelow]&^known[missingBelow]|f[nullBelow]&^known[nullBelow]|
		f[textOrder]&^known[textOrder]|f[notTime]&^known[notTime] != 0
}

// doubtClass is a group of doubts that one kind of correction removes.
type doubtClass uint8

const (
	stringDoubts doubtClass = iota + 1
	nullDoubts
	textDoubts
	timeDoubts
)

// valueDoubts has the doubt of each class whose warning shows a value.
var valueDoubts = [...]fact{stringDoubts: stringAsNumber, textDoubts: textOrder, timeDoubts: notTime}

// field is a distinct path of an expression, or level().
type field struct {
	name     string
	path     []step
	bit      fieldSet
	word     anchored // its last key that is an ASCII word, in quotes; may be empty
	uses     []use
	optional bool // an exists guard shows that the user expects it to be missing, or it is level()
	parent   bool // another path continues it
}

// use is one occurrence of a field.
type use struct {
	in *expr
	*operand
	negated bool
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

// collectFields fills f.fields and marks the comparisons that can be doubtful.
func (f *Filter) collectFields() {
	var visit func(e *expr, negated bool)
	visit = func(e *expr, negated bool) {
		if e == nil {
			return
		}
		visit(e.a, negated || e.op == opNot)
		visit(e.b, negated)
		e.numeric = e.comparesWith(func(o *operand) bool { return o.kind == kindNumber })
		e.readings = e.findReadings()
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
			// No guard applies to a single element, so only number() can correct a path with [].
			correctable := e.numeric || len(u.rest) == 0 && (e.right.isPath || e.right.kind > kindTrue)
			u.belowAll = lower && correctable && e.left.convert == asIs && !tested && !u.negated
		}
	}
}

// doubtOrder records the doubts about ordering left and right. It reports whether the
// comparison must count as false.
func (e *expr) doubtOrder(d *doc, left, right []byte) bool {
	if e.readings != nil {
		if c, order := e.meantOrder(left); c != asIs && e.op.holds(order) != e.op.holds(d.order(left, right, &e.right)) {
			return d.doubtValue(textOrder, &e.left, left)
		}
	}
	lower, higher := &e.left, &e.right
	if e.op >= opGreater {
		lower, higher, left, right = higher, lower, right, left
	}
	switch l, r := kindOf(left), kindOf(right); {
	case l == kindString && r == kindNumber:
		return d.doubtValue(stringAsNumber, lower, left)
	case l == kindNumber && r == kindString:
		return d.doubtValue(stringAsNumber, higher, right)
	case l != kindNull || !lower.belowAll || r == kindNull && !e.op.holds(0):
		return false
	case left == nil:
		d.doubts[missingBelow] |= lower.field
	default:
		d.doubts[nullBelow] |= lower.field
	}
	return d.without == nullDoubts
}

// doubtEqual is doubtOrder for a string that is tested for equality with numbers.
func (e *expr) doubtEqual(d *doc, left []byte) bool {
	n := Number(left)
	return n != nil && (e.among(d, n) || e.op != opIn && d.equal(n, e.right.raw, &e.right)) && d.doubtValue(stringAsNumber, &e.left, left)
}

// doubtValue records one of valueDoubts. It reports whether the comparison must count as false.
func (d *doc) doubtValue(doubt fact, o *operand, value []byte) bool {
	if d.doubts[doubt] |= o.field; o.field == 0 || valueDoubts[d.without] != doubt {
		return false
	}
	d.example = value
	return true
}

// verdict is a result in three-valued logic. It is unknown if it has doubts.
type verdict struct {
	value   bool
	doubts  facts
	example []byte // as in doc
}

// judge evaluates e with the comparisons of the class d.without as unknown. A doubt
// is thus dropped if the rest of the expression decides the result anyway.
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
	switch v.value = e.eval(d); {
	case v.value:
	case d.without != nullDoubts:
		doubt := valueDoubts[d.without]
		v.doubts[doubt], v.example = d.doubts[doubt], d.example
	default:
		v.doubts[missingBelow], v.doubts[nullBelow] = d.doubts[missingBelow], d.doubts[nullBelow]
	}
	return v
}
