package query

import (
	"io"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
)

// pollPeriod is how often a file is checked without a notification. Writes to a rotated file raise none.
const pollPeriod = 100 * time.Millisecond

// growingFile reads a file that is still being written and must be decoded as a stream.
// Read returns io.EOF once the file was rotated and has stopped growing. It then continues
// in the next file.
type growingFile struct {
	*decoder
	walker *rotation.Walker
	read   int64
	waiter reader.Waiter
}

func openGrowing(d *decoder) (*growingFile, error) {
	opts := rotation.Options{Settle: true, Restart: true, Notify: func(n *notice.Notice) { d.warn(n.Code, n.Err) }}
	walker, err := rotation.Resume(vfs.OS, d.source.path, rotation.Position{}, opts)
	return &growingFile{decoder: d, walker: walker}, err
}

func (g *growingFile) Read(p []byte) (int, error) {
	for {
		n, err := g.walker.File().ReadAt(p, g.read)
		if err != nil && err != io.EOF {
			return 0, err
		}
		if n > 0 {
			g.read += int64(n)
			return n, nil
		}
		if !g.next.caughtUp {
			g.send(chunk{caughtUp: true})
			g.next.caughtUp = true
		}
		switch step, err := g.walker.Next(g.read); {
		case err != nil:
			return 0, err
		case step == rotation.Moved:
			if logger := g.source.opts.Logger; logger != nil {
				logger.Info("file was replaced; following the new file from the beginning", "path", g.source.path)
			}
			g.read = g.walker.Start()
			return 0, io.EOF
		case step != rotation.Again:
			if err := g.pause(step == rotation.Settling); err != nil {
				return 0, err
			}
		}
	}
}

// pause waits for the file to grow. If it has a successor, that is not idle time.
func (g *growingFile) pause(rotated bool) error {
	if rotated {
		g.rotating.Add(1)
		defer g.rotating.Add(-1)
	}
	return private.Of(&g.waiter).WaitFile(g.ctx, g.source.path, pollPeriod)
}

func (g *growingFile) close() {
	_ = g.walker.Close() // the files were only read
	_ = g.waiter.Close() // and only watched
}
