package recordfmt

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestReadable(t *testing.T) {
	require.Equal(t, `"é/😀&\"\\"`, Readable(`"\u00E9\/\ud83d\ude00\u0026\u0022\u005c"`))
	const kept = `"\\u0041\"\n\u001b\u007f\u0085\u00a0\u00ad\u200b\u202e\u2028\u3164\ufe0f\ufeff\ud800\udb40\udc41"`
	require.Equal(t, kept, Readable(kept))
}

func TestViewsDecodeEscapes(t *testing.T) {
	const record = `{"level":"info","logger":"","u":"\u0418\/","s":"a\u0020b","q":"\u0022","c":"\u00e9\u001b","k\u00e9":{"t":["\u9000"]}}`
	show := func(opts Options, record string) string {
		l, err := New(opts)
		require.NoError(t, err)
		text, err := l.Append(nil, &Record{Data: []byte(record)})
		require.NoError(t, err)
		return string(text)
	}
	require.Equal(t, `INFO  u=И/ s="a b" q="\"" c="é\u001b" ké.t=["退"]`+"\n", show(Options{Format: "log"}, record))
	require.Equal(t, `{"é":"/"}`+"\n", show(Options{Format: "log"}, `{"\u00e9":"\/"}`))
	long := `{"level":"info","v":"x` + strings.Repeat(`\u00e9`, maxShown) + `"}`
	require.True(t, strings.HasSuffix(show(Options{Format: "log", Visible: true}, long), "éé...\n"))

	for _, fields := range []string{"", "u"} {
		require.Contains(t, show(Options{Format: "pretty", Fields: fields, Visible: true, Terminal: true}, record), `"И/"`)
		for _, opts := range []Options{{Format: "pretty"}, {Format: "pretty", Visible: true}, {Format: "json", Visible: true, Terminal: true}} {
			opts.Fields = fields
			require.Contains(t, show(opts, record), `"\u0418\/"`)
		}
	}
}

// checkReadable checks that a JSON string keeps its value, and gains nothing that a terminal would interpret.
func checkReadable(t *testing.T, content string) {
	text := `"` + content + `"`
	got := Readable(text)
	var before, after string
	if !utf8.ValidString(text) || json.Unmarshal([]byte(text), &before) != nil {
		return
	}
	require.NoError(t, json.Unmarshal([]byte(got), &after))
	require.Equal(t, before, after)
	if visiblePrefix([]byte(text)) == len(text) {
		require.Equal(t, len(got), visiblePrefix([]byte(got)), text)
	}
}

func TestReadableKeepsValue(t *testing.T) {
	random := testplan.Rand(t)
	parts := []string{`\\`, `\"`, `\/`, `\n`, `\u005c`, `\u0022`, `\u0075`, `\ud83d`, `\ude00`, `\u202e`, `\u009b`, `u0041`, `\u00`, "é", "41"}
	for range 2000 {
		var text string
		for range random.IntN(8) {
			text += parts[random.IntN(len(parts))]
		}
		checkReadable(t, text)
	}
}

func FuzzReadable(f *testing.F) {
	f.Add(`\u005cu0041\ud83d\ude00\/`)
	f.Fuzz(checkReadable)
}
