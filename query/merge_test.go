package query

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/topic"
)

// untidyPartition returns n records of a host whose clock may be wrong. Many share a time, and some have a wrong one or none.
func untidyPartition(rng *rand.Rand, n int) (lines [][]byte) {
	skew := []int{0, 0, -50, 50}[rng.IntN(4)]
	for i := range n {
		ts := fmt.Sprint(at(i/3 + skew).Unix())
		switch rng.IntN(40) {
		case 0:
			ts = "null"
		case 1:
			ts = fmt.Sprint(at(i/3 + rng.IntN(20) - 10).Unix())
		}
		lines = append(lines, fmt.Appendf(nil, `{"ts":%s,"n":%d,"pad":"%s"}`, ts, i, strings.Repeat("x", rng.IntN(200))))
	}
	return lines
}

// With Query.Positions, a merge reads one record at a time. Otherwise workers scan its inputs in blocks.
func TestMergeOfBlocksAgreesWithSingleRecords(t *testing.T) {
	rng := testplan.Rand(t)
	for round := range testplan.Count(2, 6, 60) {
		n := []int{maxReadAhead + 2, 3, 70}[round%3]
		var partitions [][][]byte
		for range n {
			partitions = append(partitions, untidyPartition(rng, 30+rng.IntN(6000/n)))
		}
		dir := topicOf(t, partitions...)
		if round%2 == 1 {
			path := must(filepath.Glob(filepath.Join(topic.PartitionPath(dir, rng.IntN(n)), "*.jsonl")))[1]
			require.NoError(t, os.WriteFile(path, bytes.Replace(must(os.ReadFile(path)), []byte("xx"), []byte("xy"), 1), 0o600))
		}
		s := open(t, dir)
		for _, q := range []Query{{}, {Take: First(1500)}, {Step: 7}} {
			singly := q
			singly.Positions = true
			require.Equal(t, transcript(t, s, singly), transcript(t, s, q), "%d partitions: %+v", n, q)
		}
	}
}

func TestWideMergeSkipsOnlyDamageThatItReaches(t *testing.T) {
	rng := testplan.Rand(t)
	var partitions [][][]byte
	for range maxReadAhead + 2 {
		partitions = append(partitions, haystack(rng, 300, false))
	}
	dir := topicOf(t, partitions...)
	require.NoError(t, os.Truncate(must(filepath.Glob(filepath.Join(topic.PartitionPath(dir, 0), "*.jsonl")))[1], 0))
	s := open(t, dir)
	require.NotContains(t, transcript(t, s, Query{OnBad: Skip, Take: First(uint64(len(partitions)) * 98)}), "skipped")
	require.Contains(t, transcript(t, s, Query{OnBad: Skip}), "skipped")
}

func TestWideMergeReadsLongRecordsSingly(t *testing.T) {
	const n = maxReadAhead + 2
	partitions := slices.Repeat([][][]byte{haystack(testplan.Rand(t), 30, false)}, n)
	partitions[0] = slices.Repeat([][]byte{fmt.Appendf(nil, `{"pad":"%s"}`, strings.Repeat("x", mergeBytes/n))}, 3)
	r := newRun(nil)
	var ahead []bool
	_, err := r.execute(t.Context(), open(t, topicOf(t, partitions...)), func(*row) error {
		if ahead == nil {
			ahead = []bool{r.inputs[0].scansAhead(), r.inputs[1].scansAhead()}
		}
		return nil
	})
	require.NoError(t, err)
	require.Equal(t, []bool{false, true}, ahead)
}
