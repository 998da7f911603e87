package erase

import (
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// trimmed describes what a selection by ranges covers below the start of a partition. Only copies of those records
// remain, such as dead letters.
type trimmed struct {
	start   uint64             // the first offset of the partition
	offsets []erasure.Range    // the selected offsets below start
	times   []timesearch.Range // a trimmed record is selected if its own time is in one of these
	unknown bool               // a range reaches the start, and may be meant to include records before it
}

// add adds the range r, which covers span in the retained records. times has those bounds of r that are times.
func (t *trimmed) add(r query.Range, span reader.Span, times timesearch.Range) {
	byOffset := func(from, to uint64) {
		if from < to {
			t.offsets = append(t.offsets, erasure.Range{From: from, To: to})
		}
	}
	switch {
	case t.start == 0, r.From.Kind == query.AtEnd:
	case r.Single:
		t.unknown = t.unknown || r.From.Kind == query.AtTime && span == reader.Span{From: t.start, To: t.start}
	case (r.From.Kind == query.AtTime || r.To.Kind == query.AtTime) && !r.HasOffset():
		t.times = append(t.times, times)
		t.unknown = t.unknown || span.From == t.start
	case r.From.Kind == query.AtTime, r.From.Kind == query.BeforeEnd:
		t.unknown = t.unknown || span.From == t.start
	case r.To.Kind == query.AtOffset && r.To.N != reader.Earliest:
		byOffset(r.From.N, min(r.To.N, t.start))
	case r.To.Kind == query.AtEnd, r.To == query.Bound{}, span.To > t.start:
		byOffset(r.From.N, t.start)
	default:
		t.unknown = true
	}
}

// byTime reports whether the timestamp of a trimmed record selects it. certain is false if the record is not selected,
// but a range may include it.
func (t *trimmed) byTime(record []byte) (selected, certain bool) {
	certain = !t.unknown
	for _, times := range t.times {
		if check := jsonl.ZoneCheck(times.TimeField()); check != nil && check(record) != nil {
			return false, false
		}
		at, kind := times.Classify(record)
		if kind == timesearch.Dated && times.Holds(at) {
			return true, true
		}
		certain = certain || kind == timesearch.Dated
	}
	return false, certain
}

// reachesTrimmed reports whether the selection may include records that the partition has trimmed.
func (p *part) reachesTrimmed() bool {
	return p.trimmed.start > 0 && (len(p.ranges) == 0 || len(p.trimmed.offsets) > 0 || p.trimmed.unknown)
}
