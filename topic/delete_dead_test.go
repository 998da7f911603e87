package topic

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/partition"
)

func TestDeletePartitionWithDeadLetters(t *testing.T) {
	mem, opts := filled(t)
	hideAll(t, opts, 0, 1)
	for _, dir := range []string{"orders/dead", "orders/dead/billing"} {
		require.NoError(t, mem.Mkdir(dir, 0o700))
	}
	settle := func(ranges string) {
		require.NoError(t, vfs.ReplaceFile(mem, "orders/dead/billing/1/redrive.json", []byte(`{"format":1,"settled":`+ranges+`}`), 0o600))
	}
	// After a restore, two records have had offset 0. Settling the later one leaves the earlier pending.
	dead, err := partition.Open("orders/dead/billing/1", &opts.Partition)
	require.NoError(t, err)
	require.NoError(t, second(dead.Append([]byte(`{"offset":0,"record":"a"}`))))
	require.NoError(t, second(dead.Append([]byte(`{"offset":0,"record":"b"}`))))
	require.NoError(t, dead.Close())
	settle("[[1,2]]")

	plan, err := Delete("orders", Deletion{Partitions: []int{1}}, opts)
	require.ErrorAs(t, err, new(*RefusedError))
	require.Equal(t, []string{"group billing has 1 dead letter from partition 1"}, plan.Against())
	require.NoError(t, second(Delete("orders", Deletion{Partitions: []int{0}}, opts)))

	settle("[[0,2]]")
	require.NoError(t, second(Delete("orders", Deletion{Partitions: []int{1}}, opts)))
}
