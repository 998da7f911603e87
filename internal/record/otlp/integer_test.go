package otlp

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

var hardNumbers = strings.Fields(`0 -0 -0.0e5 0e99999999999 1.0 1.5 15e-1 10e-1 1E2 1e+02 0.001e3 0.001e20 0.001e21 1e19 1e20 -1e0
	1e2147483647 1e-2147483648 1e99999999999 4.294967295e9 4.294967296e9 9.223372036854775807e18 9.223372036854775808e18
	-9.223372036854775808e18 -9.223372036854775809e18 1.8446744073709551615e19 1.8446744073709551616e19 1000000000000000000000000e-10`)

// requireLikeProtojson compares the parsers with protojson, for each size of integer that OTLP has.
func requireLikeProtojson(t testing.TB, number string) {
	check := func(got any, err error, want any, refusal error) {
		switch {
		case refusal == nil:
			require.NoError(t, err, number)
			require.Equal(t, want, got, number)
		case err == nil: // protojson counts leading zeros as digits, and so refuses an integer such as 0.001e21.
			exact, ok := new(big.Rat).SetString(number)
			require.True(t, ok, number)
			require.Equal(t, exact.RatString(), fmt.Sprint(got), number)
		}
	}
	var signed wrapperspb.Int64Value
	refusal := protojson.Unmarshal([]byte(number), &signed)
	n, err := parseSigned([]byte(number))
	check(n, err, signed.Value, refusal)

	var long wrapperspb.UInt64Value
	refusal = protojson.Unmarshal([]byte(number), &long)
	u, err := parseUnsigned([]byte(number), 64)
	check(u, err, long.Value, refusal)

	var short wrapperspb.UInt32Value
	refusal = protojson.Unmarshal([]byte(number), &short)
	u, err = parseUnsigned([]byte(number), 32)
	check(u, err, uint64(short.Value), refusal)
}

// randomNumber returns a JSON number with many zeros, so that it is often an integer.
func randomNumber(rng *rand.Rand) string {
	oneOf := func(choices ...string) string { return choices[rng.IntN(len(choices))] }
	digits := func(most int) (text string) {
		for range 1 + rng.IntN(most) {
			text += oneOf("0", "0", "0", "1", "2", "9")
		}
		return text
	}
	whole := oneOf("0", "1", "9", "1"+digits(21))
	exponent := oneOf("e", "E", "e+", "e-") + digits(2)
	return oneOf("", "", "-") + whole + oneOf("", "."+digits(3), "."+digits(20)) + oneOf("", exponent, exponent)
}

func TestIntegersAreReadAsByProtojson(t *testing.T) {
	for _, number := range hardNumbers {
		requireLikeProtojson(t, number)
	}
	rng := testplan.Rand(t)
	for range testplan.Count(3000, 20_000, 200_000) {
		requireLikeProtojson(t, randomNumber(rng))
	}
}

func TestTextIsNoInteger(t *testing.T) {
	for _, text := range []string{"", "-", "e", "1e", "1e+", ".0", "1.", "+1e1", "01e1", " 1e1", "1e1 ", "1e1e1", "0x10", "1_0", "true", "[0]", "Infinity"} {
		_, err := parseSigned([]byte(text))
		require.Error(t, err, text)
		_, err = parseUnsigned([]byte(text), 64)
		require.Error(t, err, text)
	}
}

func FuzzInteger(f *testing.F) {
	for _, number := range hardNumbers {
		f.Add(number)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Trim(text, "0123456789+-.eE") == "" && jsonl.CheckText([]byte(text)) == nil {
			requireLikeProtojson(t, text)
		} else {
			require.Empty(t, plainNumber([]byte(text)))
		}
	})
}
