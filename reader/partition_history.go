package reader

import (
	"bytes"
	"cmp"
	"io"
	"math"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
)

// This file makes a long-lived cursor notice when a partition no longer has the records that it has read. Between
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
