package jq

import (
	"reflect"
	"slices"
	"testing"

	"github.com/itchyny/gojq"
	"github.com/stretchr/testify/require"
)

// If this test fails after an upgrade of gojq, programs that set a new field are slow, but correct.
// Handle the field in the subset and the projection before you add it to knownFields.
func TestKnownFieldsAreThoseOfGojq(t *testing.T) {
	fields := map[string][]string{}
	var add func(reflect.Type)
	add = func(node reflect.Type) {
		switch kind := node.Kind(); {
		case kind == reflect.Pointer || kind == reflect.Slice:
			add(node.Elem())
		case kind == reflect.Struct && fields[node.Name()] == nil:
			for field := range node.Fields() {
				fields[node.Name()] = append(fields[node.Name()], field.Name)
				add(field.Type)
			}
		}
	}
	add(reflect.TypeFor[gojq.Query]())
	require.Equal(t, fields, knownFields)
}

func TestHasUnknownField(t *testing.T) {
	// These types stand for those of a newer gojq.
	type String struct {
		Str    string
		Raw    bool
		Width  *int
		Flags  map[string]bool
		parent *gojq.Query
	}
	type Term struct{ Str *String }
	require.False(t, hasUnknownField(&Term{&String{Str: "a"}}))
	for _, s := range []String{{Raw: true}, {Width: new(int)}, {Flags: map[string]bool{}}, {parent: new(gojq.Query)}} {
		require.True(t, hasUnknownField(&Term{&s}), "%+v", s)
	}
	type Lambda struct{ Body *Term }
	require.True(t, hasUnknownField(&Lambda{new(Term)}))
}

func TestUnknownFieldLeavesProgramToGojq(t *testing.T) {
	known := knownFields["Suffix"]
	t.Cleanup(func() { knownFields["Suffix"] = known })
	knownFields["Suffix"] = slices.DeleteFunc(slices.Clone(known), func(name string) bool { return name == "Iter" })

	require.True(t, compile(t, `.tags[0]`).Direct())
	for _, text := range []string{`.tags[]`, `{n: [.items[].sku]}`, `"\(.tags[])"`, `del(.tags[])`, `reduce .tags[] as $t (""; . + $t)`} {
		p := compile(t, text)
		require.Equal(t, "decodes the whole record", p.Explain(), text)
		require.False(t, agree(t, p.Runner(), ordinaryRecord), text)
	}
}
