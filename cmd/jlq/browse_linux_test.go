package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBrowseLivePipe(t *testing.T) {
	b := newBrowseTerminal(t)
	b.run("mkfifo pipe")
	pipe, err := os.OpenFile(filepath.Join(b.dir, "pipe"), os.O_RDWR, 0)
	require.NoError(t, err)
	defer pipe.Close()
	send := func(n int) {
		_, err := fmt.Fprintln(pipe, browseRecord(n))
		require.NoError(t, err)
	}
	b.typed("jlq browse <pipe")
	b.awaitText(`^ stdin `)
	for n := range 2 {
		send(n)
		b.at(n)
	}
	b.press("k")
	b.at(0)
	send(2)
	b.awaitText(`paused, 1 new  at 0 `)
	b.press("G")
	b.awaitText(`following  at 2 `)
	b.quit()
}

func TestBrowseResize(t *testing.T) {
	b := newBrowseTerminal(t)
	b.typed("jlq browse app.jsonl")
	b.at(99)
	for _, size := range [][2]int{{120, 40}, {50, 8}, {80, 24}} {
		b.tmux("resize-window", "-x", fmt.Sprint(size[0]), "-y", fmt.Sprint(size[1]))
		b.awaitText(fmt.Sprintf(`\A(.*\n){%d}.*event 99\n.{%d}100%%$`, size[1]-3, size[0]-len("100% ")))
	}
	b.press("v")
	b.awaitText(`\(END\)`)
	b.tmux("resize-window", "-x", "100", "-y", "30")
	b.awaitText(`\A(.*\n){29}.*\(END\)`)
	b.press("q")
	b.awaitText(`\A(.*\n){28}.{95}100%$`)
	b.quit()
}

func TestBrowseMouseAndPaste(t *testing.T) {
	b := newBrowseTerminal(t)
	b.typed("jlq browse app.jsonl 0")
	b.at(0)
	for _, step := range []struct {
		key    string
		offset int
	}{{"\x1b[<65;9;9M", 3}, {"Down", 4}, {"\x1b[<64;9;9M", 1}, {"End", 99}, {"Up", 98}, {"Home", 0}} {
		b.press(step.key)
		b.at(step.offset)
	}
	b.awaitText(`^ *5 `)
	b.press("\x1b[<0;9;10M\x1b[<0;9;10m") // a click
	b.at(5)
	b.tmux("set-buffer", "q", ";", "paste-buffer", "-dp") // pasted text is no command
	b.press(":")
	b.tmux("set-buffer", "42", ";", "paste-buffer", "-dp")
	b.awaitOutput(`^1 3,22$`, "display", "-p", "#{cursor_flag} #{cursor_x},#{cursor_y}")
	b.press("Enter")
	b.at(42)
	b.quit()
}

func TestBrowseWideCharacters(t *testing.T) {
	b := newBrowseTerminal(t)
	record := `{"level":"info","msg":"🌻e` + "\u0301" + strings.Repeat("京", 70) + `."}`
	b.write("wide.jsonl", record+"\n")
	b.typed("jlq browse wide.jsonl")
	b.awaitText("INFO +🌻e\u0301京{30,35} ?…$")
	b.press("w")
	require.Equal(t, 70, strings.Count(b.awaitText(`京\.$`), "京"))
	require.Equal(t, record, b.copied())
	b.press("/", "京京")
	b.awaitOutput(`^1 5$`, "display", "-p", "#{cursor_flag} #{cursor_x}")
	b.press("Enter")
	b.quit()
}

func TestBrowseControlSequences(t *testing.T) {
	const (
		raw     = "\x1b]2;title\a\x1b]52;c;eA==\a\u009b2J"
		escaped = `\u001b]2;title\u0007\u001b]52;c;eA==\u0007\u009b2J`
	)
	b := newBrowseTerminal(t)
	b.write("bad"+raw+".jsonl", fmt.Sprintf("text %s\n"+`{"k%s":"%[2]s","level":"info","msg":"%[2]s"}`+"\n", raw, escaped))
	title := b.tmux("display", "-p", "#{pane_title}")
	b.tmux("pipe-pane", "cat >'"+b.dir+"/sent'")
	b.typed("jlq browse bad*")
	b.at(1)
	for _, step := range [][2]string{
		{"w", `INFO(.|\n)*2J(.|\n)*2J(.|\n)*2J`}, {"Enter", `\ARecord 1`}, {"t", `\A.*title.*\n(.|\n)*100(\.0)?%.*title`}, {"Escape", `\ARecord 1`},
		{"f", `& \.`}, {"c", `^jlq cat`}, {"m", `\ANotices`}, {"&", `^&`},
	} {
		b.press(step[0])
		b.awaitText(step[1])
	}
	require.Equal(t, title, b.tmux("display", "-p", "#{pane_title}"))
	b.press("Enter")
	b.quit()
	require.Empty(t, b.tmux("list-buffers"))
	b.run("until grep -q 'end 2: [0]' sent; do sleep 0.05; done")
	require.NotRegexp(t, "\x1b]5?2;|\a|\u009b", b.read("sent"))
}

func TestBrowseColors(t *testing.T) {
	const color, reverse = `\x1b\[(\d+;)*[349][0-8][;m]`, `\x1b\[(\d+;)*7m`
	b := newBrowseTerminal(t)
	b.typed("jlq browse app.jsonl")
	b.await(color + "INFO")
	b.quit()
	b.typed("NO_COLOR=1 jlq browse app.jsonl")
	b.awaitText(`^all +100 `)
	require.NotRegexp(t, color, b.await(reverse+`.*event 99`))
	b.quit()
	b.typed("LC_ALL=C jlq browse app.jsonl")
	require.NotRegexp(t, `[^\n -~]|\?`, b.awaitText(`^all +100 .*#`))
	b.quit()
}

// The command that c shows must print the records on the screen.
func TestBrowseCommand(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ args, filter, want string }{
		"layout":    {args: `--time-field at --time-layout '%d/%m/%Y %H:%M' --zone +02:00 --since 2026-01-02T01:02Z --until 2026-01-02T03:04 --scan ./-*`, want: "2 3"},
		"related":   {args: `--level error --where '.n > 0' --where '.n < 3 || .n == 9' --related k --max-record 32M --no-search-index -- -*`, want: "1 4"},
		"latest":    {args: `--latest k -o :5 --fields k ./-*`, want: "2 3 4"},
		"from end":  {args: `-o -2 -f --input lines --slack 5m --spool-limit 1M app.jsonl`, want: "98 99"},
		"merged":    {args: `--until 2026-01-02T03:00:02 app.jsonl ./-*`, want: "0 0 1 1"},
		"recursive": {args: `--recursive --order partition --until 2026-01-02T03:00:02 .`, want: "0 1 0 1"},
		"words":     {args: `./-*`, filter: "IT'S $(false) -e `false` !! && .n > 3 && .s != \"'\\\"$HOME\"", want: "4 5"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBrowseTerminal(t)
			b.useBash()
			var records strings.Builder
			for n := range 6 {
				fmt.Fprintf(&records, `{"ts":"2026-01-02T03:00:0%dZ","at":"02/01/2026 03:0%[1]d","msg":"event %[1]d","n":%[1]d,"k":%d,"level":%q,"s":%q}`+"\n",
					n, n%3, []string{"info", "error"}[n%2], "it's $(false) -e `false` !!")
			}
			b.write("-it's $(false)\t!! *.jsonl", records.String())
			b.typed("jlq browse " + c.args)
			b.awaitText(`  at `)
			if c.filter != "" {
				b.press("&", c.filter, "Enter")
				b.awaitText(`2 of 6`)
			}
			events := func(text string) string {
				return strings.ReplaceAll(strings.Join(regexp.MustCompile(`event \d+`).FindAllString(text, -1), " "), "event ", "")
			}
			require.Equal(t, c.want, events(b.awaitText("event "+strings.ReplaceAll(c.want, " ", `.*\n.*event `))))
			b.press("c")
			b.awaitText(`^jlq cat`)
			command := b.copied()
			b.quit()
			b.run(command + " >printed")
			require.Equal(t, c.want, events(b.read("printed")), command)
		})
	}
}

func TestBrowseChangesNoFile(t *testing.T) {
	const list = `find logs -printf '%p %s %T@ %C@\n'`
	b := newBrowseTerminal(t)
	b.run("mkdir logs && cp app.jsonl logs && jlq append --sync os logs/orders app.jsonl && " + list + " >before")
	for _, log := range []string{"logs/app.jsonl", "logs/orders"} {
		b.typed("jlq browse -f " + log)
		b.at(99)
		b.press(":", "@03:01", "Enter")
		b.at(60)
		b.press("&", `"event 6"`, "Enter")
		b.awaitText(`at 60  11 of 100`)
		require.Equal(t, browseRecord(60), b.copied())
		b.quit()
	}
	b.run(list + " | diff before -")
}

func TestBrowseExamples(t *testing.T) {
	b := newBrowseTerminal(t)
	b.write("world", exampleWorld)
	b.write("kubectl", "#!/bin/sh\ncat app.jsonl\n")
	b.run("PATH=$PWD:$PATH; sh world nothing && jlq topic create orders --partitions 1 && jlq append --sync os orders app.jsonl")
	for line := range strings.SplitSeq(newApp(nil, nil, nil).browseCmd().Example, "\n") {
		command, _, _ := strings.Cut(line, " # ")
		b.typed(command)
		b.awaitText(`ERROR time out`)
		b.quit()
	}
}

// TestBrowseOutage finds the cause of the sample's outage, and checks the picture of it.
func TestBrowseOutage(t *testing.T) {
	b := newBrowseTerminal(t)
	sample, err := os.ReadFile("../../testdata/sample/shop.jsonl")
	require.NoError(t, err)
	b.write("shop.jsonl", string(sample))
	b.tmux("resize-window", "-x", "110", "-y", "24")
	b.run(`until [ "$(stty size)" = "24 110" ]; do sleep 0.05; done`)
	b.typed("jlq browse shop.jsonl")
	b.awaitText(`^error +259 (.|\n)*at 2999 `)

	// The histogram shows where the errors begin.
	b.press(":", "@08:42", "Enter")
	const full = `(^\d+ .*\n){18}.*` // where a jump scrolls to depends on the rows that are loaded
	b.awaitText(full + `at 1319 `)
	b.press("e")
	b.awaitText(full + `at 1325 `)
	b.press("Enter")
	b.awaitText(`msg: "bank does not answer"`)

	// The failing service had a new version two minutes earlier.
	b.press("j", "j", "f")
	b.awaitText(full + `at 1325  755 of 3000`)
	b.press("?", "version", "Enter")
	b.awaitText(full + `at 1267 `)
	b.press("e")
	b.awaitText(full + `at 1271 `)
	b.press("e")
	b.awaitText(`^all +755 .*\n.*\n` + full + `"payments" +at 1325  755 of 3000.*\n.*q quit`)
	capture := b.tmux("capture-pane", "-e", "-N", "-p")
	require.Contains(t, capture, "rolled out")

	// The rollback ends the outage.
	b.press("N")
	b.awaitText(`^1965 .*version rolled back`)
	b.quit()

	draw := exec.Command("go", "run", "../../internal/dev/tools/picture", "-capture", "jlq browse: a histogram of levels, and the errors that follow a new version of a service")
	draw.Stdin, draw.Stderr = strings.NewReader(capture), t.Output()
	got, err := draw.Output()
	require.NoError(t, err)
	const picture = "../../docs/images/browse.svg"
	if *updateReference {
		require.NoError(t, os.WriteFile(picture, got, 0o644))
	}
	want, err := os.ReadFile(picture)
	require.NoError(t, err)
	require.True(t, string(want) == string(got), "to accept this screen, run go test ./cmd/jlq -run TestBrowseOutage -update\n%s", capture)
}
