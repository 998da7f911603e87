package query

import (
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// explaining makes q append the lines of its plan to *lines.
func explaining(q Query, lines *[]string) *Query {
	q.Explain, q.Notify = true, func(e Event) {
		if e.Kind == Explained {
			*lines = append(*lines, e.Err.Error())
		}
	}
	return &q
}

func TestExplainPlan(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	log, topic := newFixture(t, rng, "partition", 100, false).Source, newFixture(t, rng, "topic", 100, false).Source
	both := Union(log, newFixture(t, rng, "file", 100, false).Source)
	for _, c := range []struct {
		source     *Source
		q          Query
		plan, read string
	}{
		{log, Query{}, "scan forward", "whole blocks, without splitting them"},
		{log, Query{Positions: true}, "scan forward", "one record at a time"},
		{log, Query{Filter: below40, Grep: endsIn7}, "scan forward, then filter, then grep", "blocks in parallel"},
		{log, Query{Step: 2, Take: First(3)}, "scan forward, then step, then limit", ""},
		{log, Query{Step: 2, Take: First(3), Grep: endsIn7, Context: &Context{}}, "scan forward, then grep, then context, then limit, then step", ""},
		{log, Query{Take: First(3), JQ: ifLarge}, "scan forward, then jq, then limit", ""},
		{log, Query{Take: First(3), JQ: ifLarge, Grep: endsIn7}, "scan forward, then grep, then limit, then jq", ""},
		{log, Query{Step: minStride}, "read single records by offset, then step", ""},
		{log, Query{Reverse: true}, "scan backward", ""},
		{log, Query{Take: Last(3)}, "find the last records", ""},
		{log, Query{Take: Sample(3, 1), Shuffle: true}, "sample by offset, then shuffle", ""},
		{log, Query{Take: Sample(3, 1), Filter: below40}, "sample in one pass, then filter", "blocks in parallel"},
		{log, Query{Follow: true, Take: First(1)}, "follow the log, then limit", ""},
		{textSource("{}\n"), Query{}, "scan forward", "one block at a time"},
		{both, Query{}, "scan forward, merging 2 logs by time", "blocks, ahead of the merge"},
		{both, Query{Order: ByPartition, Take: FirstOfEach(2)}, "scan forward, then limit each log, then limit", ""},
		{Union(log, topic), Query{Order: BySource}, "scan forward, merging the partitions of each topic by time", ""},
	} {
		var lines []string
		_, err := c.source.Copy(t.Context(), explaining(c.q, &lines), io.Discard)
		require.NoError(t, err, c.plan)
		require.Equal(t, "plan: "+c.plan, lines[0])
		if c.read != "" {
			require.Contains(t, lines, "read: "+c.read, c.plan)
		}
	}
}

func TestExplainGet(t *testing.T) {
	for want, s := range map[string]*Source{
		"plan: read one record":          fileSource(t, "{}\n"),
		"plan: scan forward, then limit": textSource("{}\n"),
	} {
		var lines []string
		_, err := s.Get(t.Context(), explaining(Query{}, &lines), nil)
		require.NoError(t, err)
		require.Equal(t, want, lines[0])
	}
}
