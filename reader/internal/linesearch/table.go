package linesearch

import (
	"bytes"
	"slices"
	"sort"
	"sync"
)

const (
	// initialStride is the initial distance in bytes below which lines are too close to be saved. It doubles whenever more
	// than maxSaved lines are saved, which limits a table to about 1 MiB.
	initialStride = 8 << 10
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
	saved  []Line // later lines in increasing order, about stride bytes apart or more
	last   Line   // the furthest line known
	check  []byte // the bytes before last, which reveal a rewrite of the file
	stride int64  // in bytes
	survey Survey // what is known of blank and misencoded lines; it never extends beyond last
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
	t.thin()
}

// insert saves lines, which are in increasing order between from and next. It does nothing unless those two are still
// neighbors in the table, because another search may have filled the gap, or have found that the file was rewritten.
func (t *Table) insert(from, next Line, lines []Line) {
	if len(lines) == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if i, before, after := t.neighbors(from.Offset); before == from && after == next {
		t.saved = slices.Insert(t.saved, i, lines...)
		t.thin()
	}
}

// thin doubles the stride until at most maxSaved lines are that far apart, and drops the others. The caller holds t.mu.
func (t *Table) thin() {
	for len(t.saved) > maxSaved {
		t.stride *= 2
		kept, previous := t.saved[:0], t.first
		for _, line := range t.saved {
			if line.Position-previous.Position >= t.stride {
				kept, previous = append(kept, line), line
			}
		}
		t.saved = kept
	}
}

// around returns the last known line that is not after offset, the next known line, and the distance in bytes at which
// lines between them are worth saving. next is zero if no line after offset is known.
func (t *Table) around(offset uint64) (before, next Line, stride int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case offset < t.first.Offset:
		// The index has shrunk, so the count starts at the beginning of the file.
	case t.last.Offset <= offset:
		before = t.last
	default:
		_, before, next = t.neighbors(offset)
	}
	return before, next, t.stride
}

// neighbors returns the index of the first saved line after offset, and the known lines on both sides of that place. The
// caller holds t.mu.
func (t *Table) neighbors(offset uint64) (i int, before, after Line) {
	i = sort.Search(len(t.saved), func(i int) bool { return t.saved[i].Offset > offset })
	before, after = t.first, t.last
	if i > 0 {
		before = t.saved[i-1]
	}
	if i < len(t.saved) {
		after = t.saved[i]
	}
	return i, before, after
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
