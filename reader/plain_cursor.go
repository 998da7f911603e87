package reader

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader/internal/linesearch"
)

// plainCursor reads a plain file. It uses the index as far as that reaches, and then searches for newlines.
// It also serves every read by byte position.
type plainCursor struct {
	fileCursor
	byLine bool      // the cursor finds lines by their newlines, not through the index
	line   lineState // where the next line starts, if byLine is set
	end    int64     // the position at which the read ends
	short  bool      // the read will probably stop after a few lines

	carried carriedLine // the start of the line after the block, if much of it was read
	// chunksFrom is the position from which a parallel scan may read in chunks. It lies some way after the last line that
	// was too long for chunks.
	chunksFrom int64
}

var plainCursors sync.Pool

func (l *fileSource) newPlainCursor(p purpose) *plainCursor {
	r := newCursor[plainCursor](&plainCursors, p)
	r.init(l, r, &plainCursors, p)
	r.short, r.end = false, math.MaxInt64
	r.forgetLines()
	return r
}

// holdFile makes seg the current file. It takes over the caller's reference.
func (r *plainCursor) holdFile(seg *openSegment) {
	r.hold(seg, UnknownOffset)
	r.forgetLines()
}

// forgetLines drops what the cursor has learned by searching for newlines, and keeps its buffers.
func (r *plainCursor) forgetLines() {
	r.byLine, r.chunksFrom = false, 0
	r.line = lineState{overlap: r.line.overlap[:0]}
	r.carried.data = r.carried.data[:0]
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
	seg, _, err := r.files.acquireFreshFor(r.files.layout.Load().last(), only)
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

// lineState is the position of a cursor that finds lines by their newlines.
type lineState struct {
	pos          int64  // the position at which the next line starts
	overlap      []byte // the last bytes before pos as they were read; they reveal a rewrite of the file
	unterminated bool   // the last line had no newline, and pos is one past its end
}

const (
	// overlapBytes is how many bytes are reread with the next block, to detect a rewrite.
	overlapBytes = 256

	// smallRead is the size of the first read for a single line.
	smallRead = 4 << 10

	// maxLines limits the lines of one block. The positions of a block of empty lines would
	// otherwise take eight times its size.
	maxLines = 32 << 10
)

// ErrChanged reports that a plain file was truncated or rewritten during a read. It
// is wrapped in a partition.CorruptError.
var ErrChanged = errors.New("file changed while it was being read")

// switchToLines starts to read by newlines, because the index ends before r.next.
func (r *plainCursor) switchToLines() error {
	seg := r.lease.seg
	line, err := r.files.search(seg).Seek(r.ctx, r.next, r.end)
	if err != nil {
		return err
	}
	if line.Offset < r.next { // The file has too few lines.
		unterminated, err := r.hasUnterminated(seg, line.Position)
		if unterminated {
			line.Offset++
		}
		if err != nil || r.clamp || r.next == line.Offset {
			return err
		}
		return &segment.RangeError{Offset: r.next, Next: line.Offset}
	}
	if line.Position == r.line.pos && len(r.line.overlap) > 0 {
		r.byLine = true // The previous block ended here, so its last bytes need not be read again.
		return r.loadLines()
	}
	if err := r.seekPosition(line.Position); err != nil {
		return err
	}
	return r.loadLines()
}

// seekPosition moves the cursor to the line that starts at pos, and saves the bytes before it. It fails if no line starts there.
func (r *plainCursor) seekPosition(pos int64) error {
	seg := r.lease.seg
	overlap := grown(r.line.overlap, int(min(overlapBytes, pos)))
	n, err := seg.ReadUpTo(overlap, pos-int64(len(overlap)))
	if err != nil {
		return err
	}
	if n < len(overlap) {
		return seg.corrupt(r.next, pos, 0, fmt.Errorf("%w: it ends before position %d", ErrChanged, pos))
	}
	if n > 0 && overlap[n-1] != '\n' {
		return seg.corrupt(r.next, pos, 0, mismatch("no newline before position %d", pos))
	}
	r.byLine = true
	r.line = lineState{pos: pos, overlap: overlap}
	return nil
}

// hasUnterminated reports whether the bytes from pos to the end of the file, or to r.end if that is earlier, count as a
// record, although they have no newline.
func (r *plainCursor) hasUnterminated(seg *openSegment, pos int64) (bool, error) {
	if r.wholeLines() {
		return false, nil
	}
	size, err := seg.size()
	if err != nil {
		return false, err
	}
	return r.files.isLastRecord(seg, pos, min(size, r.end))
}

// isLastRecord reports whether the bytes [start, end), a last line without a newline, count as a record.
func (l *fileSource) isLastRecord(seg *openSegment, start, end int64) (bool, error) {
	if end <= start || end-start > l.recordLimit() {
		return false, nil
	}
	tail := make([]byte, end-start)
	n, err := seg.ReadUpTo(tail, start)
	return err == nil && n == len(tail) && l.acceptsLastLine(seg, tail), err
}

// acceptsLastLine reports whether line, which ends seg without a newline, counts as a record. A program that dies often
// leaves its last words that way. Unfinished JSON waits for its rest, until the file is rotated.
func (l *fileSource) acceptsLastLine(seg *openSegment, line []byte) bool {
	if l.opts.anyLastLine {
		return len(line) > 0
	}
	if whole := jsonl.Complete(line); whole || l.opts.asStored {
		return whole
	}
	line = bytes.TrimRight(line, "\x00") // A power loss or a preallocation leaves NUL bytes at the end.
	if jsonl.IsBlank(line) {
		return false
	}
	if !jsonl.Unfinished(line) {
		return true
	}
	// The answer is kept, so that the steps of one read agree.
	if seg.rotated.Load() == nil {
		seg.rotated.CompareAndSwap(nil, new(rotation.IsOlderFile(l.opts.FS, l.path)))
	}
	return *seg.rotated.Load()
}

// loadLines loads the block of lines that starts at r.line.pos. r.block.n stays 0 if the file has no whole line there yet.
func (r *plainCursor) loadLines() error {
	if err := r.findLines(); err != nil {
		return err
	}
	b := &r.block
	if b.n == 0 {
		body := b.buf[min(int64(len(b.buf)), r.line.pos-b.at):]
		if int64(len(body)) <= r.files.recordLimit() {
			return r.loadUnterminated(body)
		}
		err := r.checkLimit(r.lease.seg.Records, r.next, r.line.pos, int64(len(body)))
		r.bad.end = 0 // The line may continue after the bytes that were read.
		return err
	}
	if err := r.withinLimit(r.next); err != nil || b.n == 0 {
		return err
	}
	r.advanceLines(false)
	r.carryUnfinished()
	if b.positions[1]-b.positions[0] > maxChunkedLine || len(r.carried.data) > maxChunkedLine {
		r.chunksFrom = r.line.pos + chunkPause
	}
	if r.step == 1 {
		r.lease.seg.lines.Add(linesearch.Line{Offset: r.next + uint64(b.n), Position: r.line.pos}, r.line.overlap)
	}
	return nil
}

// firstRead returns how many bytes to read first for a block of lines. That is little if few lines are needed.
func (r *plainCursor) firstRead() int64 {
	if r.short {
		return 4 * smallRead
	}
	// A follower checks for a rotation at each block, which would double the time to search a long backlog in small ones.
	backlog := r.log.opts.followedBlock != nil && r.lease.seg.RecInfo.Size-r.line.pos > 32*blockBytes
	if r.purpose.waitsAtEnd && !backlog || r.log.opts.smallBlocks {
		return followBytes
	}
	if r.step == 1 && r.limit-r.next < blockBytes/smallRead {
		return smallRead * int64(r.limit-r.next)
	}
	return blockBytes
}

// readBody returns up to want bytes from r.line.pos, and whether they reach r.end or the end of the file. It also
// rereads the bytes just before that position, and fails with ErrChanged if they differ from those that it read
// earlier.
func (r *plainCursor) readBody(want int) (body []byte, atEnd bool, err error) {
	seg, line := r.lease.seg, &r.line
	at := line.pos - int64(len(line.overlap))
	n := len(line.overlap) + want
	if r.end-at < int64(n) {
		n = int(max(0, r.end-at))
	}
	buf := r.bytes(n, at)
	got, err := seg.ReadUpTo(buf, at)
	if err != nil {
		return nil, false, err
	}
	if err := r.checkOverlap(buf[:got], got < n); err != nil {
		return nil, false, err
	}
	r.block.buf, r.block.at = buf[:got], at
	return buf[min(got, len(line.overlap)):got], got < n || at+int64(got) == r.end, nil
}

// checkOverlap returns ErrChanged unless buf starts with the bytes that the cursor saved from its previous
// read. ended reports that the file ended before buf was full.
func (r *plainCursor) checkOverlap(buf []byte, ended bool) error {
	overlap := r.line.overlap
	if r.line.unterminated && len(buf) == len(overlap)-1 {
		overlap = overlap[:len(buf)] // The last line still has no newline.
	}
	switch {
	case len(buf) < len(overlap):
		return r.changed("it ends before position %d", r.line.pos)
	case !bytes.Equal(buf[:len(overlap)], overlap):
		return r.changed("the bytes before position %d are different", r.line.pos)
	case ended && r.bounded && !r.line.unterminated:
		return r.changed("it had %d bytes when reading started and is shorter now", r.end)
	}
	return nil
}

func (r *plainCursor) changed(format string, args ...any) error {
	reason := fmt.Errorf("%w: %s", ErrChanged, fmt.Sprintf(format, args...))
	return r.lease.seg.corrupt(r.next, r.line.pos, 0, reason)
}

// lineLimit returns how many lines may be read at once.
func (r *plainCursor) lineLimit() int {
	if r.step == 0 {
		return maxLines
	}
	return int(min(maxLines, r.limit-r.next))
}

// advanceLines moves r.line to the end of the block, and saves the block's last bytes to compare them with the next
// read. The argument open is true if the last line of the block has no newline.
func (r *plainCursor) advanceLines(open bool) {
	end := r.block.positions[r.block.n]
	read := r.block.buf[:min(end-r.block.at, int64(len(r.block.buf)))]
	overlap := append(r.line.overlap[:0], read[max(0, len(read)-overlapBytes):]...)
	if open {
		overlap = append(overlap, '\n')
	}
	r.line = lineState{pos: end, overlap: overlap, unterminated: open}
	r.block.unterminated = open
}

// loadUnterminated makes tail, the bytes after the last newline, the current block if they count as a record.
func (r *plainCursor) loadUnterminated(tail []byte) error {
	if r.wholeLines() || len(tail) == 0 || r.lineLimit() == 0 {
		return nil
	}
	if int64(len(tail)) > r.files.recordLimit() || !r.files.acceptsLastLine(r.lease.seg, tail) {
		return nil
	}
	r.block.positions = append(r.positions[:0], r.line.pos, r.line.pos+int64(len(tail))+1)
	r.positions = r.block.positions
	r.block.n = 1
	r.advanceLines(true)
	return nil
}

// skipped moves the cursor past an oversized line that the index does not cover. If the cursor reads forwards and the
// line has no newline yet, it returns io.EOF.
func (r *plainCursor) skipped(backward bool) error {
	if !r.byLine || !r.bad.oversized {
		return nil
	}
	if backward {
		r.line.pos = r.bad.start
		return nil
	}
	// The line is longer than the limit, so that many bytes are known to have no newline.
	end, err := r.files.search(r.lease.seg).LineEnd(r.ctx, r.line.pos+r.files.recordLimit(), r.end)
	if err != nil {
		return err
	}
	return r.seekPosition(end)
}

// wholeLines reports whether an unterminated last line is ignored.
func (r *plainCursor) wholeLines() bool { return r.purpose.waitsAtEnd || r.log.opts.WholeLines }

// switchToLinesBack starts to read backwards by newlines, because the index does not reach r.next.
func (r *plainCursor) switchToLinesBack() error {
	line, err := r.files.search(r.lease.seg).Seek(r.ctx, r.next, r.end)
	if err != nil {
		return err
	}
	if line.Offset < r.next {
		return r.loadLastLine(line.Position)
	}
	r.byLine = true
	r.line = lineState{pos: line.Position, overlap: r.line.overlap[:0]}
	return r.loadLinesBack()
}

// loadLastLine loads the unterminated last line, which starts at pos.
func (r *plainCursor) loadLastLine(pos int64) error {
	if err := r.seekPosition(pos); err != nil {
		return err
	}
	body, _, err := r.readBody(int(min(r.end-pos, r.files.recordLimit())))
	if err != nil {
		return err
	}
	if err := r.loadUnterminated(body); err != nil {
		return err
	}
	if r.block.n == 0 {
		return r.changed("its last line has changed")
	}
	r.i = r.block.n
	r.line = lineState{pos: pos, overlap: r.line.overlap[:0]}
	return nil
}

// loadLinesBack loads the block of lines that ends at r.line.pos.
func (r *plainCursor) loadLinesBack() error {
	seg, b, floor := r.lease.seg, &r.block, int64(0)
	if r.step == 1 {
		floor = seg.lines.First().Position
	}
	_, size := r.blockSize()
	from := max(floor, r.line.pos-size)
	if err := r.readBytes(seg, from, r.line.pos); err != nil {
		return err
	}
	if int64(len(b.buf)) < r.line.pos-b.at || b.buf[len(b.buf)-1] != '\n' {
		return r.changed("it no longer has a line that ends at %d", r.line.pos)
	}
	if limit := r.files.recordLimit(); from > floor && size <= limit && bytes.IndexByte(b.buf, '\n') == len(b.buf)-1 {
		from = max(floor, r.line.pos-2-limit) // That leaves room for the longest record, with a newline on each side.
		if err := r.joinLineBack(max(from-1, 0)); err != nil {
			return err
		}
		if b.at > 0 {
			from = b.at + 1 // The buffer begins with the byte before from, except at the start of the file.
		}
	}
	if from == floor && floor > 0 && b.buf[0] != '\n' {
		return seg.corrupt(r.next, floor, 0, mismatch("no newline before position %d", floor))
	}
	r.findLinesBack(from)
	if b.n == 0 {
		// Find the start of the oversized line without buffering it.
		start, err := r.files.search(seg).LineStart(b.at, floor, 1)
		if err != nil {
			return err
		}
		return r.checkLimit(seg.Records, r.next-r.step, start, r.line.pos-1-start)
	}
	if err := r.withinLimitBack(); err != nil {
		return err
	}
	r.line.pos = b.positions[0]
	return nil
}

// findLinesBack sets the lines of the block to the last whole lines in its buffer. from is the position from which the
// caller read. If it is 0, the buffer begins with the first line of the file, which has no newline before it.
func (r *plainCursor) findLinesBack(from int64) {
	b, positions := &r.block, r.positions[:0]
	if from == 0 {
		positions = append(positions, 0)
	}
	r.positions = linesearch.AppendLineEnds(positions, b.buf, b.at, math.MaxInt)
	b.n = min(len(r.positions)-1, maxLines)
	b.positions, b.nulFree = r.positions[len(r.positions)-1-b.n:], false
}
