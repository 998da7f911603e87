package filter

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// fieldsOf searches the given records.
func fieldsOf(records ...string) HasField {
	return func(path string) (bool, error) {
		f, err := Compile("exists(" + path + ")")
		return err == nil && slices.ContainsFunc(records, func(record string) bool {
			ok, err := f.Match([]byte(record))
			return ok && err == nil
		}), err
	}
}

// guessOf returns the guess that f makes about record, or nil. Apart from that, a strict filter must agree with f.
func guessOf(t *testing.T, f *Filter, has HasField, record string) *GuessError {
	t.Helper()
	want, err := f.Match([]byte(record))
	require.NoError(t, err)
	strict, err := f.Strict(has)
	require.NoError(t, err)
	got, err := strict.Match([]byte(record))
	guess, guessed := errors.AsType[*GuessError](err)
	require.Equal(t, err != nil, guessed)
	require.Equal(t, want, got || guessed, "%s on %s", f, record)
	return guess
}

func TestStrict(t *testing.T) {
	testplan.InZone(t, "UTC")
	const certain, refused = "certain", "refused"
	for _, c := range [][3]string{
		{`.timestamp < "2026-03"`, `{"ts":"2026-03-12T08:00:00Z"}`, refused},
		{`.expires_at < "2026-03"`, `{"ts":"2026-03-12T08:00:00Z"}`, refused},
		{`.levle != "error"`, `{"level":"error"}`, refused},
		{`.uesr == null`, `{"user":1}`, refused},
		{`!.kepe`, `{"keep":true}`, refused},
		{`.a < "m"`, `{}`, refused},
		{`.a < "m"`, `{"a":null}`, refused},
		{`.a != "x"`, `{}`, refused},
		{`!(.a >= 5)`, `{}`, refused},
		{`.a > 5`, `{"a":"7"}`, refused},
		{`!(.a > 5)`, `{"a":"3"}`, refused},
		{`.a == 5`, `{"a":"5"}`, refused},
		{`!(.a != 5)`, `{"a":"5"}`, refused},
		{`.a != 5`, `{"a":"05"}`, refused},
		{`.a in [4, 5]`, `{"a":"5"}`, refused},
		{`.a in [5, "x"]`, `{"a":"5"}`, refused},
		{`.a < .b`, `{"a":1,"b":"2"}`, refused},
		{`.a == .b`, `{"a":"2","b":2}`, refused},
		{`.a != "x"`, `{"a":{"name":"x"}}`, refused},
		{`.a != "keep"`, `{"a":["keep","x"]}`, refused},
		{`"level" != "error"`, `{"level":"error"}`, refused},
		{`.a < "@-30d"`, `{"a":"2026-03-12T08:00:00Z"}`, refused},
		{`.a > ""`, `{"a":"2026-03-12T08:00:00Z"}`, refused},
		{`.ts > 20261201`, `{"ts":1767225600000}`, refused},
		{`.ts > 20261201`, `{"ts":20261230}`, certain},
		{`.a < "2027"`, `{"a":"2026-03-12T08:00:00Z"}`, certain},
		{`.a != true`, `{"a":"yes"}`, refused},
		{`.a`, `{"a":"false"}`, refused},
		{`.a < "9"`, `{"a":"10"}`, refused},
		{`number(.a) != 5`, `{"a":"5 kg"}`, refused},
		{`.a < "2026-03"`, `{"a":1790000000}`, refused},
		{`.a < "2026-03"`, `{"a":""}`, refused},
		{`.a < "2026-03"`, `{"a":"12/31/2026"}`, refused},
		{`.a < "2026-6"`, `{"a":"2026-12-12T08:00:00Z"}`, refused},
		{`.a < "2026-15-03"`, `{"a":"2026-12-12T08:00:00Z"}`, refused},
		{`.a > "2026-"`, `{"a":"2026-12-12T08:00:00Z"}`, refused},
		{`.a < "2026-12-12T09"`, `{"a":"2026-12-12T08:00:00Z"}`, certain},
		{`.level < "wran"`, `{"level":"error"}`, refused},
		{`.timestamp < "2026-03"`, `{"created_at":"2020-01-01T00:00:00Z"}`, refused},
		{`!exists(.ts) || .ts < @2026-03-01`, `{"time":"2026-03-12T08:00:00Z"}`, refused},
		{`!exists(.ts) || .ts < @2026-03-01`, `{"created_at":"2026-03-12T08:00:00Z"}`, refused},
		{`.a > "2026-06-05 12"`, `{"a":"2026-06-05T08:00:00Z"}`, refused},
		{`.a < "2026-06-05T9"`, `{"a":"2026-06-05T20:00:00Z"}`, refused},
		{`.a < "2026-06-05Z"`, `{"a":"2026-06-05T20:00:00Z"}`, refused},
		{`.a < "2026-06-05 21:00"`, `{"a":"2026-06-05 20:00:00"}`, certain},
		{`.a < "2026-06-06"`, `{"a":"2026-06-05 20:00:00"}`, certain},
		{`!exists(.hodl)`, `{"hold":true}`, refused},
		{`.a < "12/31/2025"`, `{"a":"01/02/2026"}`, refused},
		{`.a < @2026-03-01`, `{"a":12}`, refused},
		{`.a < @2026-03-01`, `{"a":"0001-01-01T00:00:00Z"}`, refused},
		{`.a < @2026-03-01`, `{"a":"1970-01-01T00:05:00Z"}`, refused},
		{`.a[].n < 5`, `{"a":[{"n":7},{"n":"3"}]}`, refused},
		{`.level != "error"`, `{"level":"ERROR"}`, refused},
		{`.level != "error"`, `{"levelname":"INFO"}`, refused},
		{`.alarm < "warn"`, `{"alarm":"error"}`, refused},
		{`level() != "error"`, `{}`, refused},
		{`level() <= "info"`, `{"level":"info","severity":"ERROR"}`, refused},

		{`number(.a) == 5`, `{"a":"5"}`, certain},
		{`.a in [5, "5"]`, `{"a":"5"}`, certain},
		{`.a == 5 || .b`, `{"a":"5","b":true}`, certain},
		{`.a > 5`, `{"a":"3"}`, certain},
		{`.a < 5`, `{}`, certain},
		{`.a > 5`, `{}`, certain},
		{`.a < 5 || .b == 1`, `{"b":1}`, certain},
		{`.a < 5 || !exists(.a)`, `{}`, certain},
		{`!(.a == 5 && .b == 1)`, `{"b":2}`, certain},
		{`.a == null`, `{}`, certain},
		{`!.a`, `{}`, certain},
		{`!exists(.nowhere)`, `{}`, certain},
		{`.a[].n < 5`, `{"a":[{},{"n":3}]}`, certain},
		{`!(.a[] == 5)`, `{"a":[]}`, certain},
		{`.a < @2026-03-01`, `{"a":"1985-04-12"}`, certain},
		{`.a < "2026-03"`, `{"a":"2026-02"}`, certain},
		{`level() == null`, `{}`, certain},
		{`level() <= "info" && level() != null`, `{"level":"info","severity":"ERROR"}`, certain},
	} {
		t.Run(c[0], func(t *testing.T) {
			f, err := Compile(c[0])
			require.NoError(t, err)
			has, got := fieldsOf(c[1], `{"a":1}`), certain
			if guess := guessOf(t, f, has, c[1]); guess != nil {
				require.NotEmpty(t, guess.Advice())
				got = refused
			}
			require.Equal(t, c[2], got, c[1])
		})
	}
}

// A certain match of a record without a field must hold for every value of that field.
func TestStrictRandom(t *testing.T) {
	testplan.InZone(t, "UTC")
	rng := testplan.Rand(t)
	pick := func(from ...string) string { return from[rng.IntN(len(from))] }
	values := []string{`null`, `true`, `1`, `7`, `"5"`, `"7"`, `"12ms"`, `"x"`, `""`, `[1]`, `{}`, `"2026-01-02"`, `"0001-01-01T00:00:00Z"`}
	var expression func(depth int) string
	expression = func(depth int) string {
		if depth > 0 {
			return pick("", "!", "!!") + "(" + expression(rng.IntN(depth)) + pick(" && ", " || ") + expression(rng.IntN(depth)) + ")"
		}
		condition := pick("F < 5", "5 <= F", "F != 7", `F == "x"`, `F != "m"`, "F in [1, 7]", `contains(F, "x")`, "F < @2026-03-01", "number(F) != 1", "F != true", `F < "2026-03"`)
		return pick("", "!", "!!") + strings.Replace(condition, "F", pick(".a", ".b"), 1)
	}
	has := fieldsOf(`{"a":1,"b":1}`)
	for range testplan.Count(300, 3000, 100_000) {
		f, err := Compile(expression(rng.IntN(3)))
		require.NoError(t, err)
		a := pick(values...)
		record := `{"a":` + a + `}`
		matches, err := f.Match([]byte(record))
		require.NoError(t, err)
		guess := guessOf(t, f, has, record)
		for _, b := range values {
			completed, err := f.Match(fmt.Appendf(nil, `{"a":%s,"b":%s}`, a, b))
			require.NoError(t, err)
			require.True(t, completed || !matches || guess != nil, "%s on %s with %s", f, record, b)
		}
	}
}

func TestCutoffs(t *testing.T) {
	f, err := Compile(`.a < @-6m && .b > @-7m && !(.c >= "2099-01") && @-8m > .d && .e < 5`)
	require.NoError(t, err)
	require.Equal(t, []string{`"2099-01"`, "@-6m", "@-8m"}, slices.Sorted(maps.Keys(maps.Collect(f.Cutoffs()))))
}
