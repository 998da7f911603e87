package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

// lineDamage is one way to write a record badly.
type lineDamage struct {
	write func(r *rand.Rand, record string) string
	lost  bool // the record is no longer whole
	// misleads means that the remains can have a value that looks like a record. The copy need not be exact if verify
	// warns of that.
	misleads bool
	// ownLine means that the remains must start a line. A record directly before them would look like a part of them.
	ownLine bool
}

func indented(text string) string {
	var b bytes.Buffer
	if err := json.Indent(&b, []byte(text), "", "  "); err != nil {
		panic(err)
	}
	return b.String() + "\n"
}

// cutPoint returns a position inside text.
func cutPoint(r *rand.Rand, text string) int { return 1 + r.IntN(len(text)-1) }

var lineDamages = []lineDamage{
	{write: func(_ *rand.Rand, s string) string { return s }},
	{write: func(_ *rand.Rand, s string) string { return indented(s) }},
	{write: func(_ *rand.Rand, s string) string { return jsonl.BOM + s + "\r\n" }},
	{write: func(_ *rand.Rand, s string) string { return "\x00\x00\x00\x00\x00" + s + "\n" }},
	{write: func(_ *rand.Rand, s string) string { return s + "\n\npanic: oops\n\tat main.go:12\n" }},
	{write: func(r *rand.Rand, s string) string { return s[:cutPoint(r, s)] + "\n" }, lost: true},
	{write: func(r *rand.Rand, s string) string { return s[cutPoint(r, s):] + "\n" }, lost: true, misleads: true, ownLine: true},
	{write: func(r *rand.Rand, s string) string { return s[:cutPoint(r, s)] }, lost: true, misleads: true},
	{write: func(r *rand.Rand, s string) string { return indented(s)[:cutPoint(r, s)] + "\n" }, lost: true},
}

// The command that verify prints copies the records that are still whole, and nothing else.
func TestCleanCopyKeepsWholeRecords(t *testing.T) {
	t.Chdir(t.TempDir())
	r := testplan.Rand(t)
	printed := regexp.MustCompile(`(?m)(?:run|pipe the input to): jlq (.*) > clean-`)
	padding := strings.Repeat("x", jsonl.DefaultMaxBytes)
	shorten := func(text string) string { return strings.Replace(text, padding, "PADDING", 1) }
	for i := range testplan.Count(100, 500, 10_000) {
		// A file has few kinds of damage, so that each kind also occurs alone.
		kinds := []lineDamage{lineDamages[r.IntN(len(lineDamages))], lineDamages[r.IntN(len(lineDamages))]}
		var text, want string
		var lost, afterLost, misleads bool
		var lineIsTorn bool // the line that is being written has a part of a record
		var enclosed bool   // some line has a whole record between two such parts
		if r.IntN(8) == 0 {
			text, want = indented(`[{"seq":-2},{"seq":-1}]`), `{"seq":-2}`+"\n"+`{"seq":-1}`+"\n"
		}
		long := -1 // the record that is too long to validate; few files have one, because it takes time
		if i%250 == 249 {
			long = r.IntN(10)
		}
		for seq := range 10 {
			record := fmt.Sprintf(`{"seq":%d,"pad":"%s","tags":["a","b"],"items":[{"n":1},{}],"user":{"id":7}}`, seq, textIf(seq == long, padding))
			damage := lineDamage{write: func(_ *rand.Rand, s string) string { return s + "\n" }}
			// The start of one record and the end of the next can form a valid record, which nothing could detect.
			if kind := kinds[r.IntN(len(kinds))]; seq != long && r.IntN(4) == 0 && !(kind.ownLine && afterLost) {
				damage = kind
			}
			text += textIf(damage.ownLine && seq > 0 && !strings.HasSuffix(text, "\n"), "\n")
			lineIsTorn = lineIsTorn && !strings.HasSuffix(text, "\n")
			enclosed = enclosed || lineIsTorn && !afterLost && damage.lost
			afterLost, lineIsTorn = damage.lost, lineIsTorn || damage.lost
			text += damage.write(r, record)
			want += textIf(!damage.lost, record+"\n")
			lost, misleads = lost || damage.lost, misleads || damage.misleads
			misleads = misleads || damage.lost && seq+1 == long // Only the end of the long record would show that it is not nested.
		}
		// In a sequence of values, NUL bytes in the first line make it invalid text, which verify warns of.
		firstLine, _, _ := strings.Cut(text, "\n")
		misleads = misleads || strings.Contains(firstLine, "\x00")

		stored := bytes.NewBufferString(text)
		if r.IntN(3) == 0 {
			stored.Reset()
			w := gzip.NewWriter(stored)
			_, err := w.Write([]byte(text))
			require.NoError(t, err)
			require.NoError(t, w.Close())
		}
		require.NoError(t, os.WriteFile("data", stored.Bytes(), 0o600))
		jlq := func(command string) (stdout, stderr string, code int) {
			var out, messages strings.Builder
			code = run(strings.Fields(command), bytes.NewReader(stored.Bytes()), &out, &messages)
			return out.String(), messages.String(), code
		}
		_, advice, _ := jlq("verify " + []string{"data", "data", "-"}[r.IntN(3)])
		about := shorten(text) + "\n" + advice
		command := printed.FindStringSubmatch(advice)
		if command == nil {
			require.Equal(t, shorten(want), shorten(strings.TrimSuffix(text, "\n")+"\n"), about)
			continue
		}
		got, messages, code := jlq(command[1] + textIf(strings.Contains(advice, "pipe the input"), " -"))
		require.Zero(t, code, about+messages)
		if lost {
			require.Contains(t, advice, "the copy drops", about)
		}
		// An enclosed record counts as part of the invalid text. So does one with a byte order mark directly after a torn "{".
		dropsInner := (enclosed || strings.Contains(text, "{"+jsonl.BOM)) && strings.Contains(advice, "with any object inside it")
		if !misleads || !strings.Contains(advice, "check the copy there") && !dropsInner {
			require.Equal(t, shorten(want), shorten(got), about)
		}
	}
}

// An object between two torn records on one line could be a value of the first, so the copy omits it and verify says so.
func TestCleanCopyDropsObjectBetweenTornRecords(t *testing.T) {
	const text = `{"seq":6}` + "\n" + `{"seq":7,"user":{"id":7{"seq":8,"user":{"id":7}}{"seq":9,"tags":["a","b"`
	var advice, copied strings.Builder
	require.Equal(t, exitInvalid, run([]string{"verify", "-"}, strings.NewReader(text), io.Discard, &advice))
	require.Contains(t, advice.String(), "jlq cat --where true --on-bad skip > ")
	require.Contains(t, advice.String(), "drops invalid text, with any object inside it, in 1 place, starting on line 2")

	require.Zero(t, run(strings.Fields("cat --where true --on-bad skip -"), strings.NewReader(text), &copied, io.Discard))
	require.Equal(t, `{"seq":6}`+"\n", copied.String())
}

// Reading by values would turn the objects and arrays inside such text into records.
func TestCleanCopyReadsByLinesAroundQuotedValues(t *testing.T) {
	for name, text := range map[string]string{
		"a hole in a record":  `{"id": 2, "m": "ab` + "\x00\x00\x00" + `cd"}, "res": {"zone": "a"}, "n": 1}`,
		"a lost start":        `{"zone": "a"}, "n": 1}`,
		"a Python traceback":  "Traceback (most recent call last):\n  File \"a.py\", line 3\n    [\"git\", \"pull\"], check=True\nKeyError: 1",
		"a Node.js exception": "Error: x\n    at f (/a.js:1:2) {\n  codes: [\n    502,\n    503\n  ]\n}",
	} {
		var messages strings.Builder
		code := run([]string{"verify", "-"}, strings.NewReader("{\"id\":1}\n"+text+"\n{\"id\":3}\n"), io.Discard, &messages)
		require.Equal(t, exitInvalid, code, name)
		require.Contains(t, messages.String(), "jlq cat --where true --on-bad skip > ", name)
		require.Equal(t, strings.Contains(text, "503"), strings.Contains(messages.String(), "check the copy there"), name)
	}
}
