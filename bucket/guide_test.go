package bucket

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/s3test"
	"example.com/jlq/internal/dev/testplan"
)

// documented returns the commands with a bucket's URL in the guide and in the help topic. $L stands for its value.
func documented(t *testing.T) (commands []string) {
	command := regexp.MustCompile("(?m)jlq [a-z][^`|\n]*?(\\$L|s3://)[^`|\n]*")
	for _, path := range []string{"docs/14-object-storage.md", "cmd/jlq/internal/help/topics/object-storage.txt"} {
		text, err := os.ReadFile(testplan.Path(path))
		require.NoError(t, err)
		for _, line := range command.FindAllString(string(text), -1) {
			commands = append(commands, strings.ReplaceAll(strings.TrimSpace(line), "s3://archive/shop/orders ", "$L "))
		}
	}
	for i, line := range commands {
		if start, ok := strings.CutSuffix(line, " s3://archive/shop/orders"); ok {
			commands[i] = start + " $L"
		}
	}
	return commands
}

// guideUser runs documented commands on a host, and remembers which ones it has run.
type guideUser struct {
	*host
	ran []string
}

// args converts a documented command to arguments for the host's bucket and its small log.
func (g *guideUser) args(line string) []string {
	g.ran = append(g.ran, line)
	return strings.Fields(strings.NewReplacer("$L", g.url, "s3://archive", g.bucket.Address, "1234567", "2").Replace(line))[1:]
}

func (g *guideUser) do(line string) string {
	g.t.Helper()
	return g.run(g.args(line)...)
}

// follow runs a command that does not end, until done reports true.
func (g *guideUser) follow(cmd *exec.Cmd, done func() bool) {
	exited := natstest.Spawn(g.t, cmd)
	defer func() {
		cmd.Process.Kill() // It fails only if the command has exited.
		<-exited
	}()
	for deadline := time.Now().Add(patience); !done(); {
		select {
		case <-exited:
			g.t.Fatalf("%s has exited", cmd.Args)
		case <-time.After(50 * time.Millisecond):
			require.True(g.t, time.Now().Before(deadline), "%s makes no progress", cmd.Args)
		}
	}
}

// TestDocumentedCommands runs each documented command for buckets through the binary, and fails if it misses one.
func TestDocumentedCommands(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	g := &guideUser{host: newHost(t, s3test.NewLockedBucket(t, s3test.MinIO), true)}
	g.records = `{"ts":"2026-02-01T00:00:00Z","level":"info"}
{"ts":"2026-03-02T00:00:00Z","level":"error","trace":"d78262b005e3c2d8"}
{"ts":"2026-03-03T00:00:00Z","level":"error"}
`
	lines := slices.Collect(strings.Lines(g.records))
	require.NoError(t, os.WriteFile(filepath.Join(g.dir, "in"), []byte(g.records), 0o600))
	g.run("append", "--signing-key", "shop.key", "orders", "in")

	g.do("jlq mirror orders $L")
	g.do("jlq mirror --check orders $L")
	require.Equal(t, lines[2], g.do("jlq get $L 1234567"))
	require.Equal(t, lines[1], g.do("jlq grep -w d78262b005e3c2d8 $L"))
	require.Regexp(t, `^\D*2\D*$`, g.do("jlq count --by level --since 2026-03-01 --until 2026-04-01 $L"))
	require.Equal(t, g.records, g.do("jlq cat $L"))
	require.Contains(t, g.fail(2, g.args("jlq verify $L")...), "--public-key")
	g.do("jlq verify --public-key shop.key.pub $L")

	server := g.command(append(g.args("jlq serve s3://archive/shop"), "--listen", "127.0.0.1:0")...)
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	server.Stdout, server.Stderr = w, w
	g.follow(server, func() bool {
		require.NoError(t, w.Close()) // The server has its own descriptor, so its exit ends the read.
		for messages := bufio.NewScanner(r); messages.Scan(); {
			if found := regexp.MustCompile(`(http://127\.0\.0\.1:\d+)\S*?token=([\w-]+)`).FindStringSubmatch(messages.Text()); found != nil {
				require.Contains(t, fetch(t, found[1]+"/v1/logs", found[2]), `"orders"`)
				return true
			}
		}
		t.Fatal("the server has printed no address")
		return false
	})

	for _, line := range []string{"jlq mirror -f orders $L", "jlq mirror -f --max-lag 10m orders $L"} {
		g.add(1)
		g.follow(g.command(g.args(line)...), func() bool { return g.run("cat", g.url) == g.records })
	}

	g.do("jlq mirror $L restored")
	require.Equal(t, g.records, g.run("cat", "restored"))
	require.NoError(t, os.Rename(filepath.Join(g.dir, "orders"), filepath.Join(g.dir, "ledger")))
	g.do("jlq mirror $L orders")
	require.Equal(t, g.records, g.run("cat", "orders"))

	require.Contains(t, g.fail(1, g.args("jlq trim --execute $L")...), "no object has expired")
	g.fail(1, g.args("jlq trim --max-age 360d --execute $L")...)

	g.do("jlq mirror $L s3://archive/shop/orders-2")
	g.do("jlq mirror --check $L s3://archive/shop/orders-2")
	g.add(1)
	g.do("jlq mirror orders s3://archive/shop/orders-2")
	require.Equal(t, g.records, g.run("cat", g.url+"-2"))

	g.do("jlq mirror --object-lock 2555d ledger s3://archive/ledger")
	const monitor = "jlq audit monitor s3://archive/ledger --public-key shop.key.pub --checkpoint saved.checkpoint --retained-from 0 --signed-within 2h"
	require.Contains(t, g.do(monitor), "creating this file")
	require.Empty(t, g.do(monitor))

	commands := documented(t)
	require.Contains(t, commands, monitor)
	require.Subset(t, g.ran, commands)
}

// fetch returns the body of a successful reply from a server on loopback.
func fetch(t *testing.T, url, token string) string {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	require.NoError(t, err)
	request.Header.Set("Authorization", "Bearer "+token)
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	reply, err := client.Do(request)
	require.NoError(t, err)
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, reply.StatusCode, "%s", body)
	return string(body)
}
