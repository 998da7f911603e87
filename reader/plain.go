package reader

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader/internal/linesearch"
)

// plainSource reads a plain file that another program writes. An index, if there is one,
// covers only the beginning of the file. The rest is split at newlines.
type plainSource struct{ fileSource }

func (l *plainSource) view(base Log) *Log {
	v := new(plainSource)
	return v.init(base, l.fileSet, v)
}

func (l *plainSource) newReader(p purpose) *Reader { return &l.newPlainCursor(p).Reader }

func (l *plainSource) watermark() (start, next uint64, err error) { return l.bounds(l.ctx) }

func (l *plainSource) bounds(ctx context.Context) (start, next uint64, err error) {
	seg, size, err := l.openFile()
	if err != nil {
		return 0, 0, err
	}
	defer seg.release()
	line, err := l.search(seg).Seek(ctx, UnknownOffset, size)
	if err != nil || l.opts.WholeLines {
		return 0, line.Offset, err
	}
	unterminated, err := l.isLastRecord(seg, line.Position, size)
	if unterminated {
		line.Offset++
	}
	return 0, line.Offset, err
}

// plainFile returns the files of l if it is a plain file, and otherwise an error. Only a plain file can be
// read by byte position, whether this process writes it or another one does.
func (l *Log) plainFile() (*fileSource, error) {
	if files := l.source.files(); files != nil && files.isPlain {
		return files, nil
	}
	return nil, fmt.Errorf("%s: cannot read a partition by byte range; use offsets", l.loc)
}

// openPlain opens the plain file that now has the log's path, and returns its size. The caller releases
// seg. It fails if l is not a plain file.
func (l *Log) openPlain() (files *fileSource, seg *openSegment, size int64, err error) {
	if files, err = l.plainFile(); err == nil {
		seg, size, err = files.openFile()
	}
	return files, seg, size, err
}

// openFile returns the plain file that now has the log's path, and its size. The caller
// releases it.
func (l *fileSource) openFile() (*openSegment, int64, error) {
	if err := l.alive(); err != nil {
		return nil, 0, err
	}
	seg, err := l.acquireFresh(l.layout.Load().last())
	if err != nil {
		return nil, 0, err
	}
	size, err := seg.size()
	if err != nil {
		seg.release()
		return nil, 0, err
	}
	return seg, size, nil
}

// UseFile calls use with the plain file that the log has open, and with its state when it was opened. file is valid only
// during the call. Its reads do not count in the log's statistics.
func (p *privateLog) UseFile(use func(file io.ReaderAt, opened vfs.Info) error) error {
	files, err := (*Log)(p).plainFile()
	if err != nil {
		return err
	}
	seg, err := files.acquire(files.layout.Load().last())
	if err != nil {
		return err
	}
	defer seg.release()
	return use(seg.Rec, seg.RecInfo)
}

// BlocksAt, RecordsAt, PiecesAt and BackwardAt read a plain file by byte position, so that any part of a very large
// file can be read without counting the lines before it.

// Stretch is a half-open byte range that starts and ends on line boundaries.
type Stretch struct{ From, To int64 }

// Uncounted reports whether finding offsets in a plain file would be slow, because
// more than 64 MiB of it are neither indexed nor counted by an earlier read.
func (l *Log) Uncounted() (bool, error) {
	plain, ok := l.source.(*plainSource)
	if !ok {
		return false, nil
	}
	seg, size, err := plain.openFile()
	if err != nil {
		return false, err
	}
	defer seg.release()
	return size-seg.lines.Last().Position > maxCounted, nil
}

// BlocksAt is like [Log.Blocks] for a byte range of a plain file. The blocks have
// [UnknownOffset].
func (l *Log) BlocksAt(s Stretch) iter.Seq2[Lines, error] {
	return func(yield func(Lines, error) bool) {
		r, err := l.borrowAt(s, false)
		defer r.recycle()
		r.blocks(err, yield)
	}
}

// RecordsAt yields the records in a byte range of a plain file. They have
// [UnknownOffset].
func (l *Log) RecordsAt(s Stretch) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		r, err := l.borrowAt(s, false)
		defer r.recycle()
		r.records(err, yield)
	}
}

// PiecesAt is like [Log.Pieces] for a byte range of a plain file: it splits the range into parts that can be read
// concurrently.
func (l *Log) PiecesAt(s Stretch) iter.Seq[Piece] {
	return func(yield func(Piece) bool) {
		r, err := l.borrowAt(s, false)
		defer r.recycle()
		r.pieces(err, yield)
	}
}

// borrowAt returns a pooled Reader for a byte range of a plain file. The error is io.EOF for
// an empty range. The caller recycles the Reader, even after an error.
func (l *Log) borrowAt(s Stretch, backward bool) (*Reader, error) {
	p := forScan
	if backward {
		p = forBackwardOrBrief
	}
	if s.From >= s.To {
		return l.source.newReader(p), io.EOF
	}
	files, err := l.plainFile()
	if err != nil {
		return l.source.newReader(p), err
	}
	r := files.newPlainCursor(p)
	return &r.Reader, r.boundAt(s, backward)
}

// boundAt restricts the cursor to a byte range, and moves it to the start of the range, or to
// its end for reading backwards.
func (r *plainCursor) boundAt(s Stretch, backward bool) error {
	_, size, err := r.openFile()
	if err != nil {
		return err
	}
	r.step, r.next = 0, UnknownOffset
	r.end, r.bounded = min(s.To, size), true
	if !backward {
		return r.seekPosition(max(s.From, 0))
	}
	if err := r.seekFileEnd(r.end); err != nil || !r.line.unterminated {
		return err
	}
	return r.loadLastLine(r.line.pos)
}

// BackwardAt is like [Log.RecordsAt] but yields the last record first.
func (l *Log) BackwardAt(s Stretch) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		r, err := l.borrowAt(s, true)
		defer r.recycle()
		if skip := r.skip; skip != nil {
			r.skip = func(d Damage) error {
				if d.Position < s.From {
					return io.EOF // The damage is before the range.
				}
				return skip(d)
			}
		}
		r.recordsBack(err, func(rec Record, err error) bool {
			if err == nil && rec.Position < s.From {
				return false
			}
			return yield(rec, err) && (err != nil || rec.Position > s.From)
		})
	}
}

// LastAt narrows parts, which must be in ascending order, to their last n records.
// Records that are too large to read count too.
func (l *Log) LastAt(parts []Stretch, n uint64) ([]Stretch, error) {
	if n == 0 || len(parts) == 0 {
		return nil, nil
	}
	files, seg, size, err := l.openPlain()
	if err != nil {
		return nil, err
	}
	defer seg.release()
	n = min(n, math.MaxInt64)
	for i, part := range slices.Backward(parts) {
		end := min(part.To, size)
		last, err := files.search(seg).LineStart(end, part.From, 1)
		if err != nil {
			return nil, err
		}
		unterminated, err := files.isLastRecord(seg, last, end)
		if err != nil {
			return nil, err
		}
		if unterminated && !l.opts.WholeLines {
			n--
		}
		// Going back n lines takes n+1 newlines. One may be missing, because the newline before the part's first line
		// lies outside the part.
		start, missing, err := files.search(seg).CountBack(last, part.From, n+1)
		if err != nil {
			return nil, err
		}
		if missing <= 1 {
			return append([]Stretch{{start, part.To}}, parts[i+1:]...), nil
		}
		n = missing - 1
	}
	return parts, nil
}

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

// search adapts the records file of seg to package linesearch, which finds the lines that no index covers.
func (l *fileSource) search(seg *openSegment) linesearch.File {
	return linesearch.File{Data: seg, Table: &seg.lines, Caller: l, Progress: l.opts.Counting}
}

// Alive implements [linesearch.Caller].
func (l *fileSource) Alive() error { return l.alive() }

// CountScanned implements [linesearch.Caller].
func (l *fileSource) CountScanned(n int) { l.stats.scanBytes.Add(uint64(n)) }

// ShrunkError implements [linesearch.Data].
func (s *openSegment) ShrunkError(position int64) error {
	return s.corrupt(UnknownOffset, position, 0, ErrChanged)
}

// OffsetOf returns the number of lines of a plain file that start before a position. It uses the
// index as far as that reaches, and otherwise counts from the nearest known line.
func (p *privateLog) OffsetOf(ctx context.Context, position int64) (uint64, error) {
	files, seg, _, err := (*Log)(p).openPlain()
	if err != nil {
		return 0, err
	}
	defer seg.release()
	if unindexed := seg.lines.First(); position < unindexed.Position {
		// Drop the cached line positions if the file was rewritten. This search does not use them, but later reads do.
		if err := seg.lines.Confirm(seg); err != nil {
			return 0, err
		}
		offset, found, err := index.Search(seg.Idx, unindexed.Offset, position)
		if found || isIOError(err) {
			return offset, err
		}
		// The index is outdated, so count the lines instead.
	}
	return files.search(seg).OffsetOf(ctx, position)
}

// LineEnd returns the end of the line of a plain file that contains the given byte position. That end is the position
// after the line's newline. If the line has none, the error is io.EOF.
func (p *privateLog) LineEnd(ctx context.Context, position int64) (int64, error) {
	files, seg, size, err := (*Log)(p).openPlain()
	if err != nil {
		return 0, err
	}
	defer seg.release()
	return files.search(seg).LineEnd(ctx, position, size)
}

// AssumeLines tells the log where some lines of a plain file start, so that reads need not count the lines before them.
// starts yields their offsets and positions in ascending order. AssumeLines fails with [ErrChanged] if the open file is
// not the one that info describes.
func (p *privateLog) AssumeLines(info vfs.Info, starts iter.Seq2[uint64, int64]) error {
	files, seg, _, err := (*Log)(p).openPlain()
	if err != nil {
		return err
	}
	defer seg.release()
	if !seg.RecInfo.Same(info) {
		return ErrChanged
	}
	return files.search(seg).Assume(starts)
}

// maxSurveyed is the most indexed bytes that are searched for blank lines although the index has no recount file. Older
// releases wrote none.
const maxSurveyed = 1 << 20

// BlankLines returns the number of blank lines within the given spans of offsets, apart from erased records. On a cluster,
// it finds only those that a mirror has marked.
//
// For a plain file, it also raises a notice if the file has misencoded lines. The first call reads the file and also counts its lines, which
// saves [Log.Bounds] that work. It reads a large indexed part only if the builder of the index found such lines there.
// A span is read again only if the file has blank lines.
func (p *privateLog) BlankLines(spans []Span) (uint64, error) {
	if partition, ok := p.source.(*partitionSource); ok {
		return p.countBlank(spans, partition.mayBeBlank)
	}
	if stored, ok := p.Remote().(summarized); ok {
		return p.countBlank(spans, func(from, to uint64) ([]Span, error) { return stored.MayBeBlank(p.ctx, from, to) })
	}
	l, ok := p.source.(*plainSource)
	if !ok {
		return p.countBlank(spans, p.markedBlank)
	}
	seg, size, err := l.openFile()
	if err != nil {
		return 0, err
	}
	defer seg.release()
	file := l.search(seg)
	indexedToo := seg.lines.First().Position <= maxSurveyed
	if !indexedToo {
		if indexedToo, err = l.store.NeedsRecount(seg.slot.Pair); err != nil {
			return 0, err
		}
	}
	found, err := file.Survey(l.ctx, size, indexedToo)
	if err != nil {
		return 0, err
	}
	if found.Misencoded {
		(*Log)(p).warnOfEncoding()
	}
	var sum uint64
	for _, s := range spans {
		if found.Blank == 0 || s.From == 0 && s.To >= found.Next.Offset {
			return found.Blank, nil
		}
		n, err := file.CountBlank(l.ctx, s.From, s.To, size)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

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

// PinnedSize returns the size in bytes that the file had when Pin was called. ok is false if l is not pinned.
func (l *privateLog) PinnedSize() (size int64, ok bool) {
	if l.pin == nil {
		return 0, false
	}
	return l.pin.size, true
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
// has no newline and does not count as a record. The size is 0 if the line is blank, or if the file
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
	if record, err := files.isLastRecord(seg, from, end); record && !l.opts.WholeLines || err != nil {
		return 0, nil, err
	}
	start = make([]byte, min(end-from, smallRead))
	n, err := seg.ReadUpTo(start, from)
	if jsonl.IsBlank(start[:n]) && end-from <= smallRead {
		return 0, nil, err
	}
	return end - from, bytes.TrimSpace(jsonl.SkipBOM(start[:n])), err
}
