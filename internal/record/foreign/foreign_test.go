package foreign

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/record/jsonl"
)

const never = Truncate + 1

// firstRefusal returns the first use that refuses content without an index, and checks
// that all later ones do too.
func firstRefusal(t *testing.T, content string) Use {
	mem := vfstest.NewMem()
	require.NoError(t, vfs.ReplaceFile(mem, "f.jsonl", []byte(content), 0o600))
	first := never
	for use := range never {
		err := Check(t.Context(), mem, "f.jsonl", "f.jsonl.index", use)
		if errors.Is(err, ErrFormat) {
			first = min(first, use)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, never, first, "%.80q", content)
	}
	return first
}

func TestUses(t *testing.T) {
	for content, want := range map[string]Use{
		"\xff\xfe{\x00}\x00":                       AppendText,
		"{\x00}\x00\n\x00":                         AppendText,
		"\x00\x00\x00{\x00\x00\x00}\x00\x00\x00\n": AppendText,
		"{}{}":                               Verify,
		"{}\x00{}\x00":                       AppendLines,
		"{\n  a: 1\n}\n":                     AppendLines,
		"x\x9c\xab\x00":                      AppendLines,
		"{}\n{}{\"a\":":                      Truncate,
		"{}\n{\n  \"a\": 1\n}":               Truncate,
		"w | {}\n":                           ReadLines,
		"id,name\n1,a":                       Truncate,
		"\"id\",\"name\"\r\n1,2":             Truncate,
		"[section]\nkey = 1":                 Truncate,
		"\n\n":                               never,
		"starting\n{}\n":                     never,
		"{'a': 1}\n":                         never,
		"{}\n" + strings.Repeat("{}", 40000): Truncate,
		strings.Repeat("banner\n", 10000) + "{}\n": never,
	} {
		require.Equal(t, want, firstRefusal(t, content), "%.80q", content)
	}
}

// Valid records are accepted wherever a crash cuts them, even if the index is lost.
func FuzzCheck(f *testing.F) {
	for _, record := range []string{`{"a":[{},{"b":"}{é\""}]}`, `[{"a":1},{"a":2}]`, `"a | {}"`, `-1.5`, "true\r"} {
		for cut := range 2*len(record) + 3 {
			f.Add(record, uint(cut))
		}
	}
	f.Fuzz(func(t *testing.T, record string, cut uint) {
		firstRefusal(t, record)
		if jsonl.CheckStrict([]byte(record), 0) != nil {
			return
		}
		lines := strings.Repeat(record+"\n", 2)
		cut %= uint(len(lines)) + 1
		hole := strings.Repeat("\x00", 512)
		for _, content := range []string{lines[:cut], lines[:cut] + hole, hole + lines[cut:] + lines} {
			require.Equal(t, never, firstRefusal(t, content), "%q", content)
		}
	})
}
