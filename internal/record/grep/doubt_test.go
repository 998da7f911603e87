package grep

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestSuspect(t *testing.T) {
	for _, pattern := range []string{`/search?q=tea`, `failed (timeout)`, `shop+eu@example.com`, `[main] started`, `cost $5`, `(?i)^failed (timeout)$`} {
		require.NotNil(t, Suspect(pattern), pattern)
	}
	for _, pattern := range []string{
		`timeout`, `api.example.com`, `^\{`, `^start$`, `(error|fatal)`, `conn.*refused`, `conn(ection)? refused`, `user-[0-9]`, `[^ ]`,
		`\d+`, `(?s)a`, `\Qa+b\E`, `\(timeout\)`, `a[|]b`,
	} {
		require.Nil(t, Suspect(pattern), pattern)
	}
	require.Equal(t, `(?i)^a\+b$`, Suspect(`(?i)^a+b$`).Meant)
}

func TestPastedTextMatchesItsCorrection(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`x[a-cé ?+*()[\]{}.$^/]{1,12}x`).Draw(t, "text")
		if d := Suspect(text); d != nil {
			require.Equal(t, text, string(d.Text))
			require.Equal(t, text, regexp.MustCompile(d.Meant).FindString("<"+text+">"))
		}
	})
}

func FuzzSuspect(f *testing.F) {
	f.Add(`é(a+b)`, "é(a+b)\n\\u00e9")
	f.Fuzz(func(t *testing.T, pattern, block string) {
		m, err := Compile([]string{pattern}, nil)
		if err != nil {
			require.NotPanics(t, func() { Suspect(pattern) })
			return
		}
		w := m.Watch()
		found := w.Examine([]byte(block), true, false, func(line []byte) bool {
			require.False(t, m.Selects(line), "a missed line does not match")
			return true
		})
		w.Observe(found)
		if d := w.Due(true); d != nil {
			require.NotEmpty(t, d.Error())
		}
		require.Nil(t, w.Due(true))
	})
}

// warningsOf returns the number of warnings that a search of the blocks gives.
func warningsOf(t *testing.T, opts Options, patterns []string, blocks ...string) (n int) {
	w := compile(t, opts, patterns...).Watch()
	for i, block := range blocks {
		w.Observe(w.Examine([]byte(block), true, false, func([]byte) bool { return true }))
		if w.Due(i == len(blocks)-1) != nil {
			n++
		}
	}
	return n
}

func TestWatch(t *testing.T) {
	var list []string
	for _, name := range strings.Fields("a b c d e f g h i j") {
		list = append(list, "/"+name+"?q=tea")
	}
	for name, c := range map[string]struct {
		opts             Options
		patterns, blocks []string
		want             int
	}{
		"no match":                   {Options{}, []string{`a+b`}, []string{"x\n", "a+b\n"}, 1},
		"inverted":                   {Options{Invert: true}, []string{`a+b`}, []string{"x\na+b\n"}, 1},
		"beside a match":             {Options{}, []string{`a+b`, "x"}, []string{"x\na+b\n"}, 1},
		"twice":                      {Options{}, []string{`a+b`, `c+d`}, []string{"a+b\nc+d\n"}, 1},
		"another pattern selects it": {Options{}, []string{`a+b`, "b"}, []string{"a+b\n"}, 0},
		"a later match clears it":    {Options{}, []string{`file(s)`}, []string{"file(s)\n", "files\n"}, 0},
		"neither reading matches":    {Options{}, []string{`a+b`}, []string{"x\n"}, 0},
		"fixed":                      {Options{Fixed: true}, []string{`a+b`}, []string{"ab\n"}, 0},
		"in another case":            {Options{SmartCase: true}, []string{`a+b`}, []string{"A+B\n"}, 1},
		"escaped":                    {Options{}, []string{`q=1&r+s`}, []string{`q=1\u0026r+s` + "\n"}, 1},
		"the last of a long list":    {Options{}, list, []string{"/aq=tea\n/j?q=tea\n"}, 1},
	} {
		require.Equal(t, c.want, warningsOf(t, c.opts, c.patterns, c.blocks...), name)
	}
}

func TestEndlessWatchDoesNotWait(t *testing.T) {
	w := compile(t, Options{}, `a+b`).Watch()
	found := w.Examine([]byte("a+b\n"), true, false, func([]byte) bool { return true })
	w.Observe(found)
	require.Nil(t, w.Due(false))
	w.Endless()
	require.NotNil(t, w.Due(false))
	require.Nil(t, w.Due(true))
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
