package erase

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/erasure"
)

// masked returns line with text masked.
func masked(t *testing.T, line, text string) (string, bool) {
	masks, outside := findText([]byte(line), []byte(text))
	result, end := []byte(line), 0
	for _, m := range masks {
		require.True(t, end <= m.Start && m.Start < m.End, "masks %v", masks)
		end = m.End
		erasure.Fill(result[m.Start:m.End], erasure.Asterisk)
	}
	return string(result), outside
}

func TestFindText(t *testing.T) {
	for _, c := range []struct {
		text, line, want string
		outside          bool
	}{
		{"pw", `{"pw":"a pw, pwpw"}`, `{"**":"a **, ****"}`, false},
		{"aba", `["ababa"]`, `["*****"]`, false},
		{"é/", `["é/","\u00e9\/","\u00E9/"]`, `["***","********","*******"]`, false},
		{"😀", `"a\ud83d\ude00b"`, `"a************b"`, false},
		{`a"b`, `"a\"b"`, `"****"`, false},
		{`a\"b`, `"a\"b"`, `"****"`, false}, // the text as it is stored
		{"a\nb", `"a\nb"`, `"****"`, false},
		{"é", `"{\"k\":\"\\u00e9\"}"`, `"{\"k\":\"*******\"}"`, false},
		{`a"`, `"\"\\\"a\\\\\\\"\\\"\""`, `"\"\\\"*********\\\"\""`, false},
		{"n", `"\n"`, `"\n"`, false},
		{"u00", `"\u00e9"`, `"\u00e9"`, false},
		{`a\`, `"a\n"`, `"a\n"`, false},
		{"n", `"[\"\\n\"]"`, `"[\"\\n\"]"`, false},
		{"new", `"C:\\new"`, `"C:\\***"`, false},
		{"4111", `{"card":4111,"note":"4111"}`, `{"card":4111,"note":"****"}`, true},
		{"4111", `4111`, `4111`, true},
		{`"k":"é"`, `{"k":"\u00e9"}`, `{"k":"\u00e9"}`, true},
		{`v"`, `["v"]`, `["v"]`, true},
		{"4111", `"{\"card\":4111}"`, `"{\"card\":****}"`, false},
		{"né", `card=né \né {"a":"n\u00e9`, `card=*** \*** {"a":"*******`, false},
		{"pw", "\uFEFF[\"pw\"]\r", "\uFEFF[\"**\"]\r", false},
		{" ", "   ", "   ", false},
	} {
		got, outside := masked(t, c.line, c.text)
		require.Equal(t, c.want, got, "%s in %s", c.text, c.line)
		require.Equal(t, c.outside, outside, "%s in %s", c.text, c.line)
	}
}

// escapeRandomly spells s as the content of a JSON string.
func escapeRandomly(rng *rand.Rand, s string) string {
	var b strings.Builder
	for _, r := range s {
		switch {
		case rng.IntN(4) == 0 || r < ' ':
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&b, []string{`\u%04x`, `\u%04X`}[rng.IntN(2)], unit)
			}
		case r == '"' || r == '\\' || r == '/' && rng.IntN(2) == 0:
			b.WriteString(`\` + string(r))
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// Exactly the stored bytes of the text are masked, at any depth.
func TestMaskAnySpelling(t *testing.T) {
	rng := testplan.Rand(t)
	word := func(alphabet string) (s string) {
		letters := []rune(alphabet)
		for range rng.IntN(5) {
			s += string(letters[rng.IntN(len(letters))])
		}
		return s
	}
	for range testplan.Count(500, 2000, 100_000) {
		text := "§" + word("nu0é😀/\"\\\n") + "¶"
		before, secret, after := word("nu0é\"\\/"), text, word("nu0é\"\\/")
		for range 1 + rng.IntN(3) {
			before, secret, after = `{"k":"`+escapeRandomly(rng, before), escapeRandomly(rng, secret), escapeRandomly(rng, after)+`"}`
		}
		got, outside := masked(t, before+secret+after, text)
		require.Equal(t, before+strings.Repeat("*", len(secret))+after, got, "%q", text)
		require.False(t, outside)
	}
}

func FuzzFindText(f *testing.F) {
	f.Add(`{"a":"x\u00e9\n","b":["\\u00e9",12]}`, "é")
	f.Add(`"\ud83d\ude00\ud83d"`, "😀")
	f.Add(`{"a":"\\\"`, `\"`)
	f.Fuzz(func(t *testing.T, line, text string) {
		if text == "" || strings.Contains(text, "*") || !utf8.ValidString(text) || erasure.IsBlank([]byte(line)) {
			return
		}
		got, _ := masked(t, line, text)
		if !isJSON([]byte(line)) {
			require.NotContains(t, got, text)
			return
		}
		require.True(t, isJSON([]byte(got)), got)
		require.True(t, utf8.ValidString(got) || !utf8.ValidString(line), got)
		tokens := json.NewDecoder(bytes.NewReader([]byte(got)))
		for token, err := tokens.Token(); err == nil; token, err = tokens.Token() {
			// Within nested JSON, the text may be a part of an escape.
			if s, ok := token.(string); ok && !strings.ContainsAny(s, "\\\uFFFD") {
				require.NotContains(t, s, text)
			}
		}
	})
}
