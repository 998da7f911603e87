package ui

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"
)

const (
	// progressDelay is how long work must take before a bar appears.
	progressDelay = 500 * time.Millisecond
	// progressPeriod is how often it is drawn again.
	progressPeriod = 100 * time.Millisecond
	progressWidth  = 20
)

// Progress is a bar on stderr, if that is a terminal and the work is long.
// A nil Progress shows nothing.
//
// It is written by hand because a library for it brings a web server along:
// half of the program's size, and a sixth of the time that it takes to start.
type Progress struct {
	console *Console
	what    string

	mu         sync.Mutex
	begun      time.Time
	first      int64 // how far the work was at its first step
	stepped    bool
	drawn      time.Time
	onScreen   bool
	over       bool
	width      func() int // columns of the terminal, which may change
	terminator string     // takes the rest of a line away
}

// Progress prepares a bar for work that begins now.
func (a *Console) Progress(what string) *Progress {
	if !IsTerminal(a.Stderr) || os.Getenv("TERM") == "dumb" {
		return nil
	}
	bar := newProgress(a, Visible(what))
	a.bar.Store(bar)
	return bar
}

func newProgress(a *Console, what string) *Progress {
	return &Progress{console: a, what: what, begun: time.Now(), width: func() int { return Columns(a.Stderr) }, terminator: "\x1b[K"}
}

// Columns is the width of a terminal, or what most have.
func Columns(stream any) int {
	if f, ok := stream.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width
		}
	}
	return 80
}

// Set shows how far the work is, in bytes. Where total is -1, as it is of a
// pipe, the bar shows the rate.
func (p *Progress) Set(done, total int64) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over {
		return
	}
	now := time.Now()
	if !p.stepped {
		// Work that goes on where it ended last time has a rate of what is new.
		p.first, p.stepped = done, true
	}
	if now.Sub(p.begun) < progressDelay || now.Sub(p.drawn) < progressPeriod {
		return
	}
	p.drawn, p.onScreen = now, true
	text := p.text(done, total, now.Sub(p.begun))
	// A bar that cannot be drawn does no harm.
	_, _ = fmt.Fprintf(p.console.Stderr, "\r%s%s", TruncateLeft(text, p.width()-1), p.terminator)
}

// text is the bar: what is done, how much of it, how fast, and how long it
// will take.
func (p *Progress) text(done, total int64, took time.Duration) string {
	rate := float64(done-p.first) / took.Seconds()
	speed := Bytes(int64(rate)) + "/s"
	if total <= 0 {
		return fmt.Sprintf("%s  %s  %s", p.what, Bytes(done), speed)
	}
	part := min(1, float64(done)/float64(total))
	full := int(part * progressWidth)
	eta := "--"
	if rate > 0 {
		eta = etaText(time.Duration(float64(max(0, total-done)) / rate * float64(time.Second)))
	}
	return fmt.Sprintf("%s %3.0f%% [%s%s] %s of %s  %s  ETA %s", p.what, part*100,
		strings.Repeat("=", full), strings.Repeat(" ", progressWidth-full), Bytes(done), Bytes(total), speed, eta)
}

// etaText is a length of time to the second: 7s, 1m20s, 2h05m.
func etaText(d time.Duration) string {
	switch s := int64(min(d, 1000*time.Hour).Seconds() + 0.5); {
	case s < 60:
		return fmt.Sprintf("%ds", s)
	case s < 3600:
		return fmt.Sprintf("%dm%02ds", s/60, s%60)
	default:
		return fmt.Sprintf("%dh%02dm", s/3600, s/60%60)
	}
}

// TruncateLeft cuts a line to what a terminal of so many columns has room for: in
// front, because what changes is behind.
func TruncateLeft(text string, most int) string {
	letters := []rune(text)
	if len(letters) <= most {
		return text
	}
	if most < 2 {
		return ""
	}
	return "…" + string(letters[len(letters)-most+1:])
}

// clear makes room for a report; the bar is drawn again with the next step.
func (p *Progress) clear() { p.clearAnd(false) }

func (p *Progress) clearAnd(over bool) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.over = p.over || over
	if p.onScreen {
		_, _ = fmt.Fprint(p.console.Stderr, "\r"+p.terminator)
		p.onScreen = false
	}
}

// Finish takes the bar away for good.
func (p *Progress) Finish() {
	p.clearAnd(true)
	if p != nil {
		p.console.bar.CompareAndSwap(p, nil)
	}
}
