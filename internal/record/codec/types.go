package codec

import (
	"encoding"
	"encoding/json"
	"reflect"
	"strings"
	"sync"
	"time"
)

// traits are the properties of a Go type that need special handling by the codec.
type traits struct {
	needsAddress bool // the type has marshalers with pointer receivers, which run only on an addressable value
	// inspect means that the type contains interfaces or unusual maps, so only a check of each value shows whether it can be
	// encoded.
	inspect    bool
	parsedKeys bool // the type contains a map whose keys are not strings
	base64     bool // the type contains a slice of bytes
	aliases    bool // a decoded value may point into the decoder's input, or into itself
}

var (
	traitsCache   sync.Map // maps a reflect.Type to its traits
	jsonMarshaler = reflect.TypeFor[json.Marshaler]()
	textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()

	jsonUnmarshaler = reflect.TypeFor[json.Unmarshaler]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
)

func traitsOf(t reflect.Type) traits {
	if cached, ok := traitsCache.Load(t); ok {
		return cached.(traits)
	}
	tr := traits{needsAddress: needsAddress(t)}
	walkType(t, map[reflect.Type]bool{}, func(t reflect.Type) bool {
		if marshalerOf(t) != nil {
			return false
		}
		tr.inspect = tr.inspect || t.Kind() == reflect.Interface ||
			t.Kind() == reflect.Map && (!validKey(t.Key()) || needsAddress(t.Elem()))
		return true
	})
	walkType(t, map[reflect.Type]bool{}, func(t reflect.Type) bool {
		tr.parsedKeys = tr.parsedKeys || t.Kind() == reflect.Map && t.Key().Kind() != reflect.String
		tr.base64 = tr.base64 || t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
		tr.aliases = tr.aliases || mayAlias(t)
		return true
	})
	traitsCache.Store(t, tr)
	return tr
}

// walkType visits t and, if visit returns true, the types of its JSON members.
func walkType(t reflect.Type, seen map[reflect.Type]bool, visit func(reflect.Type) bool) {
	if seen[t] || !visit(t) {
		return
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		walkType(t.Elem(), seen, visit)
	case reflect.Struct:
		for f := range t.Fields() {
			if encoded(f) {
				walkType(f.Type, seen, visit)
			}
		}
	}
}

// encoded reports whether a field, or the fields it embeds, can appear in JSON.
func encoded(f reflect.StructField) bool {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return (f.IsExported() || f.Anonymous && t.Kind() == reflect.Struct) && f.Tag.Get("json") != "-"
}

// marshalerOf returns the interface that encodes an addressable t, or nil.
func marshalerOf(t reflect.Type) reflect.Type {
	for _, m := range []reflect.Type{jsonMarshaler, textMarshaler} {
		if t.Implements(m) || reflect.PointerTo(t).Implements(m) {
			return m
		}
	}
	return nil
}

// mayAlias reports whether a decoded t, apart from its members, may point into the decoder's input or into itself. An
// unmarshaler can keep its argument or its receiver, although those of time.Time do not. On arm64, sonic ignores its option
// to copy strings for an interface, a json.Number, and a field with the option "string".
func mayAlias(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	switch {
	case t == reflect.TypeFor[time.Time]():
		return false
	case p.Implements(jsonUnmarshaler), p.Implements(textUnmarshaler):
		return true
	case t.Kind() == reflect.Map:
		return mayAlias(t.Key())
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			if strings.Contains(f.Tag.Get("json"), ",string") {
				return true
			}
		}
	}
	return t.Kind() == reflect.Interface || t == reflect.TypeFor[json.Number]()
}

func needsAddress(t reflect.Type) (needs bool) {
	walkType(t, map[reflect.Type]bool{}, func(t reflect.Type) bool {
		m := marshalerOf(t)
		needs = needs || m != nil && !t.Implements(m)
		return m == nil && (t.Kind() == reflect.Struct || t.Kind() == reflect.Array)
	})
	return needs
}

// validKey reports whether encoding/json accepts t as the key type of a map.
func validKey(t reflect.Type) bool {
	zero := reflect.Zero(t)
	return t.Kind() == reflect.String || zero.CanInt() || zero.CanUint() || t.Implements(textMarshaler)
}
