package grep

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// A search that ignores colors equals a search of the same lines without them.
func TestIgnoreColors(t *testing.T) {
	rng := testplan.Rand(t)
	colors := []string{"\x1b[31m", `\u001b[0m`, `\u001B[38:5:1;1m`, `\u001b[m\u001b[K`, "\x1b(B"}
	others := []string{"a", "b", " ", `\u00e9`, `\\`, `\\u001b[1m`, `\u001b[2J`, `\u001a[1m`, "31m"}
	for _, pattern := range []string{"ab", "a é", "31m", `^a.*b$`, `b\\`} {
		plain, err := Compile([]string{pattern}, nil)
		require.NoError(t, err)
		m, err := Compile([]string{pattern}, nil)
		require.NoError(t, err)
		m = m.WithoutColors()
		found := func(m *Matcher, line string) (texts []string) {
			m.Find([]byte(line), func(start, end int) bool {
				texts = append(texts, string(DropColors(nil, []byte(line[start:end]))))
				return true
			})
			return texts
		}
		// Every pattern matches the first line, because the random ones may have no match.
		block := `a \u00e9 31m b\\ ab` + "\n"
		want, got := block, ""
		for range 300 {
			var colored, bare string
			for range rng.IntN(8) {
				part := others[rng.IntN(len(others))]
				colored += strings.Repeat(colors[rng.IntN(len(colors))], rng.IntN(3)) + part
				bare += part
			}
			require.Equal(t, bare, string(DropColors(nil, []byte(colored))))
			require.Equal(t, found(plain, bare), found(m, colored), "%q", colored)
			require.Equal(t, plain.Selects([]byte(bare)), m.Selects([]byte(colored)), "%q", colored)
			block += colored + "\n"
			if plain.Selects([]byte(bare)) {
				want += colored + "\n"
			}
		}
		for start, end := range m.Runs([]byte(block)) {
			got += block[start:end]
		}
		require.Equal(t, want, got)
		require.Equal(t, strings.Count(want, "\n"), m.Count([]byte(block)))
	}
}

func FuzzDropColors(f *testing.F) {
	f.Add([]byte(`["\\\u001b[1m\\u001b[1m","\u001b[",1]`))
	f.Add([]byte("\x1b[\\u001"))
	f.Fuzz(func(t *testing.T, text []byte) {
		require.True(t, !json.Valid(text) || json.Valid(DropColors(nil, text)))
	})
}
