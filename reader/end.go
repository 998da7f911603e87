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
func (s *source) recount() (uint64, error) {
	if !s.believed {
		return 0, nil
	}
	n, err := s.Published()
	if err == nil && n > 0 && !s.bare && n != s.judged.Load() {
		// The size has changed, so check the last entry, once.
		var end int64
		if _, end, err = index.Span(s.Idx, n-1); err == nil {
			s.indexedTo.Store(end)
			s.judged.Store(n)
		} else if !isSystem(err) {
			s.judged.Store(0)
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
func (s *source) withoutGarbage(n uint64) (uint64, error) {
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
func (s *source) lineEnds(position uint64) (bool, error) {
	if position == 0 || position > math.MaxInt64 {
		return position == 0, nil
	}
	var b [1]byte
	n, err := s.readAt(b[:], int64(position)-1)
	return n == 1 && b[0] == '\n', err
}

// sound returns how many of the first n records lie up to the last valid entry. A
// valid entry is greater than its predecessor and follows a newline in the file.
func (l *Log) sound(src *source, n uint64) (uint64, error) {
	if n == 0 {
		return 0, nil
	}
	if n == src.proven.Load() {
		// The records may have been truncated since then.
		if size, err := src.size(); err != nil || size >= src.indexedTo.Load() {
			return n, err
		}
	}
	s, err := l.newResync(l.ctx, src, 0, false)
	if err != nil {
		return 0, err
	}
	valid, err := src.findLast(s.entries, 0, n, func(_, start, end uint64) (bool, error) {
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
		src.proven.Store(n)
	}
	return valid, err
}

// soundEnd lowers next to exclude invalid entries at the end of the index.
func (l *Log) soundEnd(next uint64) (uint64, error) {
	s := l.layout.Load().last()
	if s == nil || l.live != nil || next <= s.Base {
		return next, nil
	}
	src, err := l.acquire(s)
	if errors.Is(err, fs.ErrNotExist) {
		return next, nil
	}
	if err != nil {
		return 0, err
	}
	defer src.release()
	n, err := l.sound(src, min(next-s.Base, src.count.Load()))
	return s.Base + n, err
}

// isSystem reports whether err is an I/O error rather than a problem with the data.
func isSystem(err error) bool {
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
	if l.place.Bare || l.live != nil {
		return 0, nil
	}
	s := l.layout.Load().last()
	if s == nil {
		return 0, nil
	}
	src, err := l.acquireFresh(s)
	if err != nil {
		return 0, ignoreMissing(err)
	}
	defer src.release()
	if !src.believed {
		return 0, nil
	}
	claimed, err := src.Published()
	if err != nil {
		return 0, err
	}
	// Entries that a writer publishes from now on must not count as invalid.
	n, err := l.soundCount(src)
	if err != nil {
		return 0, err
	}
	return claimed - min(claimed, n), nil
}

// soundCount returns the number of records up to the segment's last valid entry.
func (l *Log) soundCount(src *source) (uint64, error) {
	n, err := src.recount()
	if err != nil {
		return 0, err
	}
	return l.sound(src, n)
}
