package ui

import "sync"

// longCount is how many bytes of lines are counted before it is worth saying how that
// is avoided.
const longCount = int64(1) << 30

// Counting shows how far the lines of a file without index are counted. It is safe for
// concurrent use.
type Counting struct {
	console *Console
	path    string

	mu    sync.Mutex
	bar   *Progress // nil while nothing is counted, or another bar is there
	last  int64
	bytes int64 // that were counted
}

// Counting returns the progress display for the file at path.
func (c *Console) Counting(path string) *Counting { return &Counting{console: c, path: path} }

// Set takes how far it is; at last done is total.
func (c *Counting) Set(done, total int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if done == total {
		if c.bar != nil {
			c.bar.Finish()
		}
		c.bar, c.last = nil, 0
		return
	}
	if c.bar == nil && c.console.bar.Load() == nil && !c.console.Out.Paged() {
		c.bar = c.console.Progress("count " + c.path)
	}
	if c.last > 0 {
		c.bytes += done - c.last
		if c.bar != nil {
			c.bar.Set(done, total)
		}
	}
	c.last = done
}

// Hint says how the next time gets cheap, where this one was not.
func (c *Counting) Hint() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes >= longCount {
		c.console.Hint("offsets took counting " + Bytes(c.bytes) + " of lines: jlq index " + c.path + " makes an index, and the next time cheap")
	}
}
