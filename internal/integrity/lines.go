package integrity

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"runtime"
	"sync"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
)

const (
	// blockBytes is how many bytes of a records file are processed at once. It is unrelated to checksum blocks.
	blockBytes = 256 << 10

	// maxFlagged is the number of lines with problems at which a batch ends. It bounds the memory of a batch.
	maxFlagged = 256
)

var scanners = sync.Pool{New: func() any { return new(segment.Scanner) }}

// batch holds the results of validating the lines that start in one range of a records file.
type batch struct {
	ends    []int64 // position after each complete line
	hashes  []byte  // the concatenated leaf hashes of those lines, if an audit needs them
	blanks  []int   // which of those hashes belong to lines that look like erased records
	halves  []int   // which lines have half of a surrogate pair, if the caller wants to know
	flagged []flaggedLine
	rest    *segment.Scanner // reads the remaining lines of the range if the batch ended early; otherwise nil
	err     error
}

// flaggedLine is a line with a problem or a note.
type flaggedLine struct {
	Problem
	i        int   // the line's index among the complete lines of its batch; one past the last if it has no newline
	intact   int64 // position after the line's last NUL byte, or else its start
	complete bool  // the line lacks a newline, but is a complete object or array
}

// scanLines validates ranges of the records file in parallel, and classifies their lines in order.
func (c *classifier) scanLines() error {
	starts := func(yield func(int64) bool) {
		for from := int64(0); from < c.size && yield(from); from += c.block {
		}
	}
	work := func(ctx context.Context, from int64, b *batch) {
		// Every read checks ctx, so that even the longest line can be interrupted.
		rec := segment.Stepped(c.h.Rec, func(int64) error { return context.Cause(ctx) })
		b.rest = scanners.Get().(*segment.Scanner)
		b.err = b.rest.Reset(rec, from, min(from+c.block, c.size), c.size, c.limit)
		if b.err == nil {
			b.err = c.fillBatch(b)
		}
	}
	workers := min(int64(runtime.GOMAXPROCS(0)), c.size/c.block+1)
	done := int64(0)
	for b := range inorder.EachN(c.ctx, int(workers), starts, work) {
		for ; ; b.err = c.fillBatch(b) {
			if b.err != nil {
				return readError(c.h.Records, b.err)
			}
			for _, i := range b.halves {
				c.HalfPair(c.lines + uint64(i) + 1)
			}
			c.takeBatch(b)
			if c.err != nil || b.rest == nil {
				break
			}
		}
		done = min(done+c.block, c.size)
		// Comparing the checksums now saves a read from the disk, because these bytes are still in the page cache.
		c.compareChecksums(done)
		if c.err != nil {
			return c.err
		}
		if c.onProgress != nil {
			c.onProgress(done)
		}
	}
	return context.Cause(c.ctx)
}

// fillBatch validates the next lines from b.rest, and replaces the results in b with theirs. It sets b.rest to nil after
// the last line.
func (c *classifier) fillBatch(b *batch) error {
	b.ends, b.hashes, b.blanks, b.flagged = b.ends[:0], b.hashes[:0], b.blanks[:0], b.flagged[:0]
	b.halves = b.halves[:0]
	var l segment.Line
	for len(b.flagged) < maxFlagged {
		if err := b.rest.Scan(&l); err == io.EOF {
			scanners.Put(b.rest)
			b.rest = nil
			return nil
		} else if err != nil {
			return err
		}
		data := l.Data
		if c.Local.Plain {
			data = jsonl.SkipBOM(data) // Joined files can have a byte order mark on any line.
		}
		if len(data) < len(l.Data) {
			b.flagged = append(b.flagged, flaggedLine{Problem: MarkNote(l.Start), i: len(b.ends)})
		}
		known := l.Start < c.known.end && l.Start >= c.known.start
		// Nearly every line is valid, so only one that is incomplete, possibly blank or invalid is examined further.
		if !l.Whole || len(data) == 0 || data[0] == ' ' || !known && c.validate(l.Start, data) != nil {
			p, err := c.lineProblem(&l, data)
			if err != nil {
				return err
			}
			if p.Kind != "" {
				b.flagged = append(b.flagged, flaggedLine{p, len(b.ends), max(l.Start, l.AfterNUL), p.Kind == kindTail && jsonl.Complete(data)})
			}
		}
		if c.HalfPair != nil && jsonl.HasHalfPair(data) && jsonl.CheckStrict(data, -1) == nil {
			b.halves = append(b.halves, len(b.ends))
		}
		if l.Whole {
			b.ends = append(b.ends, l.End)
			if c.Observer != nil {
				if err := c.hashLine(b, &l); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// MarkNote returns the note about a byte order mark that starts the line at position.
func MarkNote(position int64) Problem {
	reason := "the line starts with a byte order mark"
	if position == 0 {
		reason = "the file starts with a byte order mark"
	}
	return Problem{Kind: kindBOM, Records: 1, Position: position, Length: int64(len(jsonl.BOM)), Note: true, Reason: reason}
}

// lineProblem returns what is wrong with the line l, or a Problem without a Kind if there is nothing to report. data is
// the line's content without a byte order mark, or nil if the line is too long. lineProblem may be called concurrently.
func (c *classifier) lineProblem(l *segment.Line, data []byte) (Problem, error) {
	p := Problem{Records: 1, Position: l.Start, Length: l.End - l.Start}
	switch {
	case l.NUL():
		p.Kind, p.Position, p.Length = kindNUL, l.NULStart, l.NULEnd-l.NULStart
		p.Reason = human.Count(p.Length, "NUL byte")
		if charset.Misencoded(data) {
			p.Reason += " (" + charset.Advice + ")"
		}
	case !l.Whole:
		p.Kind, p.Reason = kindTail, "the last line has no newline"
	case data == nil && c.anyLine:
		c.keepsInvalid.Store(true)
	case data == nil:
		p.Kind, p.Reason = kindRecord, fmt.Sprintf("the line is longer than %d bytes and was not validated", c.limit)
	case len(bytes.TrimLeft(data, " ")) == 0:
		saved, err := c.quarantined()
		p.Saved = saved.Gap(l.Data, l.Start, l.End-1)
		if err != nil || p.Saved != "" {
			p.Kind, p.Note = kindGap, true
			return p, err
		}
		fallthrough
	default:
		if err := c.validate(l.Start, data); err != nil {
			p.Kind, p.Reason = kindRecord, err.Error()
		}
	}
	return p, nil
}

// validate checks the record data, which starts at position, with the validation mode under which it was written.
func (c *classifier) validate(position int64, data []byte) error {
	switch {
	case c.anyLine && c.Local.Plain && bytes.IndexByte(data, 0) < 0:
		return nil
	case c.anyLine && len(data) > 0 && bytes.IndexByte(data, 0) < 0:
		if c.Strict && jsonl.CheckStrict(data, c.limit) != nil {
			c.keepsInvalid.Store(true)
		}
		return nil
	case c.meta == nil && c.Strict, c.meta != nil && c.meta.Strict(c.h.Base, position):
		return jsonl.CheckStrict(data, c.limit)
	}
	return jsonl.CheckFrame(data, c.limit)
}

// Observer receives the leaf hashes of the lines that Verify reads, so that an audit
// log is checked in one pass. It is called in order, on the goroutine of Verify. An
// error stops Verify.
type Observer struct {
	// Segment is called before the hashes and the problems of each segment. It returns a byte range whose content the
	// observer checks by other means. Lines that start in that range are not parsed as JSON.
	Segment func(h *segment.Handle, active bool) (from, to int64, err error)

	// Leaves receives the concatenated hashes of the next complete lines, and must not
	// retain them. blanks holds the indexes of those lines that have the form of an erased record.
	Leaves func(hashes []byte, blanks []int) error
}

// hashLine adds the leaf hash of the complete line l to b.
func (c *classifier) hashLine(b *batch, l *segment.Line) error {
	i, blank := len(b.hashes)/tlog.HashSize, erasure.IsBlank(l.Data)
	if l.Data != nil {
		hash := tlog.RecordHash(l.Data)
		b.hashes = append(b.hashes, hash[:]...)
	} else {
		// The line is longer than partition.json allows. It still needs a hash, because that limit is not signed and
		// may be wrong. It is hashed as a stream, because tlog.RecordHash would need all of it in memory.
		rec := segment.Stepped(c.h.Rec, func(int64) error { return context.Cause(c.ctx) })
		var leaf merkle.LineHash
		if _, err := io.CopyN(&leaf, io.NewSectionReader(rec, l.Start, l.End-l.Start), l.End-1-l.Start); err != nil {
			return err
		}
		b.hashes, blank = leaf.End(b.hashes)
	}
	if blank {
		b.blanks = append(b.blanks, i)
	}
	return nil
}
