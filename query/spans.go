package query

import (
	"context"
	"errors"

	"example.com/jlq/reader"
)

var errNoSpans = errors.New("query: spans require a log or a topic, not a stream or a union")

// Spans returns the offsets that q.Range now covers in each partition that q would read.
// A log outside a topic is partition 0. Of the other fields of q, it uses only the search
// settings of Times. It fails for a stream or a [Union].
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
	spans := make(map[int]reader.Span, len(inputs))
	for i := 0; i < len(inputs) && err == nil; i++ {
		spans[inputs[i].ID.Partition], err = r.Range.Resolve(ctx, inputs[i].Log, r.Times)
	}
	return spans, err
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
