package grep

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestSuspect(t *testing.T) {
	for want, patterns := range map[slip][]string{
		gnuOperator:  {`error\|fatal`, `\<id\>`, `[0-9]\+ ms`},
		pastedText:   {`/search?q=tea`, `failed (timeout)`, `shop+eu@example.com`, `[main] started`, `cost $5`, `(?i)^failed (timeout)$`},
		wideBoundary: {`\bécole`, `café\b`, `\b(tea|café)\b`, `(?i)\b[а-я]+\b`, `x|(\bü)`, `\bcafés?\b`, `\bcaf[eé]\b`, `\b(u|ü)ber`},
		0: {
			`timeout`, `api.example.com`, `^\{`, `^start$`, `(error|fatal)`, `conn.*refused`, `conn(ection)? refused`, `user-[0-9]`, `[^ ]`,
			`\d+`, `(?s)a`, `\Qa+b\E`, `\(timeout\)`, `a[|]b`, `\bnaïve\b`, `错误\bERROR\b`, `(?i)\b[a-z]+\b`, `\b\S+é?x\b`, `\b[^é]`, `\b€`, "a\bc",
		},
	} {
		for _, pattern := range patterns {
			var got slip
			if d := Suspect(pattern, Plain); d != nil {
				got = d.slip
			}
			require.Equal(t, want, got, pattern)
		}
	}
	require.Nil(t, Suspect(`a\|b`, Extended))
	require.ErrorContains(t, Suspect("\bid\b", Quoted), `try "\\bid\\b"`)
	require.Equal(t, `(?i)^a\+b$`, Suspect(`(?i)^a+b$`, Plain).Meant)
}

func TestPastedTextMatchesItsCorrection(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`x[a-cé ?+*()[\]{}.$^/]{1,12}x`).Draw(t, "text")
		if d := Suspect(text, Plain); d != nil {
			require.Equal(t, text, string(d.Text))
			require.Equal(t, text, regexp.MustCompile(d.Meant).FindString("<"+text+">"))
		}
	})
}

func FuzzSuspect(f *testing.F) {
	f.Add(`\bé(a+b)\|c`, "é(a+b)\n\\u00e9")
	f.Fuzz(func(t *testing.T, pattern, block string) {
		m, err := Compile([]string{pattern}, nil)
		if err != nil {
			require.NotPanics(t, func() { Suspect(pattern, Plain) })
			return
		}
		w := m.Watch(Plain)
		found := w.Examine([]byte(block), true, false, func(line []byte) bool {
			require.False(t, m.Selects(line), "a missed line does not match")
			return true
		})
		w.Observe(found)
		for _, d := range w.Due(true) {
			require.NotEmpty(t, d.Error())
		}
		require.Empty(t, w.Due(true))
	})
}

// slipsIn returns the mistakes of which a search of the blocks warns.
func slipsIn(t *testing.T, opts Options, patterns []string, blocks ...string) (slips []slip) {
	w := compile(t, opts, patterns...).Watch(Plain)
	for i, block := range blocks {
		found := w.Examine([]byte(block), true, false, func([]byte) bool { return true })
		w.Observe(found)
		for _, d := range w.Due(i == len(blocks)-1) {
			slips = append(slips, d.slip)
		}
	}
	return slips
}

func TestWatch(t *testing.T) {
	var list []string
	for _, name := range strings.Fields("a b c d e f g h i j") {
		list = append(list, "/"+name+"?q=tea")
	}
	for name, c := range map[string]struct {
		opts             Options
		patterns, blocks []string
		want             []slip
	}{
		"GNU":                        {Options{}, []string{`a\|b`}, []string{"x\n", "b\n"}, []slip{gnuOperator}},
		"GNU, inverted":              {Options{Invert: true}, []string{`a\|b`}, []string{"x\nb\n"}, []slip{gnuOperator}},
		"GNU, beside a match":        {Options{}, []string{`a\|b`, "x"}, []string{"x\nb\n"}, []slip{gnuOperator}},
		"GNU, twice":                 {Options{}, []string{`a\|b`, `c\|d`}, []string{"b\nc\n"}, []slip{gnuOperator}},
		"another pattern selects it": {Options{}, []string{`a\|b`, "b"}, []string{"b\n"}, nil},
		"a later match clears it":    {Options{}, []string{`a\|b`}, []string{"b\n", "a|b\n"}, nil},
		"neither reading matches":    {Options{}, []string{`a\|b`, "c+d"}, []string{"x\n"}, nil},
		"fixed":                      {Options{Fixed: true}, []string{`a\|b`}, []string{"b\n"}, nil},
		"pasted, in another case":    {Options{SmartCase: true}, []string{`a+b`}, []string{"A+B\n"}, []slip{pastedText}},
		"pasted, with a match":       {Options{}, []string{`file(s)`}, []string{"files\n", "file(s)\n"}, []slip{pastedText}},
		"a match clears an operator": {Options{}, []string{`timed? out`}, []string{"timed? out\n", "time out\n"}, nil},
		"pasted and escaped":         {Options{}, []string{`q=1&r+s`}, []string{`q=1\u0026r+s` + "\n"}, []slip{pastedText}},
		"the last of a long list":    {Options{}, list, []string{"/aq=tea\n/j?q=tea\n"}, []slip{pastedText}},
		"boundary, with a match":     {Options{}, []string{`café\b`}, []string{"cafés\n"}, []slip{wideBoundary}},
		"escape, with a match":       {Options{}, []string{`"a":1`}, []string{`{"a":1}` + "\n", `{"m":"{\"a\":1}"}` + "\n"}, nil},
	} {
		require.Equal(t, c.want, slipsIn(t, c.opts, c.patterns, c.blocks...), name)
	}
}

func TestEndlessWatchDoesNotWait(t *testing.T) {
	w := compile(t, Options{}, `a\|b`).Watch(Plain)
	found := w.Examine([]byte("b\n"), true, false, func([]byte) bool { return true })
	w.Observe(found)
	require.Empty(t, w.Due(false))
	w.Endless()
	require.Len(t, w.Due(false), 1)
	require.Empty(t, w.Due(true))
}

func TestByteOrderMark(t *testing.T) {
	const block = "\ufeff{a}\ntext\n\ufeff\ufeff{b}\nx\ufeff{c}\n"
	for _, c := range []struct {
		opts          Options
		pattern, want string
	}{
		{Options{}, `^\{`, "\ufeff{a}\n\ufeff\ufeff{b}\n"},
		{Options{}, `^[^{]`, "text\nx\ufeff{c}\n"},
		{Options{Invert: true}, `^\{`, "text\nx\ufeff{c}\n"},
		{Options{Line: true, Fixed: true}, `{a}`, "\ufeff{a}\n"},
		{Options{Line: true, Fixed: true}, "\ufeff{a}", "\ufeff{a}\n"},
		{Options{}, `^\x{FEFF}\{`, "\ufeff{a}\n"},
		{Options{}, `[^ -~]\{a`, "\ufeff{a}\n"},
	} {
		m, got := compile(t, c.opts, c.pattern), ""
		for start, end := range m.Runs([]byte(block)) {
			got += block[start:end]
		}
		require.Equal(t, c.want, got, c.pattern)
		require.Equal(t, strings.Count(c.want, "\n"), m.Count([]byte(block)), c.pattern)
	}
	require.Equal(t, []string{"{b"}, found(compile(t, Options{}, `^\{b`).Matcher, "\ufeff\ufeff{b}"))
}
