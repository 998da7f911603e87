package server

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
	"example.com/jlq/server/internal/alert"
)

// The age of a record without a usable timestamp does not fall when more arrive, or at a restart.
func TestAgeWithoutUsableTimestamps(t *testing.T) {
	for _, record := range []string{`{"job":1}`, `{"ts":"2200-01-01T00:00:00Z"}`} {
		t.Run(record, func(t *testing.T) {
			f := start(t)
			f.write("jobs.jsonl", record+"\n")
			hourAgo := time.Now().Add(-time.Hour)
			require.NoError(t, os.Chtimes(f.path("jobs.jsonl"), hourAgo, hourAgo))
			f.post("jobs.jsonl/groups/g/seek?to=start&create=true", "")
			f.write("alerts.json", `{"rules":[{"name":"stale","max_age":"30m"},{"name":"busy","log":"app","max_matches":0,"window":"1h"}]}`)
			for run := range 2 {
				f := serve(t, f.dir, func(o *Options) { o.AlertsFile, o.Every = f.path("alerts.json"), 5*time.Millisecond })
				status := func() alert.Status { return decode[alert.Status](t, f.get("/v1/alerts")) }
				f.await(func() bool { return len(status().Alerts) == 2 })
				f.post("jobs.jsonl/records", record)
				f.post("app/records", record)
				f.await(func() bool { a := status().Alerts; return a[0].Lag == uint64(2+run) && a[1].Matches == uint64(1+run) })

				require.Len(t, status().Events, 2*(1-run))
				require.Greater(t, status().Alerts[0].AgeSeconds, 3599.0)
				require.Greater(t, decode[inspect.Backlog](t, f.get("jobs.jsonl/groups/g")).AgeSeconds, 3599.0)
				require.Regexp(t, `jlq_group_oldest_age_seconds{log="jobs.jsonl",group="g"} \d{4}`, f.get("/metrics"))
				require.False(t, strings.Contains(f.get("/v1/logs"), "alerts.json"))
				f.expect(http.StatusNotFound, "GET alerts.json.state/records", "")
				require.NoError(t, f.Server.Close())
			}
		})
	}
}

func TestHidingAPartitionResolvesNoAlert(t *testing.T) {
	f := start(t)
	f.post("orders/groups/g/seek?to=-1&create=true", "")
	f.write("alerts.json", `{"rules":[{"name":"behind","log":"orders","max_lag":1}]}`)
	f = serve(t, f.dir, func(o *Options) { o.AlertsFile, o.Every = f.path("alerts.json"), 5*time.Millisecond })
	status := func() alert.Status { return decode[alert.Status](t, f.get("/v1/alerts")) }
	f.await(func() bool { return len(status().Events) == 1 })

	f.post("orders/partitions/0/hide?from=consumers", "")
	f.post("orders/partitions/1/hide?from=consumers", "")
	f.post("orders/records", `{"n":1}`) // The higher lag shows that the rule was evaluated after the hiding.
	f.await(func() bool { a := status().Alerts; return len(a) == 1 && a[0].Lag == 3 })
	require.Len(t, status().Events, 1)
}

func TestRulesFollowDiscoveredSets(t *testing.T) {
	t.Parallel()
	dir := plant(t, map[string]string{"0.log": criLines(0, 2), "a-2026-01-01.log": records(0, 2),
		"alerts.json": `{"rules":[{"name":"any","where":"true","max_matches":0,"window":"1h"}]}`})
	// run starts a server, and waits until its rule has counted the records of both logs.
	run := func(want ...uint64) *fixture {
		f := serve(t, dir, discovering, func(o *Options) { o.AlertsFile, o.Every = filepath.Join(dir, "alerts.json"), 5*time.Millisecond })
		f.await(func() bool {
			a := decode[alert.Status](t, f.get("/v1/alerts")).Alerts
			return len(a) == 2 && a[0].Matches == want[0] && a[1].Matches == want[1]
		})
		require.NoError(t, f.Server.Close())
		return f
	}
	f := run(0, 0)
	f.grow("0.log", criLines(2, 5))
	require.NoError(t, os.Rename(f.path("0.log"), f.path("0.log.20260102-120000")))
	f.write("0.log", "")
	f.grow("a-2026-01-01.log", records(2, 3))
	f.write("a-2026-01-02.log", records(3, 5))
	f.write("a-2026-01-03.log", records(5, 9))
	run(3, 7)
}

func TestWaitsEndWithTheirLog(t *testing.T) {
	f := start(t)
	create := func() {
		require.NoError(t, os.RemoveAll(f.path("jobs")))
		f.post("jobs/records", "1\n2\n")
		f.post("jobs/groups/g/seek?to=start&create=true", "")
	}
	describe := func(waits inspect.Waits) inspect.Overview {
		source, err := query.Open(f.path("jobs"), nil)
		require.NoError(t, err)
		defer source.Close()
		o, err := inspect.Describe(t.Context(), store.Local(nil, f.path("jobs")), source, waits)
		require.NoError(t, err)
		return o
	}
	create()
	waits := describe(nil).Waits
	waits["g/0"].Seen[0][1] = 0 // in 1970
	require.Greater(t, describe(waits).Groups[0].AgeSeconds, 1e9)
	create()
	require.Less(t, describe(waits).Groups[0].AgeSeconds, 1e9)
}
