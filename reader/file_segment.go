package reader

import (
	"container/list"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader/internal/linesearch"
)

// openSegment is the open files of a segment and the cached facts about them. It is safe for concurrent use.
type openSegment struct {
	*segment.Handle
	slot   *slot
	counts *segmentCounts // the read statistics, which the slot keeps after the files are closed

	useIndex     bool          // the index exists and may be used
	isPlain      bool          // this is a plain file, whose index is used entirely or not at all
	count        atomic.Uint64 // the number of records in the index when they were last counted
	checkedCount atomic.Uint64 // the last count whose final index entry was found to exceed the one before
	indexedTo    atomic.Int64  // the position in that final entry
	validCount   atomic.Uint64 // the last count whose final index entry was found to end a line

	// Only a partition uses these fields.
	checksums atomic.Pointer[checksum.Blocks] // the page of checksums that was read last
	kept      keptChecksums
	verified  atomic.Pointer[verifiedSet] // records known to match their checksum; a mapping has its own set
	scanned   atomic.Int64                // the bytes that scans have read since the segment was last mapped
	opened    time.Time                   // when the files were opened
	confirmed atomic.Int64                // the time from opened until they were last checked for an erasure, in nanoseconds

	// Only a plain file uses these fields.
	lines       linesearch.Table // known lines after the end of the index
	matchedSize atomic.Int64     // the last size at which the file still matched its index
	dropping    sync.Mutex       // held while deciding whether to read on without the index
	dropped     atomic.Bool      // the index was found to be wrong, and is no longer used
	miscounts   bool             // the index has the wrong number of lines; guarded by dropping
	// stale means that the index has the wrong number of lines, probably because the file was edited: no NUL byte was
	// found that would point to a crash or a disk fault.
	stale        atomic.Bool
	indexChecked atomic.Pointer[indexCheck] // lets a Get skip the search for a new index; may be nil

	// The cache of open files uses these fields.
	used           atomic.Bool   // the segment was read since the last eviction pass
	refs           atomic.Int32  // one reference for the slot, and one for each reader
	owner          *fileSet      // the log that opened the segment; nil once closed; guarded by openFiles.mu
	inLog, inCache *list.Element // the segment's elements in owner.open and openFiles.all
}

// Close closes the files.
func (s *openSegment) Close() error { return errors.Join(s.Handle.Close(), s.kept.set(nil)) }

// openHandle opens the files of s. A partition's segment whose index file is missing gets a derived index, unless this
// process appends to it.
func (l *fileSource) openHandle(s *slot) (*segment.Handle, error) {
	if l.isPlain || l.live != nil && s.Base >= l.live.Base() {
		return l.store.Open(s.Pair)
	}
	h, err := l.store.OpenDerived(l.ctx, s.Pair, s.derived.Load())
	if err == nil {
		s.derived.Store(h.Derived)
	}
	return h, err
}

// openSlot opens the files that are currently at the paths of s.
func (l *fileSource) openSlot(s *slot) (*openSegment, error) {
	h, err := l.openHandle(s)
	if l.isPlain && errors.Is(err, fs.ErrPermission) {
		// A plain file can be read without its index, so try that. If it is the records that may not
		// be read, this fails again.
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
	seg := &openSegment{Handle: h, slot: s, counts: loadOrNew(&s.counts), isPlain: l.isPlain, opened: time.Now()}
	seg.counts.size.Store(h.RecInfo.Size)
	if err := l.checkIndex(seg); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	if h.Derived != nil && seg.indexedTo.Load() < h.RecInfo.Size {
		l.notify(*notice.Newf(notice.LinesUnindexed, h.Path(), "ignoring the last line, which has no newline; the copy may be incomplete"))
	}
	return seg, nil
}

// size returns the current size of the records file.
func (s *openSegment) size() (int64, error) {
	info, err := s.Rec.Stat()
	return info.Size, err
}

// ReadUpTo reads the records file at position at, and adds the read to the statistics. A short read at
// the end of the file is not an error.
func (s *openSegment) ReadUpTo(p []byte, at int64) (int, error) {
	n, err := s.Rec.ReadAt(p, at)
	s.counts.disk.count(n)
	return n, ignoreEOF(err)
}

// corrupt returns a CorruptError for the records that start at offset and lie in the bytes [position, end).
// end is 0 if unknown.
func (s *openSegment) corrupt(offset uint64, position, end int64, err error) error {
	return &segment.CorruptError{Path: s.Path(), Offset: offset, Position: position, End: max(end, 0), Err: err}
}

// The index defines the end of a log, but a power loss can leave zeros or garbage
// after its last entry, or entries whose lines are missing. Trailing entries that do
// not increase are not records, and no read sees them. Other invalid trailing
// entries are unreadable records: a scan that reaches them fails, Bounds
// excludes them, and CheckEnd reports them.

// recount returns the current number of records in the index, without any garbage at its end.
func (s *openSegment) recount() (uint64, error) {
	if !s.useIndex || s.dropped.Load() {
		return 0, nil
	}
	n, err := s.Published()
	if err == nil && n > 0 && !s.isPlain && n != s.checkedCount.Load() {
		// The index has changed in size, so validate its new last entry. checkedCount avoids repeating that.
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

// withoutGarbage returns how many records to use of an index that lists n, but whose last entry is invalid. It counts up
// to the last entry that is greater than the one before. If that entry is not the end of a line, the whole index is
// suspect and readers must get errors, so it leaves out only the trailing entries that are zero.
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

// indexEnd returns the last index entry, which is the position at which the indexed records end.
func (s *openSegment) indexEnd() (int64, error) {
	n, err := s.recount()
	if err != nil || n == 0 {
		return 0, err
	}
	return index.Entry(s.Idx, n)
}
