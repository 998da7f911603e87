// Package ui writes the output of the jlq command: buffered and paged data on
// stdout, messages and progress bars on stderr, and tables and numbers as text.
//
// Paths and records are untrusted, so characters that could control a terminal
// are escaped.
package ui

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/recordfmt"
)

// Console coordinates stdout and stderr, which may share a screen. It is safe for
// concurrent use.
type Console struct {
	Out    *Output
	Stderr io.Writer // for child processes; messages go through Report

	// Notices has every notice of the command, including those that only a summary shows.
	Notices notice.Collector

	// Terms words advice for the running command, and leaves out the advice that it cannot follow.
	Terms notice.Terms

	bar      atomic.Pointer[Progress]             // the active bar, or nil
	diverted atomic.Pointer[func(message string)] // if not nil, receives the messages in place of stderr, while a viewer uses the screen

	mu       sync.Mutex
	deferred []byte // the messages to print after a pager, if one starts
}

// New returns a console. When done, the caller closes Out and then calls
// [Console.FlushReports].
func New(stdout, stderr io.Writer) *Console {
	return &Console{Out: newOutput(stdout), Stderr: stderr}
}

// Report prints a message to stderr with the prefix "jlq: ".
func (c *Console) Report(layout string, args ...any) {
	if to := c.diverted.Load(); to != nil {
		(*to)(fmt.Sprintf(layout, args...))
		return
	}
	b := []byte("jlq: ")
	for line := range strings.SplitSeq(strings.TrimRight(fmt.Sprintf(layout, args...), "\n"), "\n") {
		b = append(recordfmt.AppendVisible(b, []byte(line)), '\n')
	}
	c.ClearProgress()
	if c.Out.Terminal {
		_ = c.Out.Show() // keeps the screen in order; the error is sticky
		if IsTerminal(c.Stderr) {
			// The first page of a pager scrolls earlier messages off the screen, so some of those are kept too.
			const maxEarly = 4 << 10
			paged := c.Out.Paged()
			c.mu.Lock()
			if paged || len(c.deferred) < maxEarly {
				c.deferred = append(c.deferred, b...)
			}
			c.mu.Unlock()
			if paged {
				return
			}
		}
	}
	_, _ = c.Stderr.Write(b) // a failure of stderr cannot be reported
}

// Divert passes messages to a program that uses the whole screen, and turns off progress bars,
// until restore is called. The messages are not escaped. to must be safe to call concurrently.
func (c *Console) Divert(to func(message string)) (restore func()) {
	c.diverted.Store(&to)
	return func() { c.diverted.Store(nil) }
}

// Hint reports a suggested action, unless text is empty.
func (c *Console) Hint(text string) {
	if text != "" {
		c.Report("hint: %s", text)
	}
}

// FlushReports prints the messages that a pager has hidden.
func (c *Console) FlushReports() {
	if !c.Out.Paged() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	_, _ = c.Stderr.Write(c.deferred) // a failure of stderr cannot be reported
	c.deferred = nil
}

// ClearProgress erases the active progress bar until its next update.
func (c *Console) ClearProgress() { c.bar.Load().clear() }
