package reader

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"runtime"
	"sort"
	"sync"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/segment"
)

// fileCursor reads blocks through the index of one segment at a time. It is the common part
// of partitionCursor and plainCursor.
type fileCursor struct {
	Reader
	files     *fileSource
	lease     *lease // the current segment
	segEnd    uint64 // the offset at which it ends; MaxUint64 for the last one
	indexed   uint64 // the number of its records that the index is known to cover
	window    window
	neighbors window // for remember
	scannedTo int64  // end of the previous block of a compressed segment
	uncovered gap    // in the current segment
	suspect   bool   // the size of that segment disagrees with its index

	lead   int    // how many bytes before the newline that precedes a block are read with it
	before []byte // those bytes, as far as the file has them
}

func (r *fileCursor) init(l *fileSource, c cursor, pool *sync.Pool, pooled bool) {
	r.Reader.init(&l.Log, c, pool)
	r.files, r.segEnd, r.indexed, r.scannedTo, r.lead = l, 0, 0, 0, 0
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

// hold makes seg, which ends at offset end, the current segment. It takes over the caller's
// reference.
func (r *fileCursor) hold(seg *openSegment, end uint64) {
	r.lease.set(seg)
	r.uncovered, r.suspect = gap{}, false
	r.segEnd, r.indexed = end, min(seg.count.Load(), end-seg.Base)
}

func (r *fileCursor) releaseSegment() {
	r.lease.set(nil)
	r.window.seg, r.neighbors.seg = nil, nil
}

func (r *fileCursor) seek() {
	if seg := r.lease.seg; seg != nil && (r.next < seg.Base || r.next >= r.segEnd) {
		r.releaseSegment()
	}
}

// dropCaches makes the retry of a failed read use the files themselves.
func (r *fileCursor) dropCaches() {
	r.log.stats.retries.Add(1)
	r.window.seg = nil
	r.lease.seg.slot.mapping.Store(nil)
	r.lease.seg.verified.Store(nil)
}

func (r *fileCursor) mayBeSaving(err error) bool {
	if e, ok := errors.AsType[*segment.RangeError](err); ok {
		return e.Gone() == 0 && r.files.layout.Load().last() == nil // the only records file is missing
	}
	return errors.Is(err, segment.ErrIndexMismatch) || isMissingSegment(err)
}

// loadIndexed reads a block of up to n records from r.next. With live, their positions come
// from the writer instead of the index. With final, a block that fails validation is shortened
// to its valid prefix, if it has one.
func (r *fileCursor) loadIndexed(n uint64, live, final bool) (err error) {
	seg, n := r.lease.seg, min(n, r.limit-r.next)
	k, verified := r.next-seg.Base, r.remembered()
	c := unchecked
	if final || !verified.has(k) {
		if c, err = r.coverageAt(k, final); err != nil {
			return err
		}
	}
	entries, size := r.blockSize()
	unitRecords, unitSize := c.unit(k)
	n, size = min(n, max(entries, unitRecords)), max(size, unitSize)
	var positions []int64
	if live {
		positions, err = r.livePositions(r.next, n)
	} else {
		positions, err = r.window.ahead(seg, k, n)
	}
	if err != nil {
		return r.skippable(r.indexError(seg, r.next, err))
	}
	if len(positions) < 2 {
		return nil
	}
	if final {
		positions = seg.firstFrame(increasingPrefix(positions))
	}
	to := k + uint64(fit(positions, size))
	c = c.ahead(k, to)
	positions = positions[:min(to, c.to)-k+1]
	if seg.Frames != nil {
		r.readAhead(seg, positions)
	}
	if err := r.readBlock(positions, c, final); err != nil {
		return err
	}
	if err := r.verify(c, r.next, final); err != nil {
		r.block.n = 0
		return err
	}
	r.remember(verified, c)
	return nil
}

// livePositions returns the positions of records that the writer has not published.
func (r *fileCursor) livePositions(offset, n uint64) ([]int64, error) {
	positions := r.positionBuffer(int(n) + 1)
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

// readBlock reads the records between positions, the first of which is r.next.
func (r *fileCursor) readBlock(positions []int64, c coverage, final bool) error {
	seg, offset := r.lease.seg, r.next
	r.block = block{positions: positions, noNUL: r.log.opts.rejectsNUL()}
	if offset == seg.Base && positions[0] != 0 {
		return r.skippable(r.indexError(seg, offset, mismatch("the first entry is %d, not 0", positions[0])))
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
	r.block.verifyWhole(c, offset-seg.Base)
	if !r.block.valid() {
		r.block.verified, r.block.json = false, false // the index may put intact lines at the wrong offsets
		r.block.n = r.block.validPrefix()
		if !final || r.block.n == 0 {
			return r.mismatchAt(seg, offset, 0)
		}
	}
	return r.withinLimit(offset)
}

// readBytes reads positions [start, end) and the byte before.
func (r *fileCursor) readBytes(seg *openSegment, start, end int64) (err error) {
	at := max(start-1, 0)
	var lead int64
	if seg.Frames == nil && end-start <= followBytes/2 { // a larger block makes a second read negligible
		lead = min(int64(r.lead), at)
	}
	buf := r.bytes(int(lead+end-at), at-lead, r.log.opts.Retain)
	var got int
	if seg.Frames != nil {
		got, err = seg.readFrames(buf, at, start)
	} else {
		got, err = r.readRecords(seg, buf, at-lead)
	}
	lead = min(lead, int64(got))
	r.before, r.block.buf, r.block.at = buf[:lead], buf[lead:got], at
	return err
}

// mismatchAt returns the error for line i of the block.
func (r *fileCursor) mismatchAt(seg *openSegment, offset uint64, i int) error {
	start, end, defect := r.block.positions[i], r.block.positions[i+1], r.block.defect(i)
	r.block.n = 0
	return r.skippable(seg.corrupt(offset, start, end, mismatch("%s", defect)))
}

// loadIndexedBack is loadIndexed for the records before r.next.
func (r *fileCursor) loadIndexedBack(n uint64, live, final bool) (err error) {
	seg := r.lease.seg
	k := r.next - seg.Base
	c, err := r.coverageAt(k-1, final)
	if err != nil {
		return err
	}
	entries, size := r.blockSize()
	unitRecords, unitSize := c.unit(k - 1)
	n, size = min(n, max(entries, unitRecords)), max(size, unitSize)
	var positions []int64
	if live {
		positions, err = r.livePositions(r.next-n, n)
	} else {
		positions, err = r.window.behind(seg, k, n)
	}
	if err != nil {
		return r.skippable(r.indexError(seg, r.next-1, err))
	}
	if uint64(len(positions)) < 2 {
		return nil
	}
	if final {
		positions = seg.lastFrame(increasingSuffix(positions))
	}
	positions = positions[fitBack(positions, size):]
	from := k - uint64(len(positions)-1)
	c = c.behind(from, k)
	if err := r.readBlockBack(seg, positions[max(from, c.from)-from:], c, final); err != nil {
		return err
	}
	if err := r.verify(c, r.next-uint64(r.block.n), final); err != nil {
		r.block.n = 0
		return err
	}
	return nil
}

// blockSize returns how many index entries and bytes to read at once.
func (r *fileCursor) blockSize() (entries uint64, size int64) {
	if r.following || r.log.opts.smallBlocks {
		return followEntries, followBytes
	}
	return blockEntries, blockBytes
}

// increasingSuffix returns the last increasing run of positions, but at least one record.
func increasingSuffix(positions []int64) []int64 {
	i := len(positions) - 2
	for i > 0 && positions[i-1] < positions[i] {
		i--
	}
	return positions[i:]
}

// fitBack returns the index of the first position of the last records that fit in size bytes.
func fitBack(positions []int64, size int64) int {
	n := len(positions) - 1
	return min(n-1, sort.Search(n, func(i int) bool { return positions[n]-positions[i] <= size }))
}

// readBlockBack reads the records between positions, the last of which is r.next-1.
func (r *fileCursor) readBlockBack(seg *openSegment, positions []int64, c coverage, final bool) error {
	n := len(positions) - 1
	if positions[n]-positions[0] > blockBytes || positions[n] <= positions[0] {
		positions, n = positions[n-1:], 1
		if err := r.checkLength(seg, r.next-1, positions[0], positions[1]); err != nil {
			return err
		}
	}
	r.block = block{positions: positions, noNUL: r.log.opts.rejectsNUL()}
	if err := r.readBytes(seg, positions[0], positions[n]); err != nil {
		return err
	}
	r.block.n = n
	r.block.verifyWhole(c, r.next-seg.Base-uint64(n))
	if !r.block.valid() {
		r.block.verified, r.block.json = false, false // as in readBlock
		first := r.block.validSuffix()
		if !final || first == n {
			return r.mismatchAt(seg, r.next-1, n-1)
		}
		r.block.positions, r.block.n = positions[first:], n-first
	}
	return r.withinLimitBack()
}

// withinLimitBack drops the last oversized record of the block and all before it.
func (r *fileCursor) withinLimitBack() error {
	limit := r.files.recordLimit()
	if limit >= blockBytes {
		return nil
	}
	positions := r.block.positions
	for i := r.block.n - 1; i >= 0; i-- {
		length := positions[i+1] - 1 - positions[i]
		if length <= limit {
			continue
		}
		n := r.block.n
		r.block.positions, r.block.n = positions[i+1:], n-1-i
		if r.block.n == 0 {
			return r.checkLimit(r.lease.seg.Path(), r.next-r.step, positions[i], length)
		}
		return nil
	}
	return nil
}

// withinLimit ends the block before its first oversized record. checkLength has already checked
// any record that is larger than a block.
func (r *fileCursor) withinLimit(offset uint64) error {
	limit := r.files.recordLimit()
	if limit >= blockBytes {
		return nil
	}
	for i := range r.block.n {
		length := r.block.positions[i+1] - 1 - r.block.positions[i]
		if length <= limit {
			continue
		}
		r.block.n = i
		if i == 0 {
			return r.checkLimit(r.lease.seg.Path(), offset, r.block.positions[0], length)
		}
		return nil
	}
	return nil
}

// checkLength validates the entries of a record that does not fit in a block, or whose entries do
// not increase, before memory is allocated for it.
func (r *fileCursor) checkLength(seg *openSegment, offset uint64, start, end int64) error {
	size, err := seg.size()
	switch {
	case err != nil:
		return err
	case end <= start || start < 0:
		return r.skippable(seg.corrupt(offset, start, 0, mismatch("the record's index entries do not increase")))
	case end > size && r.log.live == nil:
		return r.skippable(seg.corrupt(offset, start, end, mismatch("the records file ends at %d", size)))
	}
	return r.checkLimit(seg.Path(), offset, start, end-start-1)
}

// checkLimit returns an error if length exceeds the limit. It first rereads partition.json,
// because a later writer may have a higher limit.
func (r *fileCursor) checkLimit(path string, offset uint64, start, length int64) error {
	if length <= r.files.recordLimit() {
		return nil
	}
	ly, err := r.files.reload(nil)
	if err != nil || length <= ly.limit {
		return err
	}
	r.bad = badRange{set: true, oversized: true, records: 1, start: start, end: start + length + 1}
	return tooLarge(path, offset, start, ly.limit)
}

// window caches a run of index entries for several blocks.
type window struct {
	seg       *openSegment
	first     uint64  // the record that starts at positions[0]
	positions []int64 // one more than there are records
	raw       []byte
}

// ahead returns the positions of up to n records from record k.
func (w *window) ahead(seg *openSegment, k, n uint64) ([]int64, error) {
	if held := w.held(seg, k); len(held) > 1 {
		if uint64(len(held)-1) >= n {
			return held[:n+1], nil
		}
		if held[len(held)-1]-held[0] >= blockBytes/2 {
			return held, nil
		}
	}
	if err := w.read(seg, k, n); err != nil && len(w.positions) < 2 {
		return nil, err
	}
	return w.positions, nil // the records before a bad entry come first
}

// behind returns the positions of up to n records that end with record k-1.
func (w *window) behind(seg *openSegment, k, n uint64) ([]int64, error) {
	n = min(n, k)
	if w.seg == seg && k > w.first && k-w.first < uint64(len(w.positions)) {
		held := w.positions[:k-w.first+1]
		if uint64(len(held)-1) >= n {
			return held[uint64(len(held)-1)-n:], nil
		}
		if held[len(held)-1]-held[0] >= blockBytes/2 {
			return held, nil
		}
	}
	err := w.read(seg, k-n, n)
	for ; err != nil && n > 1; err = w.read(seg, k-n, n) {
		n /= 2 // the records after a bad entry come first
	}
	if err != nil {
		return nil, err
	}
	return w.positions, nil
}

// held returns the cached positions from record k.
func (w *window) held(seg *openSegment, k uint64) []int64 {
	if w.seg != seg || k < w.first || k-w.first >= uint64(len(w.positions)) {
		return nil
	}
	return w.positions[k-w.first:]
}

// read loads the positions of n records from record first. After an error, the window holds the
// positions before the bad entry.
func (w *window) read(seg *openSegment, first, n uint64) error {
	want := int(n) + 1
	w.raw = grown(w.raw, want*index.EntrySize)
	w.positions = grown(w.positions, want)
	got, err := index.ReadEntries(seg.Idx, first, w.positions, w.raw)
	if err == nil && got < want {
		err = mismatch("the index is truncated before entry %d", first+n)
	}
	w.positions, w.seg, w.first = w.positions[:got], seg, first
	return err
}
