package filter

import (
	"example.com/jlq/internal/record/jsonl"
)

// level returns the level of the record, or 0.
func (d *doc) level() jsonl.Level {
	if d.levelRead {
		return d.found
	}
	d.levelRead = true
	if r := d.scanner.findRoles(d.line()); r != nil {
		d.found, d.rival, d.hasRawLevel, d.hasOtherLevel = r.Level, r.Rival, r.HasRaw, r.HasOther
	} else {
		level, rival, raw, other := jsonl.ReadLevel(d.line(), &d.scanner.structure)
		d.found, d.rival, d.hasRawLevel, d.hasOtherLevel = level, rival, raw != nil, other != nil
	}
	return d.found
}

// tabulateLevels evaluates a condition on level() for every level.
func (e *expr) tabulateLevels() {
	for l := range e.forLevel {
		e.forLevel[l] = e.test(new(doc), levelNumber(jsonl.Level(l)), e.right.raw)
	}
}

// startsWithLevel reports whether the first condition of e, which is always evaluated, is on level().
func (e *expr) startsWithLevel() bool {
	for e.a != nil {
		e = e.a
	}
	return e.left.convert == toLevel
}

// levelResult is the result of a filter expression for all records of one log level, such as error.
type levelResult struct {
	// known means that the level alone decides whether a record matches. If it is false, the field matches means
	// nothing.
	known   bool
	matches bool
}

func (e *expr) resultFor(l jsonl.Level) levelResult {
	switch e.op {
	case opNot:
		a := e.a.resultFor(l)
		return levelResult{a.known, !a.matches}
	case opAnd, opOr:
		if a := e.a.resultFor(l); !a.known || a.matches == (e.op == opOr) {
			return a
		}
		return e.b.resultFor(l)
	}
	return levelResult{e.left.convert == toLevel, e.forLevel[l]}
}

// resultFor returns the result of f for a record whose level is in roles, which may be nil. If the level is missing or
// ambiguous, the result is not known: the record must be evaluated in full, so that a Watch can count it.
func (f *Filter) resultFor(roles *jsonl.Roles) levelResult {
	if roles == nil || roles.Rival != 0 {
		return levelResult{}
	}
	return f.byLevel[roles.Level]
}
