package reader

import (
	"errors"
	"io"
	"io/fs"
	"math"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/segment"
)

// The index defines the end of a log, but a power loss can leave zeros or garbage
// after its last entry, or entries whose lines are missing. Trailing entries that do
// not increase are not records, and no read sees them. Other invalid trailing
// entries are unreadable records: a scan that reaches them fails, Bounds
// excludes them, and CheckEnd reports them.

// recount returns the current number of records in the index.
func (s *openSegment) recount() (uint64, error) {
	if !s.useIndex {
		return 0, nil
	}
	n, err := s.Published()
	if err == nil && n > 0 && !s.bare && n != s.checkedCount.Load() {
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
	n, err := s.readAt(b[:], int64(position)-1)
	return n == 1 && b[0] == '\n', err
}

// countValid returns how many of the first n records lie up to the last valid entry. A
// valid entry is greater than its predecessor and follows a newline in the file.
func (l *fileSource) countValid(seg *openSegment, n uint64) (uint64, error) {
	if n == 0 {
		return 0, nil
	}
	if n == seg.validCount.Load() {
		// The records may have been truncated since then.
		if size, err := seg.size(); err != nil || size >= seg.indexedTo.Load() {
			return n, err
		}
	}
	s, err := l.newResync(l.ctx, seg, 0, false)
	if err != nil {
		return 0, err
	}
	valid, err := seg.findLast(s.entries, 0, n, func(_, start, end uint64) (bool, error) {
		if end <= start {
			return false, nil
		}
		ok, err := s.startsLine(end)
		if segment.Undecodable(err) != nil {
			return true, nil // the read that reaches the damage reports it
		}
		return ok, err
	})
	if err == nil && valid == n {
		seg.validCount.Store(n)
	}
	return valid, err
}

// validEnd lowers next to exclude invalid entries at the end of the index.
func (l *segmentSource) validEnd(next uint64) (uint64, error) {
	s := l.layout.Load().last()
	if s == nil || l.live != nil || next <= s.Base {
		return next, nil
	}
	seg, err := l.acquire(s)
	if errors.Is(err, fs.ErrNotExist) {
		return next, nil
	}
	if err != nil {
		return 0, err
	}
	defer seg.release()
	n, err := l.countValid(seg, min(next-s.Base, seg.count.Load()))
	return s.Base + n, err
}

// isIOError reports whether err is an I/O error rather than a problem with the data.
func isIOError(err error) bool {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return false
	}
	_, system := errors.AsType[*fs.PathError](err)
	return system
}

// Ahead returns the number of entries after the last valid entry in the index of a
// partition's last segment. A crash or disk failure can leave zeros, garbage or
// entries without records there. Recovery or repair removes them. The result is 0
// for a plain file and in the writer's process.
func (l *Log) Ahead() (uint64, error) {
	files, ok := l.external()
	if !ok {
		return 0, nil
	}
	s := files.layout.Load().last()
	if s == nil {
		return 0, nil
	}
	seg, err := files.acquireFresh(s)
	if err != nil {
		return 0, ignoreMissing(err)
	}
	defer seg.release()
	if !seg.useIndex {
		return 0, nil
	}
	claimed, err := seg.Published()
	if err != nil {
		return 0, err
	}
	// Entries that a writer publishes from now on must not count as invalid.
	n, err := files.validRecords(seg)
	if err != nil {
		return 0, err
	}
	return claimed - min(claimed, n), nil
}

// validRecords returns the number of records up to the segment's last valid entry.
func (l *fileSource) validRecords(seg *openSegment) (uint64, error) {
	n, err := seg.recount()
	if err != nil {
		return 0, err
	}
	return l.countValid(seg, n)
}
