package grep

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// A decoded search of stored lines equals a plain search of what encoding/json reads in them.
func TestDecodedSearchAndHiddenMatches(t *testing.T) {
	rng := testplan.Rand(t)
	parts := []string{"caf", "é", `\u00e9`, `\u00C9`, " ", `\n`, `\t`, "/", `\/`, "api", `\u003c`, "nil", `\\`, "u00e9", `\"`, `\ud83d\ude80`, `\ud83d`}
	var stored, plain []string
	for range 1000 {
		line := ""
		for range rng.IntN(7) {
			line += parts[rng.IntN(len(parts))]
		}
		var text string
		require.NoError(t, json.Unmarshal([]byte(`"`+line+`"`), &text))
		stored, plain = append(stored, line+"\n"), append(plain, strings.ReplaceAll(text, "\n", "\f"))
	}
	block := []byte(strings.Join(stored, ""))
	matches := func(m *Matcher, line string) (found []string) {
		m.Find([]byte(line), func(start, end int) bool {
			found = append(found, line[start:end])
			return true
		})
		return found
	}
	for _, pattern := range []string{"café", "é", "api/", "<nil", "nil", `\bapi`, `caf.\s`, `i\\n`, `l"`, "🚀|f/", "caf.*nil", `^\pL+$`, `(?i)CAFé`} {
		for _, opts := range []Options{{}, {Word: true}, {IgnoreCase: true}, {Invert: true}, {Line: true}} {
			raw, err := Compile([]string{pattern}, &opts)
			require.NoError(t, err)
			opts.Decoded = true
			decoded, err := Compile([]string{pattern}, &opts)
			require.NoError(t, err)

			var want, got []byte
			var hidden [][]byte
			for i := range stored {
				line := withoutNewline([]byte(stored[i]))
				selected := raw.Selects([]byte(plain[i]))
				require.Equal(t, selected, decoded.Selects(line))
				if selected {
					want = append(want, stored[i]...)
				}
				if selected != opts.Invert && raw.Selects(line) != selected {
					hidden = append(hidden, line)
				}
				found := matches(decoded, string(line))
				for j := range found {
					found[j] = string(appendDecoded(nil, []byte(found[j])))
				}
				require.Equal(t, matches(raw, plain[i]), found)
			}
			for start, end := range decoded.Runs(block) {
				got = append(got, block[start:end]...)
			}
			require.Equal(t, string(want), string(got), "%s %+v", pattern, opts)
			require.Equal(t, bytes.Count(want, newline), decoded.Count(block), "%s %+v", pattern, opts)
			require.Equal(t, hidden, slices.Collect(raw.hidden(block)), "%s %+v", pattern, opts)
			require.Empty(t, slices.Collect(decoded.hidden(block)))
		}
	}
}

func TestCommonPatternsNeedNoSecondSearch(t *testing.T) {
	for _, pattern := range []string{"timeout", `(error|warn)ing`, `conn.*refused`, `user-[0-9]+`} {
		m, err := Compile([]string{pattern}, nil)
		require.NoError(t, err)
		require.Empty(t, m.suspects.clauses, pattern)
	}
}

func FuzzDecoded(f *testing.F) {
	f.Add([]byte("C:\\dir\\\n\\u12\n\\u000a\\ud83d\\u\n\\"))
	m, err := Compile([]string{".+"}, &Options{Decoded: true})
	require.NoError(f, err)
	f.Fuzz(func(t *testing.T, block []byte) {
		require.Equal(t, bytes.Count(block, newline), bytes.Count(appendDecoded(nil, block), newline))
		for start, end := range m.Runs(block) {
			line := withoutNewline(block[start:end])
			m.Find(line, func(from, to int) bool {
				require.Equal(t, line, line[from:to])
				return true
			})
		}
	})
}
