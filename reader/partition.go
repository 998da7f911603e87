package reader

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/segment"
)

// partitionSource reads a log through its indexes: a partition, or any log that this process writes.
type partitionSource struct {
	fileSource

	// hasRead is set by the first call of Get on this Log. Each copy of a Log that shares its files has its own flag.
	// The first Get compares the record's checksum even if an earlier read has done so, so that a request for one
	// record notices an edit at once.
	hasRead atomic.Bool
}

func (l *partitionSource) view(base Log) *Log {
	v := new(partitionSource)
	return v.init(base, l.fileSet, v)
}

// externalPartition returns the source of l, and whether it is a partition that this process does not write.
// Only the end of such a log is inferred from files, which a crash may have left inconsistent.
func (l *Log) externalPartition() (*partitionSource, bool) {
	s, ok := l.source.(*partitionSource)
	return s, ok && l.live == nil
}

func (l *partitionSource) bounds(context.Context) (start, next uint64, err error) {
	if start, next, err = l.watermark(); err == nil {
		next, err = l.validEnd(next)
	}
	return start, next, err
}

func (l *partitionSource) watermark() (start, next uint64, err error) {
	if err := l.alive(); err != nil {
		return 0, 0, err
	}
	if l.live != nil {
		return l.layout.Load().start, l.live.Next(), nil
	}
	for t := (attempts{}); t.another(l.layout.Load(), 4); {
		ly := l.layout.Load()
		next, more, err := l.lastSegmentEnd(ly)
		if l.missingEnd != nil && isMissingSegment(err) {
			l.missingEnd(err)
			err = nil
		} else if errors.Is(err, errIndexReplaced) {
			more, err = true, nil
		}
		if err != nil || !more {
			return ly.start, next, err
		}
		if err := l.alive(); err != nil {
			return 0, 0, err
		}
		if _, err := l.reload(nil); err != nil {
			return 0, 0, err
		}
	}
	return 0, 0, l.errFilesChanging()
}

// lastSegmentEnd returns the offset at which the last segment of ly ends. more reports that ly is outdated,
// because a segment was added or removed. The caller must then reread the list of segments and try again.
func (l *partitionSource) lastSegmentEnd(ly *layout) (next uint64, more bool, err error) {
	if ly.missing != nil {
		if _, err := l.store.Stat(l.store.Pair(ly.missing.Base)); err == nil {
			return 0, true, nil // The segment was restored.
		}
		return ly.missing.Base, false, ly.missing
	}
	s := ly.last()
	if s == nil {
		_, err = l.store.Stat(l.store.Pair(ly.start))
		return ly.start, err == nil, ignoreMissing(err)
	}
	seg, size, err := l.acquireFreshFor(s, UnknownOffset)
	if errors.Is(err, fs.ErrNotExist) {
		dangling, err := l.danglingLink(s)
		if err == nil && dangling {
			err = l.missingSegment(s.Base)
		}
		return s.Base, err == nil, err
	}
	if err != nil {
		return 0, false, err
	}
	defer seg.release()
	n, err := l.recountLast(seg, size)
	if err != nil {
		return 0, false, err
	}
	next = s.Base + n
	if seg.Idx == nil {
		// Without an index, s looks empty even if it is sealed, so search the directory for a later segment.
		pairs, err := l.store.Pairs()
		if err != nil || len(pairs) > 0 && pairs[len(pairs)-1].Base > s.Base {
			return next, err == nil, err
		}
	}
	if n == 0 && len(ly.slots) > 1 {
		// The empty last segment may belong to a failed roll, which has either removed it or left it behind.
		if more, err := l.unlinked(s); more || err != nil {
			return next, more, err
		}
		if more, err := l.endsWithLeftover(ly); more || err != nil {
			return next, more, err
		}
	}
	// If the first segment is gone, a trim has outdated ly. A sole segment is not checked, because it may be absent
	// only while an editor saves it. If it was trimmed, the checks below find its successor.
	if len(ly.slots) > 1 {
		if more, err := l.unlinked(ly.slots[0]); more || err != nil {
			return next, more, err
		}
	}
	if n > 0 {
		// Check for a roll. The writer indexes all of a segment before it rolls, so a new segment would be named after
		// offset next.
		if _, err := l.store.StatActive(l.store.Pair(next)); !errors.Is(err, fs.ErrNotExist) {
			return next, err == nil, err
		}
	}
	if n > 0 || len(ly.slots) > 1 {
		more, err = l.metaAhead(ly)
	}
	return next, more, err
}

// metaAhead reports whether partition.json names a later segment or a later start offset than ly, the cached list of
// segments. Looking for segment files would miss such a change if the next segment is missing, compressed or trimmed,
// or if a trim was killed before it deleted a segment. partition.json is read only if it has changed.
func (l *partitionSource) metaAhead(ly *layout) (bool, error) {
	info, err := l.opts.FS.Stat(l.metaPath)
	if err != nil {
		return false, ignoreMissing(err)
	}
	if old := l.metaSeen.Load(); old != nil && old.Same(info) && old.ModTime.Equal(info.ModTime) {
		return false, nil
	}
	meta, known, err := l.readMeta()
	if err != nil || known && (meta.Synced.Base > ly.last().Base || meta.Start > ly.start) {
		return err == nil, err
	}
	seen := info // With this copy, the returns above need not allocate info on the heap.
	l.metaSeen.Store(&seen)
	return false, nil
}

// unlinked reports whether the segment's directory entry no longer exists.
func (l *partitionSource) unlinked(s *slot) (bool, error) {
	_, err := l.store.Lstat(s.Pair)
	return errors.Is(err, fs.ErrNotExist), ignoreMissing(err)
}

// endsWithLeftover reports whether the last segment of ly, which is empty, starts at an offset that belongs to the
// previous segment. If so, its files are merely left over from a roll that the writer gave up.
func (l *partitionSource) endsWithLeftover(ly *layout) (bool, error) {
	last := len(ly.slots) - 1
	if last < 1 || ly.known && ly.slots[last].Base <= ly.synced.Base {
		return false, nil
	}
	// A power loss may have removed the index entries of all records that the previous segment got after that roll.
	before, err := l.acquire(ly.slots[last-1])
	if err == nil {
		_, err = l.recountLast(before, unknownSize)
		before.release()
	}
	if ignoreMissing(err) != nil {
		return false, err
	}
	return l.overlaps(ly.slots[last-1].Pair, ly.slots[last].Pair)
}

// partitionCursor reads the segments of a partition one after another.
type partitionCursor struct {
	fileCursor
	source     *partitionSource
	idle       idleChecks
	lastRecord lastRecord
	paging     paging
}

var partitionCursors sync.Pool

func (l *partitionSource) newReader(p purpose) *Reader {
	r := newCursor[partitionCursor](&partitionCursors, p)
	r.init(&l.fileSource, r, &partitionCursors, p)
	r.source = l
	return &r.Reader
}

func (r *partitionCursor) reset() {
	r.fileCursor.reset()
	r.source = nil
	r.idle = idleChecks{}
	r.lastRecord = lastRecord{}
	r.paging.active = false
	if cap(r.paging.buffers.buf) > 4*blockBytes {
		r.paging = paging{} // A large record has made the buffer too big to keep.
	}
}

func (r *partitionCursor) skipped(bool) error {
	if r.bad.boundary {
		r.releaseSegment()
	}
	return nil
}

// mayRead returns io.EOF if the cursor has reached the limit of its read, and an error if the log is
// closed. If the log has lost records before that limit, the error for them replaces io.EOF.
func (r *partitionCursor) mayRead() error {
	if r.next < r.limit {
		return r.log.alive()
	}
	if r.next == UnknownOffset && !r.bounded {
		return r.log.rangeError(r.next)
	}
	r.releaseIfOverLimit()
	if r.lostEnd != nil {
		return cmp.Or(r.log.reportEnd(r.lostEnd), io.EOF)
	}
	return io.EOF
}

// findSegment opens the segment of offset r.next, unless the cursor is in it already. It returns how
// many records that segment is known to have from there on. If the segment could not be opened, the
// cursor has none afterwards.
func (r *partitionCursor) findSegment() (n uint64, err error) {
	if r.lease.seg == nil {
		if err := r.enterAt(r.next); err != nil || r.lease.seg == nil {
			return 0, err
		}
	}
	if err := r.leaveErased(); err != nil || r.lease.seg == nil {
		return 0, err
	}
	seg := r.lease.seg
	k := r.next - seg.Base
	if k < r.indexed {
		return r.indexed - k, nil
	}
	if w := r.log.live; w != nil && w.Base() == seg.Base {
		// The writer in this process knows of records that the index does not list yet. Count those that it has both
		// written to the file and acknowledged. Written can be briefly ahead of Next, the end of the acknowledged
		// records.
		written := min(w.Written(), w.Next()) - seg.Base
		published := w.Published() - seg.Base
		// Check the base again. If the writer has just rolled, the two numbers may describe its new segment, and the
		// index of seg is complete.
		if w.Base() == seg.Base {
			r.indexed = published
			if k < r.indexed {
				return r.indexed - k, nil
			}
			return written - min(written, k), nil
		}
	}
	count, err := seg.recount()
	r.indexed = min(count, r.segEnd-seg.Base)
	return r.indexed - min(r.indexed, k), err
}

// findSegmentBack opens the segment of the record before r.next, unless the cursor is in it already.
// It returns how many records before r.next one load can take from that segment. If the segment could
// not be opened, the cursor has none afterwards.
func (r *partitionCursor) findSegmentBack() (n uint64, err error) {
	if seg := r.lease.seg; seg == nil || r.next == seg.Base {
		r.releaseSegment()
		if err := r.enterAt(r.next - 1); err != nil || r.lease.seg == nil {
			return 0, err
		}
	}
	if err := r.leaveErased(); err != nil || r.lease.seg == nil {
		return 0, err
	}
	seg := r.lease.seg
	k := r.next - seg.Base
	if w := r.log.live; w != nil && w.Base() == seg.Base {
		r.indexed = min(k, w.Published()-seg.Base)
		if k > r.indexed {
			return k - r.indexed, nil // Only the writer has the positions of these records.
		}
		return k, nil
	}
	if k <= r.indexed {
		return k, nil
	}
	count, err := seg.recount()
	if err != nil {
		return 0, err
	}
	r.indexed = min(count, r.segEnd-seg.Base)
	if k > r.indexed {
		return 0, r.skippableLoss(r.gapError(seg, count, seg.Base+count), k-r.indexed)
	}
	return k, nil
}

// enterAt makes the segment that holds offset the current one. The cursor has no segment after an
// error, nor if the segments changed meanwhile, in which case the caller tries again.
func (r *partitionCursor) enterAt(offset uint64) error {
	slot, end, err := r.files.find(offset)
	if err != nil {
		if ly := r.files.layout.Load(); isMissingSegment(err) && len(ly.slots) > 0 && offset < ly.slots[0].Base {
			r.allowSkipOfMissing(ly.start, offset, ly.slots[0].Base)
		}
		return err
	}
	seg, err := r.files.acquire(slot)
	if err != nil {
		return r.openFailed(slot, offset, err)
	}
	r.hold(seg, end)
	r.idle.onlyAppends = false // The count of records that seg has cached may be older than the notification.
	if err := r.checkSealed(seg); err != nil {
		r.releaseSegment()
		return err
	}
	return nil
}

// openFailed handles the error of opening the segment s, which holds offset. If its file does not exist,
// openFailed rereads the list of segments, and returns nil if the caller should try again. A segment that is still
// listed but has no file, such as a dangling link into cold storage, is reported as missing.
func (r *partitionCursor) openFailed(s *slot, offset uint64, err error) error {
	if !errors.Is(err, fs.ErrNotExist) || r.files.isPlain {
		return err
	}
	if _, err := r.files.reload(nil); err != nil {
		return err
	}
	now, end := r.files.layout.Load().find(offset)
	if now != s {
		return nil // The next attempt uses the new list.
	}
	if _, err := r.files.store.Stat(s.Pair); !errors.Is(err, fs.ErrNotExist) {
		return err // Either the file has reappeared and err is nil, or Stat failed.
	}
	r.allowSkipOfMissing(s.Base, offset, end)
	return r.files.missingSegment(s.Base)
}

// allowSkipOfMissing notes the missing records [base, end), so that the reader can skip them. A forward read can skip them
// only if end is known, that is, not math.MaxUint64. offset is the record that the read wanted.
func (r *partitionCursor) allowSkipOfMissing(base, offset, end uint64) {
	end = min(end, r.limit)
	switch {
	case offset < r.next: // The read goes backwards.
		r.bad = badRange{set: true, records: r.next - base}
	case end != math.MaxUint64:
		r.bad = badRange{set: true, records: end - offset}
	}
}

// releaseIfOverLimit releases the cursor's segment between blocks if the process has too many open, so
// that the cache can close it. The next block opens it again.
func (r *partitionCursor) releaseIfOverLimit() {
	if openFiles.overLimit() && !r.purpose.pointRead {
		r.releaseSegment()
	}
}

// atSegmentEnd handles a segment that has no record at r.next. It returns nil if the read should
// be retried, and io.EOF at the end of the log.
func (r *partitionCursor) atSegmentEnd() error {
	seg := r.lease.seg
	switch {
	case r.next == r.segEnd:
		return r.leaveSealed(seg)
	case r.log.live != nil && r.log.live.Base() == seg.Base:
		switch next := r.log.live.Next(); {
		case r.next == next:
			return io.EOF
		case r.next > next:
			_, err := r.log.checkPastEnd(r.next)
			return err
		}
		return nil
	case r.segEnd != math.MaxUint64 || r.bounded:
		return r.atEarlyEnd(seg)
	}
	return r.atLogEnd()
}

// leaveSealed releases a sealed segment that was read to its end. It fails if the index has more
// records than the base offset of the next segment allows.
func (r *partitionCursor) leaveSealed(seg *openSegment) error {
	n, err := seg.recount()
	if err != nil {
		return err
	}
	if n > r.segEnd-seg.Base {
		// The next segment may be only the empty files of an abandoned roll. Listing the segments again omits those
		// files, which moves the end of seg.
		if left, err := r.releaseIfMoved(seg, seg.Base); left || err != nil {
			return err
		}
		err := mismatch("the index has %d records, but the next segment starts after %d", n, r.segEnd-seg.Base)
		r.bad = badRange{set: true, boundary: true}
		return r.indexError(seg, r.next, err)
	}
	r.releaseSegment()
	return nil
}

// atEarlyEnd handles an index that ends too early: before the next segment, or before an end of the log that was seen
// earlier. It returns nil if the records have appeared meanwhile, and otherwise the error for their loss.
func (r *partitionCursor) atEarlyEnd(seg *openSegment) error {
	if left, err := r.releaseIfMoved(seg, r.next); left || err != nil {
		return err // If err is nil, the segments have changed, as after a restore, and the caller tries again.
	}
	if fresh, err := r.files.store.Fresh(seg.Handle); err != nil || !fresh {
		return errors.Join(err, r.reopen(r.next, nil))
	}
	n, err := seg.recount()
	if err != nil {
		return err
	}
	if n > r.next-seg.Base {
		r.indexed = min(n, r.segEnd-seg.Base)
		return nil
	}
	err = r.gapError(seg, n, r.next)
	if end := min(r.segEnd, r.limit); end != math.MaxUint64 {
		err = r.skippableLoss(err, end-r.next)
	}
	return err
}

// releaseIfMoved rereads the list of segments. It releases seg and returns true if offset now belongs
// to another segment, or if the end of seg has changed.
func (r *partitionCursor) releaseIfMoved(seg *openSegment, offset uint64) (left bool, err error) {
	ly, err := r.files.reload(nil)
	if err != nil {
		return false, err
	}
	if s, end := ly.find(offset); s == seg.slot && end == r.segEnd {
		return false, nil
	}
	r.releaseSegment()
	return true, nil
}

// skippableLoss returns err, which reports a short index or a missing segment, and lets [Reader.Skip] move past the
// given number of lost records.
func (r *partitionCursor) skippableLoss(err error, records uint64) error {
	e, corrupt := errors.AsType[*segment.CorruptError](err)
	if corrupt {
		e.Records = records
	}
	if corrupt || isMissingSegment(err) {
		r.bad = badRange{set: true, records: records}
	}
	return err
}

// gapError returns the error for a segment whose index ends too early, after n records. offset is the
// first unavailable record. If those n records fill the records file, seg is intact and the next segment
// is missing. Otherwise the index is missing or truncated.
func (r *partitionCursor) gapError(seg *openSegment, n, offset uint64) error {
	size, err := seg.size()
	if err != nil {
		return err
	}
	var end int64
	if n > 0 {
		if end, err = index.Entry(seg.Idx, n); err != nil {
			return r.indexError(seg, offset, err)
		}
	}
	if n > 0 && end == size && r.segEnd != math.MaxUint64 {
		return r.files.missingSegment(seg.Base + n)
	}
	switch {
	case seg.Underived != nil:
		return seg.Underived
	case seg.Idx == nil && size > 0:
		return r.indexError(seg, offset, segment.ErrNoIndex)
	case seg.Idx == nil || seg.Derived != nil:
		return seg.corrupt(offset, end, size, mismatch("the file is truncated after %s", human.Count(n, "record")))
	case r.segEnd != math.MaxUint64:
		return r.indexError(seg, offset, mismatch("the index is truncated: it has %d of %d records; the next segment starts at offset %d", n, r.segEnd-seg.Base, r.segEnd))
	}
	return r.indexError(seg, offset, mismatch("the index is truncated"))
}

// atLogEnd handles the end of the last known segment. It returns nil if another process has since published
// more records or segments, and io.EOF if the log really ends here.
func (r *partitionCursor) atLogEnd() error {
	_, next, err := r.source.watermark()
	if r.next != next {
		r.idle.missing = time.Time{}
	} else if gone := r.checkFiles(); gone != nil {
		return gone
	}
	switch {
	case err != nil:
		return err
	case r.next == next:
		r.releaseIfOverLimit()
		return cmp.Or(r.log.truncated(), io.EOF)
	case r.next > next:
		_, err = r.log.checkPastEnd(r.next)
	}
	r.releaseSegment()
	return err
}

// idleChecks is the state of a cursor that waits at the end of a log, and checks now and then that its files still exist.
type idleChecks struct {
	checked time.Time // when the files were last checked; zero before the first wait
	missing time.Time // since when the cursor's segment has been missing, or zero

	onlyAppends bool   // nothing but writes to an index ended the last wait of a follower
	wokenAt     uint64 // the cursor's offset at that time
}

// caughtUp reports whether a follower has read the appends that woke it, and may wait again without examining the
// files. It has counted the index since it woke, so a later append or roll raises a new notification. It still examines
// the files once a second.
func (r *partitionCursor) caughtUp() bool {
	seg, idle := r.lease.seg, &r.idle
	return idle.onlyAppends && seg != nil && r.segEnd == math.MaxUint64 &&
		r.next > idle.wokenAt && r.next == seg.Base+r.indexed && time.Since(idle.checked) < time.Second
}

// missingFor is how long the active segment may be missing, as it is while an editor saves it.
const missingFor = 3 * time.Second

// checkFiles returns an error if the partition was removed, emptied or cut short while the reader was at its end,
// because the open files would never grow. It checks at most once a second.
func (r *partitionCursor) checkFiles() error {
	l, seg, idle := r.files, r.lease.seg, &r.idle
	if idle.checked.IsZero() {
		idle.checked = time.Now()
	}
	if l.live != nil || time.Since(idle.checked) < time.Second {
		return nil
	}
	if _, _, err := l.store.StatStored(seg.Pair); errors.Is(err, fs.ErrNotExist) {
		if _, err := l.opts.FS.Stat(l.path); err != nil {
			return err
		}
		if idle.missing.IsZero() {
			idle.missing = time.Now()
		}
		if time.Since(idle.missing) >= missingFor {
			return l.missingSegment(seg.Base)
		}
	} else {
		idle.missing = time.Time{}
	}
	// Check whether the records file is shorter than its index says; I/O errors are left to the next read. The index
	// is read first, because a writer extends it last, so a concurrent append cannot look like a truncation.
	end, indexErr := seg.indexEnd()
	if size, err := seg.size(); err == nil && indexErr == nil && size < end {
		defer r.releaseSegment() // The next read looks the file up again, in case a repair or an editor replaces it.
		return seg.corrupt(r.next, size, end, mismatch("the file was truncated to %d bytes, but its index ends at %d", size, end))
	}
	idle.checked = time.Now()
	return nil
}
