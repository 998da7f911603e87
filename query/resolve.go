package query

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// need says how much must be known about the query's range before reading can start. That depends on the way in which the
// query reads its matches.
type need uint8

const (
	needStart    need = iota // only the start is needed, and the range may extend beyond the log
	needEnd                  // the range must lie within the log
	needOffsets              // the range must lie within the log, and be given in offsets, not bytes
	needFollower             // the query follows a single log, whose reader must be opened at the start of the range
	needNothing              // nothing is resolved in advance, because the read finds its own start
)

// resolve finds the part of each input that Range and Times select.
func (r *run) resolve(n need) (err error) {
	if n == needNothing {
		return nil
	}
	if n == needFollower {
		r.inputs[0].live, err = r.followStart(r.inputs[0])
		r.notices.reportTimes(&r.Query, r.inputs)
		return err
	}
	for _, in := range r.inputs {
		if in.source.streamed || in.unopened() {
			continue
		}
		in.postponed = in.mayBeUnneeded()
		if in.postponed {
			continue
		}
		if err := in.prepare(n); err != nil {
			return err
		}
	}
	r.sequential = slices.ContainsFunc(r.inputs, (*input).sequential)
	if r.Follow || !r.sequential {
		r.notices.reportTimes(&r.Query, r.inputs)
	}
	r.timesPending = r.sequential || r.timed() && slices.ContainsFunc(r.inputs, (*input).unopened)
	if r.timesPending {
		return nil
	}
	return r.reportUntimed(r.inputs)
}

// mayBeUnneeded reports whether the input is a plain file that a query for the last records reads only if the logs after
// it have too few. Finding the part to read can mean counting all its lines.
func (in *input) mayBeUnneeded() bool {
	r := in.run
	lastOfSeveral := r.Take.kind == takeLast && r.source.members != nil && !r.merged
	needsEnd := r.Follow && !r.final(in.source) || r.ends != nil || r.Explain
	return lastOfSeveral && in.source.plain && r.wholeRange() && !r.timed() && !needsEnd
}

// resolvePostponed finds the part of the input to read, if that was left until the query needs the input.
func (in *input) resolvePostponed() error {
	if in.unopened() {
		return in.openInTurn()
	}
	if !in.postponed {
		return nil
	}
	in.postponed = false
	return in.prepare(needEnd)
}

// prepare finds the part to read of an input that is not a stream, or else makes the query test each of its records.
func (in *input) prepare(n need) error {
	r := in.run
	err := in.loadIndex()
	if err == nil {
		// No part of the log is selected yet, so this call only counts and caches the lines of a plain file, which
		// speeds up the steps below.
		_, err = in.countBlankLines()
	}
	switch {
	case err != nil:
	case in.source.topic != nil || r.Follow:
		// Note where every partition ends now, before the first is read.
		err = in.resolveToPresentEnd()
	default:
		err = in.resolve(n)
	}
	if errors.Is(err, errSequential) {
		in.window = newWindow(in)
		in.byteRanges, in.spans = nil, []reader.Span{{To: unlimited}}
		err = nil
	}
	if err == nil {
		err = in.settleBlankLines()
	}
	if err == nil && len(r.inputs) > 1 && !in.source.plain {
		// The start is needed to notice a trim before this log's turn. If it cannot be loaded, the read reports why.
		_ = in.loadBounds()
	}
	switch {
	case errors.Is(err, reader.ErrNoTime):
		in.noTime = err
	case err != nil && in.source.topic != nil:
		return fmt.Errorf("partition %d: %w", in.id.Partition, err)
	case err != nil:
		return err
	default:
		in.skipBlocks()
	}
	return nil
}

// resolveToPresentEnd notes where the log ends now, and then resolves the query's range to offsets before that end.
func (in *input) resolveToPresentEnd() error {
	if err := in.loadBounds(); err != nil {
		return err
	}
	return in.resolve(needOffsets)
}

// resolve sets in.spans or in.byteRanges to the part of the log that the query selects.
func (in *input) resolve(n need) (err error) {
	r := in.run
	from, to := in.bounds()
	in.notes.Last = r.lastInTimes()

	if page := in.pageBytes(); page != nil {
		in.byteRanges = []reader.Stretch{*page}
		if r.timed() {
			in.byteRanges, err = in.log.BetweenPositions(in.ctx, &r.Times)
		}
		in.clipBytes(*page)
		return err
	}
	// In a large plain file whose lines are not counted yet, byte ranges avoid counting them.
	if n != needOffsets && r.OptionalOffsets && in.source.plain && to.Kind == AtEnd {
		switch uncounted, err := in.log.Uncounted(); {
		case err != nil:
			return err
		case !uncounted:
		case r.timed() && from.Kind == AtStart:
			in.byteRanges, err = in.log.BetweenPositions(in.ctx, &r.Times)
			if len(in.byteRanges) <= maxSeeks {
				return err
			}
			// There are too many ranges to seek to each. Reading through the gaps needs offsets, which are resolved below.
			in.byteRanges = nil
		case r.timed(), r.form.countOnly && !r.matches():
		case from.Kind == BeforeEnd:
			if err := in.selectAll(); err != nil {
				return err
			}
			return in.keepLast(from.N)
		case from.Kind == AtStart && (r.Reverse || r.Take.kind == takeLast):
			return in.selectAll()
		}
	}

	span := reader.Span{To: unlimited}
	if from.Kind != AtStart {
		span.From, err = in.offset(from)
		if err != nil {
			return err
		}
	}
	if to.Kind != AtEnd {
		span.To, err = in.offset(to)
		if err != nil {
			return err
		}
	}
	switch {
	case r.timed():
		err = in.selectTimes(span)
	case r.paging.interactive && r.paging.page != nil && in.source.plain:
		// Do not clamp the page to the end of the file, because finding that end means counting all lines.
		in.spans = []reader.Span{span}
	case n == needStart && (in.source.plain || !r.paged() && from.Kind != BeforeEnd):
		// Leave the range unclamped. The read then reaches the end of the log, and reports any records that are lost there.
		in.spans = []reader.Span{span}
	default:
		err = in.loadBounds()
		in.spans = []reader.Span{{From: in.start, To: in.next}}
		// pastEnd is set if the range includes an offset after the last readable record, which may be
		// lost.
		pastEnd := span.To > max(span.From, in.next)
		// A span from Source.Spans is already clamped to the log, so only Query.Range shows whether the caller asked for more.
		if _, paged := in.pageSpan(); paged && span.To == in.next {
			pastEnd = r.Range.To.Kind == AtEnd || r.Range.To.Kind == AtOffset && r.Range.To.N > in.next
		}
		if err == nil && pastEnd {
			err = in.log.CheckEnd()
		}
	}
	in.clip(span)
	return err
}

// selectAll selects the whole log up to its current end. It uses a byte range instead of offsets if that saves counting
// lines.
func (in *input) selectAll() error {
	uncounted, err := in.log.Uncounted()
	if err != nil {
		return err
	}
	if uncounted && in.run.OptionalOffsets {
		if size := in.fileSize(); size > 0 {
			in.byteRanges = []reader.Stretch{{To: size}}
			return nil
		}
	}
	err = in.loadBounds()
	in.spans = []reader.Span{{From: in.start, To: in.next}}
	return err
}

// fileSize returns the size of a plain file in bytes.
func (in *input) fileSize() int64 {
	if files := in.log.Info().Segments; len(files) > 0 {
		return files[0].Bytes
	}
	return 0
}

// lastLine returns the last record of a plain file, if it is readable. The read that
// follows reports any error that affects it.
func (in *input) lastLine() (reader.Record, bool) {
	if in.source.plain {
		for rec, err := range in.log.View(in.ctx, peekOptions()).Tail(1).Records() {
			rec.Data = bytes.Clone(rec.Data)
			return rec, err == nil
		}
	}
	return reader.Record{}, false
}

// reportTrimmed warns of a range whose first offsets were trimmed. A range from offset 0 that still
// has records gets no warning, because 0 may just mean the start, unless the caller counts records.
// Call it after the first read, which finds the start of each log.
func reportTrimmed(inputs []*input) {
	for _, in := range inputs {
		from, to := in.bounds()
		if from.Kind != AtOffset || in.source.plain || in.run.Follow || in.run.Cursor != nil {
			continue
		}
		start, end := private.Of(in.log).KnownStart(), uint64(unlimited)
		if to.Kind == AtOffset {
			end = to.N
		}
		// If the bounds cannot be loaded, the read reports the cause.
		if from.N < min(start, end) && (from.N > 0 || end <= start) && in.loadBounds() == nil {
			in.notify(in.trimmedNotice(&partition.RangeError{Offset: from.N, Start: start, Next: in.next}, end))
		}
	}
}

// reportBeyondEnd warns if from is an offset beyond the end of the log, which suggests that it was
// saved from another log. Call it only after a read without matches, because the end of a plain file
// is costly to find.
func reportBeyondEnd(inputs []*input, from Bound) {
	if from.Kind != AtOffset {
		return
	}
	in := inputs[0] // A range with an offset has only one input.
	if in.source.streamed && !in.window.exhausted {
		return
	}
	if !in.source.streamed && in.loadBounds() != nil {
		return // The read has already reported this error if it affects the result.
	}
	if from.N > in.next {
		in.warn(notice.RangeBeyondEnd, in.run.beyondEnd(in.path, from.N, in.next))
	}
}

// beyondEnd describes a range that starts at the offset from, after the end of the log at path.
func (r *run) beyondEnd(path string, from, next uint64) error {
	if r.frontEnd.nth > 0 {
		return fmt.Errorf("%s: the log ends after record %d, before record %d", path, next, from+1)
	}
	return fmt.Errorf("%s: the range starts at offset %d, but the log ends at %d; if that offset was saved earlier, the log was replaced or truncated", path, from, next)
}
