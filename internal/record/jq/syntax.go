package jq

import (
	"reflect"
	"slices"

	"github.com/itchyny/gojq"
)

// knownFields lists, by the name of each node type of gojq's syntax tree, the fields whose meaning the
// subset and the projection take into account. A program that imports this module can select a newer
// gojq, whose nodes may have more fields.
var knownFields = map[string][]string{
	"Array":         {"Query"},
	"Foreach":       {"Query", "Patterns", "Start", "Update", "Extract"},
	"Func":          {"Name", "Args"},
	"FuncDef":       {"Name", "Args", "Body"},
	"If":            {"Cond", "Then", "Elif", "Else"},
	"IfElif":        {"Cond", "Then"},
	"Index":         {"Name", "Str", "Start", "End", "IsSlice"},
	"Label":         {"Ident", "Body"},
	"Object":        {"KeyVals"},
	"ObjectKeyVal":  {"Key", "KeyString", "KeyQuery", "Val"},
	"Pattern":       {"Name", "Array", "Object"},
	"PatternObject": {"Key", "KeyString", "KeyQuery", "Val"},
	"Query":         {"Meta", "Imports", "FuncDefs", "Term", "Left", "Right", "Patterns", "Op"},
	"Reduce":        {"Query", "Patterns", "Start", "Update"},
	"String":        {"Format", "Str", "Queries"},
	"Suffix":        {"Index", "Iter", "Optional"},
	"Term":          {"Type", "Index", "Func", "Object", "Array", "Number", "Unary", "Format", "Str", "If", "Try", "Reduce", "Foreach", "Label", "Break", "Query", "SuffixList"},
	"Try":           {"Body", "Catch"},
	"Unary":         {"Op", "Term"},

	// These nodes occur only in the directives module, import and include.
	"ConstArray":        {"Elems"},
	"ConstObject":       {"KeyVals"},
	"ConstObjectKeyVal": {"Key", "KeyString", "Val"},
	"ConstTerm":         {"Object", "Array", "Number", "Str", "Null", "True", "False"},
	"Import":            {"ImportPath", "ImportAlias", "IncludePath", "Meta"},
}

// hasUnknownField reports whether a node of the syntax tree sets a field that knownFields lacks. Only
// gojq knows what such a program means, and which members of the record it reads.
func hasUnknownField(tree any) (unknown bool) {
	visit(reflect.ValueOf(tree), func(node any) {
		v := reflect.ValueOf(node).Elem()
		if v.Kind() != reflect.Struct {
			return // Only an unknown field points to such a value, and that field has been noticed.
		}
		for field, value := range v.Fields() {
			if !value.IsZero() && !slices.Contains(knownFields[v.Type().Name()], field.Name) {
				unknown = true
			}
		}
	})
	return unknown
}

// visit calls fn for every node of a query, in source order. It does not enter unexported fields.
func visit(v reflect.Value, fn func(any)) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() && v.CanInterface() {
			fn(v.Interface())
			visit(v.Elem(), fn)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			visit(v.Field(i), fn)
		}
	case reflect.Slice:
		for i := range v.Len() {
			visit(v.Index(i), fn)
		}
	}
}

// nesting returns the greatest number of expressions in a syntax tree that enclose each other. Each operator of a chain
// such as a | b | c encloses the next. Commas do not count, so that a list can be long.
func nesting(v reflect.Value) (depth int) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() || !v.CanInterface() {
			return 0
		}
		depth = nesting(v.Elem())
		if q, ok := v.Interface().(*gojq.Query); ok && q.Op != gojq.OpComma {
			depth++
		}
	case reflect.Struct:
		for i := range v.NumField() {
			depth = max(depth, nesting(v.Field(i)))
		}
	case reflect.Slice:
		for i := range v.Len() {
			depth = max(depth, nesting(v.Index(i)))
		}
	}
	return depth
}
