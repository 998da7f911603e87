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
// remembers the result, and can miss a later edit for a second. In a segment that is being
// appended to, that grows by a second for each 64 MiB, up to a minute.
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
	segments, ok := l.source.(*partitionSource)
	if !ok {
		return l.getUnmapped(dst[:0], offset, false)
	}
	if l.isView && !segments.hasRead.Load() {
		segments.hasRead.Store(true)
		return l.getUnmapped(dst[:0], offset, false)
	}
	if s, _ := segments.layout.Load().find(offset); s != nil {
		if data, ok := segments.mapped(s, dst[:0], offset-s.Base); ok {
			return data, l.alive()
		}
	}
	if data, ok := segments.recent(dst[:0], offset); ok {
		return data, nil
	}
	return l.getUnmapped(dst[:0], offset, l.opts.OnMismatch != MismatchIgnore)
}

// getUnmapped reads the record at offset through a Reader.
func (l *Log) getUnmapped(dst []byte, offset uint64, remembers bool) ([]byte, error) {
	l.stats.gets.Add(1)
	r := l.borrow()
	defer r.recycle()
	r.remembers = remembers
	if err := r.loadOne(offset); err != nil {
		return dst, err
	}
	dst = append(dst, r.block.data(0)...)
	if seg := r.cursor.current(); seg != nil {
		l.source.files().countMiss(seg, offset-seg.Base)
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
	r := l.borrow()
	defer r.recycle()
	r.onMismatch = MismatchIgnore
	if err := r.loadOne(offset); err != nil {
		return "", 0, 0, err
	}
	seg, b := r.cursor.current(), &r.block
	if seg == nil {
		return l.Locate(offset) // it was appended just now, and is in memory
	}
	return seg.Path(), b.positions[0], int(b.positions[1] - b.positions[0] - 1), nil
}
