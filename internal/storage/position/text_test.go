package position

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

var validTexts = map[string]Set{
	"0:15,1:20":                  {0: {Offset: 15}, 1: {Offset: 20}},
	"2:0,10:9223372036854775807": {2: {}, 10: {Offset: 1<<63 - 1}},
	"0:15." + idA:                {0: {idA, 15, ""}},
	"0:15.." + check1:            {0: {"", 15, check1}},
	"0:15." + idA + "." + check1: {0: {idA, 15, check1}},
}

var invalidTexts = []string{
	"", "15", "0:", ":1", "-1:1", "0:-1", "0:1,", "0:1,0:2", "0:9223372036854775808", "0:1.", "0:1..", "0:1.abc", "0:1..abc",
	"0:1.aaaaaaaXaaaaaaaa", "0:1." + idA + ".", "0:1." + idA + "." + check1 + "." + check1,
}

func TestTextForms(t *testing.T) {
	for text, set := range validTexts {
		require.Equal(t, text, set.String())
		requireRoundTrip(t, set)
	}
	for _, text := range invalidTexts {
		_, err := ParseSet(text)
		require.Error(t, err, text)
	}
}

func TestTextRoundTrip(t *testing.T) {
	random := testplan.Rand(t)
	digest := func() string {
		if random.IntN(3) == 0 {
			return ""
		}
		return fmt.Sprintf("%016x", random.Uint64())
	}
	for range 1000 {
		set := Set{}
		for range 1 + random.IntN(4) {
			set[random.IntN(1000)] = Position{ID(digest()), random.Uint64() >> (1 + random.IntN(64)), digest()}
		}
		requireRoundTrip(t, set)
	}
}

func FuzzParseSet(f *testing.F) {
	for _, text := range slices.Sorted(maps.Keys(validTexts)) {
		f.Add(text)
	}
	for _, text := range invalidTexts {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if set, err := ParseSet(text); err == nil {
			require.Regexp(t, `^[0-9a-f:.,]+$`, set.String(), "a position needs no escaping in a URL or a header")
			requireRoundTrip(t, set)
		}
	})
}

func requireRoundTrip(t *testing.T, set Set) {
	parsed, err := ParseSet(set.String())
	require.NoError(t, err)
	require.Equal(t, set, parsed)
}
