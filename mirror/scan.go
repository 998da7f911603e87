package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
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
	lines, c.lines = c.lines[:size], c.lines[size:]
	c.first = max(c.first, min(offset, c.next))
	return lines
}

// isDamage reports whether err is about what a log holds, as opposed to a failure to read it.
func isDamage(err error) bool {
	return errors.As(err, new(*segment.CorruptError)) || errors.As(err, new(*segment.SegmentAwayError)) || errors.Is(err, merkle.ErrMismatch)
}

// damaged adds the remedies to an error that reports damaged records of log.
func (log *openLog) damaged(err error) error {
	if !errors.As(err, new(*segment.CorruptError)) || errors.Is(err, segment.ErrStaleIndex) || errors.Is(err, segment.ErrNoIndex) || !log.local() {
		return err
	}
	if c, _ := log.checkpoint(); c != nil {
		return fmt.Errorf("%w: %w; %s", merkle.ErrMismatch, err, segment.RestoreAdvice(log.at.Path()))
	}
	advice := segment.EditAdvice(log.at.FS(), log.at.Path())
	if log.plain {
		advice = "restore the file, or accept the change with 'jlq repair " + human.ShellPath(log.at.String()) + "'"
	}
	return fmt.Errorf("%w; %s, and run the mirror again", err, advice)
}

// scan yields chunks that cover the records [from, end) of log. It continues after an error.
// The lines are valid until the next iteration. end must not exceed the result of an earlier log.Bounds.
func (log *openLog) scan(ctx context.Context, from, end uint64) iter.Seq[chunk] {
	return func(yield func(chunk) bool) {
		// A block that fails its checksum is still yielded, because a comparison needs its lines. untrusted holds its
		// error.
		var untrusted error
		view := log.View(ctx, reader.ViewOptions{OnMismatch: reader.MismatchWarn, Notify: func(n *reader.Notice) {
			if n.Code == notice.ChecksumMismatch || n.Code == notice.ChecksumsUnreadable && errors.As(n, new(*fs.PathError)) {
				untrusted = n.Err
			} else {
				private.Of(log.Log).Notify(n)
			}
		}})
		for next := from; next < end; {
			var failure error
			for block, err := range view.Blocks(next, end) {
				failure = err
				if err != nil || block.First != next {
					break
				}
				next += uint64(block.Count)
				if !yield(chunk{first: block.First, next: next, lines: block.Data, err: untrusted}) {
					return
				}
				untrusted = nil
			}
			if next == end {
				return
			}
			if failure == nil {
				failure = log.omitted(ctx, next)
			}
			resume := end
			if e, ok := errors.AsType[*segment.CorruptError](failure); ok && e.Offset < end && e.Offset+e.Records > next && e.Records > 0 {
				resume = min(end, e.Offset+e.Records)
			} else if e, ok := errors.AsType[*segment.RangeError](failure); ok && e.Start > next {
				resume = min(end, e.Start)
			} else if errors.As(failure, new(*segment.SegmentAwayError)) {
				pairs := private.Of(view).Files()
				if i := slices.IndexFunc(pairs, func(p segment.Pair) bool { return p.Base > next }); i >= 0 {
					resume = min(end, pairs[i].Base)
				}
			}
			if !yield(chunk{first: next, next: resume, err: failure}) {
				return
			}
			next, untrusted = resume, nil
		}
	}
}

// omitted returns the error for a read that yielded no record at offset, although the log had one:
// it was trimmed, or the log has changed.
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
	return fmt.Errorf("%s: the records from offset %d on changed while they were read; run the mirror again", log.at, offset)
}
