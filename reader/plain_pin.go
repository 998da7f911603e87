package reader

import (
	"bytes"

	"example.com/jlq/internal/record/jsonl"
)

// pin holds a plain file open, so that a view of the log keeps reading that file after another program renames
// (rotates) it.
type pin struct {
	seg  *openSegment
	size int64 // the size of the file when it was pinned
}

// Pin returns a view of a plain file that keeps reading the current file even after log rotation renames it. Views
// derived from the result do so too. None of them may follow the log, or be used after release is called. Any other log
// is returned as it is.
func (l *privateLog) Pin() (view *Log, release func(), err error) {
	plain, ok := l.source.(*plainSource)
	if !ok || l.pin != nil {
		return (*Log)(l), func() {}, nil
	}
	seg, size, err := plain.openFile()
	if err != nil {
		return nil, nil, err
	}
	base := plain.Log
	base.isView, base.pin = true, &pin{seg, size}
	return plain.view(base), seg.release, nil
}

// Rotated reports whether the path of the file that Pin keeps open now names another file, which is not empty.
func (l *privateLog) Rotated() (bool, error) {
	if l.pin == nil {
		return false, nil
	}
	info, err := l.source.files().store.Stat(l.pin.seg.slot.Pair)
	return err == nil && info.Size > 0 && !info.Same(l.pin.seg.RecInfo), ignoreMissing(err)
}

// Unread returns the size and the first bytes of the last line of the file that Pin keeps open, if that line
// is not a record because it has no newline. The size is 0 if the line is blank, or if the file
// has changed in size since it was pinned, which shows that its writer is at work.
func (l *privateLog) Unread() (size int64, start []byte, err error) {
	if l.pin == nil || l.pin.size == 0 {
		return 0, nil, nil
	}
	files, seg, end := l.source.files(), l.pin.seg, l.pin.size
	if ends, err := seg.lineEnds(uint64(end)); ends || err != nil {
		return 0, nil, err
	}
	if now, err := seg.size(); now != end || err != nil {
		return 0, nil, err
	}
	from, err := files.search(seg).LineStart(end, 0, 1)
	if err != nil {
		return 0, nil, err
	}
	if record, err := files.isWholeValue(seg, from, end); record && !l.opts.WholeLines || err != nil {
		return 0, nil, err
	}
	start = make([]byte, min(end-from, smallRead))
	n, err := seg.ReadUpTo(start, from)
	if jsonl.IsBlank(start[:n]) && end-from <= smallRead {
		return 0, nil, err
	}
	return end - from, bytes.TrimSpace(jsonl.SkipBOM(start[:n])), err
}
