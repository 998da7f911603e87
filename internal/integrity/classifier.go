package integrity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"sync"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// maxPending is the most findings that are held back while a mismatch between lines and index leaves their offsets unknown.
const maxPending = 1024

// finding is a Problem with the details that a repair needs.
type finding struct {
	Problem
	line uint64 // for a problem within a line, that line's number in the segment, from 1

	index     bool   // the index and the lines disagree, which the fields below describe
	renumbers bool   // later records may no longer have their original offsets
	earlier   uint64 // the cause may lie up to this many records before Offset
}

// classifier finds the problems of one segment.
type classifier struct {
	*layout
	ctx     context.Context
	h       *segment.Handle
	active  bool // this is the last segment, and findings should say what crash recovery will do
	last    bool // this is the last segment
	locked  bool // the caller holds the writer's lock
	anyLine bool // a record need not be JSON, because the validation mode is unknown

	onFinding func(finding) error
	// onLine, if not nil, is called with the byte range of each line. bad describes what is wrong with the line. It is
	// nil if the line is a valid record, or a blank line that a repair left.
	onLine     func(start, end int64, bad *flaggedLine)
	onProgress func(position int64) // optional

	// The goroutines that validate lines read these fields and those above.
	size, block int64     // how many bytes of the records file are checked, and how many a goroutine takes at once
	limit       int       // the length of the longest line that is validated
	known       byteRange // lines that start in this range are known to be valid, and are not parsed
	quarantined func() (segment.Quarantined, error)

	_ [64]byte // keeps the fields below, which change often, out of the cache lines that those goroutines read

	// err is the first error. It suppresses all later findings, so that a failed
	// read is never reported as damage.
	err error

	indexed   uint64            // the number of records in the index
	watermark int64             // the position up to which partition.json says that this segment is synced, or 0
	sums      *checksum.Checker // compares the checksums; nil for a plain file
	align     aligner
	lines     uint64    // the number of complete lines so far
	pos       int64     // the position of the next line
	extra     int64     // how many lines were added by splitting records, less those lost by joining records
	pending   []finding // findings whose offsets are unknown until the current index mismatch is explained
	unindexed Problem   // describes the complete lines after the last index entry
	recovery  recovery
	// outcome is what crash recovery would do with an interrupted atomic append. The size field above does not count the
	// bytes of that append.
	outcome segment.Outcome

	erased erasedLine

	hiddenEdit bool // only the checksums show that lines were inserted or deleted
}

// newClassifier returns a classifier for the segment h. The caller must set onFinding before it calls run.
func (ly *layout) newClassifier(ctx context.Context, h *segment.Handle, active bool) *classifier {
	c := &classifier{layout: ly, ctx: ctx, h: h, active: active, last: active, block: cmp.Or(ly.block, blockBytes), limit: ly.limit(),
		indexed: index.Count(h.IdxInfo.Size), watermark: ly.synced(h.Base)}
	c.quarantined = sync.OnceValues(func() (segment.Quarantined, error) {
		saved, err := segment.ListQuarantined(ly.FS, h.Pair)
		if errors.Is(err, fs.ErrPermission) && !c.locked {
			return nil, nil // a file can be verified in a directory that cannot be listed
		}
		return saved, err
	})
	return c
}

// run reads the segment, and passes each problem to c.onFinding. Checksum mismatches are not passed on, but collected
// in c.sums.
func (c *classifier) run() error {
	// A writer stores records before their index entries. The size of the index was taken when the segment was opened,
	// so a size of the records that is taken now includes every indexed record.
	info, err := c.h.Rec.Stat()
	if err != nil {
		return err
	}
	c.size = info.Size
	if !c.erasures.loaded {
		if err := c.loadErasures(); err != nil {
			return err
		}
	}
	if c.last && !c.Local.Plain {
		if err := c.excludeUnfinished(); err != nil {
			return err
		}
	}
	if !c.Local.Plain {
		c.sums, err = c.h.OpenChecker(c.FS, func(int64) error { return context.Cause(c.ctx) })
		if err != nil {
			return err
		}
		defer c.sums.Close() // it was only read
	}

	// Check the size of the index and its first entry.
	size, reason := c.h.IdxInfo.Size, ""
	c.align = aligner{newCursor: c.newCursor, entry: c.newCursor(), count: uint64(size / index.EntrySize), size: c.size}
	switch {
	case c.h.Idx == nil:
		c.align.abandoned = true
		if !c.Local.Plain {
			reason = "the index is missing"
		}
	case size > 0 && size < index.EntrySize:
		c.align.abandoned, reason = true, "the index has "+bytesText(size)+", less than one entry"
	case !c.locked && !c.Local.Plain && c.last && segment.EndsInPartialEntry(size):
		// A partial entry marks an atomic append, which may still be running, so it is no damage. If the append was
		// interrupted, its lines are reported at the end of this function.
	case size%index.EntrySize != 0 && !c.await(c.Grace, c.resized):
		reason = "the index ends in a partial entry of " + bytesText(size%index.EntrySize)
	}
	if reason != "" {
		c.report(finding{Problem: Problem{Kind: kindIndex, Path: c.h.Index, Offset: c.h.Base, Reason: reason, Advice: c.indexAdvice("repairs it")},
			index: true})
	}
	m, _ := c.align.line(0, 0, 0)
	c.explain(m)
	if c.err != nil {
		return c.err
	}
	if err := c.scanLines(); err != nil {
		return err
	}
	c.explain(c.align.finish())
	c.compareChecksums(math.MaxInt64)
	c.compareEnds()
	c.excuseErased()
	if c.outcome.Bytes > 0 {
		c.reportLine(c.lines+1, Problem{Kind: kindTail, Position: c.size, Length: c.outcome.Bytes, Reason: Unfinished, Cause: UnfinishedBatch},
			tornTailAdvice("it was never acknowledged"))
	}
	return c.err
}

// takeBatch compares the lines of b, which are the next in the file, with the index, and reports their problems.
func (c *classifier) takeBatch(b *batch) {
	if c.Observer != nil {
		c.fail(c.Observer.Leaves(b.hashes, b.blanks))
	}
	flagged := b.flagged
	for i, end := range b.ends {
		start := c.pos
		c.lines, c.pos = c.lines+1, end
		if m, unindexed := c.align.line(c.lines, start, end); unindexed {
			c.addUnindexed(1, start)
		} else if m != nil {
			c.explain(m)
		}
		var bad, problem *flaggedLine
		if len(flagged) > 0 && flagged[0].i == i {
			problem = &flagged[0]
		}
		if (problem != nil || c.erasures.List != nil) && c.checkErased(start, end, problem) && problem != nil {
			flagged = flagged[1:] // only a plain file has several problems in one line
		}
		for ; len(flagged) > 0 && flagged[0].i == i; flagged = flagged[1:] {
			var advice Advice
			if !flagged[0].Note {
				bad, advice = &flagged[0], c.lineAdvice(start)
			}
			c.reportLine(c.lines, flagged[0].Problem, advice)
		}
		// The synced position should be the end of a line. If an edit has moved the lines, only that edit is reported.
		if start < c.watermark && c.watermark < end && c.align.shift == 0 {
			c.reportLine(c.lines, Problem{Kind: kindMeta, Records: 1, Position: start, Length: end - start,
				Reason: fmt.Sprintf("the synced position in partition.json (%d) is inside a line", c.watermark)}, c.repairAdvice())
		}
		if c.onLine != nil && c.err == nil {
			c.onLine(start, end, bad)
		}
		c.erased.state = unlisted
	}
	for i := range flagged {
		l := &flagged[i]
		if l.Kind == kindBOM {
			c.reportLine(c.lines+1, l.Problem, Advice{})
			continue
		}
		// A flagged line that is left over is the end of the file, which has no newline.
		c.explain(c.align.finish())
		if c.await(c.Grace, c.resized) {
			continue // a writer was in the middle of a batch
		}
		var advice Advice
		switch a := &c.align; {
		case !c.Local.Plain && a.remaining() > 0 && a.entry(a.next) != 0:
			advice = c.restoreOrRepair().after("an indexed record is truncated")
		case !c.Local.Plain && c.recoverable(c.pos):
			advice = tornTailAdvice(c.whyHarmless())
		case !c.Local.Plain:
			advice = c.restoreOrRepair().after("the record is truncated")
		case l.complete:
			l.Note, advice.Text = true, "it is complete and counts as a record"
		case l.Kind == kindTail:
			l.Reason += " and is incomplete"
		}
		c.reportLine(c.lines+1, l.Problem, advice)
		if c.onLine != nil && c.err == nil {
			c.onLine(c.pos, c.size, l)
		}
	}
}

// addUnindexed counts the last n lines, which begin at start, as not indexed.
func (c *classifier) addUnindexed(n uint64, start int64) {
	if c.unindexed.Records == 0 {
		c.unindexed = Problem{Kind: kindBehind, Path: c.h.Index, Offset: c.offset(c.lines - n + 1), Position: start}
	}
	c.unindexed.Records += n
	c.unindexed.Length = c.pos - c.unindexed.Position
}

// offset returns the offset of the record in line n of the segment, counted from 1. It takes 0 as the first line too.
func (c *classifier) offset(n uint64) uint64 { return c.h.Base + max(n, 1) - 1 - uint64(c.extra) }

// reportLine reports a problem in line n, counted from 1. While a mismatch between lines and index is unexplained, the
// line's offset is unknown, so the problem is held back.
func (c *classifier) reportLine(n uint64, p Problem, advice Advice) {
	p.Path, p.Offset, p.Advice = c.h.Path(), c.offset(n), advice
	c.pending = append(c.pending, finding{Problem: p, line: n})
	if c.align.open == nil || len(c.pending) == maxPending {
		c.reportPending()
	}
}

func (c *classifier) reportPending() {
	for _, f := range c.pending {
		c.report(f)
	}
	c.pending = c.pending[:0]
}

func (c *classifier) report(f finding) {
	if c.err == nil {
		c.fail(c.onFinding(f))
	}
}

// fail records err if it is the first error.
func (c *classifier) fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

// newCursor returns a function that reads index entries. It stores a read error in c.err, and returns 0 from then on.
func (c *classifier) newCursor() entryFunc {
	cursor := index.NewCursor(c.h.Idx)
	return func(i uint64) uint64 {
		if c.err != nil {
			return 0
		}
		value, err := cursor.At(i)
		if err != nil {
			c.err = readError(c.h.Index, err)
		}
		return value
	}
}

// compareChecksums checks the checksum blocks that start before position and were not checked yet.
func (c *classifier) compareChecksums(position int64) {
	if c.sums != nil && c.err == nil {
		c.err = c.sums.Advance(position)
	}
}

// changedRanges returns the ranges of records that fail their checksums. It leaves out the blocks for which isDamaged
// reports other damage, and logs a warning for those.
func (c *classifier) changedRanges(isDamaged func(checksum.Block) bool) checksum.Blocks {
	damaged, changed := c.sums.Changed.Ranges(isDamaged)
	for _, b := range damaged {
		c.Warn("checksum mismatch in " + human.RecordRange(c.h.Base+b.First, b.Next-b.First) + ", which include a damaged record; only a copy can show whether the others are intact")
	}
	return changed
}

// await gives a running writer the grace period to make done true, and reports whether it did. It reports false at
// once if the caller holds the writer's lock, because no writer can then be running.
func (c *classifier) await(grace time.Duration, done func() bool) bool {
	return !c.locked && poll(c.ctx, grace, done)
}

// poll reports whether done becomes true within the grace period.
func poll(ctx context.Context, grace time.Duration, done func() bool) bool {
	const interval = 2 * time.Millisecond
	for ; !done(); grace -= interval {
		if grace <= 0 || ctx.Err() != nil {
			return false
		}
		time.Sleep(interval)
	}
	return true
}

// resized reports whether either file has changed its size since run started.
func (c *classifier) resized() bool {
	rec, err := c.h.Rec.Stat()
	idx := c.h.IdxInfo
	if err == nil && c.h.Idx != nil {
		idx, err = c.h.Idx.Stat()
	}
	c.fail(err)
	return rec.Size != c.size+c.outcome.Bytes || idx.Size != c.h.IdxInfo.Size
}

// readError reports an unexpected end of file as a concurrent truncation.
func readError(path string, err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return fmt.Errorf("%s was truncated while it was being checked: %w", path, io.ErrUnexpectedEOF)
	}
	return err
}
