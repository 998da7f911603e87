package filter

import (
	"bytes"
	"iter"
	"slices"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
)

// This file decides whether a match is certain enough for a step that cannot be undone.

// HasField reports whether any record of a log has the field with the given path, such as .a[].b.
type HasField func(path string) (bool, error)

// Strict returns a filter that matches the same records as f, but fails with a [*GuessError] for a record that matches
// only because a field is missing, null or of another type, because a string was read as a number without number(), or
// because a time or a level is doubtful. A doubt that leaves a record out is no error, except that the zone of
// a time is only assumed; see [jsonl.DefaultZone.Assumed].
//
// A test such as .a == null or !.a deliberately selects records without the field. If no record has the field, however,
// its name is probably wrong, and such a match is an error too. For !exists(.a), it is an error only if the record has
// another field that was probably meant. Strict calls has for the field of each such test, and returns any error from
// it.
func (f *Filter) Strict(has HasField) (*Filter, error) {
	strict := *f
	strict.strict = true
	if f.zone != nil && f.zone.Assumed() {
		strict.required = nil // The prefilter would skip the records that the assumed zone leaves out.
	}
	for e, want := range f.conditions() {
		if !e.testsNull() && !e.isExists() || e.left.path == nil || e.test(new(doc), nil, e.right.raw) != want {
			continue
		}
		found, err := has(formatPath(e.left.path))
		if err != nil {
			return nil, err
		}
		if !found {
			strict.absent |= e.left.field
		}
	}
	return &strict, nil
}

// Cutoffs yields each time before which the filter selects records, such as @-3h in .ts < @-3h. It yields the time as
// it is written in the filter, and its value.
func (f *Filter) Cutoffs() iter.Seq2[string, time.Time] {
	return func(yield func(string, time.Time) bool) {
		for e, want := range f.conditions() {
			t := e.moment()
			if !t.IsZero() && e.op.orders() && e.op.holds(-1) == want && !yield(f.text[e.right.start:e.right.end], t) {
				return
			}
		}
	}
}

// TimeTexts returns the times in the filter as they are written, without @ and quotes.
func (f *Filter) TimeTexts() (texts []string) {
	for e := range f.conditions() {
		if e.right.isTime {
			texts = append(texts, e.right.moment)
		}
	}
	return texts
}

// findLocalTime returns an error if the filter compares a time with a value of the record d that has no zone. The record
// need not match, because the wrong zone also leaves records out.
func (f *Filter) findLocalTime(d *doc) *GuessError {
	for e := range f.conditions() {
		if !e.right.isTime {
			continue
		}
		for _, value := range appendValues(nil, e.left.value(d), e.left.rest) {
			if jsonl.RequireValueZone(value) != nil {
				return &GuessError{flaw: flaw{lacksZone, &e.left, bytes.Clone(value)}, filter: f, in: e}
			}
		}
	}
	return nil
}

// SearchesEmpty reports whether the filter selects by a search for an empty text, which is in every string. That includes
// what an empty variable leaves of a pattern, such as (?i) or ^.
func (f *Filter) SearchesEmpty() bool {
	matchesAll := func(match func([]byte) bool) bool { return match(nil) && match([]byte("aZ 0@./-_é")) }
	for e, want := range f.conditions() {
		if want && (e.op >= opPrefix && len(e.text) == 0 || e.op == opMatch && matchesAll(e.pattern.Match)) {
			return true
		}
	}
	return false
}

// moment returns the time that the single condition e compares with, written with or without @, or else zero.
func (e *expr) moment() time.Time {
	if e.right.isTime {
		return e.right.time
	}
	return e.date
}

// conditions yields each single condition of the filter, and the result that it must have to help a record match. That
// is false under an odd number of negations.
func (f *Filter) conditions() iter.Seq2[*expr, bool] {
	return func(yield func(*expr, bool) bool) {
		var visit func(e *expr, want bool) bool
		visit = func(e *expr, want bool) bool {
			switch e.op {
			case opNot:
				return visit(e.a, !want)
			case opAnd, opOr:
				return visit(e.a, want) && visit(e.b, want)
			}
			return yield(e, want)
		}
		visit(f.root, true)
	}
}

// findGuess checks whether it is certain that e has the given result for the record d. It returns nil if so, and
// otherwise the error for a doubtful condition on which the result depends.
func (f *Filter) findGuess(e *expr, d *doc, result bool) *GuessError {
	switch {
	case e.op == opNot:
		return f.findGuess(e.a, d, !result)
	case e.op == opAnd && result, e.op == opOr && !result: // The result needs both sides.
		if guess := f.findGuess(e.a, d, result); guess != nil {
			return guess
		}
		return f.findGuess(e.b, d, result)
	case e.op == opAnd, e.op == opOr: // One certain side is enough.
		if e.a.eval(d) != result {
			return f.findGuess(e.b, d, result)
		}
		guess := f.findGuess(e.a, d, result)
		if guess == nil || e.b.eval(d) == result && f.findGuess(e.b, d, result) == nil {
			return nil
		}
		return guess
	case e.op == opMatch && e.pattern.ambiguity(result) != nil:
		return &GuessError{flaw: flaw{cause: doubtedPattern}, filter: f, in: e, pattern: e.pattern.ambiguity(result)}
	case e.isExists() && !result && f.absent&e.left.field != 0:
		_, timed := jsonl.Time(d.line(), jsonl.TimeField{})
		if !(timed && isGeneralTime(e.left.path)) && replacement(e.left.path, d.line()) == nil {
			return nil
		}
		return &GuessError{flaw: flaw{lacksValue, &e.left, nil}, filter: f, in: e, record: bytes.Clone(d.line())}
	case e.op == opExists, !e.indirect && e.isOrdinary(e.left.value(d)) && d.doubts == facts{}:
		return nil
	}

	var found flaw
	switch {
	case !e.left.isPath:
		if e.left.kind == kindString && (step{key: e.left.text}).child(d.line()) != nil {
			found = flaw{quotedField, &e.left, e.left.raw}
		}
	case e.left.convert == toLevel && d.level() == 0 && !e.testsNull():
		found.cause = lacksLevel
	case e.left.convert == toLevel && d.rival != 0 && e.forLevel[d.rival] != result && !f.expectsNoLevel:
		found.cause = hasRivalLevel
	case e.left.convert == toLevel:
	case e.indirect:
		found = f.flawOfElements(e, d, result)
	default:
		found = f.flawOf(e, e.left.value(d), e.right.value(d), result, d.doubts != facts{})
	}
	if found.cause == 0 {
		return nil
	}
	found.value = bytes.Clone(found.value)
	return &GuessError{flaw: found, filter: f, in: e, record: bytes.Clone(d.line())}
}

// isOrdinary reports whether value has the form that the single condition e expects. It is a shortcut for the common
// comparisons, so false means only that the value needs the full check.
func (e *expr) isOrdinary(value []byte) bool {
	switch {
	case e.numeric:
		return kindOf(value) == kindNumber && (e.date.IsZero() || UnixUnit(value) == 0)
	case e.right.isTime:
		return startsWithYear(value) && value[1] == '2' || UnixUnit(value) != 0
	case e.sortable:
		return startsWithYear(value) && value[1] == '2' && e.sortsWith(value)
	}
	return e.left.isPath && e.right.kind == kindString && !e.onLevel && TypeOf(value) == Strings && !startsWithYear(value)
}

// flaw says why the result of one condition is a guess. The zero value means that it is certain.
type flaw struct {
	cause   cause
	operand *operand // nil for level()
	value   []byte   // the operand's value in the record; nil if it is missing
}

type cause uint8

const (
	lacksLevel     cause = iota + 1
	hasRivalLevel        // the record may mean another level, which changes the result
	lacksValue           // the value is missing or null, or is a placeholder in a comparison of order
	notConverted         // a function such as number() cannot read the value
	notDated             // the value is compared with a time, but is not a plausible time
	lacksZone            // the value is a time without a zone, and only the machine supplies one
	quotedField          // two literals are compared, and the first is the name of a field
	doubtedPattern       // the regular expression was probably meant differently
	quotedNumber         // a string was read as a number, although the filter does not say number()
	wrongType            // the value's type decided the result, not its content
	misread              // the value was compared as written, and its meaning gives another result
)

// flawOf returns the reason why the result of the single condition e for left and right is not certain, or the zero
// flaw. doubted says that the evaluation may have recorded a doubt, so that flawOf must repeat it to learn which.
func (f *Filter) flawOf(e *expr, left, right []byte, result, doubted bool) flaw {
	for i, o := range [...]*operand{&e.left, &e.right} {
		value := [...][]byte{left, right}[i]
		unconverted := o.isPath && e.left.convert != asIs && e.left.convert.apply(value) == nil
		switch {
		case !o.isPath:
		case value == nil && (!e.testsNull() || f.absent&o.field != 0):
			return flaw{lacksValue, o, value}
		case e.testsType(), (unconverted || kindOf(value) == kindNull) && e.testsNull():
			return flaw{}
		case unconverted:
			return flaw{notConverted, o, value}
		case kindOf(value) == kindNull, e.op.orders() && IsPlaceholder(value):
			return flaw{lacksValue, o, value}
		}
	}

	var again doc
	if doubted {
		e.test(&again, left, right)
	}
	switch {
	case e.isOrdinary(left) && again.doubts == facts{}:
	case e.right.isTime && again.doubts != facts{}, e.unsetTime(left), !e.date.IsZero() && !startsWithYear(left), e.ordersTimeByText(left):
		return flaw{notDated, &e.left, left}
	case e.left.convert != asIs, e.right.isTime:
	case e.unquotes(left, right):
		return flaw{quotedNumber, &e.left, left}
	case e.right.isPath && e.unquotes(right, left):
		return flaw{quotedNumber, &e.right, right}
	case e.ordersLevelByText(left):
		return flaw{misread, &e.left, left}
	case e.acceptedTypes(right)&typeOfKind[kindOf(left)] == 0:
		return flaw{wrongType, &e.left, left}
	case again.doubts != facts{}, result == (e.op == opNotEqual) && e.respellsLevel(left):
		return flaw{misread, &e.left, left}
	}
	return flaw{}
}

// unquotes reports whether the single condition e gets its result by reading the string value as a number. other is the
// value of the other operand.
func (e *expr) unquotes(value, other []byte) bool {
	switch {
	case kindOf(value) != kindString:
		return false
	case e.op == opIn:
		listed := func(o operand) bool { return o.kind == kindString && jsonl.StringIs(inside(value), o.text) }
		return !slices.ContainsFunc(e.list, listed) && e.equalsAny(new(doc), value, nil)
	case kindOf(other) != kindNumber:
		return false
	case e.op.orders():
		return numeral.Of(value) != nil
	}
	return spells(value, other)
}

// flawOfElements is flawOf for a condition with []. A true result is certain if it is certain for one element, and a
// false result if it is certain for all elements.
func (f *Filter) flawOfElements(e *expr, d *doc, result bool) (found flaw) {
	rights := appendValues(nil, e.right.value(d), e.right.rest)
	for _, left := range appendValues(nil, e.left.value(d), e.left.rest) {
		for _, right := range rights {
			if result && !e.test(new(doc), left, right) {
				continue
			}
			found = f.flawOf(e, left, right, result, true)
			if certain := found.cause == 0; certain == result {
				return found
			}
		}
	}
	return found
}

// appendValues appends the values to which steps lead from value. A [] without an array leads to one missing value.
func appendValues(all [][]byte, value []byte, steps []step) [][]byte {
	switch {
	case len(steps) == 0:
		return append(all, value)
	case !steps[0].any:
		return appendValues(all, steps[0].child(value), steps[1:])
	case kindOf(value) != kindArray:
		return append(all, nil)
	}
	for element := range jsonl.Elements(value) {
		all = appendValues(all, element, steps[1:])
	}
	return all
}

// testsNull reports whether the single condition e deliberately tests for null, as .a and .a == null do.
func (e *expr) testsNull() bool {
	isNull := func(o operand) bool { return string(o.raw) == "null" }
	return e.op == opTruthy || isNull(e.right) || slices.ContainsFunc(e.list, isNull)
}

// testsType reports whether the single condition e is a way to ask for a type, such as .a >= [] or .a =~ "^".
func (e *expr) testsType() bool {
	switch string(e.right.raw) {
	case "null":
		return true
	case "false", "true", "[]", "{}":
		return e.op.orders()
	}
	return e.op == opMatch && e.pattern.String() == "^"
}

// acceptedTypes returns the types of the left operand whose content the single condition e examines. right is the value
// of its right operand.
func (e *expr) acceptedTypes(right []byte) (types Types) {
	switch e.op {
	case opTruthy:
		return ^types
	case opMatch, opPrefix, opSuffix:
		return Strings
	case opContains:
		return Strings | Arrays
	}
	for i := range e.list {
		types |= typeOfKind[e.list[i].kind]
	}
	return types | typeOfKind[kindOf(right)]
}

// unsetTime reports whether e compares a calendar time with a value that parses as a time but is not a real one. Such a
// value is a small number, such as a duration, or the time of a clock that was never set.
func (e *expr) unsetTime(value []byte) bool {
	if !jsonl.Plausible(e.moment()) {
		return false
	}
	t, ok := jsonl.ValueTime(value)
	if n := numeral.Of(value); ok && n != nil {
		return t.Year() < 1990 && len(n) != len(e.right.raw) && string(n) != t.Format("20060102")
	}
	return ok && (t.IsZero() || t.UTC().Year() == 1970 && bytes.IndexByte(value, ':') >= 0) // A date alone comes from no clock.
}

// ordersTimeByText reports whether value is a time, and e orders it as text against a string that is not a time, such
// as "@-30d" or "2026-6".
func (e *expr) ordersTimeByText(value []byte) bool {
	if !e.op.orders() || e.right.kind != kindString || !startsWithYear(value) {
		return false
	}
	if !e.right.time.IsZero() || e.sortsWith(value) {
		return false
	}
	_, isTime := jsonl.ValueTime(value)
	return isTime
}

// ordersLevelByText reports whether value names a level, and e orders it as text against a string that is not a level,
// such as "wran".
func (e *expr) ordersLevelByText(value []byte) bool {
	return e.onLevel && e.op.orders() && e.right.kind == kindString && kindOf(value) == kindString &&
		jsonl.NamedLevel(value) != 0 && jsonl.NamedLevel(e.right.raw) == 0
}

// respellsLevel reports whether e tests for equality with a level, and value has another name for that level.
func (e *expr) respellsLevel(value []byte) bool {
	if !e.onLevel || e.op.orders() || kindOf(value) != kindString {
		return false
	}
	level := jsonl.NamedLevel(value)
	same := func(o operand) bool { return o.kind == kindString && jsonl.NamedLevel(o.raw) == level }
	return level != 0 && (same(e.right) || slices.ContainsFunc(e.list, same))
}
