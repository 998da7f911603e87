package natstest

import (
	"errors"
	"testing"
)

// StartProxied is like [Start], but each route between two servers passes a [Proxy]. The
// methods Hold, Cut and Isolate need such a cluster. For faults between a client and a
// server, give that client a proxy of its own with [StartProxy].
func StartProxied(t testing.TB, nodes int, config ...string) *Cluster {
	t.Helper()
	return start(t, nodes, true, config)
}

// Hold delays all data from one server to another until Heal.
func (c *Cluster) Hold(from, to *Node) {
	// Either server may have opened the connections between them.
	c.routes[[2]*Node{from, to}].Hold(ToServer)
	c.routes[[2]*Node{to, from}].Hold(ToClient)
}

// Cut closes the routes between two servers, which then connect again.
func (c *Cluster) Cut(a, b *Node) {
	c.routes[[2]*Node{a, b}].Cut()
	c.routes[[2]*Node{b, a}].Cut()
}

// Isolate delays all data between n and the other servers until Heal. Clients still reach n.
func (c *Cluster) Isolate(n *Node) {
	for _, other := range c.Nodes {
		if other != n {
			c.Hold(n, other)
			c.Hold(other, n)
		}
	}
	n.isolated = true
}

// Heal ends every Hold and Isolate. It does not wait for the servers; [Cluster.Wait] does.
func (c *Cluster) Heal() {
	for ends, route := range c.routes {
		route.Release()
		ends[0].isolated = false
	}
}

// Leader waits until a node that is not killed, paused or isolated leads the metadata of a
// cluster of several nodes, and returns it. A stream can have another leader.
func (c *Cluster) Leader() (leader *Node) {
	c.t.Helper()
	running := c.running()
	await(c.t, running, func() error {
		for _, leader = range running {
			if meta, err := leader.meta(); err != nil || meta.Leader == leader.Name {
				return err
			}
		}
		return errors.New("no node leads the metadata")
	})
	return leader
}
