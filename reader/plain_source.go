package reader

import (
	"context"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"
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
	unterminated, err := l.isWholeValue(seg, line.Position, size)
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

// The following methods read a plain file by byte position, so that any part of a very large file
// can be read without counting the lines before it.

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
		unterminated, err := files.isWholeValue(seg, last, end)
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
