package reader

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"runtime"
	"slices"
	"sync"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// fileCursor reads blocks through the index of one segment at a time. It is the common part
// of partitionCursor and plainCursor. Its methods are the steps that both take to load a block.
type fileCursor struct {
	Reader
	files   *fileSource
	lease   *lease // keeps the current segment open
	segEnd  uint64 // the offset at which the current segment ends; MaxUint64 for the last segment
	indexed uint64 // how many records of the current segment its index is known to list
	window  window // index entries for the next blocks

	// Only a partition uses the remaining fields.
	blockEntries window          // the index entries of the checksum block that a Get has verified
	scannedTo    int64           // the position at which the previous block of a compressed segment ended
	checksums    checksum.Blocks // the page of the current segment's checksums that this cursor used last
	uncovered    gap             // records of the current segment that have no checksum
	wrongSize    bool            // the size of the current segment disagrees with its index

	// A cursor can reread its previous record with the next block, to notice that the file was overwritten.
	lead   int    // how many extra bytes to read before the newline that precedes a block
	before []byte // the extra bytes that the last read returned
}

// init prepares the cursor for a read of l. c is the cursor that embeds r, and is returned to pool after the read.
func (r *fileCursor) init(l *fileSource, c cursor, pool *sync.Pool, p purpose) {
	r.Reader.init(&l.Log, c, pool, p)
	r.files = l
	r.segEnd, r.indexed, r.scannedTo, r.lead = 0, 0, 0, 0
	if r.lease == nil {
		r.lease = new(lease)
	}
	if p.unpooled {
		runtime.AddCleanup(r, func(held *lease) { held.set(nil) }, r.lease)
	}
}

func (r *fileCursor) reset() {
	r.releaseSegment()
	r.files = nil
}

func (r *fileCursor) current() *openSegment { return r.lease.seg }

// hold makes seg, which ends at offset end, the current segment. It takes over the caller's
// reference to seg.
func (r *fileCursor) hold(seg *openSegment, end uint64) {
	r.lease.set(seg)
	r.segEnd = end
	r.indexed = min(seg.count.Load(), end-seg.Base)
	r.checksums = nil
	r.uncovered = gap{}
	r.wrongSize = false
}

func (r *fileCursor) releaseSegment() {
	r.lease.set(nil)
	r.window.seg, r.blockEntries.seg = nil, nil
}

func (r *fileCursor) seek() {
	if seg := r.lease.seg; seg != nil && (r.next < seg.Base || r.next >= r.segEnd) {
		r.releaseSegment()
	}
}

func (r *fileCursor) mayBeSaving(err error) bool {
	if e, ok := errors.AsType[*segment.RangeError](err); ok {
		// While an editor saves the only records file, the log has no segment, so a valid offset seems to be past its
		// end.
		return e.Gone() == 0 && r.files.layout.Load().last() == nil
	}
	return errors.Is(err, segment.ErrIndexMismatch) || isMissingSegment(err)
}

// entriesAhead returns the positions of up to n records from record k of the current segment, and the end of the last
// one. It stops at the offset r.limit. If it fails, the positions are nil.
//
// The caller must have updated r.indexed, the number of records in the segment's index. Either all n records are in
// the index, or none is. In the second case, r.log.live, the writer in this process, must have written them.
func (r *fileCursor) entriesAhead(k, n uint64) ([]int64, error) {
	n = min(n, r.limit-r.next)
	if k >= r.indexed {
		return r.unpublishedEntries(r.next, n), nil
	}
	positions, err := r.window.ahead(r.lease.seg, k, n)
	if err != nil {
		return nil, r.skippable(r.indexError(r.lease.seg, r.next, err))
	}
	return positions, nil
}

// entriesBehind returns the positions of up to n records before record k of the current segment, and
// the end of the last one. If it fails, the positions are nil.
//
// The caller must have updated r.indexed, the number of records in the segment's index. Either all n records are in
// the index, or none is. In the second case, r.log.live, the writer in this process, must have written them.
func (r *fileCursor) entriesBehind(k, n uint64) ([]int64, error) {
	if k > r.indexed {
		return r.unpublishedEntries(r.next-n, n), nil
	}
	positions, err := r.window.behind(r.lease.seg, k, n)
	if err != nil {
		return nil, r.skippable(r.indexError(r.lease.seg, r.next-1, err))
	}
	return positions, nil
}

// unpublishedEntries asks the writer in this process for the positions of n records that are not yet
// in the index. It returns nil if the writer has just added them to the index; the caller's next attempt finds them there.
func (r *fileCursor) unpublishedEntries(offset, n uint64) []int64 {
	positions := r.positionBuffer(int(n) + 1)
	got, ok := r.log.live.Positions(offset, positions)
	if !ok {
		return nil
	}
	return positions[:got]
}

// indexError converts an error of reading the index entry for offset into a CorruptError. An I/O error
// is not corruption, and is returned unchanged.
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

// readLines reads the lines between positions into the block. The first is the record at r.next. If
// the positions span more than blockBytes or do not increase, it reads only that record. If c has the checksums of
// exactly these lines, they are verified at once. A match saves the later search for newlines and NUL bytes.
func (r *fileCursor) readLines(positions []int64, c coverage) error {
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
	return nil
}

// readLinesBack reads the lines between positions into the block. The last is the record before
// r.next. If the positions span more than blockBytes or do not increase, it reads only that record. If c has the
// checksums of exactly these lines, they are verified at once. A match saves the later search for newlines and NUL
// bytes.
func (r *fileCursor) readLinesBack(positions []int64, c coverage) error {
	seg, n := r.lease.seg, len(positions)-1
	if positions[n]-positions[0] > blockBytes || positions[n] <= positions[0] {
		positions = positions[n-1:]
		n = 1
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
	return nil
}

// readBytes reads the bytes [start, end) of seg into r.block, with the byte before them, which should be a newline. For
// a small block, the same read also fills r.before with up to r.lead earlier bytes, so that the cursor can check that
// its previous record is unchanged.
func (r *fileCursor) readBytes(seg *openSegment, start, end int64) (err error) {
	at := max(start-1, 0)
	var lead int64
	if seg.Frames == nil && end-start <= followBytes/2 { // Next to a larger block, a separate read costs little.
		lead = min(int64(r.lead), at)
	}
	buf := r.bytes(int(lead+end-at), at-lead)
	var got int
	if seg.Frames != nil {
		got, err = seg.readFrames(buf, at, start)
	} else {
		got, err = r.readRecords(seg, buf, at-lead)
	}
	lead = min(lead, int64(got))
	r.before = buf[:lead]
	r.block.buf, r.block.at = buf[lead:got], at
	return err
}

// checkLines fails unless the newlines of the block, which starts at r.next, are exactly where the
// index says. It then ends the block before its first oversized record.
func (r *fileCursor) checkLines() error {
	if !r.block.valid() {
		return r.mismatchAt(r.next, 0)
	}
	return r.withinLimit(r.next)
}

// mismatchAt empties the block, and returns the error for its invalid line i, which has the given offset.
func (r *fileCursor) mismatchAt(offset uint64, i int) error {
	start, end := r.block.positions[i], r.block.positions[i+1]
	defect := r.block.defect(i)
	r.block.n = 0
	return r.skippable(r.lease.seg.corrupt(offset, start, end, mismatch("%s", defect)))
}

// withinLimit ends the block, which starts at offset, before its first oversized record. It returns the
// error for that record if nothing remains. If the record size limit is blockBytes or more, there is nothing to do,
// because the length of so large a record is checked before it is read.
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

// withinLimitBack prepares r.block for a backward read. It drops the last record that exceeds the size limit, and all
// records before it. It returns the error for that record if nothing remains.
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

// checkLength validates the index entries start and end of the record at offset, before memory is
// allocated for it. It is needed if the record does not fit in a block, or if the entries do not increase.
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

// checkLimit returns an error if the record at offset, of length bytes, is too large. [Reader.Skip] can then move past
// it. checkLimit first rereads partition.json, because a later writer may have raised the limit.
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

// window caches consecutive index entries of one segment, so that one read of the index serves several blocks.
type window struct {
	seg       *openSegment // the segment of the entries; nil if the window is empty
	first     uint64       // the number, within the segment, of the record that starts at positions[0]
	positions []int64      // the start of each record, and the end of the last
	raw       []byte       // the buffer for reading the index
}

// ahead returns the positions of up to n records from record k of seg, and the end of the last. It
// returns fewer if the cached index entries already cover blockBytes/2 bytes of records, or if an entry is damaged.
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
	// Any error is dropped: a later call reports the damaged entry, once the records before it are read.
	return w.positions, nil
}

// behind returns the positions of up to n records before record k of seg, and the end of the last. It
// returns fewer if the cached index entries already cover blockBytes/2 bytes of records, or if an entry is damaged.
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
		n /= 2 // Try fewer entries, so that the records after a damaged entry are returned before its error.
	}
	if err != nil {
		return nil, err
	}
	return w.positions, nil
}

// held returns the cached positions from record k of seg on, or nil if the position of that record is not cached.
func (w *window) held(seg *openSegment, k uint64) []int64 {
	if w.seg != seg || k < w.first || k-w.first >= uint64(len(w.positions)) {
		return nil
	}
	return w.positions[k-w.first:]
}

// read loads the positions of n records from record first. After an error, w holds the
// positions before the bad entry.
func (w *window) read(seg *openSegment, first, n uint64) error {
	want := int(n) + 1
	w.raw = grown(w.raw, want*index.EntrySize)
	w.positions = grown(w.positions, want)
	got, err := index.ReadEntries(seg.Idx, first, w.positions, w.raw)
	if err == nil && got < want {
		err = mismatch("the index is truncated before entry %d", first+n)
	}
	w.positions = w.positions[:got]
	w.seg, w.first = seg, first
	return err
}

// A compressed segment is a series of frames, which segment.Set presents as the original bytes. A cursor looks at the
// frames only to avoid needless decoding, and to confine damage to the records of one frame.

// readFrames fills p from position at of a compressed segment. start is the position at which a block of lines begins, and
// at is either start or start-1. Compressed frames hold whole lines, so the byte before a frame is a newline. If a frame
// begins at start, readFrames supplies that newline without decoding the previous frame.
func (s *openSegment) readFrames(p []byte, at, start int64) (int, error) {
	if at == start || !s.Frames.StartsFrame(start) {
		return s.ReadUpTo(p, at)
	}
	p[0] = '\n'
	n, err := s.ReadUpTo(p[1:], start)
	return n + 1, err
}

// decodeAhead starts to decompress, in the background, the data after the block that is about to be read. positions
// holds the boundaries of that block's records. It does nothing for an uncompressed segment, or for the first block of
// a scan, because many reads need only one.
func (r *fileCursor) decodeAhead(positions []int64) {
	frames, n := r.lease.seg.Frames, len(positions)-1
	if frames == nil {
		return
	}
	if r.scannedTo == positions[0] && positions[0] > 0 {
		// Decode only up to the estimated end of this read, because in a parallel scan another goroutine reads what follows.
		records := min(r.limit-r.next-uint64(n), pieceBytes)
		frames.ReadAhead(positions[n], positions[n]+int64(records)*(positions[n]-positions[0])/int64(n))
	}
	r.scannedTo = positions[n]
}

// firstFrame takes the boundaries of consecutive records, and returns those of the records in the first compressed
// frame. It returns all of them if the segment is not compressed.
func (s *openSegment) firstFrame(positions []int64) []int64 {
	if s.Frames != nil {
		if i := slices.IndexFunc(positions[1:], s.Frames.StartsFrame); i >= 0 {
			return positions[:i+2]
		}
	}
	return positions
}

// lastFrame takes the boundaries of consecutive records, and returns those of the records in the last compressed frame.
// It returns all of them if the segment is not compressed.
func (s *openSegment) lastFrame(positions []int64) []int64 {
	for i := len(positions) - 2; i > 0 && s.Frames != nil; i-- {
		if s.Frames.StartsFrame(positions[i]) {
			return positions[i:]
		}
	}
	return positions
}
