package reader

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"example.com/jlq/internal/storage/segment"
)

// plainCursor reads a plain file. It uses the index as far as that reaches, and then searches for newlines.
// It also serves every read by byte position.
type plainCursor struct {
	fileCursor
	byLine bool      // the cursor finds lines by their newlines, not through the index
	line   lineState // where the next line starts, if byLine is set
	end    int64     // the position at which the read ends
	short  bool      // the read will probably stop after a few lines
}

var plainCursors sync.Pool

func (l *fileSource) newPlainCursor(p purpose) *plainCursor {
	r := newCursor[plainCursor](&plainCursors, p)
	r.init(l, r, &plainCursors, p)
	r.byLine, r.short = false, false
	r.line = lineState{overlap: r.line.overlap[:0]}
	r.end = math.MaxInt64
	return r
}

// holdFile makes seg the current file. It takes over the caller's reference.
func (r *plainCursor) holdFile(seg *openSegment) {
	r.hold(seg, UnknownOffset)
	r.byLine = false
	r.line = lineState{overlap: r.line.overlap[:0]}
}

// openFile moves the cursor to the file that now has the log's path, and returns its size.
func (r *plainCursor) openFile() (*openSegment, int64, error) {
	seg, size, err := r.files.openFile()
	if err == nil {
		r.holdFile(seg)
	}
	return seg, size, err
}

// ready opens the file unless the cursor has one. The cursor keeps its file even if another one has replaced it,
// because the cursor's offsets mean nothing in the new file.
func (r *plainCursor) ready() error {
	if err := r.log.alive(); err != nil || r.lease.seg != nil {
		return err
	}
	if r.next == UnknownOffset {
		return r.log.rangeError(r.next)
	}
	only := uint64(UnknownOffset)
	if r.purpose.pointRead {
		only = r.next
	}
	seg, err := r.files.acquireFreshFor(r.files.layout.Load().last(), only)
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
	r.limit, r.end = to, size
	r.bounded = true
	return err
}

func (r *plainCursor) unlimit() {
	r.limit, r.end = math.MaxUint64, math.MaxInt64
	r.bounded = false
}

// floatToStart does nothing. Other cursors move past trimmed records here, but a plain file is never trimmed.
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
	err := r.retry(r.load, (*fileCursor).loadBlock, (*fileCursor).loadBlockCarefully, false)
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
		err := r.retry(r.loadBack, (*fileCursor).loadBlockBack, (*fileCursor).loadBlockBackCarefully, true)
		if err != nil || r.block.n > 0 {
			return err
		}
	}
	return r.log.errFilesChanging()
}

// indexedLoad loads a block of up to n records through the index.
type indexedLoad func(r *fileCursor, n uint64) error

// retry calls load(normal) to read through the index. After a failure that may come from files having changed, it calls
// load(careful), which keeps the valid lines next to any damage. If the index still does not match the file, the cursor
// continues without the index, provided that this changes no offset.
func (r *plainCursor) retry(load func(indexedLoad) error, normal, careful indexedLoad, backward bool) error {
	if err := r.ready(); err != nil {
		return err
	}
	err := load(normal)
	for again := err != nil && mayBeStale(err); again; {
		r.bad = badRange{}
		r.dropCaches()
		if err := r.ready(); err != nil {
			return err
		}
		err = load(careful)
		if !r.files.foreign || r.indexed == 0 || !errors.Is(err, segment.ErrIndexMismatch) {
			break
		}
		var failed error
		again, failed = r.files.dropIndex(r.ctx, r.lease.seg, r.next)
		if failed != nil {
			r.bad = badRange{}
			return failed
		}
		if again {
			r.indexed = 0
		} else if e, ok := errors.AsType[*segment.CorruptError](err); ok && r.lease.seg.stale.Load() {
			e.Err = fmt.Errorf("%w; %s", segment.ErrStaleIndex, r.lease.seg.rebuildHint())
		}
	}
	if err != nil {
		return r.widenDamage(err, backward)
	}
	return nil
}

// load loads the block at r.next. In the indexed part of the file, it calls throughIndex. Beyond that, it searches for
// newlines.
func (r *plainCursor) load(throughIndex indexedLoad) (err error) {
	if r.byLine {
		return r.loadLines()
	}
	if r.next >= r.indexed && !r.bounded {
		r.indexed, err = r.lease.seg.recount()
		if err != nil {
			return err
		}
	}
	if r.next >= r.indexed {
		return r.switchToLines()
	}
	err = throughIndex(&r.fileCursor, r.indexed-r.next)
	if err == nil && r.block.n > 0 {
		r.advanceLines(false) // Save the end of the block. If the index ends there, the search for newlines starts from it.
	}
	return err
}

// loadBack loads the block that ends before r.next. In the part of the file that the index does not cover, it searches for
// newlines. In the indexed part, it calls throughIndex.
func (r *plainCursor) loadBack(throughIndex indexedLoad) error {
	switch {
	case r.byLine && (r.step == 0 || r.line.pos > r.lease.seg.lines.First().Position):
		return r.loadLinesBack()
	case r.next > r.indexed:
		return r.switchToLinesBack()
	}
	return throughIndex(&r.fileCursor, r.next)
}

// maxCounted is the most bytes of a plain file whose lines are counted to find the offsets of its last records. If more
// remain, the file is read from its end without offsets, so that the time does not depend on its size.
const maxCounted = 64 << 20

func (r *plainCursor) seekTail(n uint64) error {
	r.step = 1 // An earlier, failed call may have set step to 0, which means that offsets are unknown.
	if err := r.seekBefore(UnknownOffset); err != nil {
		return err
	}
	if r.step == 0 {
		return r.backLines(n)
	}
	r.next -= min(n, r.next)
	return nil
}

func (r *plainCursor) startBack(before uint64) error {
	if err := r.seekBefore(before); err != nil {
		return err
	}
	size, err := r.lease.seg.size()
	r.end, r.bounded = size, true
	if err == nil && r.step == 0 && r.line.unterminated {
		err = r.loadLastLine(r.line.pos)
	}
	return err
}

// seekBefore moves to the offset in the parameter before, or to the end of the file if that comes first. If the parameter
// is UnknownOffset and the lines of more than maxCounted bytes would have to be counted, the cursor moves to the end by
// byte position instead. The records that it then reads have no offsets.
func (r *plainCursor) seekBefore(before uint64) error {
	seg, size, err := r.openFile()
	if err != nil {
		return err
	}
	if before <= r.indexed {
		r.next = before
		return nil
	}
	if before == UnknownOffset && size-seg.lines.Last().Position > maxCounted {
		r.step, r.next = 0, UnknownOffset
		return r.seekFileEnd(size)
	}
	line, err := r.files.search(seg).Seek(r.ctx, before, size)
	if err != nil || line.Offset == before {
		r.next = before
		return err
	}
	open, err := r.hasUnterminated(seg, line.Position)
	r.next = line.Offset
	if open {
		r.next++
	}
	return err
}

// seekFileEnd moves past the last newline before position size. It sets r.line.unterminated if a record
// without a newline follows.
func (r *plainCursor) seekFileEnd(size int64) error {
	seg := r.lease.seg
	last, err := r.files.search(seg).LineStart(size, 0, 1)
	if err != nil {
		return err
	}
	open, err := r.hasUnterminated(seg, last)
	if err != nil {
		return err
	}
	if err := r.seekPosition(last); err != nil {
		return err
	}
	r.line.unterminated = open
	return nil
}

// backLines moves the cursor n records back from the end of the file.
func (r *plainCursor) backLines(n uint64) error {
	if r.line.unterminated {
		r.line.unterminated = false
		if n == 0 { // Move past the unterminated last line.
			err := r.loadLines()
			r.i = r.block.n
			return err
		}
		n--
	}
	if n == 0 {
		return nil
	}
	pos, err := r.files.search(r.lease.seg).LineStart(r.line.pos, 0, n+1)
	if err != nil {
		return err
	}
	return r.seekPosition(pos)
}
