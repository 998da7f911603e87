package words

import (
	"regexp"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	_ "example.com/jlq/internal/dev/testplan" // seeds rapid
)

// satisfies reports whether the words of text satisfy n.
func satisfies(text string, n *Need) bool {
	set := map[Hash]bool{}
	Each([]byte(text), func(h Hash, _, _ int) { set[h] = true })
	return n.Holds(func(h Hash) bool { return set[h] })
}

func TestFoldAgreesWithRegexp(t *testing.T) {
	for r := range rune(unicode.MaxRune) {
		if other := unicode.SimpleFold(r); other != r && fold(other) != fold(r) || r < 128 && rune(foldedASCII[r]) != fold(r) {
			t.Errorf("%U folds to %U", r, fold(r))
		}
	}
}

func TestRegexp(t *testing.T) {
	for expr, want := range map[string]string{
		`abc`: "", `\babc\b`: "", `"id":"a-17"`: "id and 17 and a", `^GET /x.*`: "GET", `^(ab|ac)$`: "ab or ac", ` a b|c`: "", `=\d+ ms,`: "ms",
	} {
		if need := Regexp(expr, false); want == "" {
			require.Nil(t, need, expr)
		} else {
			require.Equal(t, want, need.String(), expr)
		}
	}
}

func TestMatchesHaveTheWords(t *testing.T) {
	pieces := func(from ...string) *rapid.Generator[string] {
		return rapid.Custom(func(t *rapid.T) (text string) {
			for _, piece := range rapid.SliceOfN(rapid.SampledFrom(from), 1, 4).Draw(t, "pieces") {
				text += piece
			}
			return text
		})
	}
	exprs := pieces("k", "é", " ", "-", "(?i)", "|", "^", "$", `\b`, ".", "k?", " *", "[k ]", "(k|-)", "(k )+", "k{2}", `\x{fffd}`)
	texts := rapid.SliceOfN(pieces("k", "K", "K", "é", "É", " ", "-", "\xff"), 30, 30)
	rapid.Check(t, func(t *rapid.T) {
		expr := exprs.Draw(t, "expr")
		anywhere, whole := regexp.MustCompile(expr), regexp.MustCompile(`(?:^|\PL)(?:`+expr+`)(?:$|\PL)`)
		for _, text := range texts.Draw(t, "texts") {
			require.True(t, !anywhere.MatchString(text) || satisfies(text, Regexp(expr, false)), "%q", text)
			require.True(t, !whole.MatchString(text) || satisfies(text, Regexp(expr, true)), "%q as whole words", text)
		}
	})
}
