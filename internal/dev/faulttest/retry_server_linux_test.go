package faulttest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// retryingClient sends one request at a time, and repeats it until a server answers.
type retryingClient struct {
	log     *retriedLog
	query   string
	pending *retriedInput
	sent    int

	retried, repeats, resumed int // requests that were interrupted, and those found stored in whole or in part
}

func TestRetriesAgainstKilledServer(t *testing.T) {
	jlq(t)
	t.Parallel()
	rng, dir := testplan.Rand(t), t.TempDir()
	app := newRetriedLog(t, filepath.Join(dir, "app"), false)
	orders := newRetriedLog(t, filepath.Join(dir, "orders"), true)
	clients := []*retryingClient{
		{log: app},
		{log: app, query: "atomic=true"},
		{log: orders},
		{log: orders, query: "key=n"},
		{log: orders, query: "atomic=true&partition=1"},
	}
	kills := testplan.Count(4, 4, 200)
	for range kills {
		serveUntilKilled(t, dir, clients, 1+rng.IntN(100))
	}
	serveUntilKilled(t, dir, clients, math.MaxInt)
	for _, c := range clients {
		require.Nil(t, c.pending, "the last server did not answer")
		t.Logf("%s?%s: %d kills, %d requests, %d retried, %d found stored, %d found stored in part",
			filepath.Base(c.log.path), c.query, kills, c.sent, c.retried, c.repeats, c.resumed)
	}
	app.check(t)
	orders.check(t)
}

// serveUntilKilled kills a new server after a number of changes, while all clients keep sending.
// With math.MaxInt, it kills the server once each client has had one answer.
func serveUntilKilled(t *testing.T, dir string, clients []*retryingClient, changes int) {
	ctx, kill := context.WithTimeout(t.Context(), runLimit)
	defer kill()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, jlq(t), "serve", "--write", "--listen", "127.0.0.1:0", dir)
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	link, err := bufio.NewReader(stdout).ReadString('\n')
	require.NoError(t, err)
	url, token, _ := strings.Cut(strings.TrimSpace(link), "#token=")

	var dirs []string
	for _, c := range clients {
		dirs = append(dirs, c.log.dirs...)
	}
	done := make(chan struct{})
	await, stop := watchChanges(t, dirs, done)
	defer stop()
	var running sync.WaitGroup
	for _, c := range clients {
		running.Go(func() {
			err := c.send(ctx, url, token)
			for err == nil && changes != math.MaxInt {
				err = c.send(ctx, url, token)
			}
			if errors.Is(err, errBadResponse) || err != nil && ctx.Err() != context.Canceled {
				t.Errorf("%s: %v", c.pending.key, err)
			}
		})
	}
	go func() {
		running.Wait()
		close(done)
	}()
	await(changes, "")
	kill() // also stops the clients, so that none reaches a later owner of the port
	<-done
	require.EqualError(t, cmd.Wait(), "signal: killed", "%s", &stderr)
	require.False(t, t.Failed(), "%s", &stderr)
}

var errBadResponse = errors.New("bad response")

// send repeats the pending request, or else makes a new one.
func (c *retryingClient) send(ctx context.Context, url, token string) error {
	retry := c.pending != nil
	if !retry {
		c.pending = c.log.newInput(1+c.sent*17%60, strings.Contains(c.query, "atomic"))
		c.sent++
	}
	in := c.pending
	url += "v1/logs/" + filepath.Base(c.log.path) + "/records?" + c.query
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(strings.Join(in.records, "\n")))
	if err != nil {
		return err
	}
	req.Close = true
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Idempotency-Key", in.key)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return err
	}
	var result struct {
		retriedSpan
		Repeated   uint64
		Partitions []retriedSpan
	}
	err = json.Unmarshal(body, &result)
	if err != nil || resp.StatusCode != http.StatusOK || result.Count != uint64(len(in.records)) {
		return fmt.Errorf("%w: %s: %s", errBadResponse, resp.Status, body)
	}
	partial := result.Repeated > 0 && result.Repeated < result.Count
	switch {
	case result.Repeated > 0 && !retry, partial && in.atomic:
		return fmt.Errorf("%w: impossible number of repeats: %s", errBadResponse, body)
	case partial:
		c.resumed++
	case result.Repeated > 0:
		c.repeats++
	}
	if retry {
		c.retried++
	}
	in.spans = result.Partitions
	if in.spans == nil {
		in.spans = []retriedSpan{result.retriedSpan}
	}
	c.pending = nil
	return nil
}
