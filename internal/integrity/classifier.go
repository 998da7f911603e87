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
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// maxPending bounds the findings that wait for an earlier mismatch to be explained.
const maxPending = 1024

// finding is a Problem whose Reason holds only the diagnosis. The advice is kept apart, because a
// repair does not show it.
type finding struct {
	Problem
	advice string
	line   uint64 // for a problem within a line, that line's number in the segment, from 1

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
	anyLine bool // every line without a NUL byte counts as a record, because the validation mode is unknown

	onFinding func(finding) error
	// onLine, if not nil, is called with the byte range of each line. bad describes what is wrong with the line. It is
	// nil if the line is a valid record, or a blank line that a repair left.
	onLine     func(start, end int64, bad *flaggedLine)
	onProgress func(position int64) // optional

	// The goroutines that validate lines read these fields and those above.
	size, block int64     // bytes of records to check, and bytes in one goroutine's task
	limit       int       // the length of the longest line that is validated
	known       byteRange // lines that start in this range are known to be valid, and are not parsed
	quarantined func() (segment.Quarantined, error)

	_ [64]byte // padding, so that the workers share no cache line with the fields below

	// err is the first error. It suppresses all later findings, so that a failed
	// read is never reported as damage.
	err error

	indexed   uint64            // the number of records in the index
	watermark int64             // the position up to which partition.json says that this segment is synced, or 0
	sums      *checksum.Checker // compares the checksums; nil for a plain file
	align     aligner
	lines     uint64    // the number of complete lines so far
	pos       int64     // the position of the next line
	extra     int64     // lines that were gained by splitting a record, and so have no offset of their own
	pending   []finding // findings whose offsets are unknown until the current index mismatch is explained
	unindexed Problem   // describes the complete lines after the last index entry
	recovery  recovery
	// outcome is what crash recovery would do with an interrupted atomic append. The size field above does not count the
	// bytes of that append.
	outcome segment.Outcome

	erased erasedLine

	hiddenEdit bool // only the checksums show that lines were inserted or deleted
}

// newClassifier returns a classifier for h. The caller sets the callbacks.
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

// run classifies the segment. Afterwards c.sums holds the checksum mismatches.
func (c *classifier) run() error {
	// The size of the index was taken first, so these bytes include all its records.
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
		// An atomic append can take any time. The lines of an interrupted one are reported below.
	case size%index.EntrySize != 0 && !c.await(c.Grace, c.resized):
		reason = "the index ends in a partial entry of " + bytesText(size%index.EntrySize)
	}
	if reason != "" {
		c.report(finding{Problem: Problem{Kind: kindIndex, Path: c.h.Index, Offset: c.h.Base, Reason: reason},
			index: true, advice: c.indexAdvice("repairs it")})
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
		c.reportLine(c.lines+1, Problem{Kind: kindTail, Position: c.size, Length: c.outcome.Bytes, Reason: Unfinished},
			"this torn tail is harmless: it was never acknowledged; "+nextWriter+"quarantines it")
	}
	return c.err
}

// takeBatch classifies the next lines.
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
			advice := ""
			if !flagged[0].Note {
				bad, advice = &flagged[0], c.lineAdvice(start)
			}
			c.reportLine(c.lines, flagged[0].Problem, advice)
		}
		// An edit that moved the lines explains a misplaced watermark.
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
			c.reportLine(1, l.Problem, "")
			continue
		}
		// These are the bytes after the last newline.
		c.explain(c.align.finish())
		if c.await(c.Grace, c.resized) {
			continue // a writer was in the middle of a batch
		}
		advice := ""
		switch a := &c.align; {
		case !c.Local.Plain && a.remaining() > 0 && a.entry(a.next) != 0:
			advice = "an indexed record is truncated; " + c.repairAdvice()
		case !c.Local.Plain && c.recoverable(c.pos):
			advice = "this torn tail is harmless: " + c.whyHarmless() + "; " + nextWriter + "quarantines it"
		case !c.Local.Plain:
			advice = "the record is truncated; " + c.repairAdvice()
		case l.complete:
			l.Note, advice = true, "it is complete and counts as a record"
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

// offset returns the offset of the record that ends at line end n.
func (c *classifier) offset(n uint64) uint64 { return c.h.Base + max(n, 1) - 1 - uint64(c.extra) }

// reportLine reports a problem in the line with end n. While a mismatch is open the
// line's offset is unknown, so the problem waits.
func (c *classifier) reportLine(n uint64, p Problem, advice string) {
	p.Path, p.Offset = c.h.Path(), c.offset(n)
	c.pending = append(c.pending, finding{Problem: p, advice: advice, line: n})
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

// newCursor returns a reader of entries whose errors go to c.err.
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

// compareChecksums compares the remaining blocks that start before position.
func (c *classifier) compareChecksums(position int64) {
	if c.sums != nil && c.err == nil {
		c.err = c.sums.Advance(position)
	}
}

// changedRanges returns the ranges that fail their checksums and contain no other
// damage. For the remaining mismatches it logs a warning.
func (c *classifier) changedRanges(isDamaged func(checksum.Block) bool) checksum.Blocks {
	damaged, changed := c.sums.Changed.Ranges(isDamaged)
	for _, b := range damaged {
		c.Warn("checksum mismatch in " + RecordRange(c.h.Base+b.First, b.Next-b.First) + ", which include a damaged record; repair accepts any other change in that range")
	}
	return changed
}

// await reports whether a running writer makes done true within the grace period.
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
