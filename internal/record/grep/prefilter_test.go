package grep

import (
	"bytes"
	"math"
	"math/rand/v2"
	"regexp/syntax"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/rare"
)

// String writes a position that allows several bytes as the first and the last of them.
func (c clause) String() string {
	var texts []string
	for _, t := range c.literals {
		var text []byte
		for _, set := range t {
			if all := slices.Collect(set.all()); len(all) == 1 {
				text = append(text, all[0])
			} else {
				text = append(text, '[', all[0], all[len(all)-1], ']')
			}
		}
		texts = append(texts, string(text))
	}
	return strings.Join(texts, "|")
}

func TestRequiredLiterals(t *testing.T) {
	for _, c := range []struct {
		pattern string
		clauses []string
		proves  bool
	}{
		{`handler\.go:1[0-9]9`, []string{`handler.go:1[09]9`}, true},
		{`items/7\d\d.*"level":"error"`, []string{`"level":"error"`, `items/7[09][09]`}, false},
		{`=(warn|error)`, []string{`=warn|=error`, `=`}, true},
		{`u1\d+@x`, []string{`u1[09]`, `[09]@x`}, false},
		{`(?i)ask`, []string{`[Aa][Ss][Kk]`}, true},
		{`\bab$`, []string{`ab`}, false},
		{`ab.*c|d+`, []string{`ab|d`}, false},
		{`ab|c*`, nil, false},
		{`[^"]{9}`, nil, false},
	} {
		var clauses []string
		proves := false
		for _, clause := range compile(t, Options{}, c.pattern).required.clauses {
			clauses = append(clauses, clause.String())
			proves = proves || clause.proves
		}
		require.Equal(t, c.clauses, clauses, c.pattern)
		require.Equal(t, c.proves, proves, c.pattern)
	}
}

func TestRarestClauseIsScannedFor(t *testing.T) {
	s := compile(t, Options{}, `"ts":"2026.*"level":"error".*:77\.`).newSearch()
	s.begin(sampleBlock())
	require.Len(t, s.prefilter.chosen, 2, "a clause that is in every line is left to the DFA")
	require.Equal(t, `:77.`, s.prefilter.chosen[0].String())
	require.Equal(t, `"level":"error"`, s.prefilter.chosen[1].String())
}

// force makes f scan for its clause number first and require all others, whatever that costs.
func (f *prefilter) force(first int, sample []byte) {
	f.chosen = nil
	for i := range f.clauses {
		f.chosen = append(f.chosen, f.try(&f.clauses[(first+i)%len(f.clauses)], sample, new([256]int)))
	}
	f.budget = math.MaxInt64
}

// requireEveryClauseFinds checks that m selects the wanted lines, whichever clause a sample may favor.
func requireEveryClauseFinds(t testing.TB, m checked, block []byte, want []string) {
	t.Helper()
	for i, c := range m.required.clauses {
		s := m.newSearch()
		s.prefilter.force(i, block)
		var got []string
		for start, end := range s.runs(block, false) {
			for line := range bytes.Lines(block[start:end]) {
				got = append(got, string(withoutNewline(line)))
			}
		}
		require.Equal(t, want, got, "%q by the clause %q", m.oracle.re, c)
	}
}

// appendExample appends a random text that matches re, apart from its assertions and a few omissions.
func appendExample(text []byte, re *syntax.Regexp, src *rand.Rand) []byte {
	if src.IntN(30) == 0 {
		return text
	}
	subs := re.Sub
	switch re.Op {
	case syntax.OpLiteral:
		for _, r := range re.Rune {
			for re.Flags&syntax.FoldCase != 0 && src.IntN(4) == 0 {
				r = unicode.SimpleFold(r)
			}
			text = append(text, string(r)...)
		}
	case syntax.OpCharClass:
		text = append(text, string(re.Rune[src.IntN(len(re.Rune))])...)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		text = append(text, []string{"a", " ", "é", "\xff"}[src.IntN(4)]...)
	case syntax.OpAlternate:
		subs = subs[src.IntN(len(subs)):][:1]
	case syntax.OpStar, syntax.OpPlus, syntax.OpQuest:
		subs = slices.Repeat(subs, src.IntN(3))
	}
	for _, sub := range subs {
		text = appendExample(text, sub, src)
	}
	return text
}

// Random text seldom matches a long pattern, so these lines consist of matches and near misses.
func TestAgreeOnNearMatches(t *testing.T) {
	src := testplan.Rand(t)
	for range testplan.Count(300, 2000, 100_000) {
		opts := Options{IgnoreCase: src.IntN(4) == 0, Word: src.IntN(8) == 0, Line: src.IntN(12) == 0, Invert: src.IntN(8) == 0}
		m := compile(t, opts, randomPattern(src, 1+src.IntN(5)))
		re, err := syntax.Parse(m.oracle.re.String(), syntax.Perl)
		require.NoError(t, err)
		var block []byte
		for range src.IntN(40) {
			block = appendExample(block, re.Simplify(), src)
			block = append(block, []string{"", "\n", "\n", " ", "a", "é"}[src.IntN(6)]...)
		}
		requireAgree(t, m, block)
	}
}

func TestBlockUnlikeItsSample(t *testing.T) {
	capitals := strings.Repeat("A", 2*sampleBytes)
	block := []byte(strings.Repeat("x", sampleBytes) + "\n" + capitals + "\n" + capitals + "x/\n" + capitals[:50] + "x\\/\n")
	m := compile(t, Options{}, `[A-Z]{40}x/`)
	s := m.newSearch()
	s.prefilter.force(0, nil)
	s.prefilter.chosen[0].searches[0].probes = rare.Probes{{Value: 'A'}, {Value: 'A'}, {Value: 'A'}}
	s.begin(block)
	start, end := s.next(block, 0)
	require.True(t, s.prefilter.gaveUp())
	require.Equal(t, capitals+"x/\n", string(block[start:end]))

	s = m.newSearch()
	for i := range s.escaped.filters {
		f := &s.escaped.filters[i]
		f.force(0, nil)
		f.chosen[0].searches[0].probes = rare.Probes{{Value: 'A'}, {Value: 'A'}, {Value: 'A'}}
	}
	s.escaped.begin(block)
	start, end = s.nextDecoded(block, 0, len(block))
	require.False(t, s.escaped.filtered)
	require.Equal(t, capitals[:50]+"x\\/\n", string(block[start:end]))
}

func TestLongLiteral(t *testing.T) {
	text := strings.Repeat("abcdefg", maxLength/2)
	block := []byte(text + "\n" + text[1:] + "\n" + text[:len(text)-1] + "\nx" + text + "1\n")
	for _, pattern := range []string{text, text + `\d`, "(" + text + "|y)$"} {
		requireAgree(t, compile(t, Options{}, pattern), block)
	}
}
