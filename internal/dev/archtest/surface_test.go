package archtest

import (
	"flag"
	"go/types"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

var update = flag.Bool("update", false, "rewrite testdata/surface/go.txt")

// TestSurface keeps the list of exported Go names current.
func TestSurface(t *testing.T) { testplan.Surface(t, "go", exportedNames(sources(t)), *update) }

func TestExportedNames(t *testing.T) {
	require.ElementsMatch(t, []string{
		"p.A = in.T", "p.A.F int", "p.A.Len() int", "p.S struct", "p.S.G []string", "p.S.M(n int) error (deprecated)", "p.C", "p.K uint8",
	}, exportedNames([]source{
		parse(t, "internal/in", `package in
			type T struct{ F, f int }
			func (*T) Len() int`),
		parse(t, "p", `package p
			import "example.com/jlq/internal/in"
			type A = in.T
			type S struct { G []string; g int }
			// M is old.
			//
			// Deprecated: Use another.
			func (S) M(n int) error
			func (s) M()
			const C, c = 1, 2
			type K uint8`),
	}))
}

// exportedNames returns a line for each exported declaration, method and field of the public packages, with its type
// if the source states one. An alias of an internal type also exports that type's members.
func exportedNames(all []source) (lines []string) {
	members := map[string][]export{} // by package and type
	for _, s := range all {
		for _, e := range s.exports() {
			members[s.pkg+"."+e.owner] = append(members[s.pkg+"."+e.owner], e)
		}
	}
	for _, s := range all {
		if !s.public() {
			continue
		}
		for _, e := range s.exports() {
			lines = append(lines, s.fullName(e)+e.description())
			if e.alias {
				for _, m := range members[s.internalType(e.typ)] {
					lines = append(lines, s.fullName(e)+"."+m.name+m.description())
				}
			}
		}
	}
	return lines
}

// description returns what follows the name of e in its line.
func (e export) description() (text string) {
	switch {
	case e.isStruct:
		text = " struct"
	case e.alias:
		text = " = " + types.ExprString(e.typ)
	case e.isFunc:
		text = strings.TrimPrefix(types.ExprString(e.typ), "func")
	case e.typ != nil:
		text = " " + types.ExprString(e.typ)
	}
	if strings.Contains("\n\n"+e.doc, "\n\nDeprecated: ") {
		text += " (deprecated)"
	}
	return text
}
