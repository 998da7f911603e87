package query

import (
	"context"
	"io"
	"os"
	"time"
)

const pollPeriod = 100 * time.Millisecond

// growingFile reads a file that is still being written. It returns io.EOF only after
// the file has been replaced or truncated.
type growingFile struct {
	*decoder
	file *os.File
	read int64
}

func (g *growingFile) Read(p []byte) (int, error) {
	for replaced := false; ; {
		n, err := g.file.Read(p)
		if g.read += int64(n); err != io.EOF || replaced {
			return n, err
		}
		if !g.next.caughtUp {
			g.next.caughtUp = true
			g.send(g.next)
		}
		select {
		case <-time.After(pollPeriod):
		case <-g.ctx.Done():
			return 0, context.Cause(g.ctx)
		}
		opened, err := g.file.Stat()
		if err != nil {
			return 0, err
		}
		// During a rotation the name is briefly missing, and the writer keeps using
		// the old file while the new one is empty.
		named, err := os.Stat(g.file.Name())
		replaced = opened.Size() < g.read || err == nil && !os.SameFile(opened, named) && named.Size() > 0
	}
}
