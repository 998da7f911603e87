package segment

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"example.com/jlq/index"
)

// The methods in this file read single entries of an index that is not validated yet. They search instead of
// scanning, so that the time to open a log does not grow with its size.

// countEntries counts the records in the index, ignoring zero entries at its end. Those are
// never valid, because a record has at least a newline. A power loss leaves them if the new
// file size reached the disk before the entries.
func (s *surveyor) countEntries() error {
	whole := index.Count(s.idxSize)
	if whole == 0 {
		return nil
	}
	s.indexed = whole
	entry, err := s.entry(whole)
	if err != nil || entry != 0 {
		return err
	}
	s.indexed, err = s.lastNonZero(whole)
	s.zeros = whole - s.indexed
	return err
}

// lastNonZero returns the number of the last nonzero entry up to i, or 0 if there is none.
func (s *surveyor) lastNonZero(i uint64) (uint64, error) {
	buf := make([]byte, min(scanBlock, i*index.EntrySize))
	for i > 0 {
		n := min(uint64(len(buf))/index.EntrySize, i) // This read covers the entries i-n+1 to i.
		b := buf[:n*index.EntrySize]
		if err := readFull(s.idx, b, int64(i-n+1)*index.EntrySize); err != nil {
			return 0, fmt.Errorf("%s: entry %d: %w", s.pair.Index, i-n+1, err)
		}
		if rest := len(bytes.TrimRight(b, "\x00")); rest > 0 {
			return i - n + uint64(rest+index.EntrySize-1)/index.EntrySize, nil
		}
		i -= n
	}
	return 0, nil
}

// highestValid returns the highest entry that is within the file and follows a newline. It returns zero in sync modes
// other than SyncAlways, whose entries do not imply durability and may be garbage after a power loss.
//
// It also returns zero after maxBadEntries invalid entries, to bound its cost.
func (s *surveyor) highestValid() (lineEnd, error) {
	if s.meta != nil && s.meta.Sync != SyncAlwaysName || s.idxSize < index.EntrySize {
		return lineEnd{}, nil
	}
	// Try the last entry first. It is usually valid, and a bad entry in the middle could mislead the binary search
	// below.
	last, ok, err := s.validEntry(s.indexed)
	if ok || err != nil {
		return last, err
	}
	i, err := s.search(func(entry uint64) bool { return entry > uint64(s.recSize) })
	if err != nil {
		return lineEnd{}, err
	}
	for tries := 0; i > 1 && tries < maxBadEntries; tries++ {
		i--
		pos, err := s.entry(i)
		if err != nil {
			return lineEnd{}, err
		}
		if pos == 0 {
			// Skip all zero entries at once, because a power loss can leave millions of them.
			if i, err = s.lastNonZero(i); err != nil {
				return lineEnd{}, err
			}
			i++
			continue
		}
		if m, ok, err := s.validEntry(i); ok || err != nil {
			return m, err
		}
	}
	return lineEnd{}, nil
}

// maxBadEntries is the most consecutive index entries that recovery examines in a search for a valid one.
const maxBadEntries = 1 << 16

// validEntry reports whether entry i is within the file and follows a newline. If so, m is normally entry i. If a damaged
// index has valid entries with higher positions just before it, m is the highest of those instead.
func (s *surveyor) validEntry(i uint64) (m lineEnd, ok bool, err error) {
	if i == 0 {
		return lineEnd{}, false, nil
	}
	pos, err := s.entry(i)
	if err != nil || pos == 0 || pos > uint64(s.recSize) {
		return lineEnd{}, false, err
	}
	if ok, err = s.atLineStart(int64(pos)); !ok || err != nil {
		return lineEnd{}, false, err
	}
	m, err = s.highestBefore(lineEnd{i, int64(pos)})
	return m, true, err
}

// highestBefore returns the valid index entry with the highest position among m and the entries just before
// it. Entries normally increase, but m may be left from another index, and an earlier one may cover more
// records.
func (s *surveyor) highestBefore(m lineEnd) (lineEnd, error) {
	for i, tries := m.n-1, 0; i > 0 && tries < maxBadEntries; i, tries = i-1, tries+1 {
		pos, err := s.entry(i)
		if err != nil || pos < uint64(m.pos) {
			return m, err
		}
		if pos > uint64(s.recSize) {
			continue
		}
		ok, err := s.atLineStart(int64(pos))
		if err != nil {
			return m, err
		}
		if ok {
			m = lineEnd{i, int64(pos)}
		}
	}
	return m, nil
}

// atLineStart reports whether a line can begin at position.
func (s *surveyor) atLineStart(position int64) (bool, error) {
	if position == 0 {
		return true, nil
	}
	if position > s.recSize {
		return false, nil
	}
	var b [1]byte
	if _, err := s.rec.ReadAt(b[:], position-1); err != nil {
		return false, err
	}
	return b[0] == '\n', nil
}

// entry reads entry i without validating it.
func (s *surveyor) entry(i uint64) (uint64, error) {
	var b [index.EntrySize]byte
	if _, err := s.idx.ReadAt(b[:], int64(i)*index.EntrySize); err != nil {
		return 0, fmt.Errorf("%s: entry %d: %w", s.pair.Index, i, err)
	}
	return binary.BigEndian.Uint64(b[:]), nil
}

// search returns the number of the first entry after entry 0 that satisfies above, or
// s.indexed+1. It assumes that the entries increase.
func (s *surveyor) search(above func(entry uint64) bool) (uint64, error) {
	return searchEntries(s.entry, 1, s.indexed+1, above)
}

// firstAbove returns the number of the first index entry that exceeds position, which must be in the synced part of the
// file. An entry of zero also counts: a power loss zeroes only unsynced entries, and those follow the synced ones.
func (s *surveyor) firstAbove(position int64) (uint64, error) {
	return s.search(func(entry uint64) bool { return entry > uint64(position) || entry == 0 })
}

// searchEntries returns the first number in [low, high) whose entry satisfies above, or high.
// It assumes that the entries increase.
func searchEntries(entry func(i uint64) (uint64, error), low, high uint64, above func(entry uint64) bool) (uint64, error) {
	for low < high {
		mid := low + (high-low)/2
		v, err := entry(mid)
		if err != nil {
			return 0, err
		}
		if above(v) {
			high = mid
		} else {
			low = mid + 1
		}
	}
	return low, nil
}
