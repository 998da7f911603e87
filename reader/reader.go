package reader

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"math"
	"sync"
)

// Reader is a cursor over a log. It is not safe for concurrent use. It needs no
// Close: its resources are released when the log is closed or the Reader is garbage
// collected.
type Reader struct {
	log    *Log
	cursor blockCursor // embeds this Reader
	pool   *sync.Pool  // receives cursor after use
	buffers
	block block
	i     int    // the line of block that Next returns next
	next  uint64 // its offset
	step  uint64 // 1, or 0 if offsets are unknown

	limit   uint64 // the offset at which the read ends
	to      uint64 // the limit that the caller asked for
	bounded bool   // limit was taken from the log when the range began
	clamp   bool   // an offset past the end is an empty range
	lostEnd error  // follows the last record, if the log is truncated before to

	floating bool     // nothing was read yet, and a trim moves the start forward
	tail     *uint64  // the argument of Tail, until the first read
	bad      badRange // the records that caused the last error
	skip     func(Damage) error
	retries  int // left for a save in progress; see fill
	ctx      context.Context

	// The purpose of the read, to which a cursor may adapt.
	checksums bool // it sets Lines.Valid
	single    bool // it reads one record, and may be asked for its file
	following bool // it belongs to a follower; see followBytes
	ranging   bool // it scans a range, which may be scanned again
}

// borrow returns a pooled Reader for one range or one record. The caller recycles it.
func (l *Log) borrow() *Reader { return l.source.newReader(true) }

// init prepares the Reader that cursor embeds, and keeps its buffers.
func (r *Reader) init(l *Log, cursor blockCursor, pool *sync.Pool) {
	*r = Reader{log: l, cursor: cursor, pool: pool, buffers: r.buffers, step: 1, limit: math.MaxUint64, skip: l.opts.skip(), ctx: l.ctx}
}

// recycle returns a borrowed Reader to its pool.
func (r *Reader) recycle() {
	r.endBlock()
	r.cursor.reset()
	r.log, r.ctx, r.block = nil, nil, block{}
	if cap(r.buf) <= 4*blockBytes {
		r.pool.Put(r.cursor)
	}
}

// Reader returns a cursor at offset from, which may be [Earliest].
func (l *Log) Reader(from uint64) *Reader {
	r := l.source.newReader(false)
	r.startAt(from)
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
		defer r.cursor.unlimit()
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
	defer r.cursor.unlimit()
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
	r.step, r.tail, r.bad = 1, nil, badRange{}
	r.cursor.seek()
	return nil
}

// enterAt makes the segment that holds offset the current one.
func (r *segmentCursor) enterAt(offset uint64) error {
	slot, end, err := r.files.find(offset)
	if err != nil {
		if ly := r.files.layout.Load(); isMissingSegment(err) && len(ly.slots) > 0 && offset < ly.slots[0].Base {
			r.markMissing(ly.start, offset, ly.slots[0].Base)
		}
		return err
	}
	seg, err := r.files.acquire(slot)
	if err != nil {
		return r.openFailed(slot, offset, err)
	}
	r.hold(seg, end)
	return r.warnOfCount(seg)
}

// markMissing marks the missing records [base, end) as skippable, if their end is known. offset
// is the one that is read next.
func (r *segmentCursor) markMissing(base, offset, end uint64) {
	end = min(end, r.limit)
	switch {
	case offset < r.next: // backwards
		r.bad = badRange{set: true, records: r.next - base}
	case end != math.MaxUint64:
		r.bad = badRange{set: true, records: end - offset}
	}
}

// hold makes seg, which ends at offset end, the current segment. It takes over the caller's
// reference.
func (r *fileCursor) hold(seg *openSegment, end uint64) {
	r.lease.set(seg)
	r.segEnd, r.indexed = end, min(seg.count.Load(), end-seg.Base)
}

// openFailed handles a segment that could not be opened. If its file does not exist, the layout
// is reloaded. A segment that is still listed then may be a dangling link into cold storage, or
// may have reappeared only briefly.
func (r *segmentCursor) openFailed(s *slot, offset uint64, err error) error {
	if !errors.Is(err, fs.ErrNotExist) || r.files.bare {
		return err
	}
	if _, err := r.files.reload(); err != nil {
		return err
	}
	now, end := r.files.layout.Load().find(offset)
	if now != s {
		return nil // the next attempt uses the new layout
	}
	if _, err := r.files.store.Stat(s.Pair); !errors.Is(err, fs.ErrNotExist) {
		return err // the file has reappeared, or Stat failed
	}
	r.markMissing(s.Base, offset, end)
	return r.files.missingSegment(s.Base)
}

func (r *fileCursor) releaseSegment() {
	r.lease.set(nil)
	r.window.seg = nil
}

// Replaced reports whether the path of a plain file now names a different file than
// the one being read. Saved offsets do not apply to the new file. The result is
// false for a removed file and for a partition.
func (r *Reader) Replaced() (bool, error) {
	seg := r.cursor.current()
	if seg == nil || !seg.bare {
		return false, nil
	}
	info, err := r.log.source.files().store.Stat(seg.slot.Pair)
	return err == nil && !info.Same(seg.RecInfo), ignoreMissing(err)
}
