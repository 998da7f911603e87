package ui

import (
	"sync"

	"example.com/jlq/internal/base/human"
)

// longCount is the number of counted bytes from which an index is suggested.
const longCount = int64(1) << 30

// Counting shows the progress of counting the lines of an unindexed file. It is safe
// for concurrent use.
type Counting struct {
	console *Console
	path    string

	mu    sync.Mutex
	bar   *Progress // nil while no count is in progress, or while another progress bar is shown
	last  int64
	bytes int64 // the bytes scanned so far, in all passes over the file
}

// Counting returns the progress display for the file at path.
func (c *Console) Counting(path string) *Counting { return &Counting{console: c, path: path} }

// Set reports progress in bytes. A pass ends when done equals total.
func (c *Counting) Set(done, total int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if done == total {
		c.bar.Finish()
		c.bar, c.last = nil, 0
		return
	}
	if c.bar == nil && c.console.bar.Load() == nil && !c.console.Out.Paged() {
		c.bar = c.console.Progress("count " + c.path)
	}
	if c.last > 0 {
		c.bytes += done - c.last
		c.bar.Set(done, total)
	}
	c.last = done
}

// Hint suggests building an index if much was counted.
func (c *Counting) Hint() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes >= longCount {
		c.console.Hint("finding offsets required scanning " + Bytes(c.bytes) + "; run 'jlq index " + human.ShellPath(c.path) + "' to avoid this")
	}
}
