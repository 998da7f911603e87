package query

import (
	"io"
	"math"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
)

// pollPeriod is how often a file is checked without a notification. Writes to a rotated file raise none.
const pollPeriod = 100 * time.Millisecond

// growingFile reads a file that is still being written and must be decoded as a stream. Read
// returns io.EOF once the walker has left the file. Clearing left continues in the next one.
type growingFile struct {
	run    *run
	path   string
	walker *rotation.Walker
	atEnd  func() (rotation.Step, error) // calls next
	read   int64                         // the byte of the next Read
	limit  int64                         // the byte at which the file counts as ended, unless another follows
	left   bool
	waiter reader.Waiter
}

// open starts the walker at a position.
func (g *growingFile) open(from rotation.Position, opts rotation.Options) (err error) {
	g.limit = math.MaxInt64
	opts.Settle, opts.Notify = g.run.Follow, func(n *notice.Notice) { g.run.notices.notify(warning(n)) }
	opts.Hurry = g.run.parent.forFeed
	g.walker, err = rotation.Resume(vfs.OS, g.path, from, opts)
	return err
}

// openGrowing returns the file of a follower without a cursor.
func openGrowing(d *decoder) (*growingFile, error) {
	g := &growingFile{run: d.query, path: d.source.path}
	g.atEnd = func() (rotation.Step, error) {
		if !d.next.caughtUp {
			d.send(chunk{caughtUp: true})
			d.next.caughtUp = true
		}
		if d.query.frontEnd.feed != nil {
			return rotation.End, errCaughtUp
		}
		step, err := g.next()
		if logger := d.source.opts.Logger; g.left && logger != nil {
			logger.Info("file was replaced; following the new file from the beginning", "path", g.path)
		}
		return step, err
	}
	return g, g.open(rotation.Position{}, rotation.Options{Restart: true})
}

func (g *growingFile) Read(p []byte) (int, error) {
	for !g.left {
		n, err := g.walker.File().ReadAt(p[:min(int64(len(p)), max(0, g.limit-g.read))], g.read)
		if err != nil && err != io.EOF {
			return 0, err
		}
		if n > 0 {
			g.read += int64(n)
			return n, nil
		}
		step, err := g.atEnd()
		if err == nil && (step == rotation.End || step == rotation.Settling) {
			err = g.pause(step == rotation.Settling)
		}
		if err != nil {
			return 0, err
		}
	}
	return 0, io.EOF
}

// next moves the walker on, if a file follows. One that an editor saved continues at the same byte.
func (g *growingFile) next() (rotation.Step, error) {
	step, err := g.walker.Next(g.read)
	if step != rotation.End {
		g.limit = math.MaxInt64
	}
	if step == rotation.Moved {
		g.read = g.walker.Start()
		g.left = g.read == 0
	}
	return step, err
}

// pause waits for the file to grow. If it has a successor, that is not idle time.
func (g *growingFile) pause(rotated bool) error {
	if rotated {
		g.run.busy.Add(1)
		defer g.run.busy.Add(-1)
		defer idle.Busy(g.run.ctx, 0)() // nor for a query that this one feeds
	}
	return private.Of(&g.waiter).WaitFile(g.run.ctx, g.path, pollPeriod)
}

func (g *growingFile) close() {
	_ = g.walker.Close() // the files were only read
	_ = g.waiter.Close() // and only watched
}
