package natstest

import (
	"bufio"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestLifecycle(t *testing.T) {
	testplan.From(t, testplan.CI)
	c := Start(t, 3, SyncAlways, "max_payload: 4096")
	n := c.Node("n2")
	greeting := func() string {
		conn, err := net.Dial("tcp", strings.TrimPrefix(n.Address, "nats://"))
		require.NoError(t, err)
		defer conn.Close()
		line, err := bufio.NewReader(conn).ReadString('\n')
		require.NoError(t, err)
		return line
	}
	require.Contains(t, greeting(), `"max_payload":4096`)
	var state struct {
		Config struct {
			SyncAlways bool `json:"sync_always"`
		}
	}
	require.NoError(t, n.get("/jsz", &state))
	require.True(t, state.Config.SyncAlways)

	n.Restart()
	require.Contains(t, greeting(), `"server_name":"n2"`)
	n.Pause()
	n.Resume()
	c.Wait()
}
