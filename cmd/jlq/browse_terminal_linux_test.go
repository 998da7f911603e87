package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

const (
	// modes prints 1 for each mode that is on.
	modes = "#{alternate_on}#{mouse_any_flag}#{keypad_cursor_flag} #{cursor_flag}#{wrap_flag}"
	// browsePipe makes a temporary copy, and writes the viewer's process ID to a file.
	browsePipe = `cat app.jsonl | sh -c 'echo $$ >pid; exec jlq browse'`
)

// browseTerminal is a shell in a directory that has app.jsonl, with 100 records.
type browseTerminal struct {
	*realTerminal
	dir, tmp string
}

func newBrowseTerminal(t *testing.T) *browseTerminal {
	testplan.From(t, testplan.CI)
	t.Parallel()
	b := &browseTerminal{dir: t.TempDir(), tmp: t.TempDir()}
	b.realTerminal = newTerminal(t, b.dir, "TMPDIR="+b.tmp)
	var records strings.Builder
	for n := range 100 {
		records.WriteString(browseRecord(n) + "\n")
	}
	b.write("app.jsonl", records.String())
	b.tmux("set", "-g", "set-clipboard", "on")
	b.run("stty -g >stty")
	return b
}

func browseRecord(n int) string {
	return fmt.Sprintf(`{"ts":"2026-01-02T03:%02d:%02dZ","level":"info","msg":"event %d"}`, n/60, n%60, n)
}

func (b *browseTerminal) write(name, text string) {
	require.NoError(b.t, os.WriteFile(filepath.Join(b.dir, name), []byte(text), 0o700))
}

func (b *browseTerminal) read(name string) string {
	data, err := os.ReadFile(filepath.Join(b.dir, name))
	require.NoError(b.t, err)
	return string(data)
}

func (b *browseTerminal) run(command string) {
	b.t.Helper()
	b.typed(command)
	b.ended(0, "")
}

// useBash replaces the shell with one that changes the terminal's settings at its prompt.
func (b *browseTerminal) useBash() {
	if _, err := exec.LookPath("bash"); err != nil {
		b.t.Skip("no bash")
	}
	b.typed("exec env HISTFILE= PS1='bash> ' bash --norc")
	b.await(`^bash> $`)
}

// at waits until the status line names a record.
func (b *browseTerminal) at(offset int) {
	b.t.Helper()
	b.awaitText(fmt.Sprintf(`  at %d  `, offset))
}

// copied presses y and returns the clipboard.
func (b *browseTerminal) copied() string {
	b.t.Helper()
	b.press("y")
	b.awaitOutput(`bytes`, "list-buffers")
	return b.tmux("show-buffer", ";", "delete-buffer")
}

// signal sends a signal to the viewer of browsePipe.
func (b *browseTerminal) signal(s syscall.Signal) {
	pid, err := strconv.Atoi(strings.TrimSpace(b.read("pid")))
	require.NoError(b.t, err)
	require.NoError(b.t, syscall.Kill(pid, s))
}

func (b *browseTerminal) tmpIsEmpty() bool {
	entries, err := os.ReadDir(b.tmp)
	return err == nil && len(entries) == 0
}

// restored waits for the shell, and checks that the terminal is as it was.
func (b *browseTerminal) restored(code int) {
	b.t.Helper()
	b.awaitText(fmt.Sprintf(`end %d: %d$`, b.n, code))
	require.Equal(b.t, "000 11\n", b.tmux("display", "-p", modes))
	b.run("stty -g | cmp - stty")
}

func (b *browseTerminal) quit() {
	b.t.Helper()
	b.press("q")
	b.restored(0)
	require.True(b.t, b.tmpIsEmpty())
}

func TestBrowseExit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		key    string
		signal syscall.Signal
		code   int
	}{
		"q": {key: "q"}, "Ctrl-C": {key: "C-c"},
		"SIGINT":  {signal: syscall.SIGINT, code: 130},
		"SIGTERM": {signal: syscall.SIGTERM, code: 143},
		"SIGHUP":  {signal: syscall.SIGHUP, code: 129},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBrowseTerminal(t)
			b.typed(browsePipe)
			b.awaitText(`^all +100 (.|\n)*stdin +at 99 `) // Ctrl-C has nothing left to cancel
			b.awaitOutput("111 00", "display", "-p", modes)
			require.False(t, b.tmpIsEmpty())
			if c.key != "" {
				b.press(c.key)
			} else {
				b.signal(c.signal)
			}
			b.restored(c.code)
			require.True(t, b.tmpIsEmpty())
		})
	}
}

// The shell waits for the writer of a pipe, which notices no closed pipe while it is silent.
func TestBrowseInterruptsPipeline(t *testing.T) {
	b := newBrowseTerminal(t)
	b.run("sleep 600 & other=$!")
	for _, flags := range []string{"", "-f"} {
		b.typed("(cat app.jsonl; exec sleep 600) | jlq browse " + flags)
		b.at(99)
		b.press("/", "one two", "\x1bb", "\x1b\x7f", "\x1b[1;5C", "!") // Option-Left, Option-Backspace, Ctrl-Right
		b.awaitText(`^/two!$`)
		b.press("C-c", "C-c") // the first closes the prompt
		b.restored(130)
		require.True(t, b.tmpIsEmpty())
	}
	b.run("kill $other") // another job was not signaled
}

func TestBrowseClosedTerminal(t *testing.T) {
	t.Parallel()
	for key, shown := range map[string]string{"k": "at 98", "v": `"event 99"`, "C-z": "Stopped"} {
		t.Run(key, func(t *testing.T) {
			b := newBrowseTerminal(t)
			b.useBash()
			b.typed(browsePipe)
			b.at(99)
			b.press(key)
			b.awaitText(shown)
			require.False(t, b.tmpIsEmpty())
			b.tmux("kill-server")
			require.Eventually(t, b.tmpIsEmpty, hangTimeout, 10*time.Millisecond)
		})
	}
}

func TestBrowseJobControl(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		command    string
		background bool
	}{
		"file":       {"jlq browse app.jsonl", false},
		"pipeline":   {"tail -n 100 -f app.jsonl | jlq browse", false},
		"background": {"tail -n 100 -f app.jsonl | jlq browse", true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBrowseTerminal(t)
			b.useBash()
			suspend := func() {
				b.press("C-z")
				b.restored(128 + int(syscall.SIGTSTP))
				if c.background {
					b.typed("bg")
					b.restored(0)
				}
			}
			b.typed(c.command)
			b.at(99)
			suspend()
			b.typed("fg")
			b.at(99)
			b.press("k")
			b.at(98)
			suspend()
			b.typed("kill %1; while kill -0 %1; do sleep 0.05; jobs; done")
			b.restored(0)
			require.True(t, b.tmpIsEmpty())
		})
	}
}

// The settings to restore are those that the shell makes for a foreground job.
func TestBrowseStartedInBackground(t *testing.T) {
	b := newBrowseTerminal(t)
	b.useBash()
	b.run(browsePipe + " & true")
	require.Eventually(t, func() bool { return !b.tmpIsEmpty() }, hangTimeout, 10*time.Millisecond)
	b.restored(0)
	b.typed("fg")
	b.at(99)
	b.quit()
}

func TestBrowseEditor(t *testing.T) {
	t.Parallel()
	for name, command := range map[string]string{"file": "jlq browse app.jsonl", "pipe": browsePipe} {
		t.Run(name, func(t *testing.T) {
			b := newBrowseTerminal(t)
			b.typed(command)
			b.at(99)
			b.press(":", "40", "Enter")
			for n := 40; n < 43; n++ {
				b.at(n)
				b.press("v")
				b.awaitText(`\A` + browseRecord(n))
				if n > 40 {
					b.press("C-c")
					require.Eventually(t, func() bool { // less drops the keys that arrive with the signal
						b.press("g")
						return strings.HasPrefix(b.tmux("capture-pane", "-p"), browseRecord(0))
					}, hangTimeout, 50*time.Millisecond)
				}
				b.press("q")
				b.at(n)
				b.press("j")
			}
			b.at(43)
			b.quit()
		})
	}
}

func TestBrowseSignalInEditor(t *testing.T) {
	b := newBrowseTerminal(t)
	b.typed(browsePipe)
	b.at(99)
	b.press("v")
	b.awaitText(`\(END\)`)
	b.signal(syscall.SIGTERM)
	b.restored(143)
	require.True(t, b.tmpIsEmpty())
}

func TestBrowseUnknownEditor(t *testing.T) {
	b := newBrowseTerminal(t)
	b.write("unknown", "#!/bin/sh\necho \"$@\" >args; exit 7\n")
	b.typed("EDITOR=./unknown jlq browse app.jsonl 40")
	b.at(40)
	b.press("v")
	b.awaitText(`go to line 41,(.|\n)*^Press Enter`)
	require.NoFileExists(t, filepath.Join(b.dir, "args"))
	b.press("Enter")
	b.awaitText(`at 40 .*\n.*exit status 7`)
	require.Equal(t, "app.jsonl\n", b.read("args"))
	b.quit()
}

// tcell cannot release the terminal while its queue of events is full.
func TestBrowseManyKeysAhead(t *testing.T) {
	b := newBrowseTerminal(t)
	b.write("less", "#!/bin/sh\necho editing; while [ ! -e done ]; do sleep 0.05; done\n")
	b.typed("EDITOR=./less jlq browse app.jsonl")
	b.at(99)
	b.press(strings.Repeat("gG", 20) + "v" + strings.Repeat("z", 3000))
	b.awaitText(`editing`)
	b.write("done", "")
	b.awaitText(`  at \d+  `)
	b.press(strings.Repeat("gG", 20) + "q" + strings.Repeat("z", 500))
	b.awaitText(fmt.Sprintf(`end %d: 0$`, b.n))
}

func TestBrowseKeysThatAreNotUTF8(t *testing.T) {
	b := newBrowseTerminal(t)
	b.typed("jlq browse app.jsonl")
	b.at(99)
	b.press("-H", "80", "e9", "ff")
	b.press("Home")
	b.at(0)
	b.quit()
}

func TestBrowseRefusals(t *testing.T) {
	b := newBrowseTerminal(t)
	for command, message := range map[string]string{
		"jlq browse":                     "a LOG or piped input",
		"jlq browse -":                   "stdin is the keyboard",
		"jlq browse absent.jsonl":        "absent.jsonl",
		"TERM=dumb jlq browse app.jsonl": "needs a terminal",
	} {
		b.typed(command)
		b.ended(exitUsage, `^jlq: .*`+message+`(.|\n)*`)
		b.restored(exitUsage)
	}
}
