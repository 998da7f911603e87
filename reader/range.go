package reader

import (
	"cmp"
	"errors"
	"io"
	"iter"
	"math"
	"slices"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
)

// Records yields the records from offset from up to the high watermark (the offset of the next append) at the start
// of the iteration. from may be [Earliest] or the high watermark. Any other offset
// that the log does not hold yields a partition.RangeError. The sequence can be
// reused.
func (l *Log) Records(from uint64) iter.Seq2[Record, error] {
	return l.sequence(from, math.MaxUint64, false)
}

// Range yields the records of [from, to) that exist at the start of the iteration.
// Offsets outside the log are ignored, as are records that are trimmed before the
// first one is read.
func (l *Log) Range(from, to uint64) iter.Seq2[Record, error] {
	return l.sequence(from, to, true)
}

// sequence yields the records of [from, to). With clamp, offsets outside the log are ignored instead of being an error.
func (l *Log) sequence(from, to uint64, clamp bool) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		r := l.borrowRange(from, clamp)
		defer r.recycle()
		if c, ok := r.cursor.(*partitionCursor); ok && c.boundPage(to) {
			r.records(nil, yield)
			return
		}
		r.records(r.bound(to), yield)
	}
}

// borrowRange returns a pooled Reader for a scan from offset from, which the caller must recycle.
// With clamp, offsets outside the log are ignored instead of being an error.
func (l *Log) borrowRange(from uint64, clamp bool) *Reader {
	r := l.source.newReader(forScan)
	r.clamp = clamp
	r.startAt(from)
	return r
}

// bound ends the read at offset to or at the current end of the log, whichever is lower. It returns
// io.EOF if the range is empty and the Reader ignores offsets outside the log.
func (r *Reader) bound(to uint64) error {
	if r.clamp && r.next >= to {
		return io.EOF
	}
	if err := r.resolveTail(); err != nil {
		return err
	}
	return r.cursor.limitTo(to)
}

// limitTo ends the read at offset to or at the current end of the log, whichever is lower. If the log has lost records at
// its end, and the requested range extends past that end, the read will end with an error that reports the loss.
func (r *Reader) limitTo(to uint64) error {
	start, next, err := r.log.source.watermark()
	if isMissingSegment(err) {
		next = math.MaxUint64 // The read continues up to the missing segment, and fails there.
	} else if err != nil {
		return err
	}
	r.floatTo(start)
	if r.clamp {
		r.next = min(r.next, next)
	}
	if r.next > next {
		if next, err = r.log.checkPastEnd(r.next); err != nil {
			return cmp.Or(r.log.truncated(), err)
		}
	}
	r.to, r.limit = to, min(to, next)
	r.bounded = true
	r.lostEnd = nil
	if to > next {
		r.lostEnd = r.log.truncated()
	}
	return nil
}

func (r *Reader) unlimit() {
	r.limit = math.MaxUint64
	r.bounded = false
	r.lostEnd = nil
}

// records yields the records up to the limit of the read. If err, the result of setting that limit,
// is not nil, records yields only the error, or nothing for io.EOF.
func (r *Reader) records(err error, yield func(Record, error) bool) {
	for err == nil {
		if !r.yieldBlock(yield) {
			return
		}
		if err = r.fill(); err != nil {
			err = r.skipOrFail(err)
		}
	}
	if err != io.EOF {
		yield(Record{}, err)
	}
}

// yieldBlock yields the rest of the block. It keeps the loop state in local variables
// and updates the Reader once, which saves a third of the cost of a short record.
func (r *Reader) yieldBlock(yield func(Record, error) bool) bool {
	b, first := &r.block, r.i
	if first >= b.n {
		return true
	}
	buf, at, offset := b.buf, b.at, r.next
	start := b.positions[first]
	for i, next := range b.positions[first+1 : b.n+1] {
		r.poisonLine(first + i - 1)
		end := next - 1 - at
		if !yield(Record{offset, start, buf[start-at : end : end]}, nil) {
			return false
		}
		offset += r.step
		start = next
	}
	r.i, r.next = b.n, offset
	return true
}

// Backward yields the records below the given offset, last first. An offset past the end of the log, such as
// [UnknownOffset], starts at that end. If a trim removes records that the iteration has yet to reach, it ends with a
// partition.RangeError.
//
// In a plain file, lines that the index does not cover are counted to find their
// offsets. If that means more than 64 MiB and before is UnknownOffset, nothing is
// counted and the records have UnknownOffset.
func (l *Log) Backward(before uint64) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		r := l.source.newReader(forBackwardOrBrief)
		defer r.recycle()
		r.recordsBack(r.cursor.startBack(before), yield)
	}
}

func (r *Reader) startBack(before uint64) error {
	start, next, err := r.log.source.watermark()
	r.first, r.next = start, min(before, next)
	if err == nil && before > next {
		err = r.log.reportEnd(r.log.truncated())
	}
	return err
}

// recordsBack yields the preceding records, last first. If err, the result of positioning the
// Reader, is not nil, recordsBack yields only the error, or nothing for io.EOF.
func (r *Reader) recordsBack(err error, yield func(Record, error) bool) {
	for err == nil {
		var rec Record
		if rec, err = r.prev(); err != nil {
			err = r.skipOrFailBack(err)
		} else if !yield(rec, nil) {
			return
		}
	}
	if err != io.EOF {
		yield(Record{}, err)
	}
}

// prev returns the record before r.next and moves back to it. It returns io.EOF at the start of the log.
func (r *Reader) prev() (Record, error) {
	r.poisonLine(r.i)
	if r.i == 0 {
		if err := r.fillBack(); err != nil {
			return Record{}, err
		}
	}
	r.i--
	r.next -= r.step
	return Record{r.next, r.block.positions[r.i], r.block.data(r.i)}, nil
}

// fillBack reads the block that ends before r.next.
func (r *Reader) fillBack() error {
	r.endBlock()
	r.bad = badRange{}
	err := r.cursor.backward()
	if err == io.EOF && r.first < r.next && r.first < private.Of(r.log).KnownStart() {
		return r.log.rangeError(r.first) // The log starts here only because a trim has overtaken the read.
	}
	if err == nil {
		r.i = r.block.n
		r.noteBlock(r.next - uint64(r.block.n))
	}
	return err
}

// Lines is a block of complete lines as they are stored. With ViewOptions.SkipLarge it
// can instead stand for an oversized record; then only First and Large are set.
type Lines struct {
	First uint64  // offset of the first line, or UnknownOffset
	Count int     // number of lines; at least 1 unless Large is set
	Data  []byte  // the lines with their newlines; the last line of a plain file may lack one
	Large *Damage // the oversized record, or nil

	// Valid reports that every line is known to be valid JSON: the lines were
	// validated when they were stored and still match their checksum.
	// If it is false, the lines may or may not be valid.
	Valid bool

	// Changed reports that the lines belong to a block that does not match its checksum;
	// see [MismatchPolicy].
	Changed bool
}

// Blocks is like [Log.Range] but yields many records at a time, which is faster for
// full scans. Data is valid until the next iteration and must not be modified.
func (l *Log) Blocks(from, to uint64) iter.Seq2[Lines, error] {
	return func(yield func(Lines, error) bool) {
		r := l.borrowRange(from, true)
		defer r.recycle()
		r.blocks(r.bound(to), yield)
	}
}

// blocks yields blocks of lines up to the offset at which r is set to stop. err is the result of the caller's attempt
// to set that offset. If err is not nil, blocks yields only that error, or nothing for io.EOF.
func (r *Reader) blocks(err error, yield func(Lines, error) bool) {
	if o := &r.log.opts; o.Skip == nil && o.skipLarge != nil {
		r.skip = onlyLarge(func(d Damage) error {
			if !yield(Lines{First: d.Offset, Large: &d}, nil) {
				return errStopped
			}
			return nil
		})
	}
	for err == nil {
		for r.log.opts.omitErased && r.i < r.block.n {
			if lines, err := r.takeUnerased(); (lines.Count > 0 || err != nil) && !yield(lines, err) || err != nil {
				return
			}
		}
		if r.i < r.block.n && !yield(r.takeBlock(), nil) {
			return
		}
		if err = r.fill(); err != nil {
			err = r.skipOrFail(err)
		}
	}
	if err != io.EOF && err != errStopped {
		yield(Lines{}, err)
	}
}

// errStopped stops a read after the caller has left its loop.
var errStopped = errors.New("iteration stopped")

// takeBlock returns the rest of the block and advances past it.
func (r *Reader) takeBlock() Lines {
	b := Lines{First: r.next, Count: r.block.n - r.i, Data: r.block.lines(r.i), Valid: r.block.json, Changed: r.block.changed}
	r.next += r.step * uint64(b.Count)
	r.i = r.block.n
	return b
}

// placedLines is a block of lines with the position of its first byte in its file.
type placedLines = struct {
	Lines
	Position int64
}

// BlocksBack yields the blocks of s, last block first. It skips no damage, and fails unless it reaches s.From.
func (l *privateLog) BlocksBack(s Span) iter.Seq2[placedLines, error] {
	return func(yield func(placedLines, error) bool) {
		r := l.source.newReader(forBackwardOrBrief)
		defer r.recycle()
		r.blocksBack(r.cursor.startBack(s.To), s.From, math.MinInt64, yield)
	}
}

// BlocksBackAt is [privateLog.BlocksBack] for a byte range of a plain file.
func (l *privateLog) BlocksBackAt(s Stretch) iter.Seq2[placedLines, error] {
	return func(yield func(placedLines, error) bool) {
		r, err := (*Log)(l).borrowAt(s, true)
		defer r.recycle()
		r.blocksBack(err, 0, s.From, yield)
	}
}

// blocksBack yields the preceding blocks, until it reaches the given offset or position. If err, the result of
// positioning the Reader, is not nil, it yields only that.
func (r *Reader) blocksBack(err error, offset uint64, position int64, yield func(placedLines, error) bool) {
	b := &r.block
	var parts []placedLines // erased records divide a block
	for err == nil {
		if err = r.fillBack(); err != nil {
			break
		}
		first := r.next - r.step*uint64(b.n)
		r.i, _ = slices.BinarySearch(b.positions[:b.n], position)
		r.i += int(min(max(first, offset)-first, uint64(b.n)))
		r.next = first + r.step*uint64(r.i)
		for parts = parts[:0]; r.i < b.n && err == nil; {
			part := placedLines{Position: b.positions[r.i]}
			if r.log.opts.omitErased {
				part.Lines, err = r.takeUnerased()
			} else {
				part.Lines = r.takeBlock()
			}
			parts = append(parts, part)
		}
		if err != nil {
			break
		}
		for _, part := range slices.Backward(parts) {
			if part.Count > 0 && !yield(part, nil) {
				return
			}
		}
		if first <= offset || b.positions[0] <= position {
			return
		}
		r.next, r.i = first, 0
	}
	yield(placedLines{}, err)
}

// Pull is a pull-style iterator over a range of records, for reading several logs in
// turn. It is much cheaper than [iter.Pull2]. A Pull is not safe for concurrent use
// and must be closed.
type Pull struct {
	r    *Reader
	to   uint64 // the offset at which a forward read ends, or before which a backward read starts
	back bool   // the read goes backwards
	// started is set by the first call to Next, which looks up the bounds of the range.
	started bool
	err     error // the error that ended the iteration
}

// Pull returns the records of [Log.Range] one call at a time. The range is resolved
// by the first call to Next.
func (l *Log) Pull(from, to uint64) *Pull { return &Pull{r: l.borrowRange(from, true), to: to} }

// PullBackward returns the records of [Log.Backward] one call at a time.
func (l *Log) PullBackward(before uint64) *Pull {
	return &Pull{r: l.source.newReader(forBackwardOrBrief), to: before, back: true}
}

// Next returns the next record, or [io.EOF] after the last. Data is valid until the
// next call. After an error, every call returns that error.
func (p *Pull) Next() (rec Record, err error) {
	if !p.started && p.err == nil {
		p.started = true
		if p.back {
			p.err = p.r.cursor.startBack(p.to)
		} else {
			p.err = p.r.bound(p.to)
		}
	}
	for p.err == nil {
		if p.back {
			if rec, err = p.r.prev(); err == nil {
				return rec, nil
			}
			p.err = p.r.skipOrFailBack(err)
		} else {
			if rec, err = p.r.Next(); err == nil {
				return rec, nil
			}
			p.err = p.r.skipOrFail(err)
		}
	}
	return Record{}, p.err
}

// Records yields the remaining records. The sequence may be iterated once, and Next
// must not be called afterwards.
func (p *Pull) Records() iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		for {
			rec, err := p.Next()
			if err == io.EOF || !yield(rec, err) || err != nil {
				return
			}
			if !p.back && !p.r.yieldBlock(yield) {
				return
			}
		}
	}
}

// Close releases the iterator. Next then returns [ErrClosed].
func (p *Pull) Close() {
	if p.r != nil {
		p.r.recycle()
	}
	p.r = nil
	p.err = ErrClosed
}

// Some callers read a partition in pages, which are calls of Log.Range that each start where the previous one ended.
// On its own, each page would look up the end of the log, and read 64 KiB to compare a checksum. Such pages share the
// blocks of one scan instead.

// paging is what a pooled cursor remembers from one page to the next. If another cursor gets the next page, that page is
// only slower.
type paging struct {
	source *partitionSource // the log of the previous page
	next   uint64           // the offset at which that page ended
	active bool             // the current read is a page that uses the fields below

	// These fields describe the log when the scan began.
	began  time.Time
	layout *layout
	file   vfs.Stamp // the records file of the scanned segment
	end    uint64    // the offset at which that segment ended

	rest    block   // lines that were read and checked, but not yet yielded
	restAt  uint64  // the offset of the first of them
	buffers buffers // the memory of rest
}

// boundPage ends the read at offset to if it can continue the previous page, and reports whether it can. After an
// error it reports false, so that an ordinary read meets that error.
func (r *partitionCursor) boundPage(to uint64) bool {
	p, l := &r.paging, r.source
	follows := p.source == l && p.next == r.next
	p.source, p.next = l, to
	ly := l.layout.Load()
	s, segEnd := ly.find(r.next)
	if !follows || s == nil || to <= r.next || to-r.next > blockEntries || l.alive() != nil || l.nearEnd(ly, to) {
		p.layout = nil
		return false
	}
	info, _, err := l.store.StatStored(s.Pair)
	if err != nil {
		return false
	}
	if ly != p.layout || to > p.end || p.file.Compare(info.Stamp()) == vfs.Replaced || time.Since(p.began) > recheckAfter {
		// Begin a new scan. It has nothing to share if this page reaches the end of the segment.
		p.layout, p.rest = nil, block{}
		_, next, err := l.watermark()
		if err != nil || to >= min(next, segEnd) || l.layout.Load() != ly {
			return false
		}
		p.began, p.layout, p.end = time.Now(), ly, min(next, segEnd)
	} else if l.live == nil {
		if changed, err := l.metaAhead(ly); changed || err != nil {
			return false // Another process has trimmed or rolled the log.
		}
	}
	p.file, p.active = info.Stamp(), true
	r.to, r.limit, r.bounded = to, to, true
	return true
}

// nearEnd reports whether the record at offset is in the tail cache, or is not known to exist. A page that ends there
// gains nothing from a shared scan. nearEnd does no I/O.
func (l *partitionSource) nearEnd(ly *layout, offset uint64) bool {
	if l.live != nil {
		h, _, cached := l.pinRecent(ly, offset)
		if cached {
			h.Release()
		}
		return cached || offset >= l.live.Next()
	}
	known := ly.last().Base
	if seg := ly.last().seg.Load(); seg != nil {
		known += seg.count.Load()
	}
	return offset >= known
}

// nextPageBlock loads records of a page, from offset r.next on. It reads beyond the page, and keeps the rest for the
// next one. No line is yielded twice from the same memory, because the caller may have modified it.
func (r *partitionCursor) nextPageBlock() error {
	p := &r.paging
	if p.rest.n == 0 || p.restAt != r.next {
		n, err := r.findSegment()
		if n == 0 || err != nil {
			return err
		}
		limit := r.limit
		r.limit = max(limit, p.end)
		err = r.loadBlock(n)
		r.limit = limit
		if err != nil || r.block.n == 0 {
			// Damage beyond the page must not affect it.
			r.block.n, r.bad = 0, badRange{}
			return r.loadBlock(n)
		}
		// Take the memory from the cursor, which may serve other reads before the next page.
		r.buf, p.buffers.buf = p.buffers.buf, r.buf
		p.buffers.positions = append(p.buffers.positions[:0], r.block.positions[:r.block.n+1]...)
		p.rest = r.block
		p.rest.positions = p.buffers.positions
	}
	n := int(min(uint64(p.rest.n), r.limit-r.next))
	r.block = p.rest
	r.block.n = n
	p.rest.n -= n
	p.rest.positions = p.rest.positions[n:]
	p.restAt = r.next + uint64(n)
	return nil
}
