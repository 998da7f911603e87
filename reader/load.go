package reader

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"runtime"
	"sort"
	"sync"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/segment"
)

// ready opens the segment of the next record, or returns io.EOF.
func (r *segmentCursor) ready() error {
	if r.next >= r.limit {
		if r.next == UnknownOffset && !r.bounded {
			return r.log.rangeError(r.next)
		}
		r.makeRoom()
		if r.lostEnd != nil {
			return cmp.Or(r.log.reportEnd(r.lostEnd), io.EOF)
		}
		return io.EOF
	}
	if err := r.log.alive(); err != nil {
		return err
	}
	if r.lease.seg == nil {
		return r.enterAt(r.next)
	}
	return nil
}

// reopen refreshes the layout and reopens the segment of offset if its files were
// replaced.
func (r *segmentCursor) reopen(offset uint64) error {
	r.dropCaches()
	if _, err := r.files.reload(); err != nil {
		return err
	}
	seg := r.lease.seg
	fresh, err := r.files.store.Fresh(seg.Handle)
	if err != nil || fresh {
		return err
	}
	if seg.slot.seg.Load() == seg {
		if err := r.files.replace(seg); err != nil {
			return err
		}
	}
	if now, _ := r.files.layout.Load().find(offset); now == seg.slot {
		r.releaseSegment()
	}
	return nil
}

// load reads a block, or leaves r.block.n at 0 if the segment has nothing at r.next.
func (r *segmentCursor) load(final bool) error {
	n, live, err := r.visible(r.next - r.lease.seg.Base)
	if err != nil || n == 0 {
		return err
	}
	return r.loadIndexed(n, live, final)
}

// loadIndexed reads a block of up to n records from r.next. With live, their positions come
// from the writer instead of the index. With final, a block that fails validation is shortened
// to its valid prefix, if it has one.
func (r *fileCursor) loadIndexed(n uint64, live, final bool) (err error) {
	seg, n := r.lease.seg, min(n, r.limit-r.next)
	size := int64(blockBytes)
	if r.following {
		n, size = min(n, followEntries), followBytes
	}
	var positions []int64
	if live {
		positions, err = r.livePositions(r.next, n)
	} else {
		positions, err = r.window.ahead(seg, r.next-seg.Base, n)
	}
	if err != nil {
		return r.markDamaged(r.indexError(seg, r.next, err))
	}
	if len(positions) < 2 {
		return nil
	}
	if final {
		positions = seg.firstFrame(increasingPrefix(positions))
	}
	positions = positions[:r.alignToChecksums(fit(positions, size))+1]
	if seg.Frames != nil {
		r.readAhead(seg, positions)
	}
	return r.readBlock(positions, r.next, final)
}

// visible returns a lower bound of the number of records in the segment from record k. live
// reports that their positions are not yet in the index, but in the writer of this process.
func (r *segmentCursor) visible(k uint64) (n uint64, live bool, err error) {
	if k < r.indexed {
		return r.indexed - k, false, nil
	}
	seg := r.lease.seg
	if w := r.log.live; w != nil && w.Base() == seg.Base {
		// Unwritten records are in memory. The next attempt finds those that are published from now
		// on in the index. Written advances just before the watermark, which a reader must not pass.
		next, published := min(w.Written(), w.Next())-seg.Base, w.Published()-seg.Base
		// After a roll, these numbers belong to another segment, and this one is fully indexed.
		if w.Base() == seg.Base {
			r.indexed = published
			if k < r.indexed {
				return r.indexed - k, false, nil
			}
			return next - min(next, k), true, nil
		}
	}
	count, err := seg.recount()
	r.indexed = min(count, r.segEnd-seg.Base)
	return r.indexed - min(r.indexed, k), false, err
}

// livePositions returns the positions of records that the writer has not published.
func (r *fileCursor) livePositions(offset, n uint64) ([]int64, error) {
	positions := r.positionBuffer(int(min(n, blockEntries)) + 1)
	got, ok := r.log.live.Positions(offset, positions)
	if !ok {
		return nil, nil // they were published just now; the next attempt reads the index
	}
	return positions[:got], nil
}

// indexError converts an error of reading the index into a CorruptError. An I/O error is not
// corruption, and is returned unchanged.
func (r *fileCursor) indexError(seg *openSegment, offset uint64, err error) error {
	if _, system := errors.AsType[*fs.PathError](err); system {
		return err
	}
	if !errors.Is(err, segment.ErrIndexMismatch) {
		err = fmt.Errorf("%w: %w", segment.ErrIndexMismatch, err)
	}
	return &segment.CorruptError{
		Path: seg.Index, Offset: offset,
		Position: int64(min((offset-seg.Base)*index.EntrySize, math.MaxInt64)), Err: err,
	}
}

// increasingPrefix returns the first increasing run of positions, but at least one record. The
// last position determines the size of the read, so it must not be garbage.
func increasingPrefix(positions []int64) []int64 {
	n := 2
	for n < len(positions) && positions[n] > positions[n-1] {
		n++
	}
	return positions[:n]
}

// fit returns how many of the records between positions fit in size bytes, but at least 1.
func fit(positions []int64, size int64) int {
	n := len(positions) - 1
	if positions[n]-positions[0] <= size {
		return n
	}
	return max(1, sort.Search(n, func(i int) bool { return positions[i+1]-positions[0] > size }))
}

// readBlock reads the records between positions. offset is that of the first.
func (r *fileCursor) readBlock(positions []int64, offset uint64, final bool) error {
	seg := r.lease.seg
	r.block = block{positions: positions, noNUL: r.log.opts.RejectNUL}
	if offset == seg.Base && positions[0] != 0 {
		return r.markDamaged(r.indexError(seg, offset, mismatch("the first entry is %d, not 0", positions[0])))
	}
	n := len(positions) - 1
	if positions[n]-positions[0] > blockBytes || positions[n] <= positions[0] {
		if err := r.checkLength(seg, offset, positions[0], positions[1]); err != nil {
			return err
		}
		n = 1
	}
	if err := r.readBytes(seg, positions[0], positions[n]); err != nil {
		return err
	}
	r.block.n = n
	if !r.block.valid() {
		if r.block.n = r.block.validPrefix(); !final || r.block.n == 0 {
			return r.mismatchAt(seg, offset, 0)
		}
	}
	return r.withinLimit(offset)
}

// readBytes reads positions [start, end) and the byte before.
func (r *fileCursor) readBytes(seg *openSegment, start, end int64) (err error) {
	at := max(start-1, 0)
	buf := r.bytes(int(end-at), at, r.log.opts.Retain)
	var got int
	if seg.Frames != nil {
		got, err = seg.readFrames(buf, at, start)
	} else {
		got, err = r.readRecords(seg, buf, at)
	}
	r.block.buf, r.block.at = buf[:got], at
	return err
}

// mismatchAt returns the error for line i of the block.
func (r *fileCursor) mismatchAt(seg *openSegment, offset uint64, i int) error {
	start, end, defect := r.block.positions[i], r.block.positions[i+1], r.block.defect(i)
	r.block.n = 0
	return r.markDamaged(seg.corrupt(offset, start, end, mismatch("%s", defect)))
}

// fileCursor reads blocks through the index of one segment at a time. It is the common part
// of segmentCursor and plainCursor.
type fileCursor struct {
	Reader
	files     *fileSource
	lease     *lease // the current segment
	segEnd    uint64 // the offset at which it ends; MaxUint64 for the last one
	indexed   uint64 // the number of its records that the index is known to cover
	window    window
	scannedTo int64 // end of the previous block of a compressed segment
}

func (r *fileCursor) init(l *fileSource, cursor blockCursor, pool *sync.Pool, pooled bool) {
	r.Reader.init(&l.Log, cursor, pool)
	r.files, r.segEnd, r.indexed, r.scannedTo = l, 0, 0, 0
	if r.lease == nil {
		r.lease = new(lease)
	}
	if !pooled {
		runtime.AddCleanup(r, func(held *lease) { held.set(nil) }, r.lease)
	}
}

func (r *fileCursor) reset() {
	r.releaseSegment()
	r.files = nil
}

func (r *fileCursor) current() *openSegment { return r.lease.seg }

func (r *fileCursor) seek() {
	if seg := r.lease.seg; seg != nil && (r.next < seg.Base || r.next >= r.segEnd) {
		r.releaseSegment()
	}
}

// mayBeStale reports whether err may come from files that were replaced.
func mayBeStale(err error) bool {
	return errors.Is(err, segment.ErrIndexMismatch) || errors.Is(err, fs.ErrClosed) || segment.Undecodable(err) != nil
}

// dropCaches makes the retry of a failed read use the files themselves.
func (r *fileCursor) dropCaches() {
	r.log.stats.retries.Add(1)
	r.window.seg = nil
	r.lease.seg.mmap.current.Store(nil)
}

// segmentCursor is the cursor of a segmentSource.
type segmentCursor struct {
	fileCursor
	source *segmentSource
	dir    directory
}

var segmentCursors sync.Pool

func (l *segmentSource) newReader(pooled bool) *Reader {
	r := newCursor[segmentCursor](&segmentCursors, pooled)
	r.init(&l.fileSource, r, &segmentCursors, pooled)
	r.source = l
	return &r.Reader
}

func (r *segmentCursor) reset() {
	r.fileCursor.reset()
	r.source, r.dir = nil, directory{}
}

func (r *segmentCursor) skipped(bool) error {
	if r.bad.boundary {
		r.releaseSegment()
	}
	return nil
}

func (r *segmentCursor) forward() error {
	final := false
	for t := (attempts{}); t.another(r.files.layout.Load(), maxAttempts); {
		r.bad = badRange{}
		if done, err := r.loadRecent(); done || err != nil {
			r.makeRoom()
			return err
		}
		if err := r.ready(); err != nil {
			return err
		}
		if r.lease.seg == nil {
			continue
		}
		err := r.load(final)
		if err == nil && r.block.n > 0 {
			r.makeRoom()
			return nil
		}
		if err == nil {
			err = r.atSegmentEnd()
		} else if !final && mayBeStale(err) {
			final, err = true, r.reopen(r.next)
		} else {
			err = r.widenDamage(err, false)
		}
		if err != nil {
			return err
		}
	}
	return r.log.errFilesChanging()
}
