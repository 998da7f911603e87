package reader

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"sync"
)

// plainSource reads a plain file that another program writes. An index, if there is one,
// covers only the beginning of the file. The rest is split at newlines.
type plainSource struct{ fileSource }

func newPlainSource(base Log, set *fileSet) *Log {
	l := new(plainSource)
	return l.init(base, set, l)
}

func (l *plainSource) view(base Log) *Log { return newPlainSource(base, l.fileSet) }

func (l *plainSource) newReader(pooled bool) *Reader { return &l.newPlainCursor(pooled).Reader }

func (l *plainSource) watermark() (start, next uint64, err error) { return l.bounds(l.ctx) }

func (l *plainSource) bounds(ctx context.Context) (start, next uint64, err error) {
	seg, size, err := l.openFile()
	if err != nil {
		return 0, 0, err
	}
	defer seg.release()
	m, err := l.seekLine(ctx, seg, UnknownOffset, size)
	if err != nil || l.opts.WholeLines {
		return 0, m.offset, err
	}
	unterminated, err := l.complete(seg, m.pos, size)
	if unterminated {
		m.offset++
	}
	return 0, m.offset, err
}

// plainFile returns the files of a log that can be read by byte position. That includes a
// plain file that this process writes, although it has a segmentSource.
func (l *Log) plainFile() (*fileSource, error) {
	if files := l.source.files(); files != nil && files.bare {
		return files, nil
	}
	return nil, fmt.Errorf("%s: cannot read a partition by byte range; use offsets", l.loc)
}

// openPlain is plainFile followed by openFile.
func (l *Log) openPlain() (files *fileSource, seg *openSegment, size int64, err error) {
	if files, err = l.plainFile(); err == nil {
		seg, size, err = files.openFile()
	}
	return files, seg, size, err
}

// openFile returns the plain file that now has the log's path, and its size. The caller
// releases it.
func (l *fileSource) openFile() (*openSegment, int64, error) {
	if err := l.alive(); err != nil {
		return nil, 0, err
	}
	seg, err := l.acquireFresh(l.layout.Load().last())
	if err != nil {
		return nil, 0, err
	}
	size, err := seg.size()
	if err != nil {
		seg.release()
		return nil, 0, err
	}
	return seg, size, nil
}

// plainCursor is the cursor of a plainSource, and of every read by byte position.
type plainCursor struct {
	fileCursor
	byLine bool // the cursor is past the index, at line
	line   lineState
	end    int64 // the position at which the read ends
	short  bool  // the read will probably stop after a few lines
}

var plainCursors sync.Pool

func (l *fileSource) newPlainCursor(pooled bool) *plainCursor {
	r := newCursor[plainCursor](&plainCursors, pooled)
	r.init(l, r, &plainCursors, pooled)
	r.byLine, r.line, r.end, r.short = false, lineState{overlap: r.line.overlap[:0]}, math.MaxInt64, false
	return r
}

// holdFile makes seg the current file. It takes over the caller's reference.
func (r *plainCursor) holdFile(seg *openSegment) {
	r.hold(seg, UnknownOffset)
	r.byLine, r.line = false, lineState{overlap: r.line.overlap[:0]}
}

// openFile moves the cursor to the file that now has the log's path, and returns its size.
func (r *plainCursor) openFile() (*openSegment, int64, error) {
	seg, size, err := r.files.openFile()
	if err == nil {
		r.holdFile(seg)
	}
	return seg, size, err
}

// ready opens the file unless the cursor has one. The cursor keeps a file that is replaced,
// because its offsets mean nothing in the new one.
func (r *plainCursor) ready() error {
	if err := r.log.alive(); err != nil || r.lease.seg != nil {
		return err
	}
	if r.next == UnknownOffset {
		return r.log.rangeError(r.next)
	}
	seg, err := r.files.acquireFresh(r.files.layout.Load().last())
	if err == nil {
		r.holdFile(seg)
	}
	return err
}

func (r *plainCursor) limitTo(to uint64) error {
	if err := r.ready(); err != nil {
		return err
	}
	size, err := r.lease.seg.size()
	r.limit, r.end, r.bounded = to, size, true
	return err
}

func (r *plainCursor) unlimit() { r.limit, r.end, r.bounded = math.MaxUint64, math.MaxInt64, false }

// floatToStart does nothing, because a plain file is never trimmed.
func (r *plainCursor) floatToStart() error { return nil }

func (r *plainCursor) seek() {
	r.byLine = false
	r.fileCursor.seek()
}

func (r *plainCursor) forward() error {
	if r.step == 1 && r.next >= r.limit {
		if r.next == UnknownOffset && !r.bounded {
			return r.log.rangeError(r.next)
		}
		return io.EOF
	}
	err := r.loadOrRetry(r.load, false)
	if err == nil && r.block.n == 0 {
		return io.EOF
	}
	return err
}

func (r *plainCursor) backward() error {
	if r.next == 0 || r.step == 0 && r.line.pos == 0 {
		return cmp.Or(r.log.alive(), io.EOF)
	}
	for range maxAttempts {
		if err := r.loadOrRetry(r.loadBack, true); err != nil || r.block.n > 0 {
			return err
		}
	}
	return r.log.errFilesChanging()
}

// loadOrRetry calls load, and calls it again with final set if the files may have changed.
func (r *plainCursor) loadOrRetry(load func(final bool) error, backward bool) error {
	for final := false; ; final = true {
		if err := r.ready(); err != nil {
			return err
		}
		err := load(final)
		if err == nil {
			return nil
		}
		if final || !mayBeStale(err) {
			return r.widenDamage(err, backward)
		}
		r.bad = badRange{}
		r.dropCaches()
	}
}

// load reads the block at r.next, through the index as far as that reaches.
func (r *plainCursor) load(final bool) (err error) {
	if r.byLine {
		return r.loadLines()
	}
	if r.next >= r.indexed && !r.bounded {
		if r.indexed, err = r.lease.seg.recount(); err != nil {
			return err
		}
	}
	if r.next >= r.indexed {
		return r.switchToLines()
	}
	if err = r.loadIndexed(r.indexed-r.next, false, final); err == nil && r.block.n > 0 {
		r.advanceLines(false) // if the index ends here, the lines continue from here
	}
	return err
}

// loadBack reads the block that ends before r.next.
func (r *plainCursor) loadBack(final bool) error {
	switch {
	case r.byLine && (r.step == 0 || r.line.pos > r.lease.seg.lines.first.pos):
		return r.loadLinesBack()
	case r.next > r.indexed:
		return r.switchToLinesBack()
	}
	return r.loadIndexedBack(r.next, false, final)
}
