package index

import (
	"fmt"
	"io"
)

// Kind classifies a [Problem].
type Kind int

// Kinds of problems. All except Partial mean that the index is damaged or belongs to
// other records, and must be rebuilt.
const (
	Partial       Kind = iota + 1 // bytes after the last complete entry
	FirstEntry                    // entry 0 is not 0
	PastEnd                       // an entry past the end of the records
	NotIncreasing                 // an entry that does not exceed the previous one
	NoNewline                     // an entry that does not follow a newline
	InnerNewline                  // a newline inside an indexed record
)

// Problem is one mismatch between an index and its records.
type Problem struct {
	Kind     Kind
	Offset   uint64 // the affected record; for Partial, the number of complete entries
	Position int64  // position of the record, or of its inner newline
	Text     string // a one-line description
}

// String returns the Problem's text.
func (p Problem) String() string { return p.Text }

// checkRecord returns the problem of record i, which the index puts at [start, end), or nil.
// It searches only the first limit bytes for inner newlines. start and end are raw entries,
// and may exceed any valid position.
func (w *window) checkRecord(i, start, end uint64, limit int64) (*Problem, error) {
	if end > uint64(w.size) {
		return w.pastEnd(i, start, end), nil
	}
	if end <= start {
		return w.notIncreasing(i, start, end), nil
	}
	return w.checkLine(i, int64(start), int64(end), limit)
}

// checkLine is the part of checkRecord that reads the records.
func (w *window) checkLine(i uint64, start, end, limit int64) (*Problem, error) {
	at, err := w.find(start, start+min(end-1-start, limit))
	if err != nil {
		return nil, err
	}
	if at >= 0 {
		text := fmt.Sprintf("record %d (%d to %d) contains a newline at %d", i, start, end, at)
		return &Problem{InnerNewline, i, at, text}, nil
	}
	ok, err := w.newline(end - 1)
	if ok || err != nil {
		return nil, err
	}
	return &Problem{NoNewline, i, start, fmt.Sprintf("entry %d (%d) does not follow a newline", i+1, end)}, nil
}

// checkStart returns the problem with the start of record i > 0, or nil. It is for a record
// whose predecessor is not checked.
func (w *window) checkStart(i, start uint64) (*Problem, error) {
	if start == 0 {
		return &Problem{NotIncreasing, i - 1, 0, fmt.Sprintf("entry %d is 0, which is valid only for entry 0", i)}, nil
	}
	if start > uint64(w.size) {
		return w.pastEnd(i-1, uint64(w.size), start), nil
	}
	return w.checkLine(i-1, int64(start)-1, int64(start), 0)
}

func (w *window) pastEnd(i, start, end uint64) *Problem {
	text := fmt.Sprintf("entry %d (%d) is past the end of the records (%d)", i+1, end, w.size)
	return &Problem{PastEnd, i, int64(min(start, uint64(w.size))), text}
}

func (w *window) notIncreasing(i, start, end uint64) *Problem {
	text := fmt.Sprintf("entry %d (%d) is not greater than entry %d (%d)", i+1, end, i, start)
	return &Problem{NotIncreasing, i, int64(min(start, uint64(w.size))), text}
}

// checkFirst returns the problem with entry 0, or nil. An index without entries is valid.
func checkFirst(idx io.ReaderAt, n uint64) (*Problem, error) {
	var b [EntrySize]byte
	err := readFull(idx, b[:], 0)
	if n == 0 && isEnd(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if b == [EntrySize]byte{} {
		return nil, nil
	}
	return &Problem{FirstEntry, 0, 0, fmt.Sprintf("entry 0 is %d, not 0", raw(b[:], 0))}, nil
}
