package recordfmt

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/cells"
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
	testplan.InZone(t, "UTC")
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
		"match beside a message": {`{"level":"warn","msg":"no reply","err":"a leak"}`, "leak", "WARN  [… 48 B]\n    err: a «leak»\n    msg: no reply"},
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

// TestBriefChoices checks which texts and words a summary chooses. It ignores the size, and the end of a long row.
func TestBriefChoices(t *testing.T) {
	long := strings.Repeat("the pump hums ", 100)
	ignored := regexp.MustCompile(`\[… .*B\]|pump hums .*|   `)
	reply := func(author string) string {
		return `{"by":"bob","n":1,"replies":[{"by":` + author + `,"say":"I did it"}]}`
	}
	for name, c := range map[string]struct{ record, pattern, want string }{
		"level and message":  {`{"a":"x y","b":"y z","level":50,"host":"h","msg":"failed"}`, "", "ERROR host=h \n msg: failed\n a: x y"},
		"a nested message":   {`{"level":"info","a":"x y","fields":{"message":"up"}}`, "y", "INFO  \n a: x y\n fields.message: up"},
		"a reply of a word":  {`{"t":[{"say":"Say yes or no."},{"who":"robot","say":"no"}]}`, "", "\n t[0].say: Say yes or no.\n t[1].say (robot): no"},
		"two short replies":  {`{"t":[{"say":"Be brief."},{"say":"Or not."},{"say":"hi"},{"say":"晴天"}]}`, "", "\n t[2].say: hi\n t[3].say: 晴天"},
		"an empty reply":     {`{"t":[{"say":"Is it on?"},{"say":" \n"}]}`, "", "\n say: Is it on?"},
		"no reply":           {`{"a":{"say":"Is it on?"},"b":{"say":"no"}}`, "", "\n say: Is it on?"},
		"a padded word":      {`{"p":[{"type":"text","text":"      77\n"}]}`, "", "\n text: 77"},
		"a very short word":  {`{"p":[{"type":"text","text":"y"}]}`, "", "\n text: y"},
		"a padded value":     {`{"n":" 77\n","a":"x y"}`, "", "n=77 \n a: x y"},
		"a nearer name":      {reply(`"Ann Lee"`), "did", "n=1 by=Ann Lee \n say: I did it"},
		"a nearer address":   {reply(`"ann.lee@mail.example-company.com"`), "", "n=1 \n say: I did it"},
		"a nearer ID":        {reply(`"3f2a9c1e-1111-4c1d-9d7e-5f3a8b6c1d20"`), "", "n=1 \n say: I did it"},
		"a nearer object":    {reply(`{"id":null}`), "did", "n=1 \n say: I did it"},
		"a kind hides none":  {`{"type":"user","p":[{"type":"text","text":"x y"}]}`, "", "type=user \n text: x y"},
		"hidden for one":     {`{"by":"bob","say":"Who did?","re":{"by":"ann","say":"I did it"}}`, "", "\n say (bob): Who did?\n re.say (ann): I did it"},
		"hidden from afar":   {`{"type":"turn","p":[{"say":"x y"},{"type":"call","run":"y z"}]}`, "", "\n p[0].say: x y\n p[1].run (call): y z"},
		"names are no texts": {`{"t":[{"by":"Ann Lee","say":"Who did?"},{"by":"Bob Ray","say":"I did"}]}`, "", "\n t[0].say (Ann Lee): Who did?\n t[1].say (Bob Ray): I did"},
		"a dominant text":    {`{"a":"x y","b":"y z","c":"` + long + `"}`, "", "\n a: x y\n c: the "},
		"and its reply":      {`{"f":[{"d":"x y"},{"d":"y z"}],"t":[{"say":"` + long + `"},{"say":"ok"}]}`, "", "\n t[0].say: the \n t[1].say: ok"},
		"a title":            {`{"title":"Needle Pickup","n":1}`, "", "n=1 \n title: Needle Pickup"},
		"short code stays":   {`{"a":"x y","b":"y z\n","c":"` + long + `"}`, "", "\n a: x y\n b: y z"},
		"an envelope":        {`{"app":"chat","kind":"m","m":{"who":"ann","say":"x y"},"n":1}`, "", "who=ann n=1 \n say: x y"},
		"no envelope":        {`{"who":"ann","p":[{"type":"plain","say":"x y"}]}`, "", "who=ann type=plain \n say: x y"},
		"a mere detail":      {`{"user":"ann","e":{"say":"x y","code":"bad"}}`, "", "user=ann code=bad \n say: x y"},
		"a call at the root": {`{"app":"chat","tool":"find","in":{"mode":"all","q":"x y"}}`, "", "tool=find mode=all \n q: x y"},
		"many arguments":     {`{"m":{"who":"bot","p":[{"is":"call","f":"find","in":{"a":"b","c":true,"d":"e","q":"x y"}}]}}`, "", "who=bot f=find d=e \n q: x y"},
		"sorted keys":        {`[{"id":"c1","in":{"a":"b","c":"d","e":true,"q":"x y"},"name":"find","type":"call"}]`, "", "c=d e=true name=find \n q: x y"},
		"a long name":        {`[{"f":"get_the_forecast_for_tomorrow","in":{"q":"x y"}}]`, "", "f=get_the_forecast_for_tomorrow \n q: x y"},
		"an announced call":  {`[{"say":"I look."},{"f":"read","in":{"path":"a/b"}}]`, "", "\n [0].say: I look.\n [1].in.path (read): a/b"},
		"a word among IDs":   {`{"id":"` + strings.Repeat("7f", 100) + `","m":{"who":"ann","say":"continue"}}`, "", "who=ann \n say: continue"},
		"two long texts":     {`{"a":"x y","b":"y z","c":"` + long + `","d":"` + long + `"}`, "", "\n a: x y\n b: y z"},
	} {
		t.Run(name, func(t *testing.T) {
			got := layOut(t, Options{Format: "brief", Width: 80, Find: finder(c.pattern)}, c.record)
			require.Equal(t, c.want+"\n", ignored.ReplaceAllString(got, ""))
		})
	}
}

func TestBriefAfterLongPrefix(t *testing.T) {
	testplan.InZone(t, "UTC")
	l, err := New(Options{Format: "brief", Width: 50})
	require.NoError(t, err)
	for margin, want := range map[int]string{10: "2026-03-04 05:06:07Z ", 30: "\n2026-03-04 05:06:07Z "} {
		out, err := l.Append(nil, &Record{Data: []byte(toolCall), Margin: margin})
		require.NoError(t, err)
		require.True(t, strings.HasPrefix(string(out), want), "%s", out)
		for row := range strings.SplitSeq(strings.Repeat(" ", margin)+string(out), "\n") {
			require.LessOrEqual(t, cells.Width(row), 50, row)
		}
	}
}

func TestSummaryLine(t *testing.T) {
	testplan.InZone(t, "UTC")
	var s Summarizer
	line := func(record string, width int, pattern string) string {
		return string(s.AppendLine(nil, []byte(record), width, finder(pattern)))
	}
	require.Equal(t, "role=assistant type=tool_use name=shell command: ls -l  description: List the files [… 237 B]", line(toolCall, 120, ""))
	require.Equal(t, "set=train who=person say: Is it on?  turns[2].say (robot): It is. [… 126 B]", line(dialogue, 120, ""))
	require.Equal(t, "who=person q: Is it on? [… 72 B]", line(`{"a":{"who":"person","q":"Is it on?"},"b":{"who":"robot","r":"It is."}}`+" ", 120, ""),
		"another speaker's text is left out unless it is a reply")
	announced := `{"who":"bot","p":[{"say":"` + strings.Repeat("I look. ", 30) + `"},{"f":"read","in":{"path":"a/b"}}]}`
	require.Regexp(t, `^who=bot f=read say: I look\. `, line(announced, 80, ""))
	trace := `{"level":50,"err":{"stack":"leak` + strings.Repeat(" at pump", 50) + `"},"msg":"failed"}`
	require.Regexp(t, `^ERROR stack: leak at .*…  msg: failed \[`, line(trace, 120, "leak"))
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
		{`{}`, sized(`{"msg":"`, 2000), true},
		{`{}`, sized(`{"level":"warn","msg":"`, hugeText), false},
		{`{}`, sized(`{"level":"warn","msg":"`, hugeText+1), true},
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

// TestSummarizeTallRecords checks that a log with long records has no record that is taller than a summary.
func TestSummarizeTallRecords(t *testing.T) {
	sized := func(size int) string { return `{"a":"` + strings.Repeat("x", size-len(`{"a":""}`)) + `"}` }
	open := func() *Layout {
		l, err := New(Options{Summarize: true, Terminal: true, Visible: true, Width: 80})
		require.NoError(t, err)
		return l
	}
	summarized := func(l *Layout, record string) bool {
		_, err := l.Append(nil, &Record{Data: []byte(record)})
		require.NoError(t, err)
		return l.Summarized()
	}
	printed, sampled := open(), open()
	require.False(t, summarized(printed, sized(longRecord)))
	fork, err := printed.Fork()
	require.NoError(t, err)
	require.True(t, summarized(printed, sized(longRecord+1)))
	sampled.Sample([]byte(sized(longRecord + 1)))
	for _, l := range []*Layout{printed, fork, sampled} {
		require.True(t, summarized(l, sized(241)))
		require.False(t, summarized(l, sized(240)))
		require.False(t, summarized(l, `{"a":"`+strings.Repeat("é", 200)+`"}`))
		require.False(t, summarized(l, `{"level":"warn","msg":`+sized(500)[5:]))
		require.False(t, summarized(l, strings.Repeat("text ", 100)))
	}

	l := open()
	l.KeepFirstWhole()
	require.False(t, summarized(l, sized(2000)))
	require.True(t, summarized(l, sized(2000)))
}

func TestLocateSummaries(t *testing.T) {
	for want, c := range map[string]struct {
		opts Options
		rec  Record
	}{
		`B\] offset 7\n`:   {Options{Width: 100}, Record{Offset: 7}},
		`B\] chat-2@7\n`:   {Options{Width: 100}, Record{Topic: "chat", Partition: 2, Offset: 7}},
		`shell .* B\]\n`:   {Options{Width: 80}, Record{Offset: UnknownOffset}},
		`^7\t.* B\]\n`:     {Options{Width: 80, Prefix: OffsetPrefix}, Record{Offset: 7}},
		`Z offset 7000\n`:  {Options{Width: 40}, Record{Offset: 7000}},
		`Z \[… 237 B\]\n`:  {Options{Width: 40}, Record{Topic: "a-topic-with-a-long-name", Offset: 7}},
		`files .* B\]\n\z`: {Options{}, Record{Offset: 7}},
	} {
		c.opts.Format, c.opts.Zone, c.rec.Data = "brief", time.UTC, []byte(toolCall)
		l, err := New(c.opts)
		require.NoError(t, err)
		l.LocateSummaries()
		out, err := l.Append(nil, &c.rec)
		require.NoError(t, err)
		require.Regexp(t, want, string(out))
	}
}

// TestOffsetDisplacesNoValue checks that the offset takes the place of a short record's size, and not of its error.
func TestOffsetDisplacesNoValue(t *testing.T) {
	heading := func(width, stackBytes int) string {
		l, err := New(Options{Format: "brief", Width: width})
		require.NoError(t, err)
		l.LocateSummaries()
		record := `{"level":"error","logger":"app","caller":"shop/main.go:17","msg":"no reply","error":"EOF","stack":"` + strings.Repeat("x", stackBytes) + `"}`
		out, err := l.Append(nil, &Record{Data: []byte(record), Offset: 3})
		require.NoError(t, err)
		line, _, _ := strings.Cut(string(out), "\n")
		return line
	}
	require.Equal(t, "ERROR logger=app caller=shop/main.go:17 error=EOF [… 301 B] offset 3", heading(80, 200))
	require.Equal(t, "ERROR logger=app caller=shop/main.go:17 error=EOF offset 3", heading(60, 200))
	require.Equal(t, "ERROR logger=app caller=shop/main.go:17 [… 2.1 kB] offset 3", heading(60, 2000))
}

// TestSummaryMemory checks that no shape of record makes a summary hold memory for each of its values.
func TestSummaryMemory(t *testing.T) {
	const n = 100_000
	for _, record := range []string{
		"[" + strings.Repeat("1,", n) + "1]",
		"[" + strings.Repeat(`{"a":"b"},`, n) + "1]",
		`[{"a":"b c"},` + strings.Repeat(`{"a":"b"},`, n) + "1,1]",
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
	require.LessOrEqual(t, cells.Width(line[1:]), max(width, minWidth), "%s\n%s", record, line)

	width = max(width, 40)
	rows := strings.Split(layOut(t, Options{Format: "brief", Width: width, Find: find, NoNewline: true}, string(record)), "\n")
	require.LessOrEqual(t, len(rows), 3)
	for _, row := range append(rows, line[1:]) {
		require.LessOrEqual(t, cells.Width(row), width, "%s\n%s", record, row)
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
			b.WriteString(pick("pump", "a/b", " ", " ", "漢字", "क्यों", "กำ", "e\u0301", "👩‍🔧", `\n`, `\"`, `\\`, `\u00e9`, `\ud83d\ude00`, `\u001b`, "\u202e"))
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

func TestHasGeneratedID(t *testing.T) {
	want := regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-|[0-9][A-Za-z0-9]{15}|[A-Za-z0-9]{8}[0-9][A-Za-z0-9]{7}|[A-Za-z0-9]{15}[0-9]`)
	pieces := []string{"a", "F", "z", "7", "-", "-", "_", "é", "beef", "beef-", "12ab34cd-", "Pumping"}
	rng := rand.New(rand.NewPCG(4, 4))
	for range 20_000 {
		var raw []byte
		for range rng.IntN(12) {
			raw = append(raw, pieces[rng.IntN(len(pieces))]...)
		}
		require.Equal(t, want.Match(raw), hasGeneratedID(raw), "%s", raw)
	}
}

func TestWordPrefix(t *testing.T) {
	const length = 19 // two whole words, and a rest
	for c := range 256 {
		for at := range length {
			text, want := []byte(strings.Repeat("!~", length)[:length]), at
			text[at] = byte(c)
			if c > ' ' && c < 0x7f && c != '\\' {
				want = length
			}
			require.Equal(t, want, wordPrefix(text), "%q", text)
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
