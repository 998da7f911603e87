package human

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestAgeUnits(t *testing.T) {
	for text, want := range map[string]time.Duration{"0": 0, "1w": 7 * day, "1.5d": 36 * time.Hour, "1w2d3h4min5s": 9*day + 3*time.Hour + 245*time.Second} {
		got, err := ParseAge(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "w", "7", "1h2d", "1d1w", "1d-12h", "-1w", "6mins", "1y", "20000w", "106751d24h"} {
		_, err := ParseAge(text)
		require.Error(t, err, text)
	}
}

func TestAgeIsSumOfItsParts(t *testing.T) {
	random := testplan.Rand(t)
	for range testplan.Count(200, 2000, 20000) {
		text, want := "", time.Duration(0)
		for _, unit := range []struct {
			name   string
			length time.Duration
		}{{"w", 7 * day}, {"d", day}, {"h", time.Hour}, {"min", time.Minute}, {"ms", time.Millisecond}} {
			if n := random.IntN(2000) - 1000; n >= 0 {
				text += fmt.Sprint(n, unit.name)
				want += time.Duration(n) * unit.length
			}
		}
		got, err := ParseAge(text)
		require.Equal(t, text == "", err != nil, text)
		require.Equal(t, want, got, text)
	}
}

func FuzzParseAge(f *testing.F) {
	for _, text := range []string{"1w2d3h", "6min", "1.5d", "-0s", "+2h", Age(math.MaxInt64)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		age, err := ParseAge(text)
		if plain, plainErr := time.ParseDuration(text); plainErr == nil && !strings.HasPrefix(text, "-") {
			require.NoError(t, err)
			require.Equal(t, plain, age)
		}
		if err == nil {
			again, err := ParseAge(Age(age))
			require.NoError(t, err)
			require.Equal(t, age, again)
		}
	})
}
