package server

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParameterInBodyIsRefused(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, nil))
	f.post("jobs/topic?partitions=2", "")
	f.post("jobs/records?partition=0", strings.Repeat(`{"ts":"2026-01-02T12:00:00Z"}`+"\n", 3))
	f.post("jobs/groups/g/seek?to=start&create=true", "")
	for _, test := range []struct{ request, body, parameter string }{
		{"POST jobs/groups/g/seek?to=end", `{"create":true,"dry_run":true}`, "dry_run"},
		{"POST jobs/groups/g/seek?to=end", `dry_run=True`, "dry_run"},
		{"POST jobs/groups/g/seek?to=@2026-01-02T13:00", `{"zone":"+02:00"}`, "zone"},
		{"DELETE jobs/partitions/0?force=true", `{"dry_run":true}`, "dry_run"},
		{"DELETE jobs/groups/g", `{"dry_run":true}`, "dry_run"},
	} {
		require.Contains(t, f.expect(http.StatusBadRequest, test.request, test.body), `"parameter":"`+test.parameter+`"`)
	}
	const seek, dryRun = "POST jobs/groups/g/seek?to=end", `{"dry_run":true}`
	f.expect(http.StatusBadRequest, seek, gzipped(t, dryRun), "Content-Encoding", "gzip")
	f.expect(http.StatusRequestEntityTooLarge, seek, dryRun+strings.Repeat(" ", 20<<10))
	require.Equal(t, http.StatusBadRequest, f.send(seek, io.MultiReader(strings.NewReader(dryRun))).StatusCode, "a chunked body")
	require.NotContains(t, f.expect(http.StatusOK, seek+"&dry_run=true", dryRun), "notices")
	require.Contains(t, f.get("jobs/groups/g"), `"lag":3`)

	// These bodies ask for nothing that changes the result.
	for _, body := range []string{`{}`, `{"dry_run":false,"zone":null}`, `{"to":"end","why":{"dry_run":true}}`, `dry_run=false`, `[1`} {
		require.NotContains(t, f.expect(http.StatusOK, seek, body), "notices")
	}
	require.Contains(t, f.expect(http.StatusOK, seek, `{"create":true,"zone":"UTC"}`), "ignored create, zone in the body")
}

func TestParameterInBodyGetsNotice(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, nil))
	const code = `"code":"parameter_ignored"`
	require.NotContains(t, f.post("jobs/records", `{"key":"a","atomic":true,"expect":7}`), "ignored", "a record is not a list of parameters")
	for _, test := range []struct {
		status              int
		request, body, kept string
	}{
		{http.StatusOK, "POST orders/topic", `{"partitions":4}`, `"partitions":1`},
		{http.StatusOK, "POST orders/partitions", `{"count":4}`, `"partitions":2`},
		{http.StatusOK, "POST orders/partitions/1/hide", `{"from":"producers"}`, `"name":"orders"`},
		{http.StatusOK, "POST jobs/groups/g/fetch", `{"start":"end"}`, `"receipt"`},
		{http.StatusOK, "GET jobs/count", `{"where":".expect == 8"}`, `"count":1`},
		{http.StatusOK, "GET jobs/records?follow=true&offset=0&limit=1", `{"grep":"b"}`, `"expect":7`},
		{http.StatusBadRequest, "POST jobs/groups/g/seek", `{"to":"end"}`, "required"},
	} {
		response := f.expect(test.status, test.request, test.body)
		require.Equal(t, 1, strings.Count(response, code), "%s: %s", test.request, response)
		require.Contains(t, response, test.kept)
	}
	require.Contains(t, f.send("GET jobs/records", strings.NewReader(`{"limit":0}`)).Header.Get("Jlq-Notice"), code)
	f.expect(http.StatusOK, "GET jobs/count", "not gzip", "Content-Encoding", "gzip")
}

func TestDryRunInAnyFormChangesNothing(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, nil))
	f.post("jobs/topic?partitions=2", "")
	f.post("jobs/records?partition=0", records(0, 3))
	f.post("jobs/groups/g/seek?to=start&create=true", "")
	const formType, partsType, seek = "application/x-www-form-urlencoded", "multipart/form-data; boundary=b", "POST jobs/groups/g/seek?to=end"
	parts := func(name, value string) string {
		const part = "--b\r\nContent-Disposition: form-data; name=%q\r\n\r\n%s\r\n"
		return fmt.Sprintf(part+part+"--b--\r\n", "why", "test", name, value)
	}
	for _, request := range []string{seek, "DELETE jobs/partitions/0?force=true", "DELETE jobs/groups/g?"} {
		for _, name := range []string{"dry_run", "dryRun", "dry-run", "DryRun", "dryrun"} {
			for _, body := range []struct{ text, contentType string }{
				{`{"` + name + `":true}`, "application/json"},
				{name + "=false&" + name + "=true", formType},
				{parts(name, "true"), partsType},
				{"A preamble.\r\n" + parts(name, "true"), partsType},
				{parts(name, "true"), "multipart/form-data"},
				{name + "=true", partsType},
				{strings.TrimSuffix(parts(name, "true"), "\r\n--b--\r\n"), partsType},
			} {
				require.Contains(t, f.expect(http.StatusBadRequest, request, body.text, "Content-Type", body.contentType), `"parameter":"dry_run"`)
			}
			if name != "dry_run" {
				require.Contains(t, f.expect(http.StatusBadRequest, request+"&"+name+"=true", ""), "unknown parameter")
			}
		}
	}
	// The query string decides if it has the parameter.
	f.expect(http.StatusOK, "POST jobs/groups/g/seek?to=start&dry_run=false", `{"dry_run":true}`)
	f.expect(http.StatusOK, seek+"&dry_run=true", parts("dryRun", "true"), "Content-Type", partsType)
	require.Contains(t, f.get("jobs/groups/g"), `"lag":3`)

	f.expect(http.StatusOK, seek, parts("dryRun", "false"), "Content-Type", partsType)
	require.Contains(t, f.get("jobs/groups/g"), `"lag":0`)
}
