package reader

import (
	"bytes"
	"cmp"
	"io"
	"math"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
)

// lastRecordBytes limits the part of a record that a cursor keeps, so that large records cost no more.
const lastRecordBytes = 4 << 10

// lastRecord is the position of a cursor that outlives changes to another process's partition.
// It keeps the record itself instead of its check, so that most blocks need no hash.
type lastRecord struct {
	identified bool // log was read
	log        position.ID
	offset     uint64 // after the last block that was loaded; 0 if there was none
	record     []byte // the start of the record before offset; empty if it is unknown

	seg     *openSegment // held that record; never read, so it needs no reference
	at      int64        // the record's position in seg
	scratch []byte
}

// forward loads the next block, and fails if that may belong to another history than the last one.
// The check follows the read, so it also covers a change during the read.
func (r *partitionCursor) forward() (err error) {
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
			if err == io.EOF {
				err = nil
			}
			return cmp.Or(result.Err(r.log.displayName()), err, failed)
		}
		if err == io.EOF {
			r.releaseSegment() // a copy has taken its place
		}
	}
	if b := &r.block; err == nil {
		last := b.data(b.n - 1)
		m.record = append(m.record[:0], last[:min(len(last), lastRecordBytes)]...)
		m.offset, m.seg, m.at = r.next+uint64(b.n), r.lease.seg, b.positions[b.n-1]
	} else if err == io.EOF && m.offset == 0 && r.next > 0 {
		m.record, err = r.log.recordBefore(m.record, r.next, lastRecordBytes)
		if err != nil {
			return err
		}
		m.offset, m.seg, err = r.next, nil, io.EOF
	}
	return err
}

// disturbed reports whether the lastRecord must be compared with the files at the log's path, after
// a read that returned err. It need not be while its file is unchanged, or is open and has the same bytes.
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

// resume compares the lastRecord with the log. It leaves the bounds to the read itself, which can
// wait for an index that is being rebuilt.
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
	return position.Position{Log: m.log, Offset: m.offset, Check: checkOfStored(m.record)}.Resume(now), nil
}

// seek forgets the last record, because the caller no longer continues after it.
func (r *partitionCursor) seek() {
	r.fileCursor.seek()
	r.lastRecord.offset, r.lastRecord.record = 0, r.lastRecord.record[:0]
}
