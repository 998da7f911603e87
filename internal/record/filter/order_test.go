package filter

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/jsonl"
)

var orderedValues = strings.Fields(`null false true 0 -0.0 0e9 1 1.0 10e-1 1.01 1.1 10 1e3 1000 -1 -1.5 -1.55 -10 0.001 1E-3 -0.001
	9007199254740992 9007199254740993 1e98 1e99 1e100 1e-100 1e-101 1e-102 -1e99 -1e-300 1e255 1e256 1e-256 1e-257
	1e99999999999999999999 10e99999999999999999998 1e-99999999999999999999 -1e99999999999999999999
	"" "a" "\u0061" "a\u0000" "a\u0001" "a\u0002" "a\u0000b" "ab" "é" "\u00e9" "\ud83d\ude00" "\ud800" "1"
	[] [null] [1] [1.0,2] [[]] [[],1] ["a"] {} {"":1} {"a":1} {"a":2,"a":1} {"a":2} {"b":0,"a":9} {"a":9,"b":0.0} {"a":{"b":[]}}`)

func requireOrder(t *testing.T, a, b []byte) {
	x, y, want := AppendOrder(nil, a), AppendOrder(nil, b), CompareValues(a, b)
	require.Equal(t, want, bytes.Compare(x, y), "%s and %s", a, b)
	require.Equal(t, want == 0, bytes.HasPrefix(x, y), "%s and %s", a, b)
	ReverseOrder(x)
	ReverseOrder(y)
	require.Equal(t, -want, bytes.Compare(x, y), "%s and %s in reverse", a, b)
}

func TestAppendOrder(t *testing.T) {
	for _, a := range orderedValues {
		for _, b := range orderedValues {
			requireOrder(t, []byte(a), []byte(b))
		}
	}
}

func FuzzAppendOrder(f *testing.F) {
	for i, value := range orderedValues[1:] {
		f.Add([]byte(orderedValues[i]), []byte(value))
	}
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if a, b = bytes.TrimSpace(a), bytes.TrimSpace(b); jsonl.CheckStrict(a, -1) == nil && jsonl.CheckStrict(b, -1) == nil {
			requireOrder(t, a, b)
		}
	})
}
