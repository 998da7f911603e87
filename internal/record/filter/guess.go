package filter

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
)

// GuessError is the error of a [Filter.Strict] for a record whose match is not certain.
type GuessError struct {
	flaw
	filter  *Filter
	in      *expr // the single condition whose result is not certain
	result  bool
	record  []byte
	pattern error // what is ambiguous about a regular expression, if that is the cause
}

// Error says why the record matches. The text is safe to print on a terminal.
func (g *GuessError) Error() string {
	const matches = "the record matches only because "
	switch g.cause {
	case lacksZone:
		return g.Unwrap().Error()
	case lacksLevel:
		return matches + "it has no known level"
	case hasRivalLevel:
		return matches + "of a guess about its level"
	case doubtedPattern:
		return "the selection is not certain, because a pattern may be meant differently"
	case quotedField:
		return matches + human.Excerpt(g.value) + " is a string, not a field"
	}
	if g.value == nil {
		return matches + g.name() + " is missing"
	}
	return matches + g.name() + " is " + human.Excerpt(g.value) + map[cause]string{
		notConverted: ", which the filter's function cannot read",
		notDated:     ", which cannot be compared with that time",
		quotedNumber: ", a string that was read as a number",
		wrongType:    ", which was tested by its type, not by its content",
		misread:      ", which was compared as written, not by what it means",
	}[g.cause]
}

// Unwrap returns an error that matches [jsonl.ErrNoZone] if that is the cause, and otherwise nil.
func (g *GuessError) Unwrap() error {
	if g.cause != lacksZone {
		return nil
	}
	return jsonl.RequireValueZone(g.value)
}

// name returns the operand that caused the error, as the user wrote it.
func (g *GuessError) name() string { return g.filter.text[g.operand.start:g.operand.end] }

// ExplicitTest says how a filter can select records like this one on purpose, as in "!exists(.a)". It returns "" if a
// strict filter would refuse that too.
func (g *GuessError) ExplicitTest() string {
	switch {
	case g.cause == doubtedPattern:
		return ""
	case g.cause == quotedNumber:
		return "number()"
	case g.operand == nil || g.filter.absent&g.operand.field == 0:
		return "== or !exists()"
	case g.in.isExists() || replacement(g.operand.path, g.record) != nil:
		return ""
	}
	return "!exists(" + formatPath(g.operand.path) + ")" // No record has the field, so a comparison with null is refused.
}

// Corrected returns the filter that the user probably meant, or else one that leaves out records like this one. The new
// filter may still be uncertain about other records. It is nil if there is no such filter. An error either comes from
// has, or is advice about a choice that only the user can make.
func (g *GuessError) Corrected(has HasField) (*Filter, error) {
	f, e := g.filter, g.in
	compile := func(edits ...edit) (*Filter, error) { return CompileAt(f.edited(edits), f.now) }
	switch {
	case g.cause == lacksZone:
		return nil, nil
	case g.cause == doubtedPattern:
		return nil, g.pattern
	case g.cause == hasRivalLevel:
		return nil, errors.New("a level has two readings" + f.levelAdvice(bytes.TrimSpace(g.record)))
	case e.isExists() && replacement(e.left.path, g.record) == nil:
		return nil, errors.New("the record has its time in another field")
	case g.cause == quotedField:
		return compile(edit{e.left.start, e.left.end, KeyPath(e.left.text)})
	case g.cause == quotedNumber && e.op == opIn && !e.numeric: // number() cannot be compared with the other values.
		return compile(edit{e.list[0].start, e.list[0].start, string(g.value) + ", "})
	case g.cause == quotedNumber:
		return compile(edit{g.operand.start, g.operand.end, "number(" + g.name() + ")"})
	case e.op == opNotEqual && kindOf(g.value) == kindArray && e.left.convert == asIs && (e.right.kind == kindString || e.numeric):
		// With != and [], one other element would be enough to select a record.
		return compile(edit{e.start, max(e.left.end, e.right.end), "!(" + g.name() + "[] == " + f.text[e.right.start:e.right.end] + ")"})
	case e.ordersTimeByText(g.value):
		text := strings.TrimPrefix(e.right.text, "@")
		if _, err := jsonl.ParseMoment(text, f.now); err != nil || strings.Contains(text, " ") {
			return nil, errors.New("write a time without quotes, as in @2026-01-31 or @-30d")
		}
		return compile(edit{e.right.start, e.right.end, "@" + text})
	case e.ordersLevelByText(g.value):
		return nil, fmt.Errorf("%s is not a level; to compare levels, use a filter such as 'level() < \"warn\"'", human.Excerpt(e.right.raw))
	case e.op.orders() && NeedsLayout(e.leftName, g.value) && !e.right.isTime:
		return nil, fmt.Errorf("to select by date, give a range such as @:2026-01-31 with %s", jsonl.SuggestLayouts(e.leftName, g.value))
	}

	// Reuse the corrections of a Watch, which can replace a missing field and compare values by their meaning.
	var absent []absence
	for i := range f.fields {
		field := &f.fields[i]
		if g.operand == nil || g.value != nil || field.bit != g.operand.field {
			continue
		}
		found, err := has(field.name)
		meant := replacement(field.path, g.record)
		switch {
		case err != nil:
			return nil, err
		case found:
		case field.name == ".level" && e.comparesWith(namesLevel) && jsonl.Detect(g.record).Level != 0:
			return compile(edit{e.left.start, e.left.end, LevelField})
		case meant != nil:
			absent = append(absent, absence{field, meant})
		}
	}
	lenient := *f
	lenient.strict = false
	w := lenient.Watch(false, func(error) {})
	if absent == nil {
		if _, err := w.Match(g.record, true, nil); err != nil {
			return nil, err
		}
	}
	known := *w.known.Load()
	for i := range known { // Correcting other fields could select more records than the user asked for.
		known[i] &= e.left.field | e.right.field
	}
	if text := w.corrected(&known, absent); text != f.edited(nil) {
		return CompileAt(text, f.now)
	}

	switch {
	case g.cause == lacksValue && e.meansUnset(g.result):
		// A flag is usually stored only where it is set, so a filter that required the field would select nothing.
		test := g.name()
		if e.op == opNotEqual {
			test = "!" + test
		}
		return compile(edit{e.start, max(e.left.end, e.right.end), test})
	case g.cause == notDated && !e.right.isTime:
		return compile(edit{e.right.start, e.right.end, "@" + e.date.UTC().Format(time.RFC3339Nano)})
	case g.cause == wrongType && e.numeric:
		return compile(edit{e.left.start, e.left.end, "number(" + g.name() + ")"})
	}
	guard, condition := g.guard(), strings.TrimSpace(f.text[e.start:e.end])
	text := guard + " && " + condition
	switch {
	case guard == "":
		return nil, nil
	case !g.result:
		text = "(!(" + guard + ") || " + condition + ")"
	case strings.HasSuffix(strings.TrimSpace(f.text[:e.start]), "!"):
		text = "(" + text + ")"
	}
	return compile(edit{e.start, e.start + len(condition), text})
}

// meansUnset reports whether the single condition e with the given result says that a field is not true.
func (e *expr) meansUnset(result bool) bool {
	flag := e.left.isPath && e.left.convert == asIs && !e.indirect && string(e.right.raw) == "true"
	return flag && (e.op == opNotEqual && result || e.op == opEqual && !result)
}

func namesLevel(literal *operand) bool {
	_, err := jsonl.ParseLevel(literal.text)
	return err == nil
}

// replacement returns the field of record that the user may have meant by the missing one, or nil.
func replacement(missing []step, record []byte) []step {
	if _, logged := jsonl.LoggedTime(bytes.TrimSpace(record)); logged && isGeneralTime(missing) {
		if path := timePath(record, jsonl.TimeField{}); path != nil {
			return path
		}
	}
	meant, _ := suggest(missing, [][]byte{record})
	return meant
}

// isGeneralTime reports whether a field's name stands for the time of the record itself, unlike one such as expires_at.
func isGeneralTime(path []step) bool {
	name := strings.ToLower(strings.Trim(formatPath(path), `."@_`))
	return name == "ts" || name == "time" || name == "timestamp"
}

// guard returns a condition that is false for records that are uncertain for the same reason as this one, or "" if
// there is none.
func (g *GuessError) guard() string {
	if g.cause == lacksLevel {
		return `level() >= "trace"` // A comparison with null would also accept the levels that have two readings.
	}
	e, name := g.in, g.name()
	format := ""
	switch {
	case len(g.operand.rest) > 0 && kindOf(g.value) == kindNull:
		format = `exists(%[1]s) && !(%[1]s == null)`
	case g.value == nil:
		format = `exists(%s)`
	case g.cause == notConverted:
		format = conversionNames[e.left.convert].function + `(%s) != null`
	case kindOf(g.value) == kindNull:
		format = `%s != null`
	case e.right.isTime:
		format = `%s >= @1990-01-01`
	case g.cause == lacksValue:
		format = `!(%s in ["", "-"])`
	case e.op == opTruthy:
		format = `%s == true`
	case g.cause == wrongType:
		format = typeGuards[e.acceptedTypes(e.right.raw)]
	}
	if format == "" {
		return ""
	}
	return fmt.Sprintf(format, name)
}

// typeGuards maps a set of types to the format of a condition that holds only if a path has one of them.
var typeGuards = map[Types]string{
	Booleans:         `%s in [true, false]`,
	Strings:          `%s =~ "^"`,
	Strings | Arrays: `(%[1]s =~ "^" || %[1]s >= [] && %[1]s < {})`,
	Arrays:           `%[1]s >= [] && %[1]s < {}`,
	Objects:          `%s >= {}`,
}

// TimePath returns the path at which a filter finds the timestamp of record, or "" if a filter would not read the same
// time there. field is as for [jsonl.FindTime].
func TimePath(record []byte, field jsonl.TimeField) string {
	if path := timePath(record, field); path != nil {
		return formatPath(path)
	}
	return ""
}

func timePath(record []byte, field jsonl.TimeField) []step {
	t, raw := jsonl.FindTime(record, field)
	if plain, ok := jsonl.ValueTime(raw); !ok || !plain.Equal(t) {
		return nil
	}
	path, _ := findField(nil, bytes.TrimSpace(jsonl.SkipBOM(record)), raw)
	return path
}
