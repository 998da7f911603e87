package reader

import (
	"context"
	"errors"
	"io"
	"iter"
	"math"
	"sync"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/storage/segment"
)

// Reader is a cursor over a log. It is not safe for concurrent use. It needs no
// Close: its resources are released when the log is closed or the Reader is garbage
// collected.
type Reader struct {
	readerKey //lint:ignore U1000 private.Of uses it

	log *Log
	buffers
	block block  // the lines that were loaded last
	i     int    // the number of the line in block that Next returns next
	next  uint64 // the offset of that line, or UnknownOffset
	step  uint64 // what each record adds to next: 1, or 0 if offsets are unknown

	cursor  cursor     // loads the blocks, and embeds this Reader
	pool    *sync.Pool // takes cursor back when the read ends
	purpose purpose

	limit   uint64 // the offset at which the read ends
	to      uint64 // the limit that the caller asked for
	bounded bool   // the end of the read was fixed when it began, so later records are ignored
	clamp   bool   // offsets outside the log are ignored instead of being an error
	lostEnd error  // the error that follows the last record, if the log has lost requested records at its end

	first uint64 // the first offset that the log had when a backward read began

	floating bool // nothing was read yet, so a trim moves the start instead of failing the read
	// tail, if not nil, is how many records before the end of the log the read is to start. It is cleared once that
	// starting point has been found.
	tail       *uint64
	bad        badRange           // the records that caused the last error
	skip       func(Damage) error // decides whether to continue after damage; nil fails the read
	onMismatch MismatchPolicy
	retries    int // how many more times a follower waits for an editor to finish saving a file
	ctx        context.Context
}

// init resets the Reader for a read of l, and keeps its buffers. c is the cursor that embeds r. When the read ends, c
// is put back into pool.
func (r *Reader) init(l *Log, c cursor, pool *sync.Pool, p purpose) {
	*r = Reader{
		log: l, cursor: c, pool: pool, purpose: p, buffers: r.buffers,
		step: 1, limit: math.MaxUint64, skip: l.opts.skip(), onMismatch: l.opts.OnMismatch, ctx: l.ctx,
	}
}

// recycle returns a pooled Reader to its pool, unless a large record has made its buffer too big to keep.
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
	r := l.source.newReader(forCursor)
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

// Next returns the next record. At the end of the log it returns [io.EOF]; later
// calls return any records appended since. If another process has replaced a partition, or
// restored a version that lacks the last record read, the error matches [ErrDiverged].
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

// Records yields the records up to where the log ends at the start of the iteration.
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

// WriteTo writes the lines up to the current end of the log to w, in blocks and with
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

// writeBlock writes the rest of the block to w, and adds the newline that the last line of a plain file may lack.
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
	r.step = 1
	r.tail = nil
	r.bad = badRange{}
	r.cursor.seek()
	return nil
}

// Replaced reports whether the path of a plain file now names a different file than
// the one being read. Saved offsets do not apply to the new file. The result is
// false for a removed file and for a partition.
func (r *Reader) Replaced() (bool, error) {
	seg := r.cursor.current()
	if seg == nil || !seg.isPlain {
		return false, nil
	}
	info, err := r.log.source.files().store.Stat(seg.slot.Pair)
	return err == nil && !info.Same(seg.RecInfo), ignoreMissing(err)
}

// While an editor saves a records file, the file is missing or too short. If the editor saved an
// outdated version, the file stays too short until the writer restores it. A follower therefore
// repeats a failed read saveRetries times, with pauses of saveRetry.
const (
	saveRetry   = 20 * time.Millisecond
	saveRetries = 150 // for 3 seconds in all
)

// fill loads the next block. It returns io.EOF if there is nothing to read now. If a trim has removed
// the first record before it was read, fill moves on to the new start. A follower also waits for an
// editor to finish saving the file before it reports damage.
func (r *Reader) fill() error {
	var damage error // the error that a save in progress may have caused
	var bad badRange
	for {
		err := r.fillOnce()
		if damage != nil && errors.Is(err, idle.ErrTimeout) {
			r.bad = bad
			return damage
		}
		if err == nil || err == io.EOF {
			r.floating = false
		} else if e, ok := errors.AsType[*segment.RangeError](err); ok && r.floating && e.Gone() > 0 {
			// A trim has removed the first record. Start over as if the read had begun after that trim.
			r.floatTo(e.Start)
			if r.bounded {
				if err := r.bound(r.to); err != nil {
					return err
				}
			}
			continue
		}
		if err == io.EOF {
			// The retries are renewed only at the end of the log, so that a follower does not wait at every damaged record.
			r.retries = saveRetries
			if r.purpose.waitsAtEnd && cap(r.buf) > 2*followBytes {
				r.buf, r.block = nil, block{} // The large buffer was needed only to catch up.
			}
		}
		if err == nil || err == io.EOF || r.retries == 0 || !r.cursor.mayBeSaving(err) {
			return err
		}
		r.retries--
		damage, bad = err, r.bad
		select {
		case <-time.After(saveRetry):
		case <-r.ctx.Done():
			if errors.Is(context.Cause(r.ctx), idle.ErrTimeout) {
				return damage // Report the damage, because an idle timeout would suggest that no records had arrived.
			}
			r.bad = badRange{}
			return context.Cause(r.ctx)
		}
	}
}

// fillOnce drops the current block, and asks the cursor once for the next one.
func (r *Reader) fillOnce() error {
	r.endBlock()
	if err := r.begin(); err != nil {
		return err
	}
	r.bad = badRange{}
	err := r.cursor.forward()
	if err == nil {
		r.noteBlock(r.next)
	}
	return err
}

// noteBlock adds a newly loaded block, which starts at offset, to the statistics, and warns of NUL bytes in it.
func (r *Reader) noteBlock(offset uint64) {
	r.log.stats.blocks.Add(1)
	r.log.stats.bytes.Add(uint64(r.block.positions[r.block.n] - r.block.positions[0]))
	r.warnOfNUL(offset)
	if seg := r.cursor.current(); seg != nil && seg.isPlain && r.block.hasUTF16() {
		r.log.warnOfUTF16()
	}
}
