package compat

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// requests are sent in order. Each has a method, a path beneath /v1/logs, and optionally a body. All responses are JSON.
var requests = slices.Concat(
	product([]string{"GET"}, []string{
		"/orders/groups/mail", "/orders/groups/mail/dead", "/ledger/audit", "/orders/audit", "/absent/records", "/orders/records?limt=1",
		"/orders/count?by=level", "/orders/count?where=.amount>", "/ledger/records?offset=1000",
	}),
	product([]string{"GET"}, perLog("", "/stat", "/records?limit=3", "/page?limit=3", "/count", "/fields")),
	[]string{
		"GET ",
		`POST /ledger/records?expect=0 {"n":1}`,
		`POST /app.jsonl/records {"n":1}`,
		`POST /new/records {"n":`,
		`POST /orders/groups/mail/dead/skip {"all":true}`,
		"POST /orders/groups/mail/seek?to=end",
		"POST /orders/partitions/1/hide",
		"DELETE /orders/partitions/1?dry_run=true",
		"DELETE /orders/groups/mail",
	},
)

// perLog returns each route for a topic, an audit log and a plain file.
func perLog(routes ...string) (paths []string) {
	for _, log := range []string{"/orders", "/ledger", "/app.jsonl"} {
		for _, route := range routes {
			paths = append(paths, log+route)
		}
	}
	return paths
}

// volatileResponse matches a change in the value of a key that holds prose or a measurement, and that only responses have.
var volatileResponse = regexp.MustCompile(`^\S*\.(error|message|warnings\[\d+\]|records_per_second|history\S*) is `)

// compareResponses lets each binary serve a copy of logs that the old one wrote. The root is a relative path, so a
// response that shows where the server runs differs. The name of a difference includes both values, so that an
// entry in a release file can allow one change without hiding others.
func compareResponses(t *testing.T, old, current string) (found []difference) {
	dir := fixture{setup: []string{
		"audit keygen example.com/shop key",
		"topic create -p 2 orders",
		"append --key service orders input",
		"append --signing-key key ledger input",
		"append app.jsonl input",
		"consume -g mail -n 1 --max-attempts 1 --exec false orders",
	}}.create(t, old)
	was, is := responses(t, old, dir), responses(t, current, dir)
	for i, request := range requests {
		var changes []string
		if is[i].code != was[i].code {
			changes = []string{fmt.Sprintf("status is %d, was %d", is[i].code, was[i].code)}
		} else {
			before, err := decodeAll(was[i].stdout)
			require.NoError(t, err, request)
			after, err := decodeAll(is[i].stdout)
			require.NoError(t, err, request)
			changes = slices.DeleteFunc(jsonChanges("", before, after), volatileResponse.MatchString)
		}
		for _, change := range changes {
			found = append(found, difference{"http " + request + ": " + change, fmt.Sprintf("%.300s", is[i].stdout)})
		}
	}
	return found
}

// responses serves a copy of dir under the name logs, and returns the status and body for each of requests.
func responses(t *testing.T, binary, dir string) (all []result) {
	cmd := exec.CommandContext(t.Context(), binary, "serve", "--write", "--listen", "127.0.0.1:0", "logs")
	cmd.Dir = t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(cmd.Dir, "logs"), os.DirFS(dir)))
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool { return strings.HasPrefix(v, "JLQ_") })
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	defer func() {
		require.NoError(t, cmd.Process.Kill())
		require.Error(t, cmd.Wait())
	}()
	line, err := bufio.NewReader(stdout).ReadString('\n')
	require.NoError(t, err)
	address, token, ok := strings.Cut(strings.TrimSpace(line), "/#token=")
	require.True(t, ok, line)

	for _, request := range requests {
		method, rest, _ := strings.Cut(request, " ")
		path, body, _ := strings.Cut(rest, " ")
		req, err := http.NewRequestWithContext(t.Context(), method, address+"/v1/logs"+path, strings.NewReader(body))
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.NotEqual(t, http.StatusUnauthorized, resp.StatusCode)
		all = append(all, result{stdout: string(text), code: resp.StatusCode})
	}
	return all
}
