package server

import (
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSkipStopsARedriveOverHTTP(t *testing.T) {
	f := start(t)
	const g = "app/groups/g/"
	f.post(g+"nack", receipts(f.fetch(g+"fetch?lease=1h"), `,"dead":true`))
	f.post(g+"dead/redrive", `{"all":true}`)
	first := f.fetch(g + "fetch?limit=1&lease=1h&wait=5m")
	require.Len(t, first, 1)
	f.post(g+"dead/skip", `{"all":true}`)
	f.post(g+"ack", receipts(first, ""))
	require.Empty(t, f.fetch(g+"fetch?wait=0s"))
}

func TestDeadLettersOfARotatedFileHaveOwnNames(t *testing.T) {
	f := start(t)
	const g = "pay.jsonl/groups/g/"
	fail := func(record string) {
		require.NoError(t, os.WriteFile(f.path("pay.jsonl"), []byte(record+"\n"), 0o600))
		f.post(g+"nack", receipts(f.fetch(g+"fetch?lease=1h&wait=5m"), `,"dead":true`))
	}
	fail(`{"pay":"a"}`)
	require.NoError(t, os.Rename(f.path("pay.jsonl"), f.path("pay.jsonl.1")))
	fail(`{"pay":"b"}`)

	require.Contains(t, f.expect(http.StatusConflict, "POST "+g+"dead/skip", `{"ids":["0@0"]}`), "0@0/0 0@0/1")
	require.JSONEq(t, `{"count":1}`, f.post(g+"dead/skip", `{"ids":["0@0/0"]}`))
	require.Contains(t, f.get(g+"dead"), `"count":1,"dead":[{"name":"0@0/1"`)
}

func TestHiddenPartitionKeepsItsBacklog(t *testing.T) {
	f := start(t)
	const g = "orders/groups/g"
	f.post(g+"/seek?to=-1&create=true", "")
	f.post("orders/partitions/0/hide", "")
	f.post("orders/partitions/1/hide", "")

	require.EqualValues(t, 2, f.backlog(g).Lag)
	require.Contains(t, f.get(g), `"hidden":true`)
	require.Contains(t, f.get("orders"), `"groups":[{"group":"g","lag":2,`)
	require.NotContains(t, f.get("orders"), `"error"`)
}
