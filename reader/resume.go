package reader

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
)

// ID returns the ID of the log that is now at l's path, which may have replaced the one that was opened. A plain file
// has none.
func (l *privateLog) ID(ctx context.Context) (position.ID, error) { return l.source.id(ctx) }

func (l *fileSource) id(context.Context) (position.ID, error) {
	if l.isPlain {
		return "", nil
	}
	return position.VisibleID(l.opts.FS, l.path)
}

// PositionAt returns a position (an offset with the log's ID and a check of the preceding record) that a caller can save,
// to continue later at offset. The offset may be the end of the log.
func (l *privateLog) PositionAt(ctx context.Context, offset uint64) (at position.Position, err error) {
	at.Log, err = l.ID(ctx)
	if err != nil {
		return at, err
	}
	at.Offset = offset
	at.Check, err = l.CheckBefore(offset)
	return at, err
}

// Resume compares a saved position with the log. The result says that a read can continue there, or else what has happened
// to the log. An error means that the log could not be examined.
func (l *privateLog) Resume(ctx context.Context, saved position.Position) (position.Result, error) {
	log := (*Log)(l)
	if err := log.reopenAt(math.MaxInt64); err != nil {
		return position.Result{}, err
	}
	start, next, err := log.Bounds(ctx)
	// A missing segment after the saved position is no error here; the read that reaches it reports it.
	if err != nil && (!isMissingSegment(err) || saved.Offset > next) {
		return position.Result{}, err
	}
	now := position.State{Start: start, Next: next}
	if start < saved.Offset && saved.Offset <= next {
		now.Check, err = l.CheckBefore(saved.Offset)
		if err != nil {
			return position.Result{}, err
		}
	}
	now.Log, err = l.ID(ctx)
	if err != nil {
		return position.Result{}, err
	}
	result, err := l.Compare(saved, now)
	if err != nil {
		return position.Result{}, err
	}
	if result.Verdict == position.Truncated && saved.Offset > next {
		// The records may still exist, because a power loss can leave durable lines without index entries. If those
		// lines may reach the saved offset, ask for a repair instead of reporting a truncation.
		if lines, size, err := log.Behind(); err != nil || next+lines >= saved.Offset || size == behindLimit {
			behind := fmt.Errorf("%s: %w", l.loc, mismatch("a crash left the records from offset %d on without index entries", next))
			return position.Result{}, cmp.Or(err, notice.Advise(behind, notice.Remedyf("run 'jlq repair --execute' on the log, or start its writer")))
		}
		// A writer that recovers such lines hides them at first, and may have indexed them since next was read.
		if _, later, err := log.Bounds(ctx); err == nil && later >= saved.Offset {
			return l.Resume(ctx, saved)
		}
	}
	return result, nil
}

// Compare is [position.Position.Resume] for a caller that has read the log's state itself. It sets now.Erased, and reads
// the list of erasures for that only if now.Check does not confirm the position.
func (l *privateLog) Compare(saved position.Position, now position.State) (position.Result, error) {
	inLog := now.Start < saved.Offset && saved.Offset <= now.Next
	if inLog && (now.Check == "" || saved.Check != "" && saved.Check != now.Check) {
		list, err := l.Erasures()
		if err != nil {
			return position.Result{}, err
		}
		now.Erased = list.Changes(saved.Offset-1, saved.Offset)
	}
	return saved.Resume(now), nil
}

// Confirm returns a [*position.Error] if the log was replaced, restored or edited since the position was saved.
func (l *privateLog) Confirm(ctx context.Context, saved position.Position) error {
	result, err := l.Resume(ctx, saved)
	return cmp.Or(err, result.Err((*Log)(l).displayName()))
}

// CheckBefore returns the [position.Check] of the record before an offset, read from the files that are now at the
// log's path. It returns "" if that record is absent or damaged, or if a repair or an erasure has left a blank line.
// An erasure can change the result, so compare it with a saved one only through [privateLog.Compare].
func (l *privateLog) CheckBefore(offset uint64) (string, error) {
	record, err := (*Log)(l).recordBefore([]byte{}, offset, math.MaxInt)
	if record == nil {
		return "", err
	}
	return l.CheckOf(record), nil
}

// CheckOf returns the [position.Check] of one of the log's records, or "" if the record is a blank line that a repair
// or an erasure has left.
func (l *privateLog) CheckOf(record []byte) string {
	check := checkOfStored(record)
	if check == "" && l.Local().Plain { // In a plain file, a blank line is a record like any other.
		return position.Check(record)
	}
	return check
}

// checkOfStored returns the [position.Check] of a partition's record. It returns "" if the record is nil or
// blank, or has a NUL byte, because no writer stores such a record.
func checkOfStored(record []byte) string {
	if len(bytes.TrimLeft(record, " ")) == 0 || bytes.IndexByte(record, 0) >= 0 {
		return ""
	}
	return position.Check(record)
}

// recordBefore reads up to limit bytes of the record before an offset into dst[:0]. It returns
// nil if that record is absent or damaged.
func (l *Log) recordBefore(dst []byte, offset uint64, limit int) ([]byte, error) {
	if offset == 0 {
		return nil, nil
	}
	if err := l.reopenAt(offset - 1); err != nil {
		return nil, err
	}
	r := l.source.newReader(forLookup)
	defer r.recycle()
	r.onMismatch = MismatchIgnore // Damage to other records of the same checksum block does not matter.
	err := r.loadOne(offset - 1)
	_, absent := errors.AsType[*segment.RangeError](err)
	_, damaged := errors.AsType[*segment.CorruptError](err)
	switch {
	case absent, damaged, isMissingSegment(err), errors.Is(err, segment.ErrIndexMismatch), errors.Is(err, jsonl.ErrTooLarge):
		return nil, nil
	case err != nil:
		return nil, err
	}
	record := r.block.data(0)
	return append(dst[:0], record[:min(len(record), limit)]...), nil
}

// reopenAt makes the next read of an offset use the files that are now at the log's path, in case the open ones were
// replaced.
func (l *Log) reopenAt(offset uint64) error {
	partition, ok := l.externalPartition()
	if !ok {
		return nil
	}
	s, _ := partition.layout.Load().find(offset)
	if s == nil {
		return nil
	}
	gone, err := partition.unlinked(s)
	if err != nil {
		return err
	}
	if gone {
		return partition.refresh()
	}
	if seg, err := partition.acquireFresh(s); err == nil { // An error is ignored, because the next read reports it.
		seg.release()
	}
	return nil
}

// HasBatch reports whether the log has exactly the records of the batch that e describes. If not, trimmed
// reports whether a trim has dropped any of them. An error means that they cannot be read.
func (l *privateLog) HasBatch(ctx context.Context, e batches.Entry) (found, trimmed bool, err error) {
	log := (*Log)(l)
	if err := log.reopenAt(e.First); err != nil {
		return false, false, err
	}
	r := log.View(ctx, ViewOptions{}).source.newReader(forBackwardOrBrief)
	defer r.recycle()
	r.onMismatch = MismatchIgnore // Damage to other records of the same checksum blocks does not matter.
	sum := batches.NewSummer()
	for r.next, r.limit = e.First, e.Next(); r.next < e.Next(); {
		record, err := r.Next()
		if outside, ok := errors.AsType[*segment.RangeError](err); ok {
			return false, outside.Gone() > 0, nil
		}
		if err == io.EOF {
			return false, false, nil
		}
		if err != nil {
			return false, false, err
		}
		sum.Add(record.Data)
	}
	if sum.Sum() == e.Sum {
		return true, false, nil
	}
	// An erasure changes the sum. The batch still counts, or repeating it would bring the erased record back.
	erasures, err := l.Erasures()
	return erasures.Changes(e.First, e.Next()), false, err
}

// A long-lived cursor must notice when a partition no longer has the records that it has read. Between
// two blocks, another process may replace the partition or restore an older version of it.

// lastRecordBytes limits how much of its last record a cursor keeps to detect that the log was replaced or edited.
// Large records thus cost no more than small ones.
const lastRecordBytes = 4 << 10

// lastRecord is the last record that a partitionCursor has loaded. If the log no longer has that record at that offset,
// the log was replaced, restored or edited. The record's bytes are kept instead of a hash, so that loading a block of
// records usually needs no hashing.
type lastRecord struct {
	identified bool        // the log's ID has been read
	log        position.ID // that ID
	offset     uint64      // the offset after the record; 0 if nothing was loaded yet
	record     []byte      // the first bytes of the record; empty if they are unknown

	seg     *openSegment // the segment that held the record; it is never read, so it may be closed
	at      int64        // the record's position in seg
	scratch []byte       // a buffer for reading the record again
}

// continueScan loads the next block. For a long-lived cursor, it also fails if the log was replaced, restored or edited
// after the previous block was loaded. That check follows the read, so it also covers a change during the read.
func (r *partitionCursor) continueScan() (err error) {
	if !r.purpose.checksHistory || r.log.live != nil {
		return r.retry((*partitionCursor).nextBlock)
	}
	m := &r.lastRecord
	first := !m.identified
	if first {
		m.log, err = r.source.id(r.ctx)
		if err != nil {
			return err
		}
		m.identified = true
	}
	r.lead = len(m.record)
	err = r.retry((*partitionCursor).nextBlock)
	disturbed := !first && r.disturbed(err)
	r.before = nil
	if disturbed {
		if result, failed := r.resume(); failed != nil || result.Diverged() {
			r.block.n, r.bad = 0, badRange{}
			if err == io.EOF || vfs.Shortage(failed) { // After a shortage, the next attempt finds any damage again.
				err = nil
			}
			return cmp.Or(result.Err(r.log.displayName()), err, failed)
		}
		if err == io.EOF {
			r.releaseSegment() // The files were replaced by a copy that still has the last record, so continue in the copy.
		}
	}
	if b := &r.block; err == nil {
		last := b.data(b.n - 1)
		m.record = append(m.record[:0], last[:min(len(last), lastRecordBytes)]...)
		m.offset = r.next + uint64(b.n)
		m.seg, m.at = r.lease.seg, b.positions[b.n-1]
	} else if err == io.EOF && m.offset == 0 && r.next > 0 {
		m.record, err = r.log.recordBefore(m.record, r.next, lastRecordBytes)
		if err != nil {
			return err
		}
		m.offset, m.seg = r.next, nil
		return io.EOF
	}
	return err
}

// disturbed reports whether the log may have been replaced, restored or edited. err is the result of loading the
// current block. The log counts as undisturbed if the file of the previously loaded record is unchanged, or is open and
// still has that record.
func (r *partitionCursor) disturbed(err error) bool {
	m, seg := &r.lastRecord, r.lease.seg
	switch {
	case err == io.EOF:
		return seg != nil && seg.slot.seg.Load() != seg
	case err != nil || m.seg == nil:
		return true
	case seg != m.seg:
		now, err := vfs.StampFile(r.log.opts.FS, m.seg.Path())
		change := m.seg.RecInfo.Stamp().Compare(now)
		return err != nil || change == vfs.Replaced || change == vfs.Grown
	case seg.IsCompressed:
		return false
	case r.block.at-int64(len(r.before)) == m.at:
		return !bytes.Equal(r.before, m.record)
	}
	m.scratch = grown(m.scratch, len(m.record))
	n, err := seg.ReadUpTo(m.scratch, m.at)
	return err != nil || !bytes.Equal(m.scratch[:n], m.record)
}

// resume compares the ID and the last record that the cursor has saved with the log that is at the path
// now. It does not check the bounds, because the read itself does that and can wait for an index that is
// being rebuilt.
func (r *partitionCursor) resume() (_ position.Result, err error) {
	m, now := &r.lastRecord, position.State{Next: math.MaxUint64}
	now.Log, err = r.source.id(r.ctx)
	if err != nil {
		return position.Result{}, err
	}
	m.scratch, err = r.log.recordBefore(m.scratch, m.offset, lastRecordBytes)
	if err != nil {
		return position.Result{}, err
	}
	now.Check = checkOfStored(m.scratch)
	return (*privateLog)(r.log).Compare(position.Position{Log: m.log, Offset: m.offset, Check: checkOfStored(m.record)}, now)
}

// seek forgets the record that was loaded last, because the caller is moving to another offset and no longer continues
// after that record.
func (r *partitionCursor) seek() {
	r.fileCursor.seek()
	r.lastRecord.offset, r.lastRecord.record = 0, r.lastRecord.record[:0]
}
