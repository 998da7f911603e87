package reader

import (
	"container/list"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync/atomic"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/segment"
)

// source is an open segment and the cached facts about it.
type source struct {
	*segment.Handle
	slot   *slot
	counts *segmentCounts // shared with the slot

	believed  bool          // the index exists and may be used
	bare      bool          // a plain file, whose index is used entirely or not at all
	count     atomic.Uint64 // records in the index at the last recount
	judged    atomic.Uint64 // last count whose final entry was found to increase
	indexedTo atomic.Int64  // the value of that entry
	proven    atomic.Uint64 // last count whose final entry was found to end a line
	held      atomic.Int64  // last size at which a plain file still matched its index
	compared  atomic.Bool   // count was compared with the base of the next segment
	checksums atomic.Pointer[checksumPage]
	random    random
	lines     lineTable // for plain files

	// The state of the file cache.
	used           atomic.Bool  // read since the last eviction pass
	refs           atomic.Int32 // one for the slot and one for each reader
	owner          *shared      // nil once closed; guarded by openFiles.mu
	inLog, inCache *list.Element
}

// openSource opens the files that are currently at the paths of s.
func (l *Log) openSource(s *slot) (*source, error) {
	h, err := l.store.Open(s.Pair)
	if l.place.Bare && errors.Is(err, fs.ErrPermission) {
		// A plain file can be read without its index. If the records are what is
		// forbidden, the same error comes again.
		denied := err
		if h, err = l.store.Open(segment.Pair{Records: s.Records}); err == nil {
			l.log.Warn("index cannot be read; reading the file without it", "path", s.Index, "error", denied)
		}
	}
	if err != nil {
		return nil, err
	}
	l.stats.opens.Add(1)
	src := &source{Handle: h, slot: s, counts: s.counted(), bare: l.place.Bare}
	src.counts.size.Store(h.RecInfo.Size)
	if err := l.judgeIndex(src); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return src, nil
}

// judgeIndex decides whether to use the index. That of a partition or of a writer in
// this process is always used. That of a plain file may predate a rewrite.
func (l *Log) judgeIndex(src *source) error {
	src.believed = src.Idx != nil
	n, err := src.recount()
	if err != nil || !l.place.Bare || l.live != nil {
		return err
	}
	if src.believed {
		if n, err = l.trust(src, n); err != nil {
			return err
		}
	}
	// The line table starts where the index ends.
	m := mark{offset: n}
	if n > 0 {
		m.pos, err = index.Entry(src.Idx, n)
	}
	src.lines.start(m)
	return err
}

// trust returns n if a sample of the index matches the file. Otherwise it disables
// the index and returns 0.
func (l *Log) trust(src *source, n uint64) (uint64, error) {
	// Get the size after the count, because a writer may be appending.
	size, err := src.size()
	if err != nil {
		return 0, err
	}
	ok, reason, err := index.Trusted(src.Idx, n, src.Rec, size)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		// Somebody is writing the files again at this moment.
		ok, reason, err = false, err.Error(), nil
	}
	if err != nil || ok {
		return n, err
	}
	l.log.Warn("index does not match the file; reading the file without it", "path", src.Index, "reason", reason)
	src.believed = false
	src.count.Store(0)
	return 0, nil
}

// holds reports whether a plain file still contains the lines that were indexed when it
// was opened. Truncation in place, as by copytruncate, leaves a stale index. The check
// runs only if the size has changed.
func (s *source) holds() (bool, error) {
	end := s.lines.first.pos
	if !s.believed || end == 0 {
		return true, nil
	}
	size, err := s.size()
	if err != nil || size == s.held.Load() {
		return err == nil, err
	}
	ok, err := s.lineEnds(uint64(end))
	if ok {
		s.held.Store(size)
	}
	return ok, err
}

// size returns the current size of the records file.
func (s *source) size() (int64, error) {
	info, err := s.Rec.Stat()
	return info.Size, err
}

// readAt reads the records file at position at. A short read at its end is not an
// error.
func (s *source) readAt(p []byte, at int64) (int, error) {
	n, err := s.Rec.ReadAt(p, at)
	s.counts.disk.count(n)
	return n, ignoreEOF(err)
}

// corrupt returns a CorruptError for the records starting at offset.
func (s *source) corrupt(offset uint64, position, end int64, err error) error {
	return &segment.CorruptError{Path: s.Path(), Offset: offset, Position: position, End: max(end, 0), Err: err}
}

// mismatch is ErrIndexMismatch with a reason.
func mismatch(format string, args ...any) error {
	return fmt.Errorf("%w: %s", segment.ErrIndexMismatch, fmt.Sprintf(format, args...))
}
