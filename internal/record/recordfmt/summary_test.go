package recordfmt

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/clipperhouse/displaywidth"
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

// finder finds the matches of a regular expression. It is nil for "".
func finder(pattern string) Finder {
	if pattern == "" {
		return nil
	}
	re := regexp.MustCompile(pattern)
	return func(record []byte) iter.Seq2[int, int] {
		return func(yield func(start, end int) bool) {
			for _, at := range re.FindAllIndex(record, -1) {
				if at[0] < at[1] && !yield(at[0], at[1]) {
					return
				}
			}
		}
	}
}

// marks is a palette that shows only the match, in characters that the tests do not otherwise use.
var marks = Palette{matchText: "«", colorOff: "»"}

const (
	toolCall = `{"id":"7f9c2b1e-55aa-4c01-9d3e-0a1b2c3d4e5f","ts":"2026-03-04T05:06:07.89Z","turn":{"role":"assistant","parts":[` +
		`{"type":"tool_use","id":"call_9f8a7b6c5d4e3f2a","name":"shell","input":{"command":"ls -l","description":"List the files"}}]}}`
	dialogue = `{"set":"train","turns":[{"who":"system","say":"Be brief."},{"who":"person","say":"Is it on?"},{"who":"robot","say":"It is."}]}`
)

func TestBriefRows(t *testing.T) {
	for name, c := range map[string]struct{ record, pattern, want string }{
		"two texts of one object": {toolCall, "", "2026-03-04 05:06:07Z role=assistant type=tool_use name=shell [… 237 B]\n" +
			"    command: ls -l\n    description: List the files"},
		"two speakers": {dialogue, "", "set=train [… 126 B]\n    turns[1].say (person): Is it on?\n    turns[2].say (robot): It is."},
		"a lone text has two rows": {`{"say":"` + strings.Repeat(`one two\n\n`, 50) + `"}`, "", "[… 560 B]\n" +
			"    say: one two ↵ one two ↵ one two ↵ one two ↵ one two ↵ one two ↵ one two ↵\n" +
			"    one two ↵ one two ↵ one two ↵ one two ↵ one two ↵ one two ↵ one two ↵ one t…"},
		"a repeated text":            {`{"a":"It is on.","b":"It is on.","c":"Or not."}`, "", "[… 47 B]\n    a: It is on.\n    c: Or not."},
		"a date is no text":          {`{"due":"2026-03-04 05:06:07","status":404,"ok":true,"a":"x y"}`, "", "status=404 ok=true [… 62 B]\n    a: x y"},
		"text before the last parts": {`{"p":[{"t":"Look here."},{"n":null},{"n":null}]}`, "", "[… 48 B]\n    t: Look here."},
		"labels that are not ASCII":  {`{"who":"用户","by":"José","say":"今天天气怎么样"}`, "", "who=用户 by=José [… 59 B]\n    say: 今天天气怎么样"},
		"one word":                   {`{"m":{"who":"person","p":[{"say":"yes"}]}}`, "", "who=person [… 42 B]\n    say: yes"},
		"control codes":              {`{"a\u001b":"bell \u0007 \u001b[2J \u202e\té"}`, "", "[… 46 B]\n" + `    a\u001b: bell \u0007 \u001b[2J \u202e é`},
		"numbers": {`{"id":"a","v":[` + strings.Repeat("0.125,", 30) + `1]}`, "", "id=a [… 198 B]\n" +
			`    {"id":"a","v":[0.125,0.125,0.125,0.125,0.125,0.125,0.125,0.125,0.125,0.125,0` + "\n" +
			`    .125,0.125,0.125,0.125,0.125,0.125,0.125,0.125,0.125,0.125,0.125,0.125,0.12…`},
		"nothing to leave out": {`[1, 2]`, "", `[1, 2]`},
		"not JSON":             {"panic: \x1b\xff\r", "", `panic: \u001b\xff`},
		"long and not JSON":    {strings.Repeat("x", 100), "", strings.Repeat("x", 69) + "… [… 100 B]"},

		"match in an early element": {dialogue, "brief", "set=train who=system [… 126 B]\n    say: Be «brief»."},
		"match deep in a text": {`{"a":"` + strings.Repeat(`caf\u00e9 `, 500) + "leak " + strings.Repeat("pipe ", 500) + `"}`, "leak", "[… 7.5 kB]\n" +
			"    a: …fé café café café café «leak» pipe pipe pipe pipe pipe pipe pipe pipe pip…"},
		"match beside a message": {`{"level":"warn","msg":"no reply","err":"a leak"}`, "leak", "level=warn [… 48 B]\n    err: a «leak»\n    msg: no reply"},
		"match in a key":         {`{"a":"x y","cost":{"usd":1}}`, "cost", "[… 28 B]\n    …\"«cost»\":{\"usd\":1}}\n    a: x y"},
		"match in a number":      {`{"a":"x y","n":12345}`, "234", "[… 21 B]\n    n: 1«234»5\n    a: x y"},
		"match in an escape":     {`{"a":"caf\u00e9 noir"}`, "00e9", "[… 22 B]\n" + `    …"a":"caf\u«00e9» noir"}`},
		"match of an escape":     {`{"a":"one\ntwo"}`, `e\\nt`, "[… 16 B]\n" + `    …"a":"on«e\nt»wo"}`},
		"match in a torn line":   {`{"a":"` + strings.Repeat("x", 900) + "leak", "leak", "…" + strings.Repeat("x", 64) + "«leak» [… 910 B]"},
	} {
		t.Run(name, func(t *testing.T) {
			got := layOut(t, Options{Format: "brief", Width: 80, Find: finder(c.pattern), Palette: marks}, c.record)
			require.Equal(t, c.want+"\n", got)
		})
	}
}

func TestSummaryLine(t *testing.T) {
	var s Summarizer
	line := func(record string, width int, pattern string) string {
		return string(s.AppendLine(nil, []byte(record), width, finder(pattern)))
	}
	require.Equal(t, "role=assistant type=tool_use name=shell command: ls -l  description: List the files [… 237 B]", line(toolCall, 120, ""))
	require.Equal(t, "set=train who=person say: Is it on? [… 126 B]", line(dialogue, 120, ""), "the other speaker's text is left out")
	require.Equal(t, "set=train who=robot say: It is. [… 126 B]", line(dialogue, 120, "It is"))
	require.Equal(t, "a: 漢字漢字漢字漢字… [… 188 B]", line(`{"a":"`+strings.Repeat("漢字", 30)+`"}`, 31, ""))
	require.Equal(t, "2026-03-04 05:06:07Z "+line(toolCall, 120, "")+"\n", layOut(t, Options{Format: "brief"}, toolCall))
}

func TestTextInArray(t *testing.T) {
	var s Summarizer
	for record, want := range map[string]bool{
		toolCall: true, dialogue: true, `{"q":"Is it on?","tags":["a b"]}`: false, `{"groups":[{"name":"admins"}]}`: false, `[1]`: false, `{"a":["x y"`: false,
	} {
		require.Equal(t, want, s.TextInArray([]byte(record)), record)
	}
}

// TestSummarize checks which records Options.Summarize replaces, also in a fork.
func TestSummarize(t *testing.T) {
	sized := func(start string, size int) string {
		return start + strings.Repeat("x ", size)[:size-len(start)-2] + `"}`
	}
	const entry = `{"ts":1772409600,"msg":"m"}`
	for _, c := range []struct {
		first, record string
		want          bool
	}{
		{`{}`, sized(`{"a":"`, longRecord), false},
		{`{}`, sized(`{"a":"`, longRecord+1), true},
		{`{}`, sized(`{"a":"`, 2000)[:1500], true},
		{`{}`, sized(`[main] `, 2000), false},
		{entry, sized(`{"a":"`, 2000), true},
		{entry, sized(`{"msg":"`, 2000), false},
	} {
		l, err := New(Options{Human: true, Summarize: true, Terminal: true, Visible: true, Width: 80})
		require.NoError(t, err)
		_, err = l.Append(nil, &Record{Data: []byte(c.first)})
		require.NoError(t, err)
		fork, err := l.Fork()
		require.NoError(t, err)
		for _, l := range []*Layout{l, fork} {
			out, err := l.Append(nil, &Record{Data: []byte(c.record)})
			require.NoError(t, err)
			require.Equal(t, c.want, l.Summarized(), "%.20s after %s", c.record, c.first)
			require.Equal(t, c.want, len(out) < 300, "%s", out)
		}
	}
}

// TestSummaryMemory checks that no shape of record makes a summary hold memory for each of its values.
func TestSummaryMemory(t *testing.T) {
	const n = 100_000
	for _, record := range []string{
		"[" + strings.Repeat("1,", n) + "1]",
		"[" + strings.Repeat(`{"a":"b"},`, n) + "1]",
		"{" + strings.Repeat(`"a":"b c",`, n) + `"z":1}`,
		strings.Repeat("[0,", 900) + `"` + strings.Repeat(`\n`, n) + `"` + strings.Repeat("]", 900),
	} {
		var s Summarizer
		var before, after runtime.MemStats
		data := []byte(record)
		runtime.ReadMemStats(&before)
		s.AppendLine(nil, data, 200, nil)
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(2<<20), "%.20s", record)
	}
}

// checkSummary checks what holds for any record: each row fits, is safe to show, and depends on no earlier record.
func checkSummary(t *testing.T, reused *Summarizer, record []byte, width int, find Finder) {
	line := string(reused.AppendLine([]byte(">"), record, width, find))
	require.Equal(t, ">"+string(new(Summarizer).AppendLine(nil, record, width, find)), line)
	require.LessOrEqual(t, displaywidth.String(line[1:]), max(width, minWidth), "%s\n%s", record, line)

	width = max(width, 40)
	rows := strings.Split(layOut(t, Options{Format: "brief", Width: width, Find: find, NoNewline: true}, string(record)), "\n")
	require.LessOrEqual(t, len(rows), 3)
	for _, row := range append(rows, line[1:]) {
		require.LessOrEqual(t, displaywidth.String(row), width, "%s\n%s", record, row)
		require.Equal(t, row, string(AppendVisible(nil, []byte(row))))
	}
	require.True(t, utf8.ValidString(layOut(t, Options{Format: "brief", Width: width, Find: find, Palette: marks}, string(record))))
}

// randomNested returns a JSON value with texts, words and odd characters at any depth.
func randomNested(rng *rand.Rand, depth int) string {
	pick := func(from ...string) string { return from[rng.IntN(len(from))] }
	text := func(most int) string {
		var b strings.Builder
		for range rng.IntN(most) {
			b.WriteString(pick("pump", "a/b", " ", " ", "漢字", "e\u0301", "👩‍🔧", `\n`, `\"`, `\\`, `\u00e9`, `\ud83d\ude00`, `\u001b`, "\u202e"))
		}
		return `"` + b.String() + `"`
	}
	parts := make([]string, rng.IntN(5))
	switch kind := rng.IntN(8); {
	case depth > 0 && kind < 2:
		for i := range parts {
			parts[i] = randomNested(rng, depth-1)
		}
		return "[" + strings.Join(parts, pick(",", " , ")) + "]"
	case depth > 0 && kind < 5:
		for i := range parts {
			parts[i] = pick(`"k"`, `"ts"`, text(4), text(40)) + pick(":", ": ") + randomNested(rng, depth-1)
		}
		return "{" + strings.Join(parts, pick(",", ", ")) + "}"
	}
	return pick(text(3), text(30), text(400), "true", "null", "-1.5", `"2026-03-04T05:06:07Z"`)
}

func TestSummaryProperties(t *testing.T) {
	rng := testplan.Rand(t)
	var s Summarizer
	for range testplan.Count(300, 1500, 30_000) {
		record := []byte(randomNested(rng, 4))
		find := finder([]string{"", "", "pump", `\\`, "u00", `":`, "漢.*", " +", "^."}[rng.IntN(9)])
		checkSummary(t, &s, record, rng.IntN(130), find)
		record[rng.IntN(len(record))] = "\"\\{}[],: \xff"[rng.IntN(10)]
		checkSummary(t, &s, record, rng.IntN(130), find)
	}
}

// TestSummaryShowsMatch puts a word at a random place, where it may be in a key or break the JSON. A summary shows it.
func TestSummaryShowsMatch(t *testing.T) {
	rng := testplan.Rand(t)
	for range testplan.Count(500, 2000, 50_000) {
		record := randomNested(rng, 4)
		at := charStart([]byte(record), 0, rng.IntN(len(record)))
		record = record[:at] + "LEAK" + record[at:]
		for _, width := range []int{0, 40 + rng.IntN(100)} {
			got := layOut(t, Options{Format: "brief", Width: width, Find: finder("LEAK"), Palette: marks}, record)
			require.Contains(t, got, "«LEAK»", "%s", record)
		}
	}
}

func FuzzSummary(f *testing.F) {
	f.Add([]byte(toolCall), uint8(80), uint16(0), uint8(0))
	f.Add([]byte(jsonl.BOM+dialogue), uint8(30), uint16(50), uint8(9))
	f.Add(fmt.Appendf(nil, `{"a":"%s"}`, strings.Repeat(`é\u00e9\n`, 40)), uint8(0), uint16(99), uint8(3))
	f.Fuzz(func(t *testing.T, record []byte, width uint8, at uint16, size uint8) {
		find := func(text []byte) iter.Seq2[int, int] {
			return func(yield func(start, end int) bool) {
				if end := int(at) + int(size); size > 0 && end <= len(text) {
					yield(int(at), end)
				}
			}
		}
		checkSummary(t, new(Summarizer), record, int(width), find)
	})
}
