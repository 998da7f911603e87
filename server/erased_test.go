package server

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/partition"
)

func TestErasedRecord(t *testing.T) {
	f := start(t)
	appendLines(t, f.path("secret"), nil, records(0, 5))
	before := decode[page](t, f.get("/v1/logs/secret/page?limit=3"))
	var third erasure.Entry
	third.Add(2)
	_, err := private.Of(&partition.Options{Sync: partition.SyncOS}).Erase(t.Context(), f.path("secret"), third)
	require.NoError(t, err)

	require.Contains(t, f.expect(http.StatusGone, "GET /v1/logs/secret/records?offset=2:3", ""), `"reason":"erased"`)
	require.Regexp(t, `^ +\n$`, f.get("/v1/logs/secret/records?offset=2&limit=1"))
	require.Equal(t, records(3, 4), f.get("/v1/logs/secret/records?offset=3:4"))
	require.Equal(t, records(0, 2)+records(3, 5), f.get("/v1/logs/secret/records?where=true&on_bad=fail"))

	for i, e := range decode[page](t, f.get("/v1/logs/secret/page")).Records {
		require.Equal(t, i == 2, e.Erased)
	}
	next := f.get("/v1/logs/secret/page?cursor=" + before.EndPosition)
	require.NotContains(t, next, "notices")
	require.Equal(t, uint64(3), decode[page](t, next).Records[0].Offset)
}
