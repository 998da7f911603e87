package reader

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"math"
	"sync"

	"example.com/jlq/internal/storage/segment"
)

// partitionCursor is the cursor of a partitionSource.
type partitionCursor struct {
	fileCursor
	source     *partitionSource
	idle       idleChecks
	lastRecord lastRecord
}

var partitionCursors sync.Pool

func (l *partitionSource) newReader(pooled bool) *Reader {
	r := newCursor[partitionCursor](&partitionCursors, pooled)
	r.init(&l.fileSource, r, &partitionCursors, pooled)
	r.source = l
	return &r.Reader
}

func (r *partitionCursor) reset() {
	r.fileCursor.reset()
	r.source, r.idle, r.lastRecord = nil, idleChecks{}, lastRecord{}
}

func (r *partitionCursor) skipped(bool) error {
	if r.bad.boundary {
		r.releaseSegment()
	}
	return nil
}

func (r *partitionCursor) loadForward() error {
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
		n, live, err := r.visible(r.next - r.lease.seg.Base)
		if err == nil && n > 0 {
			err = r.loadIndexed(n, live, final)
		}
		if err == nil && r.block.n > 0 {
			r.makeRoom()
			return nil
		}
		if err == nil {
			err = r.atSegmentEnd()
		} else if !final && mayBeStale(err) {
			final, err = true, r.reopen(r.next, err)
		} else {
			err = r.widenDamage(err, false)
		}
		if err != nil {
			return err
		}
	}
	return r.log.errFilesChanging()
}

// ready opens the segment of the next record, or returns io.EOF.
func (r *partitionCursor) ready() error {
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

// visible returns a lower bound of the number of records in the segment from record k. live
// reports that their positions are not yet in the index, but in the writer of this process.
func (r *partitionCursor) visible(k uint64) (n uint64, live bool, err error) {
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

func (r *partitionCursor) backward() error {
	final := false
	for t := (attempts{}); t.another(r.files.layout.Load(), maxAttempts); {
		r.bad = badRange{}
		if done, err := r.loadRecentBack(); done || err != nil {
			r.makeRoom()
			return err
		}
		if err := r.log.alive(); err != nil || r.next <= r.files.layout.Load().start {
			return cmp.Or(err, io.EOF)
		}
		if seg := r.lease.seg; seg == nil || r.next == seg.Base {
			r.releaseSegment()
			if err := r.enterAt(r.next - 1); err != nil {
				return err
			}
		}
		if r.lease.seg == nil {
			continue
		}
		n, live, err := r.visibleBack(r.lease.seg, r.next-r.lease.seg.Base)
		if err == nil {
			err = r.loadIndexedBack(n, live, final)
		}
		if err == nil && r.block.n > 0 {
			r.makeRoom()
			return nil
		}
		if !final && mayBeStale(err) {
			final, err = true, r.reopen(r.next-1, err)
		} else if err != nil {
			err = r.widenDamage(err, true)
		}
		if err != nil {
			return err
		}
	}
	return r.log.errFilesChanging()
}

// visibleBack is like visible for the records before record k of seg.
func (r *partitionCursor) visibleBack(seg *openSegment, k uint64) (n uint64, live bool, err error) {
	if w := r.log.live; w != nil && w.Base() == seg.Base {
		if published := w.Published() - seg.Base; k > published {
			return k - published, true, nil
		}
		return k, false, nil
	}
	if k <= r.indexed {
		return k, false, nil
	}
	count, err := seg.recount()
	if err != nil {
		return 0, false, err
	}
	r.indexed = min(count, r.segEnd-seg.Base)
	if k > r.indexed {
		return 0, false, r.skippableLoss(r.gapError(seg, count, seg.Base+count), k-r.indexed)
	}
	return k, false, nil
}

// enterAt makes the segment that holds offset the current one.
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
	return r.checkSealed(seg)
}

// openFailed handles a segment that could not be opened. If its file does not exist, the layout
// is reloaded. A segment that is still listed then may be a dangling link into cold storage, or
// may have reappeared only briefly.
func (r *partitionCursor) openFailed(s *slot, offset uint64, err error) error {
	if !errors.Is(err, fs.ErrNotExist) || r.files.isPlain {
		return err
	}
	if _, err := r.files.reload(nil); err != nil {
		return err
	}
	now, end := r.files.layout.Load().find(offset)
	if now != s {
		return nil // the next attempt uses the new layout
	}
	if _, err := r.files.store.Stat(s.Pair); !errors.Is(err, fs.ErrNotExist) {
		return err // the file has reappeared, or Stat failed
	}
	r.allowSkipOfMissing(s.Base, offset, end)
	return r.files.missingSegment(s.Base)
}

// allowSkipOfMissing marks the missing records [base, end) as skippable, if their end is known. offset
// is the one that is read next.
func (r *partitionCursor) allowSkipOfMissing(base, offset, end uint64) {
	end = min(end, r.limit)
	switch {
	case offset < r.next: // backwards
		r.bad = badRange{set: true, records: r.next - base}
	case end != math.MaxUint64:
		r.bad = badRange{set: true, records: end - offset}
	}
}

// reopen refreshes the layout and reopens the segment of offset if its files were
// replaced. cause is the error of the read, if it failed.
func (r *partitionCursor) reopen(offset uint64, cause error) error {
	r.dropCaches()
	if _, err := r.files.reload(nil); err != nil {
		return err
	}
	seg := r.lease.seg
	fresh, err := r.files.store.Fresh(seg.Handle)
	if err != nil || fresh {
		return err
	}
	if cause == segment.ErrChecksum && r.lastRecord.offset == 0 {
		// The checksums at the path may be another log's. A scan has no lastRecord that would show it.
		if dir, err := r.log.opts.FS.Stat(r.log.path); err != nil || !dir.Same(r.files.dir) {
			return cmp.Or(err, r.log.errReplaced())
		}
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

// makeRoom releases the reader's segment between blocks if too many are open. A plainCursor
// never does that, because its offsets are valid only for the file that it has open.
func (r *partitionCursor) makeRoom() {
	if openFiles.overLimit() && !r.single {
		r.releaseSegment()
	}
}
