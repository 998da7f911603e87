package jq

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/itchyny/gojq"
)

// This file gives programs the results of jq 1.6 where gojq 0.12.22 treats them differently.

// lenientBase64 makes format("base64d") ignore what follows the padding, such as the newline that many encoders add.
const lenientBase64 = `
	def _format($name): format($name);
	def _tobase64d: tostring | .[:index("=")] | _format("base64d");
	def format($name): if $name == "base64d" then _tobase64d else _format($name) end;`

// decodeLeniently rewrites each @base64d to a call of the definition in lenientBase64, because nothing can shadow a format.
func decodeLeniently(query *gojq.Query) {
	visit(reflect.ValueOf(query), func(node any) {
		switch n := node.(type) {
		case *gojq.Term:
			if n.Type == gojq.TermTypeFormat && n.Format == "@base64d" {
				n.Type, n.Format, n.Func = gojq.TermTypeFunc, "", &gojq.Func{Name: "_tobase64d"}
			}
		case *gojq.String:
			if n.Format != "@base64d" {
				return
			}
			n.Format = ""
			for _, part := range n.Queries {
				if part.Term.Type == gojq.TermTypeQuery {
					part.Term.Query = operation(part.Term.Query, gojq.OpPipe, call("_tobase64d"))
				}
			}
		}
	})
}

// exactRounding returns definitions that make the called functions among floor and its relatives keep the digits of
// an integer above 2^53. gojq rounds it to a float, which it then finds unequal to the integer. Adding 0 gives the
// result the spelling of a computed number.
func exactRounding(called map[string]bool) (definitions string) {
	for name, exact := range map[string]string{"floor": ".", "ceil": ".", "round": ".", "trunc": ".", "rint": ".", "nearbyint": ".", "fabs": "abs"} {
		if called[name] {
			definitions += fmt.Sprintf(`def _%[1]s: %[1]s; def %[1]s: _%[1]s as $r | if ($r | abs) < %d then $r else %s + 0 end;`, name, int64(maxExact), exact)
		}
	}
	return definitions
}

// bindValueParameters rewrites each "def f($x): body" whose body calls x to "def f(x): x as $x | body".
// The jq manual defines the first as short for the second, but gojq binds only $x.
func bindValueParameters(query *gojq.Query) {
	visit(reflect.ValueOf(query), func(node any) {
		def, ok := node.(*gojq.FuncDef)
		if !ok {
			return
		}
		called := usesOf(def.Body).called
		if !slices.ContainsFunc(def.Args, func(arg string) bool { return arg[0] == '$' && called[arg[1:]] }) {
			return
		}
		for i, arg := range slices.Backward(def.Args) {
			// A later parameter of the same name would hide the filter from which the variable is bound.
			if name, ok := strings.CutPrefix(arg, "$"); ok && !slices.Contains(def.Args[i+1:], name) {
				def.Args[i] = name
				def.Body = &gojq.Query{Left: call(name), Op: gojq.OpPipe, Patterns: []*gojq.Pattern{{Name: arg}}, Right: def.Body}
			}
		}
	})
}
