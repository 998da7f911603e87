package query

import (
	"slices"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/reader"
)

// This file applies Query.Times with the time bounds in the search index, which is exact
// in any order. A record without a timestamp inherits that of its predecessor.

// timesIndexed reports whether the search index has the timestamps that the query uses.
func (in *input) timesIndexed() bool {
	timed := func(b skipindex.Block) bool {
		return b.Flags&skipindex.Timed != 0 && b.From >= in.start && !in.mustRead(b)
	}
	return in.index != nil && !in.index.OtherTimeField && slices.ContainsFunc(in.index.Blocks, timed)
}

// holds reports whether all or none of the records of b are in times. inherited is the
// result for the record before b.
func holds(times *reader.TimeRange, b *skipindex.Block, inherited bool) (all, none bool) {
	all, none = true, true
	if b.Flags&skipindex.Timed != 0 {
		all = times.Holds(b.Min) && times.Holds(b.Max)
		none = !times.Since.IsZero() && b.Max.Before(times.Since) || !times.Until.IsZero() && !b.Min.Before(times.Until)
	}
	if b.Flags&skipindex.Inherits != 0 {
		all, none = all && inherited, none && !inherited
	}
	return all, none
}

// between returns the offsets of the records in Query.Times. It tests only the records of
// blocks that lie across a bound, and those that the index does not cover.
func (in *input) between() ([]reader.Span, error) {
	const (
		maxUncovered = 32 << 20 // bytes; beyond this, a binary search is much faster
		maxMixed     = 8 << 20  // bytes that are worth reading twice
		maxSpans     = 4 << 20  // as in reader.Log.Between
	)
	r := in.run
	search := func() ([]reader.Span, error) { return in.log.Between(in.ctx, &r.Times) }
	if in.index == nil || in.index.Uncovered > maxUncovered && !r.Times.Scan || in.loadBounds() != nil || !in.timesIndexed() {
		return search()
	}
	log := in.log.View(in.ctx, reader.ViewOptions{RejectNUL: true})
	if log.CheckEnd() != nil {
		return search() // it has the rules for lost records
	}
	parts, mixed := in.parts(reader.Span{From: in.start, To: in.next}), int64(0)
	for _, p := range parts {
		if p.block != nil && p.block.Flags&skipindex.Timed != 0 {
			if all, none := holds(&r.Times, p.block, r.Times.Holds(p.block.Min)); !all && !none {
				mixed += p.block.End - p.block.Position
			}
		}
	}
	// A single pass meets bad records that lie outside the range or before the Last ones.
	if mixed > maxMixed && r.canTestEachRecord() && r.Take.kind != takeLast && !slices.ContainsFunc(in.index.Blocks, in.mustRead) {
		return nil, errSequential
	}

	var spans []reader.Span
	inTime := r.Times.Since.IsZero()
	for _, p := range parts {
		if b := p.block; b != nil {
			if all, none := holds(&r.Times, b, inTime); all || none {
				if inTime = all; all {
					spans = appendSpan(spans, p.Span)
				}
				continue
			}
		}
		for rec, err := range log.Range(p.From, p.To) {
			if err != nil || len(spans) > maxSpans {
				return search() // it has the rules for unreadable records
			}
			if t, ok := jsonl.Time(rec.Data, r.Times.Field); ok {
				inTime = r.Times.Holds(t)
			}
			if inTime {
				spans = appendSpan(spans, reader.Span{From: rec.Offset, To: rec.Offset + 1})
			}
		}
	}
	in.timedByIndex = true
	return spans, nil
}

// skipByTime marks the blocks of a sequential input that have no record in Query.Times.
// It keeps every block from which a record that is read inherits its timestamp.
func (in *input) skipByTime(parts []part) {
	times := &in.run.Times
	inTime := times.Since.IsZero() // the previous record may be in the range
	for i, p := range parts {
		if p.block == nil {
			inTime = true
			continue
		}
		if _, none := holds(times, p.block, inTime); none {
			parts[i].skip = true
		}
		if p.block.Flags&skipindex.Timed != 0 {
			inTime = times.Holds(p.block.Last)
		}
	}
	for i := len(parts) - 1; i > 0; i-- {
		if p := parts[i]; !p.skip && (p.block == nil || p.block.Flags&skipindex.Inherits != 0) {
			parts[i-1].skip = false
		}
	}
	in.timedByIndex = true
}
