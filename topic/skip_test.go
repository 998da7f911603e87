package topic

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// Skip applies to one call, for existing records and for those that Follow waits for.
func TestReadOptionsSkip(t *testing.T) {
	mem, opts := newTopic(t, 2)
	put(t, opts, map[int][][]byte{0: {at(1, "a")}})
	top, err := OpenReader("orders", opts)
	require.NoError(t, err)
	defer top.Close()
	var skipped []ID
	read := &ReadOptions{OnMismatch: reader.MismatchWarn, Skip: func(i int, d partition.Damage) error {
		skipped = append(skipped, ID{Partition: i, Offset: d.Offset})
		return nil
	}}
	// The clock is simulated, because a follower waits 3 seconds before it reports damage.
	synctest.Test(t, func(t *testing.T) {
		top, err := OpenReader("orders", opts)
		require.NoError(t, err)
		defer top.Close()
		for rec, err := range top.Follow(t.Context(), map[int]uint64{0: reader.Earliest}, read) {
			require.NoError(t, err)
			if rec.ID.Partition == 1 {
				require.Equal(t, "c=1@1", nameOf(t, rec))
				break
			}
			put(t, opts, map[int][][]byte{1: {at(2, "b"), at(3, "c")}})
			f, err := mem.Open("orders/1/00000000000000000000.jsonl", os.O_RDWR, 0)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte("\n"), 3)
			require.NoError(t, errors.Join(err, f.Close()))
		}
	})
	require.Equal(t, []string{"a=0@0", "c=1@1"}, names(t, top.Records(read)))
	require.Equal(t, []ID{{Partition: 1}, {Partition: 1}}, skipped)
	for _, err = range top.Records(nil) { // The sequence ends with its error.
	}
	require.ErrorIs(t, err, partition.ErrIndexMismatch)
}
