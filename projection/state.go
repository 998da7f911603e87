package projection

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"unicode/utf8"

	"example.com/jlq/internal/record/codec"
)

// This file makes sure that a state is the same after JSON has stored and restored it.

// encodeState returns the JSON of *state, or an error if that would not restore it. It turns the panic of a
// marshaler into an error.
func encodeState[S any](state *S) (data []byte, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	c := valueChecker{types: newTypeChecker(), seen: map[reference]bool{}}
	t := reflect.TypeFor[S]()
	if err := c.types.check(t, t.String()); err != nil {
		return nil, err
	}
	if err := c.check(reflect.ValueOf(state).Elem()); err != nil {
		return nil, fmt.Errorf("%s%w", t, err)
	}
	if data, err = codec.Marshal(state); err != nil {
		return nil, err
	}
	// Retention drops the records once the snapshot is saved, so a snapshot that does not load would lose them.
	if err := decodeState(data, new(S)); err != nil {
		return nil, fmt.Errorf("its JSON does not decode: %w", err)
	}
	return data, nil
}

// decodeState decodes data into state. An unknown field is an error, because the type must have changed.
func decodeState(data []byte, state any) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	return d.Decode(state)
}

// checkType returns an error if JSON would drop or change a part of every value of type t.
func checkType(t reflect.Type) error { return newTypeChecker().check(t, t.String()) }

// typeChecker visits the types within a state.
type typeChecker struct {
	marshals map[reflect.Type]bool // for each visited type, whether it has its own marshaler
	pointees map[reflect.Type]bool // the types that the state can have pointers to
}

func newTypeChecker() typeChecker {
	return typeChecker{map[reflect.Type]bool{}, map[reflect.Type]bool{}}
}

// check examines t, which is the type of the expression path.
func (c typeChecker) check(t reflect.Type, path string) error {
	if _, visited := c.marshals[t]; visited {
		return nil
	}
	encodes, decodes := marshalers(t)
	c.marshals[t] = encodes
	switch {
	case encodes && !decodes:
		return refuse(path, "can marshal itself, but not unmarshal; add that method")
	case encodes && t.Kind() == reflect.Struct && t.NumField() > 1 && !declaresMarshaler(t):
		return refuse(path, "has the marshaler of an embedded field, which omits the other fields; give that field a name")
	case encodes:
		return nil
	}
	switch t.Kind() {
	case reflect.Interface:
		return refuse(path, "is an interface, whose type JSON does not keep and whose numbers it rounds; use a concrete type or json.RawMessage")
	case reflect.Chan, reflect.Func, reflect.UnsafePointer, reflect.Complex64, reflect.Complex128:
		return refuse(path, "has the type "+t.String()+", which JSON cannot store; keep it outside the state")
	case reflect.Pointer:
		c.pointees[t.Elem()] = true
		return c.check(t.Elem(), path)
	case reflect.Map:
		key := reflect.Zero(t.Key())
		asText := t.Key().Implements(reflect.TypeFor[encoding.TextMarshaler]())
		fromText := reflect.PointerTo(t.Key()).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
		plain := key.Kind() == reflect.String || key.CanInt() || key.CanUint()
		if asText && !fromText || !asText && !plain {
			return refuse(path, "has keys of type "+t.Key().String()+"; use strings or integers, or add MarshalText and UnmarshalText")
		}
		return c.check(t.Elem(), path+"[…]")
	case reflect.Slice, reflect.Array:
		return c.check(t.Elem(), path+"[…]")
	case reflect.Struct:
		return c.checkFields(t, path, map[string]bool{})
	}
	return nil
}

// checkFields examines the fields of the struct t. names collects the keys of the JSON object, which includes the
// fields of embedded structs.
func (c typeChecker) checkFields(t reflect.Type, path string, names map[string]bool) error {
	for f := range t.Fields() {
		path, tag := path+"."+f.Name, f.Tag.Get("json")
		name, _, _ := strings.Cut(tag, ",")
		inner := f.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		embedded := f.Anonymous && inner.Kind() == reflect.Struct
		switch {
		case f.Name == "_", f.Type.Size() == 0:
			continue
		case tag == "-":
			return refuse(path, `has the tag json:"-"; remove that`)
		case !f.IsExported() && (!embedded || inner != f.Type):
			return refuse(path, "is not exported; export it")
		case embedded && name == "":
			// An embedded type has no key, so its Go name stands in for one. That also ends a type that embeds itself.
			name = "embedded " + inner.String()
		case name == "":
			name = f.Name
		}
		if names[name] {
			return refuse(path, "has the same name in JSON as another field; rename it")
		}
		names[name] = true
		var err error
		if strings.HasPrefix(name, "embedded ") {
			c.pointees[inner] = c.pointees[inner] || inner != f.Type
			err = c.checkFields(inner, path, names)
		} else {
			err = c.check(f.Type, path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func refuse(path, problem string) error {
	return fmt.Errorf("a snapshot cannot restore the state: %s %s, or give the state its own MarshalJSON and UnmarshalJSON", path, problem)
}

// marshalers reports whether a variable of type t has its own method to encode itself, and the matching one to decode.
func marshalers(t reflect.Type) (encodes, decodes bool) {
	p := reflect.PointerTo(t)
	fromJSON := p.Implements(reflect.TypeFor[json.Unmarshaler]())
	fromText := p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
	encodes = p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	return encodes, fromJSON || fromText
}

// declaresMarshaler reports whether the marshaler of the struct t is its own, instead of that of an embedded field.
// Reflection does not tell them apart, but the compiler generates the code of a promoted method.
func declaresMarshaler(t reflect.Type) bool {
	embedsMarshaler := false
	for f := range t.Fields() {
		if f.Anonymous {
			inner := f.Type
			if inner.Kind() == reflect.Pointer {
				inner = inner.Elem()
			}
			encodes, _ := marshalers(inner)
			embedsMarshaler = embedsMarshaler || encodes
		}
	}
	if !embedsMarshaler {
		return true
	}
	asJSON := reflect.PointerTo(t).Implements(reflect.TypeFor[json.Marshaler]())
	for _, receiver := range []reflect.Type{t, reflect.PointerTo(t)} {
		// The names are constants, so that the linker can still drop other unused methods.
		m, ok := receiver.MethodByName("MarshalJSON")
		if !asJSON {
			m, ok = receiver.MethodByName("MarshalText")
		}
		if ok {
			pc := m.Func.Pointer()
			file, _ := runtime.FuncForPC(pc).FileLine(pc)
			return file != "<autogenerated>"
		}
	}
	return false
}

// valueChecker finds what JSON would change in a value whose type has passed its check.
type valueChecker struct {
	types typeChecker
	seen  map[reference]bool
}

// reference identifies a variable or a map.
type reference struct {
	address uintptr
	typ     reflect.Type
}

// check examines v. The text of an error starts with the selectors that lead from v to the problem.
func (c valueChecker) check(v reflect.Value) error {
	t := v.Type()
	if v.CanAddr() && c.types.pointees[t] && t.Size() > 0 {
		if err := c.visit(reference{v.UnsafeAddr(), reflect.PointerTo(t)}); err != nil {
			return err
		}
	}
	if c.types.marshals[t] {
		return nil
	}
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return errors.New(" is not valid UTF-8, so JSON would change it; use a []byte")
		}
	case reflect.Pointer:
		if !v.IsNil() {
			return c.check(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if err := c.check(v.Field(i)); err != nil {
				return fmt.Errorf(".%s%w", t.Field(i).Name, err)
			}
		}
	case reflect.Slice, reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 {
			return nil
		}
		for i := range v.Len() {
			if err := c.check(v.Index(i)); err != nil {
				return fmt.Errorf("[%d]%w", i, err)
			}
		}
	case reflect.Map:
		if v.IsNil() {
			return nil
		}
		if err := c.visit(reference{v.Pointer(), t}); err != nil {
			return err
		}
		for key, value := range v.Seq2() {
			if key.Kind() == reflect.String {
				if err := c.check(key); err != nil {
					return fmt.Errorf(" has a key that%w", err)
				}
			}
			if err := c.check(value); err != nil {
				return fmt.Errorf("[…]%w", err)
			}
		}
	}
	return nil
}

// visit fails if r was visited before. JSON would store two copies, and a change of one would then miss the other.
func (c valueChecker) visit(r reference) error {
	if c.seen[r] {
		return fmt.Errorf(" shares a %s with another part of the state, which JSON would turn into two; store a key or a copy instead", r.typ)
	}
	c.seen[r] = true
	return nil
}
