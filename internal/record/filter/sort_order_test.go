package filter

import (
	"bytes"
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
)

// sortedValues is in ascending order. The values that | joins are equal.
var sortedValues = strings.Split(`""|" "|"   "
"-"
false
"-2"|-2
7|"7"|"007"|" 7.0"|"\u0037"
"9.500"
"12.004"
"1e3"|1000
"12ms"
"2026-01-02"
"2026-01-02T10:00:00Z"|"2026-01-02T12:00:00.000+02:00"|"2026-01-02T12:00:00\u002B02:00"|"2026-01-02 09:00:00-01:00"
"2026-01-02T10:00:00.05Z"
"2026-01-02T10:00:00.5Z"
"2026-01-01T23:00:00-12:00"
"2026-01-03"
"9999-12-31T23:59:59Z"
"9999-12-31T23:59:59-05:00"
"a"
[]`, "\n")

func compareForSort(a, b string) int {
	x, _ := AppendSortOrder(nil, []byte(a))
	y, _ := AppendSortOrder(nil, []byte(b))
	return bytes.Compare(x, y)
}

func TestAppendSortOrder(t *testing.T) {
	for i, left := range sortedValues {
		for j, right := range sortedValues {
			for a := range strings.SplitSeq(left, "|") {
				for b := range strings.SplitSeq(right, "|") {
					require.Equal(t, cmp.Compare(i, j), compareForSort(a, b), "%s and %s", a, b)
				}
			}
		}
	}
}

func TestSortOrderOfTimesProperty(t *testing.T) {
	times := rapid.Custom(func(t *rapid.T) time.Time {
		at := time.Unix(1767225600+rapid.Int64Range(-3, 3).Draw(t, "seconds"), rapid.SampledFrom([]int64{0, 1, 5e7, 5e8}).Draw(t, "nanoseconds"))
		return at.In(time.FixedZone("", 1800*rapid.IntRange(-24, 28).Draw(t, "zone")))
	})
	rapid.Check(t, func(t *rapid.T) {
		a, b := times.Draw(t, "a"), times.Draw(t, "b")
		require.Equal(t, a.Compare(b), compareForSort(a.Format(`"`+time.RFC3339Nano+`"`), b.Format(`"2006-01-02T15:04:05.000000000-07:00"`)))
	})
}

// FuzzAppendSortOrder checks that no key is a prefix of another, which a sort by several keys relies on.
func FuzzAppendSortOrder(f *testing.F) {
	values := strings.Split(strings.Join(sortedValues, "|"), "|")
	for i, value := range values[1:] {
		f.Add([]byte(values[i]), []byte(value))
	}
	f.Fuzz(func(t *testing.T, a, b []byte) {
		a, b = bytes.TrimSpace(a), bytes.TrimSpace(b)
		if jsonl.CheckStrict(a, -1) != nil || jsonl.CheckStrict(b, -1) != nil || a[0] == 'n' || b[0] == 'n' {
			return
		}
		x, _ := AppendSortOrder(nil, a)
		y, _ := AppendSortOrder(nil, b)
		require.Equal(t, bytes.Equal(x, y), bytes.HasPrefix(x, y) || bytes.HasPrefix(y, x))
		if m, n := numeral.Of(a), numeral.Of(b); m != nil && n != nil {
			require.Equal(t, CompareNumbers(m, n), bytes.Compare(x, y))
		}
	})
}
