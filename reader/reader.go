package reader

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"math"
	"runtime"
	"sync"
)

// Reader is a cursor over a log. It is not safe for concurrent use. It needs no
// Close: its resources are released when the log is closed or the Reader is garbage
// collected.
type Reader struct {
	log *Log
	buffers
	block block
	i     int    // the line of block that Next gives next
	next  uint64 // its offset
	step  uint64 // 1, or 0 where offsets are not known

	lease  *lease
	segEnd uint64 // the offset at which the segment ends; MaxUint64: it is the last
	window window // entries of its index

	dir directory

	backStep  uint64 // records that the next backward read of a cluster asks for
	scannedTo int64  // end of the previous block of a compressed segment

	// indexed is how many records of the source are read through the index.
	// Behind them, in a plain file, the reader goes line by line and keeps
	// its own place.
	indexed uint64
	byLine  bool
	line    lineState

	// How far to read: below offset limit and, in a plain file, below
	// position end.
	limit   uint64
	to      uint64 // the limit that the caller asked for
	end     int64
	bounded bool  // both were taken from the log when the range began
	clamp   bool  // an offset beyond the end is an empty range
	whole   bool  // a last line without newline is no record
	lostEnd error // follows the last record, if the log is truncated before to

	floating bool     // nothing was read yet, and a trim moves the start forward
	tail     *uint64  // Tail was asked for this many and has not begun
	bad      badRange // what the last error was about
	skip     func(Damage) error
	ctx      context.Context // stops the counting of lines

	retries   int  // left for a save in progress; see fill
	checksums bool // it sets Lines.Valid
	single    bool // it reads one record, and is asked where that lies
	brief     bool // it will probably stop after a few lines
	following bool // it belongs to a follower; see followBytes
	ranging   bool // it belongs to a range over the log: what it reads may be read again
}

var readers = sync.Pool{New: func() any { return &Reader{lease: new(lease)} }}

// borrow returns a Reader for one range or one record.
func (l *Log) borrow() *Reader {
	r := readers.Get().(*Reader)
	r.init(l)
	return r
}

func (r *Reader) init(l *Log) {
	*r = Reader{
		log: l, buffers: r.buffers, lease: r.lease, line: lineState{overlap: r.line.overlap[:0]},
		window: window{positions: r.window.positions[:0], raw: r.window.raw},
		step:   1, limit: math.MaxUint64, end: math.MaxInt64,
		whole: l.opts.WholeLines, skip: l.opts.skip(), ctx: l.ctx,
	}
}

// recycle ends the use of a borrowed Reader.
func (r *Reader) recycle() {
	r.endBlock()
	r.releaseSegment()
	r.log, r.ctx, r.block = nil, nil, block{}
	if cap(r.buf) <= 4*blockBytes {
		readers.Put(r)
	}
}

// Reader returns a cursor at offset from, which may be [Earliest].
func (l *Log) Reader(from uint64) *Reader {
	r := &Reader{lease: new(lease)}
	r.init(l)
	r.startAt(from)
	runtime.AddCleanup(r, func(held *lease) { held.set(nil) }, r.lease)
	return r
}

// Offset returns the offset of the next record, or [UnknownOffset].
func (r *Reader) Offset() uint64 {
	if r.begin() != nil {
		return UnknownOffset
	}
	return r.next
}

// Next returns the next record. At the high watermark it returns [io.EOF]; later
// calls return any records appended since.
func (r *Reader) Next() (Record, error) {
	r.poisonLine(r.i - 1)
	if r.i >= r.block.n {
		if err := r.fill(); err != nil {
			return Record{}, err
		}
	}
	b, i, offset := &r.block, r.i, r.next
	r.i = i + 1
	r.next = offset + r.step
	return Record{offset, b.positions[i], b.data(i)}, nil
}

// Records yields the records up to the high watermark at the start of the iteration.
// It advances the Reader, which is left after the last record yielded.
func (r *Reader) Records() iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		err := r.bound(math.MaxUint64)
		defer r.unbound()
		for err == nil {
			var rec Record
			if rec, err = r.Next(); err != nil {
				err = r.skipOrFail(err)
			} else if !yield(rec, nil) {
				return
			}
		}
		if err != io.EOF {
			yield(Record{}, err)
		}
	}
}

// WriteTo writes the lines up to the current high watermark to w, in blocks and with
// their newlines. An error of w is returned unchanged, and the Reader is then past
// the block that failed.
func (r *Reader) WriteTo(w io.Writer) (written int64, err error) {
	err = r.bound(math.MaxUint64)
	defer r.unbound()
	for err == nil {
		if r.i < r.block.n {
			n, err := r.writeBlock(w)
			written += n
			if err != nil {
				return written, err
			}
		}
		if err = r.fill(); err != nil {
			err = r.skipOrFail(err)
		}
	}
	if err == io.EOF {
		err = nil
	}
	return written, err
}

func (r *Reader) writeBlock(w io.Writer) (int64, error) {
	lines := r.takeBlock().Data
	n, err := w.Write(lines)
	if err == nil && n < len(lines) {
		err = io.ErrShortWrite
	}
	if err == nil && r.block.unterminated {
		var m int
		m, err = w.Write(newline)
		n += m
	}
	return int64(n), err
}

// Seek moves the Reader to offset, which may be [Earliest]. An offset out of range
// is reported by Next.
func (r *Reader) Seek(offset uint64) error {
	if err := r.log.alive(); err != nil {
		return err
	}
	r.endBlock()
	r.startAt(offset)
	r.step, r.tail, r.byLine, r.bad = 1, nil, false, badRange{}
	if r.lease.seg != nil && (r.next < r.lease.seg.Base || r.next >= r.segEnd) {
		r.releaseSegment()
	}
	return nil
}

// enter takes hold of the segment that the next record lies in.
func (r *Reader) enter() error { return r.enterAt(r.next) }

func (r *Reader) enterAt(offset uint64) error {
	slot, end, err := r.log.find(offset)
	if err != nil {
		if ly := r.log.layout.Load(); isMissingSegment(err) && len(ly.slots) > 0 && offset < ly.slots[0].Base {
			r.markMissing(ly.start, offset, ly.slots[0].Base)
		}
		return err
	}
	acquire := r.log.acquire
	if !r.log.indexed() {
		acquire = r.log.acquireFresh
	}
	seg, err := acquire(slot)
	if err != nil {
		return r.openFailed(slot, offset, err)
	}
	r.hold(seg, end)
	return r.warnOfCount(seg)
}

// markMissing marks the records from base to end, of which that at offset is to be
// read next, as a range that can be passed over, where it is known to end.
func (r *Reader) markMissing(base, offset, end uint64) {
	end = min(end, r.limit)
	switch {
	case offset < r.next: // backwards
		r.bad = badRange{set: true, records: r.next - base}
	case end != math.MaxUint64:
		r.bad = badRange{set: true, records: end - offset}
	}
}

// hold makes src, retained by the caller, what is read.
func (r *Reader) hold(seg *openSegment, end uint64) {
	r.lease.set(seg)
	r.segEnd, r.byLine, r.line = end, false, lineState{overlap: r.line.overlap[:0]}
	r.indexed = min(seg.count.Load(), end-seg.Base)
}

// openFailed handles a segment that could not be opened: where it was unlinked
// since its name was read, the names are read again. One that is still among
// them may lead nowhere, as a link into cold storage does, or was back for a
// moment only.
func (r *Reader) openFailed(s *slot, offset uint64, err error) error {
	if !errors.Is(err, fs.ErrNotExist) || r.log.place.Bare {
		return err
	}
	if _, err := r.log.refresh(); err != nil {
		return err
	}
	now, end := r.log.layout.Load().find(offset)
	if now != s {
		return nil // another turn finds what there is instead
	}
	if _, err := r.log.store.Stat(s.Pair); !errors.Is(err, fs.ErrNotExist) {
		return err // it was missing, and is back
	}
	r.markMissing(s.Base, offset, end)
	return r.log.missingSegment(s.Base)
}

func (r *Reader) releaseSegment() {
	r.lease.set(nil)
	r.window.seg = nil
}

// Replaced reports whether the path of a plain file now names a different file than
// the one being read. Saved offsets do not apply to the new file. The result is
// false for a removed file and for a partition.
func (r *Reader) Replaced() (bool, error) {
	seg := r.lease.seg
	if !r.log.place.Bare || seg == nil {
		return false, nil
	}
	info, err := r.log.store.Stat(r.log.store.Pair(0))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && !info.Same(seg.RecInfo), err
}
