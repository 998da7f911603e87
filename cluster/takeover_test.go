package cluster_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/cluster"
	"example.com/jlq/group"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
)

// An iteration to the end takes over the backlog of a dead member, and leaves that of a live one.
func TestEndAwaitsOnlyTheLeaseOfADeadMember(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	const total = 40
	address := natstest.Start(t, 1).Nodes[0].Address
	path := connect(t, address, cluster.Options{}).Path("orders")
	fillTopic(t, path, 4, total)
	peerHost := connect(t, address, cluster.Options{Lease: 2 * childLease})
	peer := join(t, openGroup(t, peerHost.Path("orders"), nil))
	m := join(t, openGroup(t, path, nil))
	await(t, "equal shares", func() bool { return len(peer.Partitions()) == 2 && len(m.Partitions()) == 2 })

	handled := 0
	count := func(context.Context, *group.Message) error {
		handled++
		return nil
	}
	require.NoError(t, m.HandleToEnd(deadline(t), count))
	require.Less(t, handled, total)

	require.NoError(t, peerHost.Close()) // The peer's leases stay until they end.
	require.NoError(t, m.HandleToEnd(deadline(t), count))
	require.Equal(t, total, handled)
}
