package ui

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	// progressDelay is how long work must take before a bar appears.
	progressDelay = 500 * time.Millisecond
	// progressPeriod is the minimum time between redraws.
	progressPeriod = 100 * time.Millisecond
	progressWidth  = 20
	eraseLine      = "\x1b[K"
)

// Progress is a progress bar on stderr that appears only if the work takes a while.
// It is safe for concurrent use. A nil Progress shows nothing.
//
// A progress bar library would add net/http, which is half of the binary size and
// a sixth of the start time.
type Progress struct {
	console *Console
	label   string

	mu       sync.Mutex
	begun    time.Time
	first    int64 // the bytes that were already done at the first update, which the rate excludes
	stepped  bool
	drawn    time.Time
	onScreen bool
	finished bool
	width    func() int // returns the terminal's current number of columns
}

// Progress starts a bar. It returns nil if stderr cannot show one.
func (c *Console) Progress(label string) *Progress {
	if !IsTerminal(c.Stderr) || os.Getenv("TERM") == "dumb" || c.diverted.Load() != nil {
		return nil
	}
	bar := newProgress(c, Visible(label))
	c.bar.Store(bar)
	return bar
}

func newProgress(c *Console, label string) *Progress {
	return &Progress{console: c, label: label, begun: time.Now(), width: func() int { return Columns(c.Stderr) }}
}

// Set reports that done of total bytes are processed. If total is not positive,
// the bar shows only the amount and the rate.
func (p *Progress) Set(done, total int64) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.finished {
		return
	}
	now := time.Now()
	if !p.stepped {
		// The rate of resumed work counts only the new bytes.
		p.first, p.stepped = done, true
	}
	if now.Sub(p.begun) < progressDelay || now.Sub(p.drawn) < progressPeriod {
		return
	}
	p.drawn, p.onScreen = now, true
	text := p.text(done, total, now.Sub(p.begun))
	// A bar that cannot be drawn does no harm.
	_, _ = fmt.Fprintf(p.console.Stderr, "\r%s%s", TruncateLeft(text, p.width()-1), eraseLine)
}

// text renders the bar.
func (p *Progress) text(done, total int64, took time.Duration) string {
	rate := float64(done-p.first) / took.Seconds()
	speed := Bytes(int64(rate)) + "/s"
	if total <= 0 {
		return fmt.Sprintf("%s  %s  %s", p.label, Bytes(done), speed)
	}
	part := min(1, float64(done)/float64(total))
	full := int(part * progressWidth)
	eta := "--"
	if rate > 0 {
		eta = etaText(time.Duration(float64(max(0, total-done)) / rate * float64(time.Second)))
	}
	return fmt.Sprintf("%s %3.0f%% [%s%s] %s of %s  %s  ETA %s", p.label, part*100,
		strings.Repeat("=", full), strings.Repeat(" ", progressWidth-full), Bytes(done), Bytes(total), speed, eta)
}

// etaText formats a duration as 7s, 1m20s or 2h05m.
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

// clear erases the bar until the next update.
func (p *Progress) clear() { p.erase(false) }

func (p *Progress) erase(finished bool) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.finished = p.finished || finished
	if p.onScreen {
		_, _ = fmt.Fprint(p.console.Stderr, "\r"+eraseLine)
		p.onScreen = false
	}
}

// Finish erases the bar permanently. It may be called more than once.
func (p *Progress) Finish() {
	p.erase(true)
	if p != nil {
		p.console.bar.CompareAndSwap(p, nil)
	}
}
