package codec

import (
	"encoding/json"
	"fmt"
	"reflect"

	"example.com/jlq/internal/record/jsonl"
)

// maxWalk limits the depth of a walk through a value, which may be cyclic. It exceeds the depth limit of
// JSON, because one level can take several steps: an interface, a pointer, a struct and embedded structs.
const maxWalk = 8 * jsonl.MaxDepth

// unchanged is the result for a value that can be encoded as it is.
var unchanged reflect.Value

// addressable returns a replacement for v, the content of an interface, in which every value with a
// pointer-receiver marshaler is addressable. JSON encoders silently skip that marshaler otherwise,
// so that a big.Int becomes {}. It returns the zero Value if v needs no change. It copies only the
// containers that it must change, and never modifies v.
func addressable(v reflect.Value, depth int) (reflect.Value, error) {
	if !v.IsValid() {
		return unchanged, nil
	}
	out, err := addressMembers(v, depth)
	if err != nil || !traitsOf(v.Type()).needsAddress {
		return out, err
	}
	if out.IsValid() {
		v = out
	}
	return shallowCopy(v).Addr(), nil
}

// addressMembers is [addressable] for the members of v. The replacement has the
// type of v, except that a map[K]V may become a map[K]*V.
func addressMembers(v reflect.Value, depth int) (out reflect.Value, err error) {
	if !traitsOf(v.Type()).inspect {
		return unchanged, nil
	}
	depth++
	if depth > maxWalk {
		return unchanged, fmt.Errorf("%w, or cyclic", jsonl.ErrDepth)
	}
	var n int
	var member func(reflect.Value, int) reflect.Value
	switch v.Kind() {
	case reflect.Interface:
		if isPlain(v.Interface(), 0) {
			return unchanged, nil
		}
		return addressable(v.Elem(), depth)
	case reflect.Map:
		return addressMap(v, depth)
	case reflect.Pointer:
		if v.IsNil() {
			return unchanged, nil
		}
		if out, err = addressMembers(v.Elem(), depth); out.IsValid() {
			out = shallowCopy(out).Addr()
		}
		return out, err
	case reflect.Struct:
		n, member = v.NumField(), reflect.Value.Field
	default:
		n, member = v.Len(), reflect.Value.Index
	}
	for i := range n {
		old := member(v, i)
		if !traitsOf(old.Type()).inspect || v.Kind() == reflect.Struct && !encoded(v.Type().Field(i)) {
			continue
		}
		changed, err := addressMembers(old, depth)
		if err != nil {
			return unchanged, err
		}
		if !changed.IsValid() {
			continue
		}
		if !v.CanInterface() || !changed.Type().AssignableTo(old.Type()) {
			return unchanged, errUnaddressable(old.Type())
		}
		if !out.IsValid() {
			out = shallowCopy(v)
		}
		member(out, i).Set(changed)
	}
	return out, nil
}

func addressMap(v reflect.Value, depth int) (reflect.Value, error) {
	t := v.Type()
	if v.Len() == 0 || isPlain(v.Interface(), 0) {
		return unchanged, nil
	}
	// sonic encodes bool keys, but no decoder reads them.
	if !validKey(t.Key()) {
		return unchanged, &json.UnsupportedTypeError{Type: t}
	}
	if traitsOf(t.Elem()).needsAddress {
		t = reflect.MapOf(t.Key(), reflect.PointerTo(t.Elem()))
	}
	out := unchanged
	for key, old := range v.Seq2() {
		changed, err := addressable(old, depth)
		if err != nil {
			return unchanged, err
		}
		if !changed.IsValid() {
			continue
		}
		if !changed.Type().AssignableTo(t.Elem()) {
			return unchanged, errUnaddressable(old.Type())
		}
		if !out.IsValid() {
			out = reflect.MakeMapWithSize(t, v.Len())
		}
		out.SetMapIndex(key, changed)
	}
	if out.IsValid() {
		for key, old := range v.Seq2() {
			if !out.MapIndex(key).IsValid() {
				out.SetMapIndex(key, old)
			}
		}
	}
	return out, nil
}

func errUnaddressable(t reflect.Type) error {
	return fmt.Errorf("cannot call the pointer-receiver marshaler of a value in %v; store a pointer to the value instead", t)
}

// shallowCopy returns an addressable copy of v. A slice gets its own elements.
func shallowCopy(v reflect.Value) reflect.Value {
	if v.Kind() == reflect.Slice && !v.IsNil() {
		v = reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v)
	}
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	return out
}

// isPlain reports whether v is known to need no change before it is encoded. It is a fast path that
// does not allocate. It returns false for deep values, which may be cyclic.
func isPlain(v any, depth int) bool {
	if depth > 16 {
		return false
	}
	switch v := v.(type) {
	case nil, bool, string, int, int64, float64:
	case map[string]any:
		for _, member := range v {
			if !isPlain(member, depth+1) {
				return false
			}
		}
	case []any:
		for _, member := range v {
			if !isPlain(member, depth+1) {
				return false
			}
		}
	default:
		tr := traitsOf(reflect.TypeOf(v))
		return !tr.needsAddress && !tr.inspect
	}
	return true
}
