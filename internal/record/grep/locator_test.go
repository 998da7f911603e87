package grep

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// A match is the one that package regexp prefers, which need not be the shortest or the longest.
func TestLocatorPrefersAsRegexp(t *testing.T) {
	src := rand.New(rand.NewPCG(13, 17))
	parts := []string{"a", "b", "ab", "é", ".", "", "[ab]", `\b`, `\B`, "^", "$", " "}
	repeats := []string{"", "", "*", "+", "?", "*?", "+?", "??", "{2,3}", "{0,2}?"}
	var pattern func(depth int) string
	pattern = func(depth int) string {
		if depth == 0 {
			return parts[src.IntN(len(parts))]
		}
		return "(" + pattern(depth-1) + []string{"", "|"}[src.IntN(2)] + pattern(src.IntN(depth)) + ")" + repeats[src.IntN(len(repeats))]
	}
	for range testplan.Count(1000, 5000, 100_000) {
		m := compile(t, Options{Word: src.IntN(3) == 0}, pattern(1+src.IntN(4)))
		for range 4 {
			var line []byte
			for range src.IntN(20) {
				line = append(line, []string{"a", "a", "b", "é", " ", "\xff"}[src.IntN(6)]...)
			}
			require.Equal(t, spans(m.oracle, line), spans(m.Matcher, line), "%q %q", m.re, line)
		}
	}
}

func TestLocatorGivesUp(t *testing.T) {
	long := strings.Repeat("a", 1000)
	for _, test := range []struct {
		name, pattern, line string
		rest                int
	}{
		{"no match after a long attempt", `.*b`, "ab" + long, len(long) + 2},
		{"many long attempts", `a+x|b`, "b" + long + "b b", 1},
	} {
		m, line := compile(t, Options{}, test.pattern), []byte(test.line)
		require.Equal(t, test.rest, m.newSearch().locatorFor(line).findAll(line, func(int, int) bool { return true }), test.name)
		require.NotEmpty(t, spans(m.oracle, line), test.name)
		require.Equal(t, spans(m.oracle, line), spans(m.Matcher, line), test.name)
	}
}

func TestFindAcrossNewline(t *testing.T) {
	require.Equal(t, [][2]int{{0, 3}}, spans(compile(t, Options{}, `a\sb`).Matcher, []byte("a\nb")))
}
