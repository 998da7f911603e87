package server

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/group"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

func TestCreateTopic(t *testing.T) {
	key, err := audit.GenerateKey("example.com/shop", filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	f := start(t, func(o *Options) { o.SigningKey, o.NewMaxAge, o.MaxLogs = key, time.Hour, 4 })
	f.expect(http.StatusForbidden, "POST new/topic", "", "Authorization", "Bearer "+readToken)
	for _, request := range []string{"new/topic?partitions=0", "new/topic?count=2", "New/topic", "new.jsonl/topic", "..%2Fnew/topic", "-new/topic"} {
		f.expect(http.StatusBadRequest, "POST "+request, "")
	}
	f.write("notes", "text")
	require.NoError(t, os.MkdirAll(f.path("photos/2026-01"), 0o700))
	require.NoError(t, os.Mkdir(f.path("empty"), 0o700))
	for _, name := range []string{"app", "orders", "notes", "photos"} {
		f.expect(http.StatusConflict, "POST "+name+"/topic", "")
	}
	outside := t.TempDir()
	t.Run("link", func(t *testing.T) {
		testplan.Symlink(t, outside, f.path("link"))
		f.expect(http.StatusForbidden, "POST link/topic", "")
	})
	serve(t, f.path("app")).expect(http.StatusNotFound, "POST new/topic", "")

	require.Contains(t, f.post("new/topic?partitions=2", ""), `"partitions":2`)
	f.post("new/records?key=n", records(0, 4))
	require.Contains(t, f.get("new"), `"audit":true`)
	config, _, err := partition.ReadConfig(f.path("new"), nil)
	require.NoError(t, err)
	require.Equal(t, time.Hour, config.MaxAge)
	policy, err := audit.ReadPolicy(f.path("new"))
	require.NoError(t, err)
	require.Equal(t, &audit.Policy{MaxAge: time.Hour}, policy)

	f.post("empty/topic", "")
	require.Contains(t, f.expect(http.StatusConflict, "POST fifth/topic", ""), "--max-logs")
}

func TestDeleteGroup(t *testing.T) {
	f := start(t)
	f.write("file.jsonl", records(0, 10))
	for _, log := range []string{"app", "orders", "file.jsonl"} {
		checkDeleteGroup(f, log)
	}

	g, err := group.Open(f.path("app"), "other", nil)
	require.NoError(t, err)
	member, err := g.Join(t.Context())
	require.NoError(t, err)
	require.Contains(t, f.expect(http.StatusConflict, "DELETE app/groups/other", ""), "stop that consumer")
	require.NoError(t, member.Close())
	f.expect(http.StatusOK, "DELETE app/groups/other", "")
}

func checkDeleteGroup(f *fixture, log string) {
	g := log + "/groups/g"
	f.expect(http.StatusNotFound, "DELETE "+g, "")
	message := decode[fetched](f, f.post(g+"/fetch?limit=1&lease=1h", "")).Messages[0]
	require.Contains(f, f.expect(http.StatusConflict, "DELETE "+g, ""), "stop its HTTP clients")
	f.post(g+"/nack", `{"dead":true,"receipts":["`+message.Receipt+`"]}`)
	f.post(g+"/seek?to=start", "") // the server leaves, as it would when idle
	f.expect(http.StatusForbidden, "DELETE "+g, "", "Authorization", "Bearer "+readToken)
	require.Contains(f, f.expect(http.StatusOK, "DELETE "+g, ""), `"dead_letters":1`)
	f.expect(http.StatusNotFound, "GET "+g, "")
	require.Contains(f, f.get(log), `"groups":[]`)
	require.Contains(f, f.get(g+"/dead"), `"count":1`)
}

func TestClusterAdministration(t *testing.T) {
	t.Parallel()
	f := serve(t, connect(t, natstest.Start(t, 1), nil).Path(""), func(o *Options) { o.NewMaxAge = time.Hour })
	f.post("app/records", "1")
	f.post("v1.orders/topic?partitions=2", "")
	f.post("v1.orders/records?key=n", records(0, 4))
	f.expect(http.StatusBadRequest, "POST New/topic", "")
	f.expect(http.StatusConflict, "POST app/topic", "")
	f.expect(http.StatusConflict, "POST v1.orders/topic", "")
	checkDeleteGroup(f, "v1.orders")
}
