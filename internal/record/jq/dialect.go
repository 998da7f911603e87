package jq

import (
	"reflect"
	"slices"
	"strings"

	"github.com/itchyny/gojq"
)

// This file keeps two forms working that jq 1.6 and the releases up to 0.7.0 accept, but gojq 0.12.21 does not.

// lenientBase64 makes @base64d and format("base64d") accept white space after the padding, such as the newline
// that many encoders add. gojq compiles @base64d to a call of _tobase64d, which these definitions shadow.
const lenientBase64 = `
	def _format($name): format($name);
	def _tobase64d: tostring | if contains("=") then rtrim end | _format("base64d");
	def format($name): if $name == "base64d" then _tobase64d else _format($name) end;`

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
