package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

var newline = []byte{'\n'}

// chunk is the records [first, next) of a log.
type chunk struct {
	first, next uint64
	lines       []byte // nil if they cannot be read; the last line of a plain file may lack its newline
	err         error  // why they cannot be read or trusted
}

// cut removes the records below offset from c, and returns their lines.
func (c *chunk) cut(offset uint64) (lines []byte) {
	size := len(c.lines)
	if offset < c.next {
		size = 0
		for n := c.first; n < offset && size < len(c.lines); n++ {
			size += bytes.IndexByte(c.lines[size:], '\n') + 1
		}
	}
	lines, c.lines, c.first = c.lines[:size], c.lines[size:], max(c.first, min(offset, c.next))
	return lines
}

// isDamage reports whether err is about what a log holds, as opposed to a failure to read it.
func isDamage(err error) bool {
	return errors.As(err, new(*segment.CorruptError)) || errors.As(err, new(*segment.SegmentAwayError)) || errors.Is(err, merkle.ErrMismatch)
}

// damaged adds the remedies to an error that reports damaged records of log.
func (log *openLog) damaged(err error) error {
	if !errors.As(err, new(*segment.CorruptError)) || !log.at.Can(store.Segments) {
		return err
	}
	path := human.ShellQuote(log.at.String())
	if c, _ := log.at.checkpoint(); c != nil { // a repair cannot bring back signed records
		return fmt.Errorf("%w: %w; run 'jlq verify %s' and restore the files that it names", merkle.ErrMismatch, err, path)
	}
	return fmt.Errorf("%w; restore the file, or accept the change with 'jlq repair %s', and run the mirror again", err, path)
}

// scan yields chunks that cover the records [from, end) of log, and compares the records
// with their checksums if they have any. It continues after an error. The lines are valid
// until the next iteration. end must not exceed the result of an earlier log.Bounds.
func (j *job) scan(ctx context.Context, log *openLog, from, end uint64) iter.Seq[chunk] {
	return func(yield func(chunk) bool) {
		view := *log
		view.Log = log.View(ctx, reader.ViewOptions{})
		s := &scanner{job: j, ctx: ctx, log: &view, next: from, yield: yield}
		if log.segmented {
			pairs := private.Of(log.Log).Files()
			for i, pair := range pairs {
				until := end
				if i+1 < len(pairs) {
					until = min(end, pairs[i+1].Base)
				}
				if s.next < until && !s.segment(pair, until) {
					return
				}
			}
		}
		s.unchecked(end)
	}
}

// scanner is one iteration of scan. Its methods return false if the caller has left the loop.
type scanner struct {
	*job
	ctx   context.Context
	log   *openLog
	next  uint64 // the first record that was not yielded
	yield func(chunk) bool
	buf   []byte
}

func (s *scanner) emit(c chunk) bool {
	s.next = c.next
	return s.yield(c)
}

// segment yields the records of one segment below end.
func (s *scanner) segment(pair segment.Pair, end uint64) bool {
	sums, err := checksum.Open(s.fs, pair.Checksums())
	if err != nil {
		return s.emit(chunk{first: s.next, next: end, err: err})
	}
	defer sums.Close() // it was only read
	for sum, err := range sums.From(s.next - min(s.next, pair.Base)) {
		if err != nil {
			return s.emit(chunk{first: s.next, next: end, err: err})
		}
		if !s.unchecked(min(end, pair.Base+sum.First)) {
			return false
		}
		if s.next == end {
			break
		}
		if s.next < pair.Base+sum.Next && !s.checked(pair, sum, min(end, pair.Base+sum.Next)) {
			return false
		}
	}
	return s.unchecked(end)
}

// checked yields the records of one checksum block below end. It reads and checks all of
// the block, even if only a part is wanted.
func (s *scanner) checked(pair segment.Pair, sum checksum.Block, end uint64) bool {
	c := chunk{first: pair.Base + sum.First, next: pair.Base + sum.First}
	s.buf = s.buf[:0]
	for block, err := range s.log.Blocks(c.first, pair.Base+sum.Next) {
		if err != nil || block.First != c.next || int64(len(s.buf)) > sum.Len() {
			c.err = err
			break
		}
		s.buf, c.next = append(s.buf, block.Data...), c.next+uint64(block.Count)
	}
	if c.err == nil && c.next < end && int64(len(s.buf)) <= sum.Len() {
		c.err = s.log.omitted(s.ctx, s.next)
	}
	if c.err == nil && c.next < pair.Base+sum.Next && int64(len(s.buf)) < sum.Len() {
		c.err = s.appendUnpublished(pair, sum)
	}
	if c.err == nil && !sum.Matches(s.buf) {
		path, _, _, _ := s.log.Locate(c.first) // it names the compressed file, if there is one
		c.err = &segment.CorruptError{
			Path: cmp.Or(path, pair.Records), Offset: c.first, Records: sum.Next - sum.First, Position: sum.Start, End: sum.End, Err: segment.ErrChecksum,
		}
	}
	if c.next < end {
		return s.emit(chunk{first: s.next, next: end, err: cmp.Or(c.err, changed(s.log, s.next))})
	}
	c.lines, c.next = s.buf, pair.Base+sum.Next
	c.cut(s.next)
	return s.emit(chunk{first: s.next, next: end, lines: c.cut(end), err: c.err})
}

// appendUnpublished completes s.buf, which holds the start of a block, from the records
// file. A power loss can keep a checksum and lose the index entries of its last records.
func (s *scanner) appendUnpublished(pair segment.Pair, sum checksum.Block) error {
	h, err := private.Of(s.log.Log).Place().Segments(s.fs).Open(pair)
	if err != nil {
		return err
	}
	have, buf := int64(len(s.buf)), bytes.NewBuffer(s.buf)
	_, err = buf.ReadFrom(io.NewSectionReader(h.Rec, sum.Start+have, sum.Len()-have))
	s.buf = buf.Bytes()
	return errors.Join(err, h.Close())
}

// unchecked yields the records below end, which have no checksum.
func (s *scanner) unchecked(end uint64) bool {
	for s.next < end {
		var failure error
		for block, err := range s.log.Blocks(s.next, end) {
			if failure = err; err != nil || block.First != s.next {
				break
			}
			if !s.emit(chunk{first: s.next, next: s.next + uint64(block.Count), lines: block.Data}) {
				return false
			}
		}
		if s.next == end {
			break
		}
		if failure == nil {
			failure = s.log.omitted(s.ctx, s.next)
		}
		resume := end
		if e, ok := errors.AsType[*segment.CorruptError](failure); ok && e.Offset < end && e.Offset+e.Records > s.next && e.Records > 0 {
			resume = min(end, e.Offset+e.Records)
		} else if e, ok := errors.AsType[*segment.RangeError](failure); ok && e.Start > s.next {
			resume = min(end, e.Start)
		}
		if !s.emit(chunk{first: s.next, next: resume, err: failure}) {
			return false
		}
	}
	return true
}

// omitted returns the reason why the reader omitted records from offset on.
func (log *openLog) omitted(ctx context.Context, offset uint64) error {
	if !log.plain {
		start, next, err := log.Bounds(ctx)
		if err != nil {
			return err
		}
		if start > offset {
			return &segment.RangeError{Offset: offset, Start: start, Next: next}
		}
	}
	return changed(log, offset)
}
