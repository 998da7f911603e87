package reader

import (
	"container/list"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sync"
	"sync/atomic"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader/internal/linesearch"
)

// openSegment is the open files of a segment and the cached facts about them.
type openSegment struct {
	*segment.Handle
	slot   *slot
	counts *segmentCounts // shared with the slot

	useIndex     bool                            // the index exists and may be used
	isPlain      bool                            // a plain file, whose index is used entirely or not at all
	count        atomic.Uint64                   // records in the index at the last recount
	checkedCount atomic.Uint64                   // last count whose final entry was found to increase
	indexedTo    atomic.Int64                    // the value of that entry
	validCount   atomic.Uint64                   // last count whose final entry was found to end a line
	matchedSize  atomic.Int64                    // last size at which a plain file still matched its index
	checksums    atomic.Pointer[checksum.Blocks] // the page that was read last
	kept         keptChecksums
	verified     atomic.Pointer[verifiedSet] // only if it cannot be mapped
	scanned      atomic.Int64                // bytes scanned without a mapping
	lines        linesearch.Table            // for plain files

	// The state of dropIndex.
	dropping  sync.Mutex
	dropped   atomic.Bool
	stale     atomic.Bool // the index miscounts, and no NUL byte suggests damage
	miscounts bool        // the index has the wrong number of lines

	// The state of the file cache.
	used           atomic.Bool  // read since the last eviction pass
	refs           atomic.Int32 // one for the slot and one for each reader
	owner          *fileSet     // nil once closed; guarded by openFiles.mu
	inLog, inCache *list.Element
}

// Close closes the files.
func (s *openSegment) Close() error { return errors.Join(s.Handle.Close(), s.kept.set(nil)) }

// openSlot opens the files that are currently at the paths of s.
func (l *fileSource) openSlot(s *slot) (*openSegment, error) {
	h, err := l.store.Open(s.Pair)
	if l.isPlain && errors.Is(err, fs.ErrPermission) {
		// A plain file can be read without its index. If the records are forbidden too,
		// the error recurs.
		denied := err
		if h, err = l.store.Open(segment.Pair{Records: s.Records}); err == nil {
			l.notify(Notice{Code: notice.IndexIgnored, Err: fmt.Errorf("%s: index cannot be read; reading the file without it: %w", s.Index, denied)})
		}
	}
	if err != nil {
		return nil, err
	}
	l.stats.opens.Add(1)
	s.misses.Add(missesPerOpen)
	seg := &openSegment{Handle: h, slot: s, counts: loadOrNew(&s.counts), isPlain: l.isPlain}
	seg.counts.size.Store(h.RecInfo.Size)
	if err := l.checkIndex(seg); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return seg, nil
}

// size returns the current size of the records file.
func (s *openSegment) size() (int64, error) {
	info, err := s.Rec.Stat()
	return info.Size, err
}

// readAt reads the records file at position at. A short read at its end is not an
// error.
func (s *openSegment) ReadUpTo(p []byte, at int64) (int, error) {
	n, err := s.Rec.ReadAt(p, at)
	s.counts.disk.count(n)
	return n, ignoreEOF(err)
}

// corrupt returns a CorruptError for the records starting at offset.
func (s *openSegment) corrupt(offset uint64, position, end int64, err error) error {
	return &segment.CorruptError{Path: s.Path(), Offset: offset, Position: position, End: max(end, 0), Err: err}
}

// The index defines the end of a log, but a power loss can leave zeros or garbage
// after its last entry, or entries whose lines are missing. Trailing entries that do
// not increase are not records, and no read sees them. Other invalid trailing
// entries are unreadable records: a scan that reaches them fails, Bounds
// excludes them, and CheckEnd reports them.

// recount returns the current number of records in the index.
func (s *openSegment) recount() (uint64, error) {
	if !s.useIndex || s.dropped.Load() {
		return 0, nil
	}
	n, err := s.Published()
	if err == nil && n > 0 && !s.isPlain && n != s.checkedCount.Load() {
		// The size has changed, so check the last entry, once.
		var end int64
		if _, end, err = index.Span(s.Idx, n-1); err == nil {
			s.indexedTo.Store(end)
			s.checkedCount.Store(n)
		} else if !isIOError(err) {
			s.checkedCount.Store(0)
			s.indexedTo.Store(0)
			n, err = s.withoutGarbage(n)
		}
	}
	if err != nil {
		return 0, err
	}
	s.count.Store(n)
	return n, nil
}

// withoutGarbage returns how many of n records remain without the garbage after the
// last increasing entry. If that entry does not end a line, the whole index is suspect
// and readers must get errors, so only trailing zeros are dropped.
func (s *openSegment) withoutGarbage(n uint64) (uint64, error) {
	entries := index.NewCursor(s.Idx)
	m, err := s.findLast(entries, 0, n, func(_, start, end uint64) (bool, error) { return start < end && end <= math.MaxInt64, nil })
	if err != nil {
		return 0, err
	}
	end, err := entries.At(m)
	if err != nil {
		return 0, ignoreEOF(err)
	}
	if ok, err := s.lineEnds(end); ok || err != nil {
		return m, err
	}
	return s.findLast(entries, 0, n, func(_, _, end uint64) (bool, error) { return end != 0, nil })
}

// lineEnds reports whether position is 0 or directly follows a newline.
func (s *openSegment) lineEnds(position uint64) (bool, error) {
	if position == 0 || position > math.MaxInt64 {
		return position == 0, nil
	}
	var b [1]byte
	n, err := s.ReadUpTo(b[:], int64(position)-1)
	return n == 1 && b[0] == '\n', err
}

// indexEnd returns the last index entry, which is the end of the published data.
func (s *openSegment) indexEnd() (int64, error) {
	n, err := s.recount()
	if err != nil || n == 0 {
		return 0, err
	}
	return index.Entry(s.Idx, n)
}
