package merkle

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestUnacceptedIsExact(t *testing.T) {
	r := testplan.Rand(t)
	for range 100 {
		var a Authority
		var want []bool // by offset
		for range r.IntN(20) {
			adopted, accepted := r.IntN(3) > 0, r.IntN(3) == 0
			e := Event{Kind: EventAdopt, From: uint64(len(want))}
			for range 1 + r.IntN(3) {
				want = append(want, adopted && !accepted)
			}
			e.To = uint64(len(want))
			if adopted {
				a.apply(e)
			}
			if accepted {
				a.apply(Event{Kind: EventAccept, Change: ChangeAdopted, From: e.From, To: e.To})
			}
		}
		list, err := parseUnaccepted(a.Unaccepted().text())
		require.NoError(t, err)
		require.Equal(t, a.Unaccepted(), list)
		for offset, unaccepted := range append(want, false) {
			_, found := list.Find(uint64(offset))
			require.Equal(t, unaccepted, found, "offset %d in %v", offset, list)
		}
	}
}

// No number of crashes may make the checkpoint unreadable, or give an adopted record a proof.
func TestUnacceptedIsBounded(t *testing.T) {
	const crashes, first = 3 * maxUnaccepted, math.MaxInt64 - 6*maxUnaccepted
	var a Authority
	for i := range uint64(crashes) {
		a.apply(Event{Kind: EventAdopt, From: first + 2*i, To: first + 2*i + 1})
	}
	signed := Checkpoint{Origin: "o", ListsUnaccepted: true, Unaccepted: a.Unaccepted()}
	text := signText(t, newKey(t), signed.text())
	require.Less(t, len(text), maxCheckpointBytes/16)
	c, err := ParseCheckpoint(text)
	require.NoError(t, err)
	require.Len(t, c.Unaccepted, maxUnaccepted)
	for i, e := range a.Adoptions {
		_, found := c.Unaccepted.Find(e.From)
		require.True(t, found, "adoption %d", i)
		_, found = c.Unaccepted.Find(e.To)
		require.Equal(t, i < crashes-maxUnaccepted, found, "the record after adoption %d", i)
	}
}
