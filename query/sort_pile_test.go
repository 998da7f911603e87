package query

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/topic"
)

func TestPileSortsAndKeepsRecords(t *testing.T) {
	testplan.From(t, testplan.CI)
	rng := testplan.Rand(t)
	// The common prefixes end before, at and after a head, and beyond the deepest pass.
	for _, prefix := range []int{0, 11, 15, 16, 40, 300} {
		type held struct {
			Record
			key    []byte
			number uint64
		}
		var p pile
		want, reversed := make([]held, 3*minParallelSort), rng.IntN(2) == 0
		for i := range want {
			h := held{key: fmt.Appendf(nil, "%s%d\x00", strings.Repeat("k", prefix), rng.IntN(1+rng.IntN(3000))), number: uint64(i + 1)}
			if reversed {
				h.number = -h.number
			}
			h.Record = Record{Data: fmt.Append(nil, i), ID: topic.ID{Topic: "t", Partition: i % 3, Offset: uint64(i)}, Position: int64(i%5 - 1), Source: i % 2}
			h.Origin = Origin{pick(rng, "a", "b"), pick(rng, time.Time{}, time.Unix(int64(i), 7).UTC())}
			p.add(&h.Record, h.key, h.number)
			want[i] = h
		}
		slices.SortFunc(want, func(a, b held) int { return cmp.Or(bytes.Compare(a.key, b.key), cmp.Compare(a.number, b.number)) })
		p.sort(3)
		for i, r := range p.ranks {
			var got Record
			p.get(&got, r)
			if got.ID != want[i].ID || i%100 == 0 {
				require.Equal(t, want[i].Record, got, "prefix %d, rank %d", prefix, i)
			}
		}
	}
}
