package reader

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"math/bits"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/codec"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
)

// Record is one record of a log.
//
// Data is valid only until the next iteration, or the next call to a method of the
// [Reader]. To keep it, use [Record.Clone] or [Record.Decode].
// Builds with the race detector overwrite expired data with 0xCC to expose mistakes.
//
// Data excludes the newline, has no spare capacity, and must not be modified. It
// includes any carriage return or byte order mark.
type Record struct {
	Offset   uint64 // sequence number in the log, or UnknownOffset
	Position int64  // byte position in the records file; negative on a cluster
	Data     []byte
}

// Clone returns a copy of r that owns its Data.
func (r Record) Clone() Record {
	r.Data = bytes.Clone(r.Data)
	return r
}

// Decode unmarshals Data as JSON into v. Nothing in v refers to Data. A leading byte
// order mark is skipped. To decode a whole log, [Values] is faster.
//
// For an erased record, which is a line of spaces, the error matches [ErrErased]. Decode
// sees only Data, so it reports the same for any other such line, as a repair leaves in
// place of a lost record. [Values] and [Log.Get] tell the two apart.
func (r Record) Decode(v any) error {
	err := codec.Unmarshal(r.Data, v)
	if err != nil && erasure.IsBlank(r.Data) {
		return fmt.Errorf("%w (or is blank for another reason): %w", ErrErased, err)
	}
	return err
}

// UnknownOffset is the offset of a record in a plain file whose preceding lines were
// not counted.
const UnknownOffset = math.MaxUint64

// Earliest is a start offset that means the first retained record. Unlike offset 0,
// it remains valid after a trim. It is resolved when reading starts, and again if a
// trim removes that record before it is read. A trim that removes unread records
// later is still an error. Get, GetInto and Locate do not accept Earliest.
const Earliest uint64 = segment.Earliest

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

	long      *[]byte // the buffer from longBuffers that holds block, if that was joined from several reads
	longBytes int64   // the size of the largest such buffer that the Reader has allocated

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

// Reader returns a cursor at offset from, which may be [Earliest].
func (l *Log) Reader(from uint64) *Reader {
	r := l.source.newReader(forCursor)
	r.startAt(from)
	return r
}

// Tail returns a Reader at the n-th record from the end, or at the first record if there are fewer. The end is determined
// when the Reader is first used. If [Log.Uncounted] is true, the file is read backwards and the records have
// [UnknownOffset].
func (l *Log) Tail(n uint64) *Reader {
	r := l.Reader(0)
	r.tail = &n
	return r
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

// Offset returns the offset of the next record, or [UnknownOffset].
func (r *Reader) Offset() uint64 {
	if r.begin() != nil {
		return UnknownOffset
	}
	return r.next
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

// While an editor saves a records file, the file is missing or too short. If the editor saved an
// outdated version, the file stays too short until the writer restores it. A follower therefore
// repeats a failed read saveRetries times, with pauses of saveRetry.
const (
	saveRetry   = 20 * time.Millisecond
	saveRetries = 150 // for 3 seconds in all
)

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
	if seg := r.cursor.current(); seg != nil && seg.isPlain && r.block.hasMisencoded() {
		r.log.warnOfEncoding()
	}
}

// warnOfNUL raises a notice if r.block, the lines that were just read from the given offset, has records with a NUL
// byte. It stays silent if the options ignore or reject such records, or if a checksum mismatch was reported for those
// lines.
func (r *Reader) warnOfNUL(offset uint64) {
	b := &r.block
	if b.nulFree || b.changed || r.onMismatch == MismatchIgnore || r.log.opts.RejectNUL {
		return
	}
	lines := b.lines(0)
	first := bytes.IndexByte(lines, 0)
	if first < 0 {
		return
	}
	from := offset + uint64(bytes.Count(lines[:first], newline))
	to := offset + uint64(bytes.Count(lines[:bytes.LastIndexByte(lines, 0)], newline)) + 1
	err := &segment.CorruptError{Path: r.log.loc.String(), Offset: from, Records: to - from, Position: -1, Err: jsonl.ErrNUL}
	r.log.notify(Notice{Code: notice.NULByte, From: from, To: to, AffectsResult: true, Err: err})
}

// warnOfEncoding raises the notice for a plain file that has lines in another encoding than UTF-8.
func (l *Log) warnOfEncoding() { l.notify(*charset.Notice(l.displayName())) }

// startAt sets the offset of the next record, which may be Earliest.
func (r *Reader) startAt(from uint64) {
	r.next, r.floating = from, r.clamp
	if from == Earliest {
		r.next, r.floating = 0, true
	}
}

// begin finds the offset at which r starts, if the caller asked for Earliest or used Log.Tail instead of giving an offset.
func (r *Reader) begin() error {
	if r.tail == nil && r.floating && !r.bounded {
		return r.cursor.floatToStart()
	}
	return r.resolveTail()
}

func (r *Reader) floatToStart() error {
	start, _, err := r.log.source.watermark()
	if err != nil && !isMissingSegment(err) {
		return err
	}
	r.floatTo(start)
	return nil
}

// floatTo moves the Reader forward to start, the first retained offset, if it has read nothing yet and its caller
// accepts a later start, as one that asked for Earliest does.
func (r *Reader) floatTo(start uint64) {
	if r.floating && r.next < start {
		r.next = start
		r.cursor.releaseSegment()
	}
}

// resolveTail moves a Reader that Tail has made to its first record. It does nothing after the first success.
func (r *Reader) resolveTail() error {
	if r.tail == nil {
		return nil
	}
	err := r.cursor.seekTail(*r.tail)
	if err == nil {
		r.tail = nil
	}
	return err
}

func (r *Reader) seekTail(n uint64) error {
	start, next, err := r.log.Bounds(r.ctx)
	if err == nil {
		r.next = next - min(n, next-min(start, next))
		r.floating = n > 0
	}
	return err
}

// cursor is the part of a [Reader] that depends on the source. Each implementation embeds the
// Reader, which the comments below call r. The methods are called at most once per block, never per record.
type cursor interface {
	// forward loads the block that starts at offset r.next. It returns io.EOF if there is none.
	forward() error
	// backward loads the block that ends before offset r.next. It returns io.EOF if there is none.
	backward() error
	// mayBeSaving reports whether an editor that is saving the file could have caused an error of forward.
	mayBeSaving(err error) bool
	// current returns the open segment that the cursor is in, or nil.
	current() *openSegment

	// seek tells the cursor that r.next has jumped to another offset.
	seek()
	// skipped tells the cursor that r.next is about to move past the unreadable records in r.bad.
	skipped(backward bool) error
	// releaseSegment makes the next read look up the segment of r.next again.
	releaseSegment()
	// reset drops the references to the log before the cursor returns to its pool.
	reset()

	// Reader implements the remaining methods by asking the source for the offset at which the log ends. plainCursor
	// overrides them, because it would have to count the lines of its file to learn that offset.

	// limitTo ends the read at offset to or at the current end of the log, whichever is lower.
	limitTo(to uint64) error
	// unlimit removes the end that limitTo has set.
	unlimit()
	// floatToStart moves a Reader that has read nothing yet past any records that were trimmed.
	floatToStart() error
	// seekTail moves to the n-th record from the end.
	seekTail(n uint64) error
	// startBack moves to offset before, or to the end of the log if that is lower, for reading
	// backwards. r.next is then the offset after the next record, and r.i the number of
	// lines left in the block.
	startBack(before uint64) error
}

// purpose holds the settings that depend on what a [Reader] is made for. It is fixed when the
// Reader is made, and is a predefined value such as forGet or forScan.
type purpose struct {
	// pointRead loads a single record. It keeps the segment open after the read, because the caller asks
	// which file held the record. Unlike other reads, it does not keep the checksum file open.
	pointRead bool

	// reusesChecks skips the checksum of a record that an earlier Get has compared, and saves the
	// result of each new comparison.
	reusesChecks bool

	// expectsMore reads many checksums at once, and memory-maps a segment that is scanned repeatedly.
	expectsMore bool

	// checksHistory fails the read if the log was replaced or restored since the previous block.
	// Only a Reader that can pause for any length of time needs that.
	checksHistory bool

	// waitsAtEnd keeps the buffers small, because an idle follower holds on to them. It also ignores
	// an unterminated last line, which the writer may still extend.
	waitsAtEnd bool

	// unpooled leaves the Reader to the garbage collector, because its caller never closes it.
	unpooled bool
}

var (
	forGet             = purpose{pointRead: true, reusesChecks: true}   // Get
	forLookup          = purpose{pointRead: true}                       // one record, without relying on earlier checks
	forScan            = purpose{expectsMore: true}                     // Records, Range, Blocks, Pieces and Pull
	forBackwardOrBrief = purpose{}                                      // backward reads, and brief internal ones
	forCursor          = purpose{checksHistory: true, unpooled: true}   // Log.Reader and Log.Tail
	forFollow          = purpose{checksHistory: true, waitsAtEnd: true} // Follow
)

// newCursor returns a cursor from pool, or a new one if the pool is empty or p.unpooled is set.
func newCursor[C any](pool *sync.Pool, p purpose) *C {
	if !p.unpooled {
		if c, ok := pool.Get().(*C); ok {
			return c
		}
	}
	return new(C)
}

// init resets the Reader for a read of l, and keeps its buffers. c is the cursor that embeds r. When the read ends, c
// is put back into pool.
func (r *Reader) init(l *Log, c cursor, pool *sync.Pool, p purpose) {
	*r = Reader{
		log: l, cursor: c, pool: pool, purpose: p, buffers: r.buffers,
		step: 1, limit: math.MaxUint64, skip: l.opts.skip(), onMismatch: l.opts.mismatchPolicy(), ctx: l.ctx,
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

// buffers is the memory of one Reader. A pooled Reader keeps it for its next use.
type buffers struct {
	buf       []byte
	positions []int64
}

// cacheLine is the alignment that the kernel's copy needs. On some processors the copy takes
// several times as long if source and destination are at different offsets in a cache line.
const cacheLine = 64

// bytes returns a buffer of n bytes, aligned in a cache line like the file's data at position.
func (b *buffers) bytes(n int, position int64) []byte {
	skew := int(position % cacheLine)
	n += skew
	if cap(b.buf) < n || cap(b.buf) > 4*blockBytes && n <= blockBytes+overlapBytes {
		b.buf = make([]byte, n, roomFor(n))
	}
	return b.buf[skew:n]
}

// roomFor returns the capacity to allocate for a buffer of n bytes. It rounds up, so that blocks of slowly
// growing size do not each allocate.
func roomFor(n int) int {
	if n >= blockBytes {
		return max(n, blockBytes+overlapBytes)
	}
	if n >= checksum.BlockBytes && n < checksum.BlockBytes*9/8 {
		return checksum.BlockBytes * 9 / 8 // Little is added here, because a merge of many logs holds one such buffer for each.
	}
	return 1 << bits.Len(uint(n))
}

// positionBuffer returns a buffer for n positions.
func (b *buffers) positionBuffer(n int) []int64 {
	if cap(b.positions) < n {
		b.positions = make([]int64, 1<<bits.Len(uint(n)))
	}
	return b.positions[:n]
}

// grown returns s with length n. It does not keep the contents if it has to allocate.
func grown[E any](s []E, n int) []E { return slices.Grow(s[:0], n)[:n] }

// endBlock drops the current block. If the debugging constant invariants is true, the block's memory is overwritten and
// never reused, so that a caller that kept a slice notices.
func (r *Reader) endBlock() {
	if invariants {
		poison(r.buf[:cap(r.buf)])
		r.buf = nil
	}
	r.releaseLong()
	r.block.n, r.i = 0, 0
}

// poisonLine overwrites line i if the debugging constant invariants is true, so that a caller that kept the record too
// long notices.
func (r *Reader) poisonLine(i int) {
	if invariants && i >= 0 && i < r.block.n {
		poison(r.block.data(i))
	}
}

func poison(p []byte) {
	for len(p) > 0 {
		p = p[copy(p, poisonBytes):]
	}
}

// poisonBytes is copied over the data of records that the caller may no longer use, if the debugging constant
// invariants is true. The slice is long so that few copies are needed: the race detector adds the same cost to each
// copy, whatever its size.
var poisonBytes = bytes.Repeat([]byte{0xCC}, 4<<10)
