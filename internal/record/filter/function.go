package filter

import (
	"slices"

	"example.com/jlq/internal/record/jsonl"
)

// call is a use of source() or pattern() in an expression. Its value fills a slot, as that
// of a path does. level() is a conversion instead, because its values are not ordered as text.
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
	slot := intern(&p.paths, []step{{key: name, element: true}}) // no path has such a step
	if !slices.ContainsFunc(p.calls, func(c call) bool { return c.slot == slot }) {
		p.calls = append(p.calls, call{slot, name, fieldFunctions[name]})
	}
	return operand{isPath: true, computed: true, slot: slot, start: start, end: p.pos}, nil
}

// UsesSource reports whether the expression has source().
func (f *Filter) UsesSource() bool {
	return slices.ContainsFunc(f.calls, func(c call) bool { return c.name == SourceField })
}

// From returns the filter for the records whose source() is name. Otherwise it is null.
func (f *Filter) From(name string) *Filter {
	bound := *f
	bound.origin = jsonl.Origin{Name: name}
	return &bound
}

// From is like [Filter.From]. The result shares its findings with w.
func (w *Watch) From(name string) *Watch { return &Watch{w.filter.From(name), w.findings} }
