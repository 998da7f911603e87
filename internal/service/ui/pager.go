package ui

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"
)

const defaultPager = "less"

// pagerCommand returns the command line for a value of --pager, or "" for no pager.
func pagerCommand(setting string, lookupEnv func(string) (string, bool)) string {
	if setting == "auto" || setting == "" {
		term, _ := lookupEnv("TERM")
		// Emacs gives its commands a terminal, but most of its buffers pass no keys to a pager.
		emacs, _ := lookupEnv("INSIDE_EMACS")
		if term == "dumb" || term == "" || emacs != "" {
			return ""
		}
		var chosen bool
		if setting, chosen = lookupEnv("PAGER"); !chosen {
			setting = defaultPager
		}
	}
	if setting == "never" || setting == "cat" {
		return ""
	}
	return setting
}

// Paginate sends further output through a pager if stdout is a terminal and the
// output does not fit on it. setting is "auto" (or empty), "never" or a shell command.
func (o *Output) Paginate(setting string) {
	terminal, isFile := o.Raw.(*os.File)
	command := pagerCommand(setting, os.LookupEnv)
	if !o.Terminal || !isFile || !runnable(command) {
		return
	}
	columns, rows, err := term.GetSize(int(terminal.Fd()))
	if err != nil || rows < 2 || columns < 1 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.pager == nil && !o.live && o.flush() == nil {
		o.pager = &pager{terminal: terminal, command: command, columns: columns, room: rows - 1}
		o.buf.Reset(o.pager)
	}
}

// runnable reports whether a shell command may name an existing program.
func runnable(command string) bool {
	if strings.ContainsAny(command, "|&;<>()$`\\\"'*?[#~=%") {
		return true // only the shell can resolve it
	}
	words := strings.Fields(command)
	if len(words) == 0 {
		return false
	}
	_, err := exec.LookPath(words[0])
	return err == nil
}

// pager holds output until it exceeds the screen, and then starts the pager program.
// As in git, Ctrl-C then belongs to that program, and quitting it ends jlq.
type pager struct {
	terminal *os.File
	command  string
	columns  int
	room     int // how many more lines fit on the screen

	held    []byte
	direct  bool // output goes straight to the terminal, and no pager will be started
	process *exec.Cmd
	in      *os.File
}

// Write implements [io.Writer].
func (p *pager) Write(data []byte) (int, error) {
	switch {
	case p.direct:
		return p.terminal.Write(data)
	case p.in != nil:
		return p.in.Write(data)
	}
	p.held = append(p.held, data...)
	p.room -= screenLines(data, p.columns)
	if p.room >= 0 {
		return len(data), nil
	}
	_ = p.start() // on failure, release falls back to the terminal
	if err := p.release(); err != nil {
		return 0, err
	}
	return len(data), nil
}

// release writes the held output to the program if it runs, or else to the terminal.
func (p *pager) release() error {
	held, to := p.held, p.in
	p.held = nil
	if to == nil {
		p.direct, to = true, p.terminal
	}
	if len(held) == 0 {
		return nil
	}
	_, err := to.Write(held)
	return err
}

func (p *pager) start() error {
	out, in, err := os.Pipe()
	if err != nil {
		return err
	}
	p.process = exec.Command("sh", "-c", p.command)
	p.process.Stdin, p.process.Stdout, p.process.Stderr = out, p.terminal, os.Stderr
	// By default, show colors and keep the text on the screen. Later entries take precedence.
	p.process.Env = append([]string{"LESS=FRX", "LV=-c", "LESSCHARSET=utf-8"}, os.Environ()...)
	err = errors.Join(p.process.Start(), out.Close())
	if err != nil {
		return errors.Join(err, in.Close())
	}
	p.in = in
	signal.Ignore(os.Interrupt)
	return nil
}

// started reports whether the pager has the terminal.
func (p *pager) started() bool { return p != nil && p.in != nil }

// close writes the held output and waits for the program to exit.
func (p *pager) close() error {
	if !p.started() {
		return p.release()
	}
	err := p.in.Close()
	// The pager reports its own errors, and its exit code is not that of jlq.
	_ = p.process.Wait()
	return err
}

// screenLines estimates how many lines text fills on the screen. Long lines wrap, and
// color sequences have no width.
func screenLines(text []byte, columns int) (lines int) {
	column, sequence := 0, false
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		i += size
		switch {
		case sequence:
			sequence = r < '@' || r > '~' || r == '['
		case r == '\x1b':
			sequence = true
		case r == '\n':
			lines, column = lines+1, 0
		case column == columns:
			lines, column = lines+1, 1
		default:
			column++
		}
	}
	return lines
}
