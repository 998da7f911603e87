package grep

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// TestLiteralSetAgrees compares literal sets with package regexp. The alphabets are
// small, so that patterns are prefixes of each other and overlap in the text.
func TestLiteralSetAgrees(t *testing.T) {
	testplan.From(t, testplan.CI)
	alphabets := [][]string{
		{"a", "b"},
		{"0", "1", "-", " ", "\x00"},
		{"a", "A", "z", "Z", "@", "[", "`", "{", ".", "_"},
		{"k", "K", "\u212A", "s", "\u017F", "é", "É", "ß", "ẞ", "Ⱥ", "ⱥ", "σ", "ς", "\u0301", "€", " "},
	}
	noise := []string{"\n", "\n", " ", "\r", "\xff", "\xe2\x84", "\x80"}
	src := rand.New(rand.NewPCG(3, 5))
	for range 250 {
		alphabet := alphabets[src.IntN(len(alphabets))]
		random := func(n int) (text string) {
			for range n {
				text += alphabet[src.IntN(len(alphabet))]
			}
			return text
		}
		prefix, shortest, spread := random(src.IntN(2)*src.IntN(10)), src.IntN(1+src.IntN(18)), 1+src.IntN(2)*src.IntN(2*maxLengths)
		texts := make([]string, 1+src.IntN(1+src.IntN(3*maxLengths)))
		for i := range texts {
			texts[i] = prefix + random(shortest+src.IntN(spread))
		}
		var block []byte
		for range 30 {
			text := texts[src.IntN(len(texts))]
			block = append(block, []string{text, strings.ToUpper(text), text[:src.IntN(len(text)+1)], random(src.IntN(9))}[src.IntN(4)]...)
			if src.IntN(3) > 0 {
				block = append(block, noise[src.IntN(len(noise))]...)
			}
		}
		opts := Options{Fixed: src.IntN(2) == 0, IgnoreCase: src.IntN(2) == 0, Word: src.IntN(3) == 0, Line: src.IntN(6) == 0, Invert: src.IntN(4) == 0}
		if !opts.Fixed {
			for i := range texts {
				texts[i] = regexp.QuoteMeta(texts[i])
			}
		}
		m := compile(t, opts, texts...)
		require.NotNil(t, m.set, "%q", texts)
		requireAgree(t, m, block)
	}
}

func TestLiteralTexts(t *testing.T) {
	require.Equal(t, []string{"req-1", "10.0.0.1", ""}, literalTexts([]string{"req-1", `10\.0\.0\.1`, ""}, false, false))
	for _, pattern := range []string{`a.b`, `(?i)a`, `[aA]`, `a\nb`, `a(`, `(a)`, "a\uFFFD", "\xff", `\x{D800}`} {
		require.Nil(t, literalTexts([]string{"a", pattern}, false, false), pattern)
	}
	require.Nil(t, literalTexts([]string{`(?-i)a`}, false, true))
}

func TestWordsOfTooManyPatterns(t *testing.T) {
	ids, opts := slices.Repeat([]string{"id1"}, maxWordPatterns+1), Options{Fixed: true, Word: true}
	require.NotNil(t, Words(ids[1:], opts))
	require.Nil(t, Words(ids, opts))
}

// idFormats format a number as an ID.
var idFormats = map[string]func(n uint64) string{
	"hex":    func(n uint64) string { return fmt.Sprintf("%016x", n*0x2545F4914F6CDD1D) },
	"prefix": func(n uint64) string { return fmt.Sprintf("req-%06d", n) },
	"url":    func(n uint64) string { return fmt.Sprintf("https://example.com/orders/%d/", n) },
	"mixed":  func(n uint64) string { return fmt.Sprintf("u%d%s", n, strings.Repeat("x", 1+int(n%40))) },
}

// TestLargeLiteralSet searches for every other ID, and checks that the filter
// spares most of the other IDs a binary search.
func TestLargeLiteralSet(t *testing.T) {
	testplan.SkipRace(t)
	const n = 5000
	for name, format := range idFormats {
		var ids, want []string
		var block, others []byte
		for i := range uint64(n) {
			line := `{"id":"` + format(2*i) + `"}`
			ids, want = append(ids, format(2*i)), append(want, line)
			block = fmt.Appendf(block, "%s\n%s\n", line, format(2*i+1))
			others = fmt.Appendln(others, format(2*i+1))
		}
		m, err := Compile(ids, &Options{Fixed: true})
		require.NoError(t, err)
		require.Equal(t, want, lines(m, block), name)
		candidates := 0
		scan := setScan{set: m.set, text: others}
		for at := scan.candidate(0); at < len(others); at = scan.candidate(at + 1) {
			candidates++
		}
		require.Less(t, candidates, n/4, name)
	}
}

func BenchmarkLiteralSet(b *testing.B) {
	block := sampleBlock()
	for name, format := range idFormats {
		for _, n := range []uint64{300, 10_000} {
			var ids []string
			for i := range n {
				ids = append(ids, format(i))
			}
			for _, fold := range []bool{false, true} {
				b.Run(fmt.Sprintf("%s/%d/fold=%t", name, n, fold), func(b *testing.B) {
					m, err := Compile(ids, &Options{Fixed: true, IgnoreCase: fold})
					require.NoError(b, err)
					b.SetBytes(int64(len(block)))
					for b.Loop() {
						m.Count(block)
					}
				})
			}
		}
	}
}
