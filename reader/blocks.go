package reader

import (
	"errors"
	"io"
	"iter"
	"math"
	"slices"
)

// Lines is a block of complete lines as they are stored. With Options.SkipLarge it
// can instead stand for an oversized record; then only First and Large are set.
type Lines struct {
	First uint64  // offset of the first line, or UnknownOffset
	Count int     // number of lines; at least 1 unless Large is set
	Data  []byte  // the lines with their newlines; the last line of a plain file may lack one
	Large *Damage // the oversized record, or nil

	// Valid reports that every line is known to be valid JSON: the lines were
	// validated when they were stored and still match their checksum.
	// If it is false, the lines may or may not be valid.
	Valid bool

	// Changed reports that the lines belong to a block that does not match its checksum;
	// see [MismatchPolicy].
	Changed bool
}

// Blocks is like [Log.Range] but yields many records at a time, which is faster for
// full scans. Data is valid until the next iteration and must not be modified.
func (l *Log) Blocks(from, to uint64) iter.Seq2[Lines, error] {
	return func(yield func(Lines, error) bool) {
		r := l.borrowRange(from, true)
		defer r.recycle()
		r.blocks(r.bound(to), yield)
	}
}

// blocks yields blocks of lines up to the offset at which r is set to stop. err is the result of the caller's attempt
// to set that offset. If err is not nil, blocks yields only that error, or nothing for io.EOF.
func (r *Reader) blocks(err error, yield func(Lines, error) bool) {
	if o := &r.log.opts; o.Skip == nil && o.SkipLarge != nil {
		r.skip = onlyLarge(func(d Damage) error {
			if !yield(Lines{First: d.Offset, Large: &d}, nil) {
				return errStopped
			}
			return nil
		})
	}
	for err == nil {
		for r.log.opts.omitErased && r.i < r.block.n {
			if lines, err := r.takeUnerased(); (lines.Count > 0 || err != nil) && !yield(lines, err) || err != nil {
				return
			}
		}
		if r.i < r.block.n && !yield(r.takeBlock(), nil) {
			return
		}
		if err = r.fill(); err != nil {
			err = r.skipOrFail(err)
		}
	}
	if err != io.EOF && err != errStopped {
		yield(Lines{}, err)
	}
}

// errStopped stops a read after the caller has left its loop.
var errStopped = errors.New("iteration stopped")

// takeBlock returns the rest of the block and advances past it.
func (r *Reader) takeBlock() Lines {
	b := Lines{First: r.next, Count: r.block.n - r.i, Data: r.block.lines(r.i), Valid: r.block.json, Changed: r.block.changed}
	r.next += r.step * uint64(b.Count)
	r.i = r.block.n
	return b
}

// placedLines is a block of lines with the position of its first byte in its file.
type placedLines = struct {
	Lines
	Position int64
}

// BlocksBack yields the blocks of s, last block first. It skips no damage, and fails unless it reaches s.From.
func (l *privateLog) BlocksBack(s Span) iter.Seq2[placedLines, error] {
	return func(yield func(placedLines, error) bool) {
		r := l.source.newReader(forBackwardOrBrief)
		defer r.recycle()
		r.blocksBack(r.cursor.startBack(s.To), s.From, math.MinInt64, yield)
	}
}

// BlocksBackAt is [privateLog.BlocksBack] for a byte range of a plain file.
func (l *privateLog) BlocksBackAt(s Stretch) iter.Seq2[placedLines, error] {
	return func(yield func(placedLines, error) bool) {
		r, err := (*Log)(l).borrowAt(s, true)
		defer r.recycle()
		r.blocksBack(err, 0, s.From, yield)
	}
}

// blocksBack yields the preceding blocks, until it reaches the given offset or position. If err, the result of
// positioning the Reader, is not nil, it yields only that.
func (r *Reader) blocksBack(err error, offset uint64, position int64, yield func(placedLines, error) bool) {
	b := &r.block
	var parts []placedLines // erased records divide a block
	for err == nil {
		if err = r.fillBack(); err != nil {
			break
		}
		first := r.next - r.step*uint64(b.n)
		r.i, _ = slices.BinarySearch(b.positions[:b.n], position)
		r.i += int(min(max(first, offset)-first, uint64(b.n)))
		r.next = first + r.step*uint64(r.i)
		for parts = parts[:0]; r.i < b.n && err == nil; {
			part := placedLines{Position: b.positions[r.i]}
			if r.log.opts.omitErased {
				part.Lines, err = r.takeUnerased()
			} else {
				part.Lines = r.takeBlock()
			}
			parts = append(parts, part)
		}
		if err != nil {
			break
		}
		for _, part := range slices.Backward(parts) {
			if part.Count > 0 && !yield(part, nil) {
				return
			}
		}
		if first <= offset || b.positions[0] <= position {
			return
		}
		r.next, r.i = first, 0
	}
	yield(placedLines{}, err)
}

// FollowInBlocks makes the follower of l, a new result of [Log.View], yield only the first record of each block that it
// loads. Before that, it sets *block to all the lines of the block. l must have one follower at a time.
func (l *privateLog) FollowInBlocks(block *Lines) { l.opts.followedBlock = block }
