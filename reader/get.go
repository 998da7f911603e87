package reader

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"sync"

	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// Get returns a copy of the record at offset. If another process has trimmed or replaced
// its segment, the old record may still be returned while that segment is open, or for a second.
//
// Get compares the record's block with its checksum. After about 16 calls for one segment, it
// remembers the result, and can miss a later edit for a second. In a segment that is being appended to, that time
// grows by a second for each 64 MiB, up to a minute.
//
// For an erased record, the error matches [ErrErased]. [Log.Range] and the other scans yield its blank line.
func (l *Log) Get(offset uint64) ([]byte, error) {
	scratch := scratches.Get().(*[]byte)
	defer scratches.Put(scratch)
	data, err := l.GetInto(*scratch, offset)
	if err != nil {
		return nil, err
	}
	*scratch = data
	if cap(data) > 4*blockBytes {
		*scratch = nil
	}
	return slices.Clip(append(make([]byte, 0, len(data)), data...)), nil
}

// scratches holds the buffers that Get reads into, so that it allocates only the exact result.
var scratches = sync.Pool{New: func() any { return new([]byte) }}

// GetInto is like [Log.Get] but reads into dst[:0], and allocates only if dst is too
// small. A capacity of one byte more than the record, and at least 16, is enough.
// The whole capacity of dst may be overwritten.
func (l *Log) GetInto(dst []byte, offset uint64) ([]byte, error) {
	// A type assertion is cheaper than a call through the interface, and this runs for each record.
	partition, ok := l.source.(*partitionSource)
	if !ok {
		return l.getWithReader(dst[:0], offset, forLookup)
	}
	// The first Get of a view (see [Log.View]) relies on no earlier comparison of checksums, so that it notices an edit
	// at once.
	if l.isView && !partition.hasRead.Load() {
		partition.hasRead.Store(true)
		return l.getWithReader(dst[:0], offset, forLookup)
	}

	// Try two sources that need no system call: a memory-mapped segment, and the recent records that the writer caches.
	if s, _ := partition.layout.Load().find(offset); s != nil {
		if data, ok := partition.getMapped(s, dst[:0], offset-s.Base); ok {
			return data, l.alive()
		}
	}
	if data, ok := partition.getRecent(dst[:0], offset); ok {
		return data, nil
	}

	if l.opts.OnMismatch == MismatchIgnore {
		return l.getWithReader(dst[:0], offset, forLookup)
	}
	return l.getWithReader(dst[:0], offset, forGet)
}

// getWithReader appends the record at offset to dst, using a pooled Reader.
func (l *Log) getWithReader(dst []byte, offset uint64, p purpose) ([]byte, error) {
	l.stats.gets.Add(1)
	r := l.source.newReader(p)
	defer r.recycle()
	if err := r.loadOne(offset); err != nil {
		return dst, err
	}
	if err := l.erasedError(offset, r.block.data(0)); err != nil {
		return dst, err
	}
	dst = append(dst, r.block.data(0)...)
	if seg := r.cursor.current(); seg != nil {
		l.source.files().countMiss(seg, offset-seg.Base)
	}
	return dst, nil
}

// loadOne loads a block of only the record at offset. The caller must have set r.purpose.pointRead, or the cursor of a
// partition would load more records. If the record is appended just after the read has missed it, loadOne tries again,
// because the error would report bounds that include offset.
func (r *Reader) loadOne(offset uint64) error {
	for range maxAttempts {
		r.next, r.limit = offset, offset+1
		err := io.EOF
		if offset != UnknownOffset {
			err = r.fill()
		}
		if err == io.EOF {
			err = r.log.rangeError(offset)
		}
		if e, ok := errors.AsType[*segment.RangeError](err); ok && offset >= e.Next {
			return cmp.Or(r.log.truncated(), err)
		}
		if _, ok := offsetNowExists(err); !ok {
			return err
		}
	}
	return r.log.errFilesChanging()
}

// forward loads what is at offset r.next: one record for [Log.getWithReader], and a whole block for a scan.
func (r *partitionCursor) forward() error {
	if r.purpose.pointRead {
		return r.retry((*partitionCursor).loadRecord)
	}
	if r.paging.active {
		return r.retry((*partitionCursor).nextPageBlock)
	}
	if r.caughtUp() {
		return io.EOF
	}
	return r.continueScan()
}

// loadRecord reads the record at offset r.next from the files of a partition, as a block of one
// line. It makes a single attempt, and loads nothing if the segment does not have the record.
func (r *partitionCursor) loadRecord() error {
	// 1. Find the segment. The record is number k in it.
	if n, err := r.findSegment(); n == 0 || err != nil {
		return err
	}
	k := r.next - r.lease.seg.Base

	// Look up the checksum now, unless an earlier Get has verified the record. A trim during the read could delete the
	// checksum file. Fetch the set of verified records before the read too. That set is replaced when the files change,
	// and a check of the old bytes must not be added to the new set.
	verified := r.verifiedRecords()
	c := unchecked
	if !verified.has(k) {
		around, err := r.coverageAt(k)
		if err != nil {
			return err
		}
		c = around.ahead(k, k+1)
	}

	// 2. Read two index entries, which are the start and the end of the line.
	positions, err := r.entriesAhead(k, 1)
	if len(positions) < 2 {
		return err
	}

	// 3. Read the line, together with the byte before it.
	if err := r.readLines(positions, c); err != nil {
		return err
	}

	// 4. Check the newlines: one precedes the line, and its only other one ends it.
	if err := r.checkLines(); err != nil {
		return err
	}

	// 5. Compare the checksum, if that remains to be done. This reads the rest of the checksum block.
	if err := r.compareChecksum(c, r.next); err != nil {
		return err
	}
	r.addVerified(verified, c)
	return nil
}

// Line is like [Log.GetInto], but returns the blank line of an erased record instead of [ErrErased]. It always compares
// the checksum, so it is slower.
func (l *privateLog) Line(dst []byte, offset uint64) ([]byte, error) {
	r := l.source.newReader(forLookup)
	defer r.recycle()
	if err := r.loadOne(offset); err != nil {
		return dst[:0], err
	}
	return append(dst[:0], r.block.data(0)...), nil
}

// Locate returns the file that holds the record at offset, its byte position there,
// and its length without the newline. In a compressed segment, the position counts
// decompressed bytes. Locate compares no checksum, so it also finds a changed record.
func (l *Log) Locate(offset uint64) (path string, position int64, length int, err error) {
	if err := l.loc.Need("locate", store.Positions); err != nil {
		return "", 0, 0, err
	}
	if s, ok := l.source.(*partitionSource); ok {
		if h, _, ok := s.pinRecent(s.layout.Load(), offset); ok {
			defer h.Release()
			return s.store.Pair(h.Base()).Records, h.Position(offset), h.Size(offset, offset+1) - 1, nil
		}
	}
	r := l.source.newReader(forLookup)
	defer r.recycle()
	r.onMismatch = MismatchIgnore
	if err := r.loadOne(offset); err != nil {
		return "", 0, 0, err
	}
	seg, b := r.cursor.current(), &r.block
	if seg == nil {
		return l.Locate(offset) // The record was appended just now, and is in the tail cache.
	}
	return seg.Path(), b.positions[0], int(b.positions[1] - b.positions[0] - 1), nil
}
