package filter

import (
	"slices"

	"example.com/jlq/internal/record/jsonl"
)

// call is a use of source() or pattern() in an expression. Its value is stored in a slot, like the
// value of a path. level() is a conversion instead, because levels are not ordered as text.
type call struct {
	slot int
	name string
	function
}

// computed reads a function that has no argument and yields a JSON value.
func (p *parser) computed(name string) (operand, error) {
	start := p.pos
	p.takeWord(p.peekWord())
	p.take("(")
	if !p.take(")") {
		return operand{}, p.fail(p.pos, `%s takes no argument: %[1]s == "text"`, name)
	}
	// No real path has a step with both a key and element set, so this slot is the function's own.
	slot := intern(&p.paths, []step{{key: name, element: true}})
	if !slices.ContainsFunc(p.calls, func(c call) bool { return c.slot == slot }) {
		p.calls = append(p.calls, call{slot, name, fieldFunctions[name]})
	}
	return operand{isPath: true, computed: true, slot: slot, start: start, end: p.pos}, nil
}

// UsesSource reports whether the expression has source().
func (f *Filter) UsesSource() bool {
	return slices.ContainsFunc(f.calls, func(c call) bool { return c.name == SourceField })
}

// UsesOriginTime reports whether the time of a record's origin can change the result. It can only show that times are in
// UTC, so it does not matter to a filter that reads them in UTC anyway.
func (f *Filter) UsesOriginTime() bool { return !f.zone.IsUTC() }

// UsesOriginTime is like [Filter.UsesOriginTime].
func (w *Watch) UsesOriginTime() bool { return w.filter.UsesOriginTime() }

// From returns a copy of f for the records of origin, which supplies source() and can show that their times are in UTC.
// In a filter that was not made by From, source() is null.
func (f *Filter) From(origin jsonl.Origin) *Filter {
	bound := *f
	bound.origin = origin
	return &bound
}

// From is like [Filter.From]. The result shares its findings with w.
func (w *Watch) From(origin jsonl.Origin) *Watch { return &Watch{w.filter.From(origin), w.findings} }
