package server

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/service/inspect"
)

func TestStatus(t *testing.T) {
	f := start(t)
	f.post("orders/groups/g/seek?to=-2&create=true", "")
	l := decode[logStatus](t, f.get("orders"))
	require.Equal(t, []inspect.Extent{{Partition: 0, Next: 5, Bytes: 257}, {Partition: 1, Next: 5, Bytes: 257}}, l.Partitions)
	require.EqualValues(t, len(records(0, 10)), l.Bytes)
	require.EqualValues(t, 4, l.Groups[0].Lag)
	require.Contains(t, f.get("orders/stat"), `"state":"active"`)

	f.write("orders/topic.json", "{")
	logs := decode[map[string][]logStatus](t, f.get("/v1/logs"))["logs"]
	require.Empty(t, logs[0].Error)
	require.Contains(t, logs[1].Error, "topic.json")
	require.Contains(t, f.get("/metrics"), `jlq_log_up{log="orders"} 0`)

	if os.Geteuid() > 0 { // root can read anything
		require.NoError(t, os.Chmod(f.path("app"), 0))
		defer func() { require.NoError(t, os.Chmod(f.path("app"), 0o700)) }()
		require.Contains(t, f.get("/metrics"), `jlq_log_up{log="app"} 0`)
	}
}

func TestHistory(t *testing.T) {
	var h history
	sample := func(second int, next uint64) float64 {
		overview := inspect.Overview{Partitions: []inspect.Extent{{Next: next}}, Groups: []inspect.Backlog{{Group: "g", Lag: next}}}
		h.add(time.Unix(int64(second), 0), []logStatus{{Name: "app", Overview: overview}})
		return h.rate("app")
	}
	require.Equal(t, []float64{0, 5, 0}, []float64{sample(0, 100), sample(2, 110), sample(4, 3)})
	for i := range maxLagSamples {
		sample(5+i, uint64(i))
	}
	lags := h.lags(groupKey{"app", "g"})
	require.Len(t, lags, maxLagSamples)
	require.Zero(t, lags[0].Lag)
	h.add(time.Unix(1000, 0), nil)
	require.Empty(t, h.lag)
}

func TestMetrics(t *testing.T) {
	f := start(t)
	f.post("app/records", "1\n2")
	f.post("app/groups/g/nack", receipts(f.fetch("app/groups/g/fetch?limit=1&lease=1h"), `,"dead":true`))
	if runtime.GOOS != "windows" {
		f.write("a\"}\\\n 1.jsonl", "1\n")
		require.Contains(t, f.get("/metrics"), `jlq_log_records{log="a\"}\\\n 1.jsonl"} 1`)
	}
	text := f.get("/metrics")
	for _, line := range []string{
		`jlq_log_records{log="app"} 12`, `jlq_server_appended_bytes_total{log="app"} 4`, `jlq_partition_appended_records_total{log="orders",partition="1"} 5`,
		`jlq_fsync_duration_seconds_bucket{log="app",le="+Inf"} 1`, `jlq_group_lag_records{log="app",group="g"} 11`,
		`jlq_group_dead_letters{log="app",group="g"} 1`, `jlq_http_requests_total{route="POST /v1/logs/{log}/records",code="200"} 1`,
	} {
		require.Contains(t, text, "\n"+line+"\n")
	}

	check := exec.Command(testplan.Program(t, "promtool"), "check", "metrics")
	check.Stdin = strings.NewReader(text)
	out, err := check.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestAlertFiresAndResolves(t *testing.T) {
	notifications := make(chan string, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil {
			notifications <- string(body)
		}
	}))
	t.Cleanup(hook.Close)
	rules := filepath.Join(t.TempDir(), "alerts.json")
	require.NoError(t, os.WriteFile(rules, []byte(`{"rules":[{"name":"behind","log":"app","max_lag":5,"notify":["hook"]}],
		"receivers":[{"name":"hook","webhook":{"url":"`+hook.URL+`"}}]}`), 0o600))
	f := start(t, func(o *Options) { o.AlertsFile, o.Every = rules, 10*time.Millisecond })

	f.post("app/groups/g/seek?to=start&create=true", "")
	f.await(func() bool { return len(notifications) > 0 })
	require.Contains(t, <-notifications, `"state":"firing"`)
	require.Contains(t, f.get("/v1/alerts"), `"state":"firing"`)
	require.Contains(t, f.get("/metrics"), `jlq_alert_firing{rule="behind",log="app",group="g"} 1`)
	require.Contains(t, f.get("app/groups/g"), `"history":[{`)
	f.post("app/groups/g/seek?to=end", "")
	f.await(func() bool { return len(notifications) > 0 })
	require.Contains(t, <-notifications, `"state":"resolved"`)
	require.NoError(t, f.Server.Close())
	require.Empty(t, notifications)

	require.NoError(t, os.Link(rules, f.path("rules.jsonl")))
	serve(t, f.dir, func(o *Options) { o.AlertsFile = rules }).expect(http.StatusNotFound, "GET rules.jsonl/records", "")
}
