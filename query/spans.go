package query

import (
	"context"
	"errors"
	"fmt"

	"example.com/jlq/reader"
)

var errNoSpans = errors.New("query: spans require a log or a topic, not a stream or a union")

// Spans returns the offsets that q.Range now covers in each partition that q would read.
// A log outside a topic is partition 0. Of the other fields of q, it uses only Notify
// and the search settings of Times. It fails for a stream or a [Union].
//
// If the range has a time, a partition without timestamps gets the empty span at its end,
// with a [Warning] event. If no partition has timestamps, Spans returns these spans and an
// error that matches [reader.ErrNoTime].
//
// To read in pages, pass the result as Query.Spans, and advance it past each result.
func (s *Source) Spans(ctx context.Context, q *Query) (map[int]reader.Span, error) {
	if s.streamed || s.members != nil {
		return nil, errNoSpans
	}
	r := newRun(q)
	s, err := s.narrow(r.Range)
	if err != nil {
		return nil, err
	}
	inputs, err := s.Inputs()
	if err != nil {
		return nil, err
	}
	spans, timed := make(map[int]reader.Span, len(inputs)), false
	var noTime error
	for _, in := range inputs {
		span, err := r.Range.Resolve(ctx, in.Log, r.Times)
		if errors.Is(err, reader.ErrNoTime) {
			noTime = err
			r.notify(Event{Kind: Warning, Path: in.Path, ID: in.ID, Err: fmt.Errorf("%w; skipping its records", err)})
			span, err = Range{From: Bound{Kind: AtEnd}}.Resolve(ctx, in.Log, r.Times)
		} else {
			timed = timed || span.To > 0
		}
		if spans[in.ID.Partition] = span; err != nil {
			return nil, err
		}
	}
	if timed {
		return spans, nil
	}
	return spans, noTime
}

// bounds returns the ends of the range in one input.
func (in *input) bounds() (from, to Bound) {
	r := in.run
	span, ok := r.Spans[in.id.Partition]
	switch {
	case !ok:
		return r.Range.From, r.Range.To
	case r.Follow:
		return Bound{Kind: AtOffset, N: span.From}, Bound{Kind: AtEnd}
	}
	return Bound{Kind: AtOffset, N: span.From}, Bound{Kind: AtOffset, N: span.To}
}
