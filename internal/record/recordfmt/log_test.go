package recordfmt

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

// plainLog is the log format of a valid record, without caches or shortcuts.
func plainLog(o *Options, rec []byte) string {
	entry := jsonl.Detect(rec)
	if entry.Level == 0 && entry.Message == nil {
		return string(o.appendJSON(nil, AppendReadable(nil, jsonl.AppendCompact(nil, rec))))
	}
	show := func(c class, text string) string {
		if text = string(o.appendShown(nil, []byte(text))); o.Palette[c] == "" {
			return text
		}
		return o.Palette[c] + text + o.Palette[colorOff]
	}
	decode := func(raw []byte) string {
		text, _ := jsonl.AppendMessage(nil, raw)
		return string(text)
	}
	var parts []string
	var lines string
	putBelow := func(text string) {
		for line := range strings.Lines(strings.TrimRight(text, "\r\n")) {
			lines += "\n        " + show(plainText, strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", "    "))
		}
	}

	at, rawTime := jsonl.FindTime(rec, jsonl.TimeField{})
	if rawTime != nil {
		parts = append(parts, show(timeText, at.Format("2006-01-02 15:04:05.000Z07:00")))
	}
	if style := levelStyles[entry.Level]; entry.Level != 0 {
		parts = append(parts, show(style.class, style.label))
	}
	if entry.Logger != nil && decode(entry.Logger) != "" {
		parts = append(parts, show(metaText, decode(entry.Logger)+":"))
	}
	if entry.Message != nil {
		message, rest, _ := strings.Cut(strings.TrimRight(decode(entry.Message), "\r\n"), "\n")
		putBelow(rest)
		if message = strings.TrimRight(message, "\r"); message != "" {
			parts = append(parts, show(messageText, message))
		}
	}
	var pair func(name string, raw []byte)
	pair = func(name string, raw []byte) {
		switch first(raw) {
		case first(rawTime), first(entry.RawLevel), first(entry.Message), first(entry.Logger), first(entry.Caller):
			return
		}
		value := Readable(string(jsonl.AppendCompact(nil, raw)))
		switch {
		case raw[0] == '{' && len(raw) > 2:
			if name != "" {
				name += "."
			}
			jsonl.Members(raw, func(key, value []byte) { pair(name+string(jsonl.AppendUnescaped(nil, key)), value) })
			return
		case raw[0] == '"' && strings.Contains(decode(raw), "\n"):
			lines += "\n    " + show(keyText, name) + ":"
			putBelow(decode(raw))
			return
		case raw[0] == '"' && len(raw) > 2 && !strings.ContainsAny(value, " \\=\x7f"):
			value = decode(raw)
		}
		if o.Visible && len(value) > maxShown {
			value = strings.ToValidUTF8(value[:maxShown], "") + "..."
		}
		parts = append(parts, show(keyText, name)+"="+show(plainText, value))
	}
	object, _ := jsonl.Field(rec)
	pair("", object)
	if entry.Caller != nil && decode(entry.Caller) != "" {
		parts = append(parts, show(metaText, "@"+decode(entry.Caller)))
	}
	return strings.Join(parts, " ") + lines
}

// logChecker returns a function that compares the log format with plainLog. Its layouts keep their caches.
func logChecker(t *testing.T) func(rec []byte) {
	var layouts []*Layout
	for _, o := range []Options{{}, {Visible: true}, {Visible: true, Palette: Colors}} {
		o.Format, o.Zone = "log", time.UTC
		l, err := New(o)
		require.NoError(t, err)
		layouts = append(layouts, l)
	}
	return func(rec []byte) {
		for _, l := range layouts {
			got, err := l.Append(append(make([]byte, 0, len(rec)), '>'), &Record{Data: rec, Checked: true})
			require.NoError(t, err)
			if jsonl.CheckStrict(rec, -1) == nil { // any other text only must not cause a panic
				require.Equal(t, ">"+plainLog(&l.opts, rec)+"\n", string(got), "%s", rec)
			}
		}
	}
}

// randomObject takes the top-level keys from a source of their own, so that a test can repeat them.
func randomObject(keys, rng *rand.Rand, members int) string {
	pick := func(rng *rand.Rand, from ...string) string { return from[rng.IntN(len(from))] }
	space := func() string { return pick(rng, "", "", "", "", " ", pick(rng, "", "", "  ", "\t", "\r")) }
	text := func(rng *rand.Rand) string {
		odd := pick(rng, " ", "=", "]", "}", "é", "\x7f", "\u202e", `\"`, `\\`, `\n`, `\r\n\t`, `\u000A`, `\u001b`, `\u00e9`, `\/`, `\u0020`)
		return pick(rng, "", "n", "abcdefg", "0123456789abcdef", odd) + pick(rng, "", "", "n", odd)
	}
	var value func() string
	value = func() string {
		switch n := rng.IntN(100); {
		case n == 0:
			return `"` + text(rng) + strings.Repeat("é", maxShown/2) + `"`
		case n < 15:
			return randomObject(rng, rng, rng.IntN(4))
		case n < 25:
			return "[" + space() + value() + "," + space() + value() + "]"
		case n < 60:
			return `"` + text(rng) + `"`
		}
		return pick(rng, `"info"`, `"WARN"`, "30", "-1.5e+3", "null", "false", "[]", "[104,10,105]", "1767225600.25", `"2026-01-01T00:00:00.009Z"`)
	}
	list := make([]string, members)
	for i := range list {
		key := pick(keys, "ts", "level", "msg", "msg", "logger", "caller", "log", "MESSAGE", text(keys), text(keys), text(keys), text(keys))
		list[i] = fmt.Sprintf(`%s"%s"%s:%s%s`, space(), key, space(), space(), value())
	}
	return "{" + strings.Join(list, space()+",") + space() + "}"
}

func TestLogMatchesPlainLog(t *testing.T) {
	rng, check := testplan.Rand(t), logChecker(t)
	for i := range testplan.Count(500, 2000, 20_000) {
		seed, members := rng.Uint64(), rng.IntN(8)
		if i%50 == 0 {
			members += 60 // around the limit of a jsonl.Structure
		}
		for range 5 {
			rec := []byte(randomObject(rand.New(rand.NewPCG(seed, 0)), rng, members))
			check(rec)
			rec[rng.IntN(len(rec))] = `"\{}[],: `[rng.IntN(9)]
			check(rec)
		}
	}
}

func FuzzLog(f *testing.F) {
	f.Add([]byte(`{"ts":1767225600,"log":{"level":"warn","":{ }},"msg":"a\nb","k\t": [1, "] "],"e":"x\ny","s":"é"}`))
	f.Fuzz(func(t *testing.T, rec []byte) { logChecker(t)(rec) })
}

func TestLogFields(t *testing.T) {
	testplan.InZone(t, "UTC")
	const record = `{"ts":1772409600,"level":"warn","msg":"slow","host":"a","user":{"id":7,"tags":[{"n":"x"},{"n":"y"}]}}`
	for fields, want := range map[string]string{
		"host,msg,level,ts":  "2026-03-02 00:00:00.000Z WARN  slow host=a",
		"absent":             "{}",
		"msg,user.id,absent": "slow user.id=7",
		"level(),user":       `level()=warn user.id=7 user.tags=[{"n":"x"},{"n":"y"}]`,
		"user.tags[].n":      `user.tags[].n=["x","y"]`,
	} {
		require.Equal(t, want+"\n", layOut(t, Options{Format: "log", Fields: fields}, record), fields)
	}
}

// TestLogWithoutMessage checks that such a record is shown as pairs only if the user asks for the format on a terminal.
func TestLogWithoutMessage(t *testing.T) {
	testplan.InZone(t, "UTC")
	long := strings.Repeat("x", maxShown+1)
	record := `{"ts":1772409600,"n":[1,2],"parts":[{"who":"a","say":"one\ntwo"},"` + long + `"]}`
	terminal := Options{Format: "log", Terminal: true, Visible: true}
	want := "2026-03-02 00:00:00.000Z n=[1,2] parts[0].who=a parts[1]=" + long + "\n    parts[0].say:\n        one\n        two\n"
	require.Equal(t, want, layOut(t, terminal, record))
	require.Equal(t, record+"\n", layOut(t, Options{Format: "log"}, record))
	require.Equal(t, "{}\n[1]\n", layOut(t, terminal, "{ }", "[1]"))
}

func TestLogCuts(t *testing.T) {
	around := func(size int, filler string) string {
		return strings.Repeat(filler, size/len(filler)) + "LEAK" + strings.Repeat(filler, size/len(filler))
	}
	for _, record := range []string{
		`{"msg":"m","body":"` + around(maxShown*4, `\u00e9 `) + `"}`,
		`{"msg":"m","list":["` + around(maxShown*2, `é", "`) + `"]}`,
		`{"msg":"` + around(hugeText, "é ") + `"}`,
		`{"msg":"m","stack":"` + around(hugeText, `one line\n`) + `"}`,
		`{"body":"` + around(hugeText, "é ") + `"}`,
	} {
		opts := Options{Format: "log", Terminal: true, Visible: true, CutHuge: true}
		start := layOut(t, opts, record)
		require.NotContains(t, start, "LEAK")
		require.Equal(t, 1, strings.Count(start, cutMark), start)

		opts.Find = finder("LEAK")
		middle := layOut(t, opts, record)
		require.Contains(t, middle, "LEAK")
		require.Equal(t, 2, strings.Count(middle, cutMark), middle)
		require.NotContains(t, middle, `\`, "a cut splits no character or escape")
		require.Less(t, max(len(start), len(middle)), 2*maxShown)

		opts.Terminal, opts.CutHuge = false, false
		require.Equal(t, layOut(t, Options{Format: "log", Visible: true}, record), layOut(t, opts, record), "a pipe ignores the match")
		opts.Terminal = true
		if len(record) > hugeText {
			require.Greater(t, len(layOut(t, opts, record)), hugeText)
		}
	}
}
