package filter

import (
	"bytes"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
)

// GuessError is the error of a [Filter.Strict] for a record whose match is not certain.
type GuessError struct {
	flaw
	filter  *Filter
	in      *expr // the single condition whose result is not certain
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

// Advice says how to make the filter certain. It returns "" if the cause is a missing zone, which no filter can supply.
func (g *GuessError) Advice() string {
	switch g.cause {
	case lacksZone:
		return ""
	case doubtedPattern:
		return g.pattern.Error()
	case hasRivalLevel:
		return "a level has two readings" + g.filter.levelAdvice(bytes.TrimSpace(g.record))
	case lacksLevel: // A comparison with null would also accept the levels that have two readings.
		return `to leave out such records, start the filter with level() >= "trace" &&`
	case quotedNumber:
		return "to compare by value, write number(" + g.name() + ")"
	}
	if g.value == nil {
		if similar := replacement(g.operand.path, g.record); similar != nil {
			return "the record has " + formatPath(similar)
		}
	}
	return "say which values count, with a guard such as exists(.a) && or .a != null &&, a function such as number() or level(), or a time such as @2026-01-31"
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
