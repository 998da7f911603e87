package grep

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestEscapedText(t *testing.T) {
	for _, c := range []struct {
		opts          Options
		pattern, line string
		want          []string // the stored spellings of the matches; nil if the line does not match
	}{
		{Options{}, "café", `"caf\u00e9"`, []string{`caf\u00e9`}},
		{Options{}, "café", `"caf\u00E9 café"`, []string{"café"}},
		{Options{}, "/api/users", `"\/api\/users"`, []string{`\/api\/users`}},
		{Options{}, "<nil>", `"\u003cnil\u003e"`, []string{`\u003cnil\u003e`}},
		{Options{}, "支付", `"\u652f\u4ed8"`, []string{`\u652f\u4ed8`}},
		{Options{}, "🚀", `"{\"a\":\"\\ud83d\\ude80\"}"`, []string{`\\ud83d\\ude80`}},
		{Options{}, "Müller", `"name=M\\u00fcller"`, []string{`M\\u00fcller`}},
		{Options{}, `"n":1`, `"{\u0022n\u0022:1}"`, []string{`\u0022n\u0022:1`}},
		{Options{}, "ok", `"\u005cu00\u00366\u006b o\\u00\u0036b"`, []string{`o\\u00\u0036b`}},
		{Options{}, "u00e9", `"caf\u00e9"`, []string{"u00e9"}},
		{Options{}, "a.b", `"a\nb"`, []string{`a\nb`}},
		{Options{}, "a[ -~]b", `"a\u003cb"`, []string{`a\u003cb`}},
		{Options{IgnoreCase: true}, "ok", `"o\u212a"`, []string{`o\u212a`}},
		{Options{Fixed: true}, `C:\temp`, `"C:\\temp"`, []string{`C:\\temp`}},
		{Options{Word: true}, "emp", `"C:\\temp"`, nil},
		{Options{Word: true}, "timeout", `"{\"m\":\"failed:\\ntimeout\"}"`, []string{"timeout"}},
		{Options{Stored: true}, "café", `"caf\u00e9"`, nil},
	} {
		m := compile(t, c.opts, c.pattern).Matcher
		require.Equal(t, c.want, found(m, c.line), "%+v", c)
		require.Equal(t, c.want != nil, m.Selects([]byte(c.line)), "%+v", c)
		requireAgreeDecoded(t, c.pattern, c.opts, []byte(c.line+"\n"))
	}
}

var jsonEscape = regexp.MustCompile(`\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}|\\u[[:xdigit:]]{4}|\\["\\/bfnrt]`)

// naiveForms returns line and its decoded forms. It leaves the meaning of each escape to encoding/json.
func naiveForms(t testing.TB, line string) []string {
	const maxDecodings = 16
	forms := []string{line}
	for again := true; again && len(forms) <= maxDecodings; {
		again = false
		form := jsonEscape.ReplaceAllStringFunc(line, func(escape string) (text string) {
			if err := json.Unmarshal([]byte(`"`+escape+`"`), &text); err != nil {
				t.Fatal(err)
			}
			again = again || text == `"`
			return strings.ReplaceAll(text, "\n", "\f")
		})
		if form == line {
			break
		}
		again = again || strings.Contains(form, `\u`) || strings.Contains(form, `\/`)
		forms, line = append(forms, form), form
	}
	return forms
}

// requireAgreeDecoded compares a search with one that decodes every line and gives each form to package regexp. The
// search must agree whichever clauses a sample favors.
func requireAgreeDecoded(t testing.TB, pattern string, opts Options, block []byte) (onlyDecoded int) {
	t.Helper()
	m := compile(t, opts, pattern)
	name := fmt.Sprintf("%q %+v", pattern, opts)
	var want []string
	for line := range strings.Lines(string(block)) {
		line = strings.TrimSuffix(line, "\n")
		forms := naiveForms(t, line)
		if opts.Stored {
			forms = forms[:1]
		}
		depth := slices.IndexFunc(forms, m.oracle.re.MatchString)
		selected := depth >= 0 != opts.Invert
		if selected {
			want = append(want, line)
		}
		require.Equal(t, selected, m.Selects([]byte(line)), "%s in %q", name, line)

		var wantFound, gotFound []string
		if depth >= 0 {
			m.oracle.find([]byte(forms[depth]), func(start, end int) bool {
				wantFound = append(wantFound, forms[depth][start:end])
				return true
			})
		}
		for _, text := range found(m.Matcher, line) {
			for range depth {
				if decoded := naiveForms(t, text); len(decoded) > 1 {
					text = decoded[1]
				}
			}
			gotFound = append(gotFound, text)
		}
		require.Equal(t, wantFound, gotFound, "%s in %q", name, line)
		if depth > 0 {
			onlyDecoded++
		}
	}
	require.Equal(t, want, lines(m.Matcher, block), name)
	require.Equal(t, len(want), m.Count(block), name)

	for first := range maxClauses + 1 {
		s := m.newSearch()
		for i := range s.escaped.filters {
			s.escaped.filters[i].force(first, block)
		}
		var got []string
		for start, end := range s.runs(block, false) {
			for line := range bytes.Lines(block[start:end]) {
				got = append(got, string(withoutNewline(line)))
			}
		}
		require.Equal(t, want, got, "%s by clause %d", name, first)
	}
	return onlyDecoded
}

// escapeSome returns text as a JSON encoder might write it. With unusual, even letters and digits may be escaped.
func escapeSome(rng *rand.Rand, text string, unusual bool) string {
	short := map[rune]string{'"': `\"`, '\\': `\\`, '/': `\/`, '\n': `\n`, '\t': `\t`, '\f': `\f`}
	var out strings.Builder
	for _, r := range text {
		required := r < ' ' || r == '"' || r == '\\'
		chosen := usuallyEscaped(r) && rng.IntN(2) == 0 || unusual && rng.IntN(12) == 0
		switch {
		case !required && !chosen:
			out.WriteRune(r)
		case short[r] != "" && rng.IntN(8) > 0:
			out.WriteString(short[r])
		default:
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&out, []string{`\u%04x`, `\u%04X`}[rng.IntN(2)], unit)
			}
		}
	}
	return out.String()
}

func TestDecodedSearchEqualsNaiveSearch(t *testing.T) {
	rng := testplan.Rand(t)
	texts := []string{"n", "ok", "K", "\u212a", "s", "7", "-", " ", "é", "É", "支", "🚀", "/", `"`, "<", `\`, "\n", "\t", "\ufffd"}
	operators := []string{".", ".*", ".+", `\b`, `\B`, "^", "$", "|", `\s`, `\d`, `\w+`, `[^"]*`, "[ -~]", "[né]", `["<]`, "[éÉ]", "n?", `\pL`}
	onlyDecoded := 0
	rounds := testplan.Count(200, 3000, 30_000)
	for range rounds {
		opts := Options{IgnoreCase: rng.IntN(3) == 0, Word: rng.IntN(5) == 0, Line: rng.IntN(15) == 0, Invert: rng.IntN(5) == 0}
		var pattern, example string
		for range 1 + rng.IntN(5) {
			text := texts[rng.IntN(len(texts))]
			example += text
			if rng.IntN(4) == 0 {
				pattern += operators[rng.IntN(len(operators))]
			} else {
				pattern += strings.ReplaceAll(regexp.QuoteMeta(text), "\n", `\s`)
			}
		}
		if rng.IntN(10) == 0 { // A long list has no literals to scan for.
			pattern += "\nq1\nq2\nq3\nq4\nq5\nq6\nq7\nq8\nz9"
		}
		var block []byte
		for range 20 {
			line := ""
			for range rng.IntN(4) {
				line += []string{example, texts[rng.IntN(len(texts))]}[rng.IntN(2)]
			}
			unusual := rng.IntN(3) == 0
			for range 1 + rng.IntN(3) {
				line = escapeSome(rng, line, unusual)
				if rng.IntN(2) == 0 {
					line = `"` + line + `"`
				}
			}
			block = append(block, line+[]string{"\n", "\n", "\n", `\ud83d` + "\n", "\\\n"}[rng.IntN(5)]...)
		}
		onlyDecoded += requireAgreeDecoded(t, pattern, opts, block[:len(block)-rng.IntN(2)])
	}
	require.Greater(t, onlyDecoded, rounds, "too few lines match only when they are decoded")
}

func TestFewLinesAreDecoded(t *testing.T) {
	const line = `{"level":"info","msg":"got \u003cnil\u003e in caf\u00e9\n","body":"{\"path\":\"\\\/a\"}","n":12345}` + "\n"
	block := bytes.Repeat([]byte(line), 1000)
	for _, pattern := range []string{"timeout", "(?i)sku-42", `(error|warn)ing`, `conn.*refused`, `"level":"error"`, "Müller", "/api/", `\btimeout\b`, "支付"} {
		s := compile(t, Options{}, pattern).newSearch()
		s.escaped.begin(block)
		start, end := s.escaped.next(0, len(block))
		require.Empty(t, block[start:end], pattern)
	}
}

func FuzzDecoded(f *testing.F) {
	f.Add(".+", []byte("C:\\dir\\\n\\u12\n\\u000a\\ud83d\\u\n\\"), uint8(0))
	f.Add(`"a":"é/`, []byte(`{"m":"{\"a\":\"\\u00e9\\\/\"}"}`+"\n"), uint8(2))
	f.Add("ok", []byte(`a\nok`+"\n"+`\u005cu006f\u212a`), uint8(6))
	f.Fuzz(func(t *testing.T, pattern string, block []byte, bits uint8) {
		opts := Options{Fixed: bits&1 > 0, IgnoreCase: bits&2 > 0, Word: bits&4 > 0, Line: bits&8 > 0, Invert: bits&16 > 0, Stored: bits&96 == 96}
		if len(pattern) > 60 || len(block) > 4<<10 {
			return
		}
		// The oracle does not ignore byte order marks.
		if _, err := Compile([]string{pattern}, &opts); err == nil && !hasBOM(block) {
			requireAgreeDecoded(t, pattern, opts, block)
		}
	})
}
