package reader

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/reader/internal/linesearch"
)

// This file decides whether the index next to a plain file can be trusted.

// checkIndex decides whether to use the index of a newly opened segment. It always trusts the index of a partition, or
// of a log that this process writes. It checks the index of a plain file that another program writes, because that
// program may have rewritten the file since it was indexed.
func (l *fileSource) checkIndex(seg *openSegment) error {
	seg.useIndex = seg.Idx != nil
	n, err := seg.recount()
	if err != nil || !l.foreign {
		return err
	}
	if seg.useIndex {
		if n, err = l.validateIndex(seg, n); err != nil {
			return err
		}
	}
	// Searches for newlines start where the index ends.
	first := linesearch.Line{Offset: n}
	if n > 0 {
		first.Position, err = index.Entry(seg.Idx, n)
	}
	seg.lines.Reset(first)
	return err
}

// validateIndex returns n, the number of records in the index, if a sample of its entries matches the
// file. Otherwise it disables the index and returns 0.
func (l *fileSource) validateIndex(seg *openSegment, n uint64) (uint64, error) {
	// The size is read after n was counted, so that a concurrent append cannot make the index seem longer than the file.
	size, err := seg.size()
	if err != nil {
		return 0, err
	}
	ok, reason, err := index.Trusted(seg.Idx, n, seg.Rec, size)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		// Another program is rewriting the files.
		ok, reason, err = false, err.Error(), nil
	}
	if err != nil || ok {
		return n, err
	}
	l.notify(Notice{Code: notice.IndexIgnored, Err: fmt.Errorf("%s: index does not match the file; reading the file without it: %s", seg.Index, reason)})
	seg.useIndex = false
	seg.count.Store(0)
	return 0, nil
}

// dropIndex stops the use of a plain file's index, after a read at offset has found that it does not
// match the file. It reports whether reading can continue without the index. That is impossible if the
// number of lines has changed, because the offsets in use are then wrong.
func (l *fileSource) dropIndex(ctx context.Context, seg *openSegment, offset uint64) (bool, error) {
	seg.dropping.Lock()
	defer seg.dropping.Unlock()
	end := seg.lines.First()
	if end.Offset == 0 || seg.miscounts {
		return seg.dropped.Load(), nil
	}
	var lines uint64
	var hole bool
	err := l.search(seg).Scan(ctx, 0, end.Position, func(_ int64, p []byte) bool {
		lines += uint64(bytes.Count(p, newline))
		hole = hole || bytes.IndexByte(p, 0) >= 0
		return true
	})
	if err != nil || lines != end.Offset {
		seg.miscounts = err == nil
		seg.stale.Store(seg.miscounts && !hole)
		return false, err
	}
	seg.dropped.Store(true)
	seg.count.Store(0)
	seg.lines.Reset(linesearch.Line{})
	l.notify(Notice{Code: notice.IndexIgnored, Err: fmt.Errorf("%s: index does not match the file at offset %d; reading the file without it; %s",
		seg.Index, offset, seg.rebuildHint())})
	return true, nil
}

func (s *openSegment) rebuildHint() string {
	return fmt.Sprintf("to rebuild it, run 'jlq index --drop %s' and 'jlq index %[1]s'", human.ShellPath(s.Records))
}

// indexCheck describes a plain file at the time when its open index was found to be the current one.
type indexCheck struct {
	file vfs.Stamp
	at   time.Time
}

// plainFresh reports whether seg still has the current plain file and its index open, and whether they still match.
// offset is the only record that the caller reads, or UnknownOffset.
func (l *fileSource) plainFresh(seg *openSegment, offset uint64) (bool, error) {
	info, err := l.store.Stat(seg.Pair)
	if err != nil || !info.Same(seg.RecInfo) {
		return false, ignoreMissing(err)
	}
	// While the file is unchanged, a new index would give an indexed record the same position, so looking for one can wait.
	indexed, now := offset < seg.count.Load() && !seg.stale.Load(), info.Stamp()
	if last := seg.indexChecked.Load(); indexed && last != nil && last.file.Compare(now) == vfs.Unchanged && time.Since(last.at) < recheckAfter {
		return true, nil
	}
	fresh, err := l.store.FreshIndex(seg.Handle)
	if fresh {
		fresh, err = seg.matchesIndex(info.Size)
	}
	if fresh && indexed && !now.Recent() {
		seg.indexChecked.Store(&indexCheck{now, time.Now()})
	}
	return fresh, err
}

// matchesIndex reports whether a plain file of size bytes still contains the lines that were indexed when it
// was opened. Truncation in place, as by copytruncate, leaves a stale index. The check
// runs only if the size has changed.
func (s *openSegment) matchesIndex(size int64) (bool, error) {
	end := s.lines.First().Position
	if !s.useIndex || end == 0 || size > 0 && size == s.matchedSize.Load() {
		return true, nil
	}
	ok, err := s.lineEnds(uint64(end))
	if ok {
		s.matchedSize.Store(size)
	}
	return ok, err
}
