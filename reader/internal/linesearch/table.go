package linesearch

import (
	"bytes"
	"sort"
	"sync"
)

const (
	// initialStride is the initial distance in bytes between saved lines. It doubles whenever there
	// are maxSaved of them, first at 16 GiB, which limits a table to 1 MiB.
	initialStride = 256 << 10
	maxSaved      = 64 << 10

	// checkBytes is the number of bytes before the last known line that must be unchanged
	// for a table to be trusted.
	checkBytes = 64
)

// Line identifies a line of a file.
type Line struct {
	Offset   uint64 // the number of lines before it
	Position int64  // the number of bytes before it
}

// Table caches some of the lines that reads of a file have found, so that a later search need not
// count from the start. It is safe for concurrent use. Call Reset before using it.
type Table struct {
	mu     sync.Mutex
	first  Line   // the first line that the file's index does not cover
	saved  []Line // later lines in increasing order, at least stride bytes apart
	last   Line   // the furthest line known
	check  []byte // the bytes before last, which reveal a rewrite of the file
	stride int64  // in bytes
	survey Survey // what is known of blank lines and UTF-16; it never extends beyond last
}

// Reset empties the table. first is the first line that the file's index does not cover.
func (t *Table) Reset(first Line) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.first = first
	t.stride = initialStride
	t.forget()
}

// forget drops all lines after the first. The caller holds t.mu.
func (t *Table) forget() {
	t.last = t.first
	t.saved, t.check, t.survey = nil, nil, Survey{}
}

// First returns the first line that the file's index does not cover.
func (t *Table) First() Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.first
}

// Last returns the furthest line known.
func (t *Table) Last() Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.last
}

// Add records a line, unless a later one is known. The argument before holds bytes that directly precede the line in the
// file.
func (t *Table) Add(line Line, before []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if line.Position <= t.last.Position {
		return
	}
	t.last = line
	t.check = append(t.check[:0], before[max(0, len(before)-checkBytes):]...)
	previous := t.first
	if n := len(t.saved); n > 0 {
		previous = t.saved[n-1]
	}
	if line.Position-previous.Position >= t.stride {
		t.saved = append(t.saved, line)
	}
	if len(t.saved) > maxSaved {
		t.thin()
	}
}

// thin drops every other saved line. The caller holds t.mu.
func (t *Table) thin() {
	t.stride *= 2
	kept := t.saved[:0]
	for i, line := range t.saved {
		if i%2 == 1 {
			kept = append(kept, line)
		}
	}
	t.saved = kept
}

// before returns the last known line that is not after offset.
func (t *Table) before(offset uint64) Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case offset < t.first.Offset:
		return Line{} // The index has shrunk, so the count starts at the beginning of the file.
	case t.last.Offset <= offset:
		return t.last
	}
	i := sort.Search(len(t.saved), func(i int) bool { return t.saved[i].Offset > offset })
	if i == 0 {
		return t.first
	}
	return t.saved[i-1]
}

// beforePosition returns a known line that starts at or shortly before pos.
func (t *Table) beforePosition(pos int64) Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch i := sort.Search(len(t.saved), func(i int) bool { return t.saved[i].Position > pos }); {
	case i > 0:
		return t.saved[i-1]
	case pos >= t.first.Position:
		return t.first
	}
	return Line{}
}

// Confirm empties the table if the file, read through data, no longer has the same bytes before the furthest known line.
func (t *Table) Confirm(data Data) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.check) == 0 {
		return nil
	}
	now := make([]byte, len(t.check))
	n, err := data.ReadUpTo(now, t.last.Position-int64(len(now)))
	if err == nil && !bytes.Equal(now[:n], t.check) {
		t.forget()
	}
	return err
}
