package query

import (
	"context"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/tally"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/reader"
)

// The views that the other packages of this module reach with [private.Of].
type (
	privateQuery  Query
	privateSource Source

	sourceKey = private.Key[*privateSource]
	queryKey  = private.Key[*privateQuery]
)

func (*privateQuery) Bind(q *Query) *privateQuery    { return (*privateQuery)(q) }
func (*privateSource) Bind(s *Source) *privateSource { return (*privateSource)(s) }

// Resume finds what has become of saved positions in a log or topic. The result omits the
// partitions that are hidden from consumers or do not exist. To get the position at an offset,
// pass only the offset, and call At on its result.
func (s *privateSource) Resume(ctx context.Context, saved position.Set) (map[int]position.Result, error) {
	if s.streamed || s.members != nil {
		return nil, errNoSpans
	}
	inputs, err := (*Source)(s).Inputs()
	if err != nil {
		return nil, err
	}
	results := make(map[int]position.Result, len(saved))
	for _, in := range inputs {
		if at, ok := saved[in.ID.Partition]; ok {
			if results[in.ID.Partition], err = private.Of(in.Log).Resume(ctx, at); err != nil {
				return nil, err
			}
		}
	}
	return results, nil
}

// SetReads lists the fields that the caller takes from the results, as in Grouping.By. A
// warning suggests a [Framing] if they are inside an envelope.
func (q *privateQuery) SetReads(fields []string) { q.reads = fields }

// SetCheckpoint makes a query with a cursor pass its place to save a few times a second, on another
// goroutine. The results before that place have been delivered. An error of save ends the query.
func (q *privateQuery) SetCheckpoint(save func(Cursor) error) { q.checkpoint = save }

// SetCache lets [Source.CountBy] keep its counts by time and level() for later queries.
func (q *privateQuery) SetCache(c *tally.Cache) { q.cache = c }

// SetPartition sets the number in the record IDs and spans of s, which is a single file.
func (*privateQuery) SetPartition(s *Source, n int) { s.log.ID.Partition = n }

// SetOnMismatch overrides what OnBad implies for checksum mismatches. With MismatchFail,
// even a plain count reads the records.
func (q *privateQuery) SetOnMismatch(policy reader.MismatchPolicy) { q.onMismatch = policy }
