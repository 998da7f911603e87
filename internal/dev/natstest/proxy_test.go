package natstest

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// peer is one end of a connection.
type peer struct {
	net.Conn
	t *testing.T
	r *bufio.Reader
}

func newPeer(t *testing.T, conn net.Conn) peer {
	t.Cleanup(func() { conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	return peer{conn, t, bufio.NewReader(conn)}
}

func dial(t *testing.T, address string) peer {
	conn, err := net.Dial("tcp", strings.TrimPrefix(address, "nats://"))
	require.NoError(t, err)
	return newPeer(t, conn)
}

func (p peer) send(text string) {
	_, err := io.WriteString(p, text)
	require.NoError(p.t, err)
}

// receive returns the next frame, or "" after the connection has ended.
func (p peer) receive() string {
	frame, _ := readFrame(p.r)
	return string(frame)
}

func TestProxy(t *testing.T) {
	accepted := make(chan net.Conn)
	p := StartProxy(t, &Node{Address: Listen(t, func(conn net.Conn) { accepted <- conn })})
	connect := func() (client, server peer) { return dial(t, p.Address), newPeer(t, <-accepted) }
	const first, second = "MSG a 1 3\r\n1\r\n\r\n", "MSG a 1 1\r\n2\r\n"

	client, server := connect()
	lost := p.Once("MSG a", Drop, nil)
	server.send(first + second)
	require.Equal(t, second, client.receive())
	require.True(t, lost())
	require.Equal(t, 1, p.Connections())

	// A hold leaves the other direction open, and loses nothing.
	p.Hold(ToClient)
	server.send(first)
	client.send("PING\r\n")
	require.Equal(t, "PING\r\n", server.receive())
	p.Release()
	require.Equal(t, first, client.receive())

	// A cut discards what a hold or a slow link has delayed.
	large := "MSG a 1 20000\r\n" + strings.Repeat("x", 20000) + "\r\n"
	for _, delay := range []func(){func() { p.Hold(ToClient) }, func() { p.Limit(1) }} {
		delay()
		arrived := make(chan struct{})
		p.Once("MSG a", Pass, func() { close(arrived) })
		server.send(large)
		<-arrived
		p.Cut()
		require.Empty(t, client.receive())
		require.Empty(t, server.receive())
		p.Release()
		client, server = connect()
	}
}

func TestIsolate(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	c := StartProxied(t, 3)
	old := c.Leader()
	require.Contains(t, dial(t, old.Address).receive(), `"connect_urls"`)
	require.NotContains(t, dial(t, StartProxy(t, old).Address).receive(), `"connect_urls"`)

	// No route may lead around the proxies, also after the servers have connected again.
	c.Isolate(old)
	for _, n := range c.Nodes {
		if n != old {
			c.Cut(old, n)
		}
	}
	require.NotEqual(t, old.Name, c.Leader().Name)
	var state struct{ Routes []struct{} }
	require.NoError(t, old.get("/routez", &state))
	require.Empty(t, state.Routes)
	c.Heal()
	c.Wait()
}
