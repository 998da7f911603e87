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

// mmapState is what makes reading a source at random cheap, and scanning it again.
//
// It is mapped once enough reads went without: a single look-up is cheaper by
// two system calls than by two mappings. The mapping ends where the file ended,
// so a file that grows is mapped again once enough reads missed it. How many is
// enough grows with the file, because a new mapping begins with no pages, and
// reads have to bring them in again one by one.
type mmapState struct {
	current atomic.Pointer[mapping]
	misses  atomic.Int64 // reads at random without a mapping
	scanned atomic.Int64 // bytes that ranges read without one
	mu      sync.Mutex
}

// mapping is one mapping of both files. Neither it nor what it maps changes; the
// garbage collector unmaps it when no read refers to it any more.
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

// mapped reads record k from the mapping. ok is false where that is not to be
// had there, or is not what it should be; the caller then reads the files.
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

// get reads record k of the mapping. It stands between memory that anybody may
// change or cut and the caller, so everything is proved on the copy. Both files
// are read under one guard: it costs more than a read does.
//
// No branch on the way to a good record depends on what the record's bytes are,
// as it would if the newline were searched for: the processor goes on to the
// next call while the bytes of this one are still on their way from memory.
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

// copyLine copies line k, with the newline that should be its end, where the
// index describes one that may be and a line begins there.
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

// getUnmapped reads record offset from the files, or from the writer's tail.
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

// loadOne reads the block that is just the record at offset. One that was not there,
// and is when the error about it is made, is looked for again.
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

// countMiss counts a read that went without a mapping, and maps the source
// when there were enough of them.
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

// mayMap reports whether the source can be mapped. A plain file that another
// program writes may be replaced at any time, and a read from the mapping does
// not look at names.
func (l *fileSource) mayMap(seg *openSegment) bool {
	return seg.useIndex && !l.foreign && !seg.IsCompressed
}

// remap maps the source as it is now. That it cannot be mapped is not an error.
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
