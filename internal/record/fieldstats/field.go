package fieldstats

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Field holds the statistics of one field of the records, which Path names in the filter syntax.
type Field struct {
	Path    string
	Records uint64        // records that have the field
	Values  uint64        // occurrences of the field, which can exceed Records if it is inside an array
	Types   [types]uint64 // the number of values of each Type

	Distinct uint64  // the number of distinct raw values, excluding null, objects and arrays
	About    bool    // Distinct is an estimate
	Common   []Value // all distinct values, most frequent first; nil if there are too many
	Examples []Value // the first few distinct values, if there are too many for Common

	Least, Most       string // the smallest and largest number, as raw JSON; "" if there is none
	First, Final      Text   // the first and last string in sort order
	Early, Late       string // the earliest and latest timestamp, if every string is a timestamp
	Shortest, Longest uint64 // the smallest and largest length of an array
}

// Value is a raw JSON value and the number of its occurrences. Count is 0 if that is unknown.
type Value struct {
	Raw   string
	Count uint64
}

// Text is a string, or the beginning of one.
type Text struct {
	Text string
	Cut  bool
}

// Quoted returns the text as a JSON string, ending in … if it was truncated.
func (t Text) Quoted() string {
	if t.Cut {
		return quoted(t.Text + "…")
	}
	return quoted(t.Text)
}

// Has reports whether some value is of that type.
func (f *Field) Has(t Type) bool { return f.Types[t] > 0 }

// Fields returns all paths in depth-first order, with siblings in order of first
// appearance.
func (p *Profile) Fields() []Field { return p.root.fields(nil, "") }

func (n *node) fields(out []Field, path string) []Field {
	if n.values == 0 {
		return out
	}
	out = append(out, n.field(path))
	if n.elements != nil {
		out = n.elements.fields(out, path+"[]")
	}
	for _, c := range n.children {
		out = c.fields(out, path+step(c.key))
	}
	return out
}

// step returns the path component for key.
func step(key []byte) string {
	plain := len(key) > 0
	for i, c := range key {
		letter := c == '_' || 'a' <= c|0x20 && c|0x20 <= 'z'
		plain = plain && (letter || i > 0 && '0' <= c && c <= '9')
	}
	if plain {
		return "." + string(key)
	}
	return "." + quoted(string(key))
}

// quoted encodes text as a JSON string with minimal escapes.
func quoted(text string) string {
	var b strings.Builder
	b.WriteByte('"')
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\t':
			b.WriteString(`\t`)
		case r < ' ':
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	b.WriteByte('"')
	return b.String()
}

func (n *node) field(path string) Field {
	f := Field{
		Path: cmp.Or(path, "."), Records: n.records, Values: n.values, Types: n.types,
		Least: string(n.least.raw), Most: string(n.most.raw),
		First: Text{string(n.first.raw), n.first.cut}, Final: Text{string(n.final.raw), n.final.cut},
		Shortest: n.shortest, Longest: n.longest,
	}
	if !n.untimed {
		f.Early, f.Late = string(n.early.raw), string(n.late.raw)
	}
	if n.many {
		const examples = 3
		distinct, exact := n.sketch.count()
		f.Distinct, f.About = min(distinct, n.values), !exact
		for _, c := range n.common[:min(examples, len(n.common))] {
			f.Examples = append(f.Examples, Value{Raw: string(c.raw)})
		}
		return f
	}
	f.Distinct = uint64(len(n.common))
	for _, c := range n.common {
		f.Common = append(f.Common, Value{string(c.raw), c.count})
	}
	slices.SortStableFunc(f.Common, func(a, b Value) int { return cmp.Compare(b.Count, a.Count) })
	return f
}
