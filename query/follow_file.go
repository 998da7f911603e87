package query

import (
	"errors"
	"fmt"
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
	file   *rotation.File
	read   int64
	waiter reader.Waiter

	// A stream cannot be resumed, so later writes to the previous file are only reported.
	left     *rotation.File
	leftSize int64
}

func openGrowing(d *decoder) (*growingFile, error) {
	blob, _, err := vfs.OpenRegular(vfs.OS, d.source.path)
	if err != nil {
		return nil, err
	}
	file, err := rotation.Adopt(vfs.OS, d.source.path, blob, true)
	return &growingFile{decoder: d, file: file}, err
}

func (g *growingFile) Read(p []byte) (int, error) {
	path := g.source.path
	for {
		n, err := g.file.ReadAt(p, g.read)
		state := g.file.State()
		if err != nil && err != io.EOF {
			return 0, err
		}
		if n > 0 && !state.Rewritten {
			g.read += int64(n)
			return n, nil
		}
		if !g.next.caughtUp {
			g.send(chunk{caughtUp: true})
			g.next.caughtUp = true
		}
		if err := g.checkLeft(); err != nil {
			return 0, err
		}
		next, err := g.file.Next()
		if err != nil {
			return 0, err
		}
		info, err := g.file.Stat()
		if err != nil {
			return 0, err
		}
		if next == nil && info.Size < g.read && !state.Copied {
			missed := fmt.Errorf("%s: the file was truncated; any records that had not been read are lost", path)
			next = &rotation.Successor{Sibling: rotation.Sibling{Path: path, Info: info}, Settled: true, Missed: missed}
		}
		if next != nil && next.Settled && (info.Size <= g.read || state.Rewritten) {
			if err := g.moveTo(next); !errors.Is(err, rotation.ErrMoved) {
				return 0, err
			}
		}
		if err := g.pause(next != nil); err != nil {
			return 0, err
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

// moveTo continues in the next file. It returns io.EOF if it succeeds.
func (g *growingFile) moveTo(next *rotation.Successor) error {
	file, err := rotation.Open(vfs.OS, g.source.path, next.Sibling, true)
	if err != nil {
		return err
	}
	if logger := g.source.opts.Logger; logger != nil {
		logger.Info("file was replaced; following the new file from the beginning", "path", g.source.path)
	}
	if next.Missed != nil {
		g.warn(notice.RecordsMissed, next.Missed)
	}
	g.closeLeft()
	g.left, g.leftSize, g.file, g.read = g.file, g.read, file, 0
	if state := g.left.State(); state.Copied || state.Rewritten || g.left.Opened().Same(file.Opened()) {
		g.closeLeft()
	}
	return io.EOF
}

// checkLeft reports any growth of the previous file, and closes that file once it is deleted.
func (g *growingFile) checkLeft() error {
	if g.left == nil {
		return nil
	}
	info, err := g.left.Stat()
	if err == nil && info.Size > g.leftSize {
		g.warn(notice.RecordsMissed, fmt.Errorf("%s: missed the records that were written to the rotated file after its first %d bytes had been read", g.source.path, g.leftSize))
	}
	if err != nil || info.Size > g.leftSize || info.Links == 0 {
		g.closeLeft()
	}
	return err
}

func (g *growingFile) closeLeft() {
	if g.left != nil {
		_ = g.left.Close() // it was only read
		g.left = nil
	}
}

func (g *growingFile) close() {
	g.closeLeft()
	_ = g.file.Close()   // likewise
	_ = g.waiter.Close() // and only watched
}
