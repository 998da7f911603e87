package server

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// TestRsyslog runs rsyslogd with its default template, under a host name that the server does not
// know. The log is locked at first, and rsyslog must keep its messages until the lock ends.
func TestRsyslog(t *testing.T) {
	for _, mode := range []string{"on", "off"} {
		t.Run("bulkmode="+mode, func(t *testing.T) { runRsyslog(t, mode) })
	}
}

func runRsyslog(t *testing.T, bulkMode string) {
	program := testplan.Program(t, "rsyslogd")
	f, dir := start(t, func(o *Options) { o.lockWait = time.Nanosecond }), t.TempDir()
	writer, err := partition.Open(f.path(inbox), nil)
	require.NoError(t, err)
	named := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		req.Host = "jlq:7557"
		f.ServeHTTP(w, req)
	}))
	defer named.Close()
	host, port, err := net.SplitHostPort(named.Listener.Addr().String())
	require.NoError(t, err)
	input, config := filepath.Join(dir, "input"), filepath.Join(dir, "rsyslog.conf")
	require.NoError(t, os.WriteFile(input, []byte("<11>1 2026-01-02T13:00:00+01:00 db app - - - caf\xe9 \"closed\"\n<14>1 2026-01-02T12:30:00Z db app - - - open\n"), 0o600))
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `global(workDirectory=%q)
		module(load="imfile")
		module(load="omelasticsearch")
		input(type="imfile" file=%q tag="test" needParse="on" ruleset="ship")
		ruleset(name="ship") {
			action(type="omelasticsearch" server=%q serverport=%q bulkmode=%q uid="jlq" pwd=%q
				action.resumeRetryCount="-1" action.resumeInterval="1")
		}`, dir, input, host, port, bulkMode, token), 0o600))
	cmd := exec.Command(program, "-n", "-i", "NONE", "-f", config)
	var output strings.Builder
	cmd.Stdout, cmd.Stderr = &output, &output
	require.NoError(t, cmd.Start())
	defer func() {
		require.NoError(t, cmd.Process.Kill())
		t.Log(cmd.Wait(), output.String())
	}()

	f.await(func() bool { return strings.Contains(f.get("/metrics"), `code="503"`) })
	require.NoError(t, writer.Close())
	f.await(func() bool { return strings.Count(f.get("inbox/records"), "\n") >= 2 })
	record := decode[map[string]string](t, f.expect(http.StatusOK, "GET inbox/records?level=error&until=2026-01-02T12:01:00Z", ""))
	require.Equal(t, `caf\xe9 "closed"`, record["message"])
	require.Equal(t, "2026-01-02T12:00:00Z", record["time"])
	require.Equal(t, "db", record["fromhost"])
}
