package filter

import (
	"bytes"
	"cmp"
	"slices"

	"example.com/jlq/internal/record/jsonl"
)

// kind is the type of a value. Values of different kinds are ordered by it, as
// in jq.
type kind uint8

const (
	kindNull kind = iota
	kindFalse
	kindTrue
	kindNumber
	kindString
	kindArray
	kindObject
)

// kindOf returns the kind of a value from its first byte. A missing value is null.
func kindOf(raw []byte) kind {
	if len(raw) == 0 {
		return kindNull
	}
	switch raw[0] {
	case 'n':
		return kindNull
	case 'f':
		return kindFalse
	case 't':
		return kindTrue
	case '"':
		return kindString
	case '[':
		return kindArray
	case '{':
		return kindObject
	}
	return kindNumber
}

// inside returns a raw JSON string without its quotes.
func inside(raw []byte) []byte { return raw[1:max(len(raw)-1, 1)] }

// CompareValues compares two validated JSON values. Validation has bounded the
// recursion depth.
func CompareValues(a, b []byte) int {
	k := kindOf(a)
	if c := cmp.Compare(k, kindOf(b)); c != 0 {
		return c
	}
	switch k {
	case kindNumber:
		return CompareNumbers(a, b)
	case kindString:
		return compareStrings(inside(a), inside(b))
	case kindArray:
		return slices.CompareFunc(slices.Collect(jsonl.Elements(a)), slices.Collect(jsonl.Elements(b)), CompareValues)
	case kindObject:
		// The sorted keys decide first, and then the values in the order of the keys.
		x, y := membersOf(a), membersOf(b)
		if c := slices.CompareFunc(x, y, compareMemberKeys); c != 0 {
			return c
		}
		return slices.CompareFunc(x, y, func(m, n member) int { return CompareValues(m.value, n.value) })
	}
	return 0
}

// compareStrings compares two strings after unescaping them. In UTF-8, byte order
// equals code point order.
func compareStrings(a, b []byte) int {
	if bytes.IndexByte(a, '\\') < 0 && bytes.IndexByte(b, '\\') < 0 {
		return bytes.Compare(a, b)
	}
	var x, y [128]byte
	return bytes.Compare(jsonl.AppendUnescaped(x[:0], a), jsonl.AppendUnescaped(y[:0], b))
}

type member struct {
	key   string
	value []byte
}

func compareMemberKeys(m, n member) int { return cmp.Compare(m.key, n.key) }

// membersOf returns the members of an object, sorted by key. Of duplicate keys,
// it keeps the last.
func membersOf(raw []byte) (all []member) {
	jsonl.Members(raw, func(key, value []byte) {
		all = append(all, member{string(jsonl.AppendUnescaped(nil, key)), value})
	})
	slices.Reverse(all)
	slices.SortStableFunc(all, compareMemberKeys)
	return slices.CompactFunc(all, func(m, n member) bool { return m.key == n.key })
}
