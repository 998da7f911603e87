package query

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

func TestSpans(t *testing.T) {
	for _, kind := range []string{"file", "partition", "topic"} {
		rng := testplan.Rand(t)
		f := newFixture(t, rng, kind, 30, true)
		if kind != "topic" {
			f.Source = f.sources()[0]
		}
		spans := must(f.Spans(t.Context(), &Query{}))
		require.Len(t, spans, len(f.partitions))
		require.Equal(t, reader.Span{To: 30}, spans[0])

		for range 20 {
			q := &Query{Spans: map[int]reader.Span{}, Reverse: rng.IntN(2) == 0, Order: Order(rng.IntN(2))}
			q.Times.Scan = rng.IntN(2) == 0
			q.Times.Since = at(100 + rng.IntN(20))
			from := rng.Uint64N(30)
			span := reader.Span{From: from, To: from + rng.Uint64N(20)}
			ids := func() (ids []topic.ID) {
				for rec, err := range f.Records(t.Context(), q) {
					require.NoError(t, err)
					ids = append(ids, rec.ID)
				}
				return ids
			}
			want := slices.DeleteFunc(ids(), func(id topic.ID) bool {
				return id.Partition == 0 && (id.Offset < span.From || id.Offset >= span.To)
			})
			q.Spans[0] = span // the other partitions are read whole
			require.ElementsMatch(t, want, ids())
		}
	}

	stream := must(FromReader("text", bytes.NewReader(nil), nil))
	_, err := stream.Spans(t.Context(), nil)
	require.ErrorIs(t, err, errNoSpans)
	_, err = stream.Count(t.Context(), &Query{Spans: map[int]reader.Span{}})
	require.ErrorIs(t, err, errNoSpans)
}
