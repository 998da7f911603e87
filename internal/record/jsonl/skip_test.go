package jsonl

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSkipString moves runs of backslashes across the word boundaries of the fast
// path, in complete and in truncated input.
func TestSkipString(t *testing.T) {
	for pad := range 36 {
		for _, escapes := range []string{``, `\\`, `\"`, `\\\"`, `\\\\`, `\"é\"\\`, `\n`, strings.Repeat(`\\`, 9) + `\"`} {
			want := `["` + strings.Repeat("x", pad) + escapes + `"`
			d := []byte(want + `,"another long string"]`)
			for n := 2; n <= len(d); n++ {
				require.Equal(t, min(n, len(want)), SkipString(d[:n:n], 1), "%s", d[:n])
			}
		}
	}
}

func TestElements(t *testing.T) {
	for array, want := range map[string]string{
		`[ ]`:                         `[]`,
		`[ 1 , "]" ,[2,3],{"a":4}],5`: `[1 "]" [2,3] {"a":4}]`,
		`[1 2]`:                       `[1]`,
		`[1,`:                         `[1]`,
		`[`:                           `[]`,
	} {
		require.Equal(t, want, fmt.Sprintf("%s", slices.Collect(Elements([]byte(array)))), array)
	}
}

func TestFieldAfterInvalidNumber(t *testing.T) {
	raw, ok := Field([]byte(`{"a":-Infinity,"b":2}`), "b")
	require.True(t, ok)
	require.Equal(t, "2", string(raw))
}
