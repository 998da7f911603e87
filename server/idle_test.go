package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
)

func (f *fixture) isOpen(name string) bool {
	f.catalog.mu.Lock()
	defer f.catalog.mu.Unlock()
	return f.catalog.logs[name] != nil
}

// crowdOut reads other logs until the log with a name is closed.
func (f *fixture) crowdOut(name string) {
	n := 0
	f.await(func() bool {
		n++
		f.write(fmt.Sprint(n, ".jsonl"), "{}\n")
		f.get(fmt.Sprint(n, ".jsonl/count"))
		return !f.isOpen(name)
	})
}

func TestIdleLogsAreClosed(t *testing.T) {
	f := start(t, func(o *Options) { o.maxIdle = 1 })
	messages := f.fetch("orders/groups/g/fetch?limit=1&wait=1m&lease=1h")
	f.post("app/records", "{}")
	f.crowdOut("app")
	require.True(t, f.isOpen("orders"))
	f.post("orders/groups/g/ack", fmt.Sprintf(`{"receipts":[%q]}`, messages[0].Receipt))
	f.post("app/records", "{}")
	f.crowdOut("app")
	require.Contains(t, f.get("/metrics"), `jlq_server_appended_records_total{log="app"} 2`)
}

func TestUnchangedLogIsNotOpened(t *testing.T) {
	f := start(t, func(o *Options) { o.maxIdle, o.Every = 1, time.Hour })
	f.write("old.jsonl", "{}\n")
	f.await(func() bool { return stampOf(f.path("old.jsonl")) != 0 })
	f.await(func() bool { f.history.mu.Lock(); defer f.history.mu.Unlock(); return !f.history.measured.IsZero() })
	f.get("old.jsonl")
	f.get("old.jsonl")
	f.crowdOut("old.jsonl")
	require.Contains(t, f.get("old.jsonl"), `"records":1`)
	require.False(t, f.isOpen("old.jsonl"))
	f.grow("old.jsonl", "{}\n")
	require.Contains(t, f.get("old.jsonl"), `"records":2`)
}

func TestClosedLogKeepsItsAgeLimit(t *testing.T) {
	f := start(t, func(o *Options) { o.maxIdle, o.Every = 1, 10*time.Millisecond })
	require.NoError(t, partition.WriteConfig(f.path("app"), nil, partition.Config{MaxAge: 300 * time.Millisecond}))
	f.post("app/records", "{}")
	f.crowdOut("app")
	f.await(func() bool { return f.counts()["app"] == 0 })
}
