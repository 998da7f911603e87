package query

import (
	"bytes"
	"io"
	"math"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
)

// growingFile is an io.Reader for a file that another program is still writing, and may rotate (rename and replace).
// Read waits at the end of the file, and returns io.EOF once it has moved on to the next file.
type growingFile struct {
	run    *run
	path   string
	walker *rotation.Walker              // holds the current file, and finds its successor
	atEnd  func() (rotation.Step, error) // called at the end of the current file; normally calls growingFile.next
	read   int64                         // the position of the next Read
	limit  int64                         // the position at which reading stops, unless the file has a successor
	// left is set when reading has moved on to another file. Read returns io.EOF until the caller clears it.
	left   bool
	late   []byte // lines of an earlier file that Read has yet to return
	inLine bool   // the last Read ended within a line, so late has to wait
	waiter reader.Waiter
	short  *shortage.Pause // waits for disk space or a file descriptor; nil unless the query follows
}

// open opens the file of the saved position from, even if another program has since renamed (rotated) it. If from is
// zero, it opens the file that is now at g.path.
func (g *growingFile) open(fsys vfs.FS, from rotation.Position, opts rotation.Options) (err error) {
	g.limit = math.MaxInt64
	opts.Settle, opts.Notify = g.run.Follow, func(n *notice.Notice) { g.run.notices.notify(warning(n)) }
	opts.Hurry = g.run.parent.forFeed
	if g.run.Follow {
		g.short = g.run.source.newPause(true)
		g.short.Log = g.path
	}
	g.walker, err = rotation.Resume(rotation.Without(fsys, g.run.frontEnd.omitFile), g.path, from, opts)
	return err
}

// openGrowing opens the file that d follows. It is for a query that has no Query.Cursor to resume from.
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
	return g, g.open(d.source.files(), rotation.Position{}, rotation.Options{Restart: true})
}

func (g *growingFile) Read(p []byte) (int, error) {
	var n int
	var step rotation.Step
	try := func() (err error) {
		n, err = g.walker.File().ReadAt(p[:min(int64(len(p)), max(0, g.limit-g.read))], g.read)
		if err != nil && err != io.EOF {
			return err
		}
		if n > 0 {
			if i := bytes.IndexByte(p[:n], '\n'); len(g.late) > 0 && i >= 0 {
				n = i + 1
			}
			g.inLine = p[n-1] != '\n'
			return nil
		}
		step, err = g.atEnd()
		if err == nil && len(g.late) == 0 && (step == rotation.End || step == rotation.Settling) {
			g.late, err = g.walker.Late()
		}
		return err
	}
	lateIsDue := func() bool { return len(g.late) > 0 && !g.inLine }
	for !g.left {
		if lateIsDue() {
			n = copy(p, g.late)
			g.late = g.late[n:]
			return n, nil
		}
		var err error
		if g.short != nil {
			err = g.short.Retry(g.run.ctx, try)
		} else {
			err = try()
		}
		if err == nil && n > 0 {
			g.read += int64(n)
			return n, nil
		}
		if err == nil && !lateIsDue() && (step == rotation.End || step == rotation.Settling) {
			err = g.pause(step == rotation.Settling)
		}
		if err != nil {
			return 0, err
		}
	}
	return 0, io.EOF
}

// next moves on to the following file, if another program has rotated the current one. If an editor has only replaced
// the file by a new copy, reading continues at the same position.
func (g *growingFile) next() (rotation.Step, error) {
	step, err := g.walker.Next(g.read)
	if step != rotation.End {
		g.limit = math.MaxInt64
	}
	if step == rotation.Moved {
		g.read = g.walker.Start()
		g.left = g.read == 0
		g.inLine = g.inLine && !g.left
	}
	return step, err
}

// pause waits for the file to grow. rotated says that another program has already started a newer file, in which case
// the wait does not count toward Query.IdleTimeout.
func (g *growingFile) pause(rotated bool) error {
	if rotated {
		g.run.busy.Add(1)
		defer g.run.busy.Add(-1)
		// A parent query that takes its records from this one must not count the wait as idle time either.
		defer idle.Busy(g.run.ctx, 0)()
	}
	return private.Of(&g.waiter).WaitFile(g.run.ctx, vfs.Reach(g.run.source.fs, g.path), g.walker.File().Opened(), g.read)
}

func (g *growingFile) close() {
	_ = g.walker.Close() // The files were only read.
	_ = g.waiter.Close() // The waiter only watched them.
}
