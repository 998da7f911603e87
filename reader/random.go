package reader

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// mmapState decides when to map a segment, which speeds up point reads and repeated scans.
//
// A segment is mapped after enough reads without a mapping, because two system calls are
// cheaper than two mappings for a single lookup. A mapping ends where the file ended, so a growing
// file is mapped again after enough reads have missed it. That threshold grows with the file,
// because reads must fault in the pages of a new mapping one by one.
type mmapState struct {
	current atomic.Pointer[mapping]
	misses  atomic.Int64 // point reads without a mapping
	scanned atomic.Int64 // bytes scanned without a mapping
	mu      sync.Mutex
}

// mapping is an immutable mapping of both files of a segment. The garbage collector unmaps it
// when no read refers to it.
type mapping struct {
	idx, rec vfs.Mapping
	count    uint64
	limit    int64 // longest record
	reads    *mappedCount
}

const (
	missesBeforeMap = 16
	bytesPerMiss    = 1 << 20
)

// Get returns a copy of the record at offset. A trimmed record may still be returned
// while its segment is open.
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

var scratches = sync.Pool{New: func() any { return new([]byte) }}

// GetInto is like [Log.Get] but reads into dst[:0], and allocates only if dst is too
// small. A capacity of one byte more than the record, and at least 16, is enough.
// The whole capacity of dst may be overwritten.
func (l *Log) GetInto(dst []byte, offset uint64) ([]byte, error) {
	// This is the one path that runs per record, so it avoids a call through the interface.
	segments, ok := l.source.(*segmentSource)
	if !ok {
		return l.getUnmapped(dst[:0], offset)
	}
	if s, _ := segments.layout.Load().find(offset); s != nil {
		if seg := s.seg.Load(); seg != nil {
			if data, ok := seg.mapped(dst[:0], offset-s.Base, l.opts.RejectNUL); ok {
				return data, l.alive()
			}
		}
	}
	if data, ok := segments.recent(dst[:0], offset); ok {
		return data, nil
	}
	return l.getUnmapped(dst[:0], offset)
}

// mapped reads record k from the mapping. If the record is not mapped or fails validation, ok is
// false, and the caller reads the files.
func (s *openSegment) mapped(dst []byte, k uint64, noNUL bool) (data []byte, ok bool) {
	m := s.mmap.current.Load()
	if m == nil || k >= m.count {
		return nil, false
	}
	if !s.used.Load() {
		s.used.Store(true)
	}
	data, ok = m.get(dst, k, noNUL)
	if ok {
		m.reads.count(k, len(data))
	}
	return data, ok
}

// get reads record k. Another program may change or truncate the mapped files, so get validates
// the copy. One fault guard covers both files, because it costs more than a read.
//
// For a valid record, no branch depends on the position of a byte, as it would in a search for
// the newline. The processor can therefore start the next call while this one waits for memory.
func (m *mapping) get(dst []byte, k uint64, noNUL bool) (data []byte, ok bool) {
	fault := false
	dst, ok = m.copyLine(dst, k, &fault)
	if !ok || fault {
		return nil, false
	}
	last := len(dst) - 1
	data = dst[:last]
	if dst[last] != '\n' || bytes.IndexByte(data, '\n') >= 0 || noNUL && bytes.IndexByte(data, 0) >= 0 {
		return nil, false
	}
	return data, true
}

// copyLine copies line k including its last byte, which should be a newline. ok reports that its
// index entries are plausible and that a line starts at the first.
func (m *mapping) copyLine(dst []byte, k uint64, fault *bool) (line []byte, ok bool) {
	defer vfs.Unguard(vfs.Guard(), fault)
	dst = grown(dst, 2*index.EntrySize)
	if _, err := m.idx.Copy(dst, int64(k)*index.EntrySize); err != nil {
		return nil, false
	}
	start, end := binary.BigEndian.Uint64(dst), binary.BigEndian.Uint64(dst[index.EntrySize:])
	if start >= end || end > uint64(m.rec.Len()) || end-start-1 > uint64(m.limit) {
		return nil, false
	}
	n := int(end - start)
	dst = grown(dst, n)
	if _, err := m.rec.Copy(dst, int64(start)); err != nil {
		return nil, false
	}
	return dst, start == 0 || m.rec.At(int64(start)-1) == '\n'
}

// getUnmapped reads the record at offset through a Reader.
func (l *Log) getUnmapped(dst []byte, offset uint64) ([]byte, error) {
	l.stats.gets.Add(1)
	r := l.borrow()
	defer r.recycle()
	if err := r.loadOne(offset); err != nil {
		return dst, err
	}
	dst = append(dst, r.block.data(0)...)
	if seg := r.cursor.current(); seg != nil {
		l.source.files().countMiss(seg)
	}
	return dst, nil
}

// loadOne loads a block of only the record at offset. It retries if the record appears between
// the failed read and the creation of the error.
func (r *Reader) loadOne(offset uint64) error {
	for range maxAttempts {
		r.next, r.limit, r.single = offset, offset+1, true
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

// countMiss counts a point read without a mapping, and maps the segment after enough of them.
func (l *fileSource) countMiss(seg *openSegment) {
	if !l.mayMap(seg) {
		return
	}
	due := int64(missesBeforeMap)
	if m := seg.mmap.current.Load(); m != nil {
		due += (m.idx.Len() + m.rec.Len()) / bytesPerMiss
	}
	if seg.mmap.misses.Add(1) >= due {
		l.remap(seg)
	}
}

// mayMap reports whether seg may be mapped. A plain file that another program writes may be
// replaced at any time, and a read from a mapping would not notice.
func (l *fileSource) mayMap(seg *openSegment) bool {
	return seg.useIndex && !l.foreign && !seg.IsCompressed
}

// remap maps the current contents of seg. If that fails, reads continue to use the files.
func (l *fileSource) remap(seg *openSegment) {
	if !seg.mmap.mu.TryLock() {
		return
	}
	defer seg.mmap.mu.Unlock()
	seg.mmap.misses.Store(0)
	seg.mmap.scanned.Store(0)
	idx, rec, ok := l.store.Map(seg.Handle)
	if !ok {
		return
	}
	l.stats.maps.Add(1)
	seg.mmap.current.Store(&mapping{
		idx: idx, rec: rec, count: index.Count(idx.Len()),
		limit: l.recordLimit(), reads: loadOrNew(&seg.counts.mapped),
	})
}

// Locate returns the file that holds the record at offset, its byte position there,
// and its length without the newline. In a compressed segment, the position counts
// decompressed bytes.
func (l *Log) Locate(offset uint64) (path string, position int64, length int, err error) {
	if err := l.loc.Need("locate", store.Positions); err != nil {
		return "", 0, 0, err
	}
	if s, ok := l.source.(*segmentSource); ok {
		if h, _, ok := s.pinRecent(s.layout.Load(), offset); ok {
			defer h.Release()
			return s.store.Pair(h.Base()).Records, h.Position(offset), h.Size(offset, offset+1) - 1, nil
		}
	}
	r := l.borrow()
	defer r.recycle()
	if err := r.loadOne(offset); err != nil {
		return "", 0, 0, err
	}
	seg, b := r.cursor.current(), &r.block
	if seg == nil {
		return l.Locate(offset) // it was appended just now, and is in memory
	}
	return seg.Path(), b.positions[0], int(b.positions[1] - b.positions[0] - 1), nil
}
