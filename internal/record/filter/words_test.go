package filter

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/words"
)

// FuzzWords checks that a value has the words of every literal that it equals.
func FuzzWords(f *testing.F) {
	values := []string{`100`, `1e2`, `"100"`, `"1e2"`, `"0.250"`, `"-\u0030"`, `"\t+0100.\u00a0"`, `0.250`, `".25"`, `25E-2`, `-0`, `0`, `"a\nb"`, `"a\u000ab"`, `"\ud800x"`, `"\ufffdx"`, `true`}
	for _, value := range values {
		for _, literal := range values {
			f.Add(value, literal)
		}
	}
	f.Fuzz(func(t *testing.T, value, literal string) {
		record := []byte(`{"v":` + value + `}`)
		for _, expr := range []string{".v == " + literal, "number(.v) == " + literal, "endswith(.v, " + literal + ")"} {
			filter, err := Compile(expr)
			if err != nil {
				continue
			}
			if ok, _ := filter.Match(record); ok {
				has := map[words.Hash]bool{}
				for _, text := range [][]byte{record, words.AppendRespelled(nil, record)} {
					words.Each(text, func(h words.Hash, _, _ int) { has[h] = true })
				}
				require.True(t, filter.Words().Holds(func(h words.Hash) bool { return has[h] }), "%s matches %s", expr, record)
			}
		}
	})
}
