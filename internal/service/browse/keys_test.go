package browse

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/skipindex"
	"example.com/jlq/reader"
)

func TestCounts(t *testing.T) {
	v := view(t, newFile(t, logLines(0, 600)))
	for _, step := range []struct {
		keys string
		want int
	}{
		{"1 G", 0}, {"2 0 j", 20}, {"j", 21}, {"3 Up", 18}, {"4 2 G", 42}, {"5 0 0 j", 542}, {"7 b", 535}, {"2 PgDn", 537}, {"4 u", 533},
		{"3 Enter", 536}, {"9 Esc j", 537}, {"2 9 Backspace k", 535}, {"9 9 9 k", 0}, {"3 e", 107}, {"9 9 e", 107}, {"1 0 g", 10},
		{"2 / 4 4 \\ . Enter", 144}, {"3 n", 444}, {"2 N", 244}, {"5 0 %", 300}, {strings.Repeat("9 ", 30) + "j", 599}, {"0 G", 0},
	} {
		v.press(strings.Fields(step.keys)...).selects(step.want)
	}
	v.press("1", "2").shows("^12  then G").press("Esc", "Enter", "3", "j")
	require.Equal(t, 3, v.panel().cursor)
	require.Equal(t, 1, v.press("2", "G").panel().cursor)
}

func TestLargeCounts(t *testing.T) {
	eachKind(t, 600, func(t *testing.T, v *viewer) {
		v.typed("400").press("k").selects(199).typed("350").press("j").selects(549).typed("350").press("j").selects(599)
		v.enter(`&.tags[0] != "k0"`).typed("302").press("k").selects(146).typed("302").press("k").selects(1)
	})
}

func TestReadlineKeys(t *testing.T) {
	v := view(t, newFile(t, logLines(0, 100)))
	for keys, want := range map[string]string{
		"Alt-b":                             "é a.b  |cd",
		"Ctrl-Left Alt-Left":                "é a.|b  cd",
		"Home Alt-f Ctrl-Right":             "é a|.b  cd",
		"Alt-Backspace Alt-Backspace":       "é a.|",
		"Ctrl-W Ctrl-W":                     "é |",
		"Ctrl-W Ctrl-W Home Ctrl-Y":         "a.b  cd|é ",
		"Home Alt-d Alt-d End Alt-d Ctrl-Y": ".b  cdé a|",
		"Ctrl-T":                            "é a.b  dc|",
		"Ctrl-U Ctrl-_":                     "é a.b  cd|",
		"Alt-q Alt-u":                       "é a.b  cd|",
	} {
		p := v.typed("/é a.b  cd").press(strings.Fields(keys)...).prompt
		require.Equal(t, want, string(p.text[:p.cursor])+"|"+string(p.text[p.cursor:]), keys)
		require.Nil(t, v.press("Ctrl-G").prompt)
	}
	v.enter("&k1").press("Alt-b").shows("33 of 100")
	v.press("Alt-G").shows("100 records").selects(99) // Esc and G
}

func TestCtrlC(t *testing.T) {
	v := viewWith(t, Config{Logs: []string{newFile(t, logLines(0, 3))}, Follow: true})
	require.False(t, v.press("Ctrl-C").quit)
	require.True(t, v.press("Ctrl-C").quit)
	require.False(t, v.InterruptsJob())

	r, w := io.Pipe()
	v = startViewer(t, Config{Logs: []string{"-"}, Follow: true}, r)
	defer w.Close()
	_, err := io.WriteString(w, logLines(0, 3))
	require.NoError(t, err)
	v.await("event 2")
	v.Press("Ctrl-C")
	require.True(t, v.quit && v.InterruptsJob())
}

func TestQClosesTheHelp(t *testing.T) {
	v := view(t, newFile(t, logLines(0, 3)))
	v.press("h", "F1").shows("^Keys", "^q back").press("q").shows("event 2")
	v.press("Enter", "h", "Q").shows("^Record 2")
	require.False(t, v.quit)
	require.True(t, v.press("q").quit)
}

func TestColorCodes(t *testing.T) {
	const colored = `{"level":"info","msg":"GET \u001b[1;32m200\u001b[0m in 5\u001b[2mms\u001b[m\u001b[2J"}`
	v := view(t, newFile(t, colored+"\n\x1b[31mpanic\x1b[0m: x\n"+logLines(0, 2)))
	v.shows(`^0 INFO  GET 200 in 5ms\\u001b\[2J\n1 \[not JSON\] panic: x$`)
	v.enter("/panic: x").shows("at 1 ").enter("/32m").shows("No record matches").enter(`/get \d+ in 5ms`).shows("at 0 ")
	require.Contains(t, v.Frame().Lines[v.stripHeight()], Span{"GET 200 in 5ms", matched})
	require.Equal(t, colored, v.press("y").clipboard)
	v.press("Enter").shows(`msg: "GET 200 in 5ms`).press("Esc")
	v.enter(`&"200 in" 5ms`).shows("1 of 4").press("c").shows("unless a color code")
}

// The search index has the word 1mtimed, but not timed.
func TestColorCodesWithSearchIndex(t *testing.T) {
	path := newPartition(t, logLines(0, 50)+`{"msg":"it \u001b[1mtimed\u001b[m out"}`+"\n"+logLines(51, 300))
	log, err := reader.Open(path, nil)
	require.NoError(t, err)
	defer log.Close()
	_, err = skipindex.Update(t.Context(), log, &skipindex.Options{BlockBytes: 1000})
	require.NoError(t, err)
	view(t, path).enter("/it timed out").shows("at 50 ")
}
