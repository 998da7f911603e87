package server

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBodyIsRefusedWhereNoneIsTaken(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, nil))
	f.post("jobs/topic?partitions=2", "")
	f.post("jobs/records?partition=0", records(0, 3))
	f.post("jobs/groups/g/seek?to=start&create=true", "")
	before := f.get("jobs/records")

	const seek, dryRun, refusal = "POST jobs/groups/g/seek?to=end", `{"dry_run":true}`, "takes no body"
	for _, request := range []string{
		seek, "DELETE jobs/partitions/0?force=true", "DELETE jobs/groups/g", "POST jobs/groups/g/fetch", "POST orders/topic",
		"POST jobs/partitions", "POST jobs/partitions/0/hide", "GET jobs/count", "GET jobs/records",
	} {
		for _, body := range []string{dryRun, `{dry_run:true}`, `dry_run=true`, `{"why":null}`, `[]`, `{}{}`, `""`, "{}" + strings.Repeat(" ", 20<<10) + dryRun} {
			require.Contains(t, f.expect(http.StatusBadRequest, request, body), refusal, "%s: %.20s", request, body)
		}
	}
	require.Contains(t, f.expect(http.StatusBadRequest, seek, gzipped(t, dryRun), "Content-Encoding", "gzip"), refusal)
	require.Equal(t, http.StatusBadRequest, f.send(seek, io.MultiReader(strings.NewReader(dryRun))).StatusCode, "a chunked body")

	require.Contains(t, f.get("jobs/groups/g"), `"lag":3`)
	require.Equal(t, before, f.get("jobs/records"))
	f.expect(http.StatusNotFound, "GET orders", "")
	f.expect(http.StatusNotFound, "POST jobs/absent", dryRun)
}

func TestBodyThatSaysNothingIsAccepted(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, nil))
	f.post("jobs/records", records(0, 3))
	const seek = "POST jobs/groups/g/seek?to=end&create=true"
	for _, body := range []string{"", "\r\n", "{}", "{ }\n", "\ufeff{}", "null"} {
		f.expect(http.StatusOK, seek, body)
		require.Contains(t, f.expect(http.StatusOK, "GET jobs/count", body), `"count":3`)
	}
	f.expect(http.StatusOK, seek, gzipped(t, "{}"), "Content-Encoding", "gzip")
	require.Equal(t, http.StatusOK, f.send(seek, io.MultiReader()).StatusCode, "an empty chunked body")
	require.Contains(t, f.get("jobs/groups/g"), `"lag":0`)
}
