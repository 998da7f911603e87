package browse

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

func TestPagesShowEveryRecordOnce(t *testing.T) {
	testplan.From(t, testplan.CI)
	const records = 600 // more than the window holds
	event := regexp.MustCompile(`event (\d+)\.`)
	eachKind(t, records, func(t *testing.T, v *viewer) {
		v.Resize(100, 24)
		v.selects(records-1).shows(`600 records  100%`, `^error +12 `, `^all +600 `, `└08:00:00 ─+└08:01:33 .*▲$`)
		for _, key := range []string{"PgUp", "PgDn", "w", "PgUp", "PgDn"} {
			if key == "w" {
				v.Resize(70, 50)
				v.press(key)
				continue
			}
			seen := map[int]bool{}
			for previous := ""; previous != v.screen(); v.press(key) {
				previous = v.screen()
				last := -1
				for _, match := range event.FindAllStringSubmatch(strings.Join(strings.Fields(previous), " "), -1) {
					n, err := strconv.Atoi(match[1])
					require.NoError(t, err)
					require.True(t, last < 0 || n == last+1, previous)
					seen[n], last = true, n
				}
				require.LessOrEqual(t, len(v.window.rows), 12*v.height)
			}
			require.Len(t, seen, records, key)
		}
	})
}

func TestGoTo(t *testing.T) {
	eachKind(t, 600, func(t *testing.T, v *viewer) {
		v.press("g").typed(strings.Repeat("j", 199)).press("j").selects(200) // faster than rows load
		v.press("g").selects(0).press("k", "j", "Down", "WheelDown").selects(5)
		v.enter(":@2026-03-02T08:02:03Z").selects(123).press("k").selects(122)
		v.enter(":@08:05").selects(300)
		v.Click(45, 0)
		v.until(v.idle)
		v.selects(300).Click(0, 4)
		v.selects(292).enter(":25%").shows(`2[45]%`)
		v.enter(":@2027-01-01").selects(599).shows("no record is at or after")
		v.enter(":x").shows("^:x$", "expected an offset").press("Esc", "g")
		if v.snap.Source.Topic() != nil {
			v.enter(":orders-2@10").selects(32).press("k").selects(31).enter(":20").selects(61)
			v.enter(":other-0@1").shows("is not shown").selects(61)
		} else {
			v.enter(":42").selects(42)
		}
		v.enter(":9999").shows(`no\s+record\s+at\s+offset\s+9999`).press("G").selects(599)
	})
	viewWith(t, Config{Logs: []string{newFile(t, logLines(0, 100))}, Start: "-10"}).selects(90)
}

func TestGoToHiddenRecord(t *testing.T) {
	eachKind(t, 600, func(t *testing.T, v *viewer) {
		hidden, shown, last := ":30", ":57", ":297"
		if v.snap.Source.Topic() != nil {
			hidden, shown, last = ":orders-0@10", ":orders-0@19", ":orders-0@99"
		}
		for _, filter := range []string{"&error", "&level=error"} {
			v.press("g").enter(filter).enter(hidden).selects(57).shows(`The filter hides record [13]0\. Press & and Enter`)
			v.enter(last).shows("The filter hides").press("g")
			require.NotContains(t, v.enter(shown).selects(57).screen(), "hides")
			require.NotContains(t, v.enter("&").enter(hidden).selects(30).screen(), "hides")
		}
	})
	logs := []string{newFile(t, logLines(0, 100))}
	viewWith(t, Config{Logs: logs, Where: ".user.id == 3", Start: "0"}).selects(3).shows("The filter hides record 0")
	v := viewWith(t, Config{Logs: logs, Query: query.Query{Latest: "user.id"}})
	v.enter(":5").selects(90).shows("--latest hides record 5")
	require.NotContains(t, v.enter(":95").selects(95).screen(), "hides")
	grep, err := query.CompileGrep([]string{"event 57"}, nil)
	require.NoError(t, err)
	viewWith(t, Config{Logs: logs, Query: query.Query{Grep: grep}}).enter(":5").selects(57).shows("--grep hides record 5")
	v = viewWith(t, Config{Logs: logs, Where: `level() == "error"`, Query: query.Query{Related: "user.id"}})
	require.NotContains(t, v.enter(":17").selects(17).screen(), "hides")
	v.enter(":18").selects(27).shows("The filter hides record 18")
}

func TestSearchAndErrors(t *testing.T) {
	eachKind(t, 600, func(t *testing.T, v *viewer) {
		v.enter(`/EVENT \d?44\.`).selects(44).shows("Continued at the start")
		v.press("n").selects(144).press("j").selects(145).press("N", "N").selects(44).press("N").selects(544)
		require.True(t, slices.ContainsFunc(v.Frame().Lines[:20], func(l Line) bool { return slices.Contains(l, Span{"event 544.", matched}) }))
		v.enter("?").selects(444).press("e").selects(457).press("E", "E").selects(357).press("k").selects(356)
		v.enter("/absent").shows("No record matches absent").selects(356)
		v.enter(`/["k1"]}`).selects(358).enter("/user.id=3").selects(363).enter("/03-02 08:07").selects(420).enter("/(").shows("No record")
		v.enter("&k0").press("g", "e").selects(57).press("e").selects(207).enter(`/44\.`).selects(444)
	})
}

func TestFilter(t *testing.T) {
	eachKind(t, 600, func(t *testing.T, v *viewer) {
		v.enter(":@08:05").enter("&.user.id == 3").selects(303).shows("60 of 600").press("k", "k").selects(283)
		v.enter("&").selects(283).press("j").selects(284).press("k", "k").selects(282)
		v.enter(`&ERROR "event 1" && .tags[] == "k2"`).selects(107).shows("1 of 600")
		v.enter("&nothing").shows("No record has these words").press("Esc", "Esc").selects(107).shows("600 records")
		v.enter("&user.id=7 level=info k1").shows("16 of 600").enter(`&"user.id=7"`).shows(" 0 of 600").enter("&")
		for range 2 {
			v.enter("&.usr.id == 3").shows("No record matches the filter", `\.user\.id`, `1 notice`)
			require.NotContains(t, v.press("Esc").screen(), "notice")
		}
	})
}

func TestPrompt(t *testing.T) {
	v := view(t, newFile(t, logLines(0, 20)))
	v.typed("&.t").press("Tab").shows(`^\.tags  \.tags\[\]  \.ts$`)
	v.press("Ctrl-U").typed("é && us").press("Tab").typed(".").press("Tab").enter(" = 1")
	v.shows(`^&é && \.user\.id = 1\n {15}\^\nunexpected '='`)
	v.typed("=").press("Home", "Delete").enter("event").shows("2 of 20")
	v.enter("&level == 1").shows("an expression starts with").press("Up").shows(`^&event && \.user\.id == 1$`)
	v.press("Down", "Ctrl-W", "Backspace").shows("^&level ==$").press("Esc")
	v.Paste("q")
	require.False(t, v.quit)
	view(t, newFile(t, `{"rare":1}`+"\n"+logLines(0, 600))).typed("&.r").press("Tab").shows(`^&\.rare$`)
}

func TestEscapeCancelsAScan(t *testing.T) {
	v := view(t, newFile(t, logLines(0, 600)))
	v.typed("?event 3.").Press("Enter")
	v.press("Esc").shows("Canceled").selects(599)

	v.enter(":300").typed("&k1").Press("Enter")
	v.press("Esc", "j").selects(301).enter("&").press("G")

	v.typed("&error").Press("Enter")
	v.until(func() bool { return v.tasks[jobBefore] != nil })
	v.press("Esc").shows("incomplete", "H computes the histogram", "The read stopped")
	v.press("k", "j", "H").selects(557).shows("12 of 600")
}

func TestFlagsOfCat(t *testing.T) {
	logs := []string{newFile(t, logLines(0, 600))}
	v := viewWith(t, Config{Logs: logs, Query: query.Query{Latest: "user.id"}})
	v.shows("10 of 600").press("g").selects(590).press("F").shows("cannot be followed")
	v = viewWith(t, Config{Logs: logs, Where: `level() == "error"`, Query: query.Query{Related: "user.id"}})
	v.shows("60 of 600").press("g").enter(`/event 2`).selects(27).press("e").selects(57).enter("&").shows("600 records")
	v = viewWith(t, Config{Logs: logs, Query: query.Query{Times: reader.TimeRange{Since: time.Date(2026, 3, 2, 8, 9, 0, 0, time.UTC)}}})
	v.shows("60 of 600").press("g").selects(540)
}

func TestColumns(t *testing.T) {
	v := view(t, newFile(t, `{"type":"Feature","p":{"city":"京都","n":1},"note":null}
{"type":"Feature","p":{"city":"São\nPaulo","n":22},"note":null}
[1]
`))
	v.shows(`^  p.city     p.n  type\n0 京都       1    Feature\n1 São Paulo  22   Feature\n2 \[1\]$`)
	v.press("w").shows(`^1 type: Feature\n  p.city: São\n    Paulo\n  p.n: 22$`)
	view(t, newFile(t, strings.Repeat(`{"id":1}`+"\n", 9)+`{"id":2,"error":"BAD"}`)).shows(`^9 2   error=BAD$`)

	v = viewWith(t, Config{Logs: []string{newFile(t, logLines(0, 5))}, Columns: []string{"user.id"}})
	v.shows(`^4 4        2026-03-02 08:00:04.000Z INFO  event 4.`)
	v.Resize(40, 10)
	v.press("Right", "Right", "Right", "Right", "Right").shows(`^4 .*tags=\["k1"\]$`)
}

// turnLine returns a record of a transcript, with its text after an ID and the given number of earlier parts.
func turnLine(n, earlier int, text string) string {
	parts := strings.Repeat(`{"say":"an earlier zebra"},`, earlier)
	return fmt.Sprintf(`{"id":"%08d-1111-4222","ts":"2026-03-02T08:00:%02dZ","turn":{"who":"bot","parts":[%s{"n":%d},{"say":%q}]}}`+"\n", n, n, parts, n, text)
}

func TestSummaries(t *testing.T) {
	long := "Valve 1 is shut. " + strings.Repeat("The pump hums. ", 2000) + "A walrus came."
	v := view(t, newFile(t, turnLine(0, 0, "Valve 0\nis open.")+turnLine(1, 0, long)+turnLine(2, 1000, "The end.")+`{"title":"no time"}`+"\npanic\n"))
	v.shows(`^0 08:00:00 who=bot say: Valve 0 ↵ is open\. \[… \d+ B\]$`, `^1 08:00:01 who=bot say: Valve 1 is shut\..*… \[… 30\.\d kB\]$`,
		`^2 08:00:02 who=bot say: The end\.`, `^3 {10}title: no time`, `^4 \[not JSON\] panic$`)
	v.Resize(120, 24)
	v.shows(`^0 2026-03-02 08:00:00Z who=bot say: Valve 0`)
	v.press("g").enter("/bot say: the end").shows("at 2 ")
	v.enter("&walrus").shows(`^1 .*hums\. A walrus came\. \[`).enter("&")
	v.press("g", "Enter", "a", "Esc").shows(`^  id$`, `^0 00000000-1111-4222  2026-03-02 08:00:00Z who=bot say: Valve 0`)
	v.press("w").shows(`^  turn\.who: bot$`)
}

func TestOrdersKeepTheirColumns(t *testing.T) {
	const order = `{"id":1014,"customer":"ana","total":17.5,"items":[{"name":"Blue cotton shirt, large"}]}` + "\n"
	view(t, newFile(t, strings.Repeat(order, 3))).shows(`^ +id +customer +total +items`, `^2 +1014 +ana +17\.5 `)
}

func TestTableTurnsIntoSummaries(t *testing.T) {
	path := newFile(t, strings.Repeat(`{"setting":"on"}`+"\n", sampleRows))
	v := viewWith(t, Config{Logs: []string{path}, Follow: true}).shows(`^ +setting$`)
	appendTo(t, path, strings.Repeat(turnLine(0, 0, "Good morning."), sampleRows+1))
	v.await("say: Good morning.")
}

func TestBadRecordsAreVisible(t *testing.T) {
	view(t, newFile(t, "")).shows("The log is empty").press("j", "Enter", "e", "y", "v", "PgUp").enter(":50%").shows("The log is empty")

	v := view(t, newFile(t, logLines(0, 2)+"panic:\x1b]0;x\a\xff\n\n"+logLines(4, 5)))
	v.shows(`^2 \[not JSON\] panic:\\u001b\]0;x\\u0007\\xff\n3 \[blank\]\n4 `)
	v.enter("&panic").shows("1 of 5").enter("&.msg").shows("3 of 5", `not\s+JSON`)

	path := newPartition(t, logLines(0, 800))
	first := filepath.Join(path, "00000000000000000000.jsonl")
	require.NoError(t, os.WriteFile(first, []byte(strings.Replace(logLines(0, 200), "event 5.", "EVENT 5.", 1)), 0o600))
	require.NoError(t, os.Remove(filepath.Join(path, "00000000000000000400.jsonl")))
	v = view(t, path)
	v.press("g").shows(`^ +5 \[bad checksum\] .*EVENT 5`).press("m").shows(`jlq\s+repair`).press("Esc")
	for _, offset := range []string{":398", ":601"} {
		v.enter(offset).shows(`^399 .*\n400 \[200 missing records\].*\n600 `)
	}
}

func TestLargeFileGetsItsOffsetsLater(t *testing.T) {
	testplan.From(t, testplan.CI)
	const filler = 17_000
	v := startViewer(t, Config{Logs: []string{newFile(t, strings.Repeat(strings.Repeat("x", 4095)+"\n", filler)+logLines(0, 300))}}, nil)
	v.halted[jobCountLines] = true
	v.until(v.idle)
	v.selects(299).shows(`^… .*event 299`).press("g").shows(`^ *0 \[not JSON`).press("G", "PgUp", "E", "E").selects(207)
	v.enter("&.user.id == 9").selects(209).enter("&")
	require.False(t, v.snap.End.Counted())
	v.press("H").selects(209).shows(`^17209 .*event 209`, "17300 records").press("PgDn", "PgDn", "E").shows("at 17207")
}

// Keys arrive at any moment, also before the first snapshot. The seed fixes the keys, but not
// the order of the updates.
func TestRandomKeys(t *testing.T) {
	testplan.From(t, testplan.CI)
	random := testplan.Rand(t)
	keys := strings.Fields("j k b d u g G PgDn Left Right w e E n N F H Enter Enter Enter Esc Esc Tab Up f x a t r y v c h m 1 7 % Alt-b &user.id=1 /1 ?é &k1 &.user & :5 :50% :@08:01")
	odd := "\ufeff{\"\\u001b\":[[],{}],\"\":\"\\n\",\"w\":\"世界👩‍👩‍👧\u202e\"}\r\n\n7\n\"\"\n{ }\n\x9b1m\n"
	for range testplan.Count(4, 20, 20) {
		logs := []string{newFile(t, odd+logLines(0, random.IntN(150))), "-"}
		v := startViewer(t, Config{Logs: logs[:1+random.IntN(2)]}, strings.NewReader(logLines(30, 60)+odd))
		for range 200 {
			if key := keys[random.IntN(len(keys))]; strings.ContainsAny(key, "/?&:") {
				v.typed(key).Press("Enter")
			} else {
				v.Press(key)
			}
			if random.IntN(10) == 0 {
				v.Resize(1+random.IntN(100), 1+random.IntN(30))
			}
			updates := random.IntN(4) * random.IntN(40)
			v.until(func() bool { updates--; return updates < 0 || !v.Busy() })
			v.screen()
		}
	}
}
