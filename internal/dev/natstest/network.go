package natstest

import (
	"errors"
	"fmt"
	"testing"
)

// StartProxied is like [Start], but each route between two servers passes a [Proxy]. The
// methods Hold, Cut and Isolate need such a cluster. For faults between a client and a
// server, give that client a proxy of its own with [StartProxy].
func StartProxied(t testing.TB, nodes int, config ...string) *Cluster {
	t.Helper()
	c := start(t, nodes, true, config)
	c.awaitStatistics()
	return c
}

// awaitStatistics waits until each server has sent its statistics to every other, after all
// routes have connected. A server places no replica on a peer of which it has none, and it
// forgets them when the first route to that peer connects. If a server were isolated earlier,
// the others might be unable to create a stream.
func (c *Cluster) awaitStatistics() {
	c.t.Helper()
	const routesToPeer = 4 // a pool of three, and one for the system account
	type link struct{ from, to string }
	before := map[link]int{}
	for _, isBaseline := range []bool{true, false} {
		await(c.t, c.Nodes, func() error {
			for _, n := range c.Nodes {
				sent, routes, err := n.statisticsSent()
				if err != nil {
					return err
				}
				if peers := len(c.Nodes) - 1; routes < routesToPeer*peers || len(sent) < peers {
					return fmt.Errorf("%s has only %d routes", n.Name, routes)
				}
				for peer, count := range sent {
					if isBaseline {
						before[link{n.Name, peer}] = count
					} else if count <= before[link{n.Name, peer}] {
						return fmt.Errorf("%s has sent no statistics to %s", n.Name, peer)
					}
				}
			}
			return nil
		})
	}
}

// statisticsSent returns how often n has sent its statistics to each peer, and its number of routes.
func (n *Node) statisticsSent() (sent map[string]int, routes int, err error) {
	var state struct {
		Routes []struct {
			Peer          string `json:"remote_name"`
			Subscriptions []struct {
				Subject string
				Msgs    int
			} `json:"subscriptions_list_detail"`
		}
	}
	if err := n.get("/routez?subs=detail", &state); err != nil {
		return nil, 0, err
	}
	sent = map[string]int{}
	for _, route := range state.Routes {
		for _, s := range route.Subscriptions {
			if s.Subject == "$SYS.SERVER.*.STATSZ" {
				sent[route.Peer] += s.Msgs
			}
		}
	}
	return sent, len(state.Routes), nil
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

// Agree waits until the nodes that are not killed, paused or isolated name the same leader for
// each stream. From then on, no leader that was deposed earlier answers a request.
func (c *Cluster) Agree() {
	c.t.Helper()
	running := c.running()
	await(c.t, running, func() error {
		leaders := map[string]string{}
		for _, n := range running {
			var state struct {
				Accounts []struct {
					Streams []struct {
						Name    string
						Cluster struct{ Leader string }
					} `json:"stream_detail"`
				} `json:"account_details"`
			}
			if err := n.get("/jsz?streams=true", &state); err != nil {
				return err
			}
			for _, account := range state.Accounts {
				for _, s := range account.Streams {
					if other, ok := leaders[s.Name]; s.Cluster.Leader == "" || ok && other != s.Cluster.Leader {
						return fmt.Errorf("%s takes %q for the leader of %s", n.Name, s.Cluster.Leader, s.Name)
					}
					leaders[s.Name] = s.Cluster.Leader
				}
			}
		}
		return nil
	})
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
