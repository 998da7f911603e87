package server

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBodyLimit(t *testing.T) {
	f := start(t, func(o *Options) { o.MaxBodyBytes = 40_000 })
	full := strings.Repeat("1\n", 20_000)
	f.post("app/records", full)
	f.expect(http.StatusOK, "POST app/records", gzipped(t, full), "Content-Encoding", "gzip")
	f.expect(http.StatusRequestEntityTooLarge, "POST app/records", full+"1")
	f.expect(http.StatusRequestEntityTooLarge, "POST app/records", gzipped(t, full+"1"), "Content-Encoding", "gzip")
	require.Equal(t, http.StatusRequestEntityTooLarge, f.send("POST app/records", io.MultiReader(strings.NewReader(full+"1"))).StatusCode)
	require.JSONEq(t, `{"count":40010}`, f.get("app/count"))
	f.await(func() bool { return f.bodyBytes.used.Load() == 0 })

	f = serve(t, f.dir)
	require.Contains(t, f.expect(http.StatusRequestEntityTooLarge, "POST app/records", strings.Repeat("1\n", maxBodyLines+1)), "lines")
	require.Contains(t, f.expect(http.StatusRequestEntityTooLarge, "POST app/records", "1\n"+strings.Repeat("1", 16<<20+1)), `"line":2`)
	require.NoError(t, f.bodyBytes.take(f.bodyBytes.limit/2))
	f.bodyBytes.used.Add(f.bodyBytes.limit / 2)
	f.expect(http.StatusTooManyRequests, "POST app/records", "1")
}

// large is more than the sockets of a connection can hold.
var large = strings.Repeat(`"`+strings.Repeat("x", 1<<20)+"\"\n", 40)

func TestStalledClientsHoldOnlyTheirOwnSlots(t *testing.T) {
	f := start(t, func(o *Options) { o.MaxQueries, o.MaxWaiting, o.ClientTimeout = 1, 1, time.Hour })
	f.write("large.jsonl", large)
	download, tail := f.send("GET large.jsonl/records", nil), f.follow("large.jsonl/records?offset=0")
	for _, request := range []string{"GET app/count", "GET app/records", "GET app/records?follow=1", "POST app/groups/g/fetch"} {
		resp := f.send(request, nil)
		require.Equal(t, http.StatusTooManyRequests, resp.StatusCode, request)
		require.Equal(t, "1", resp.Header.Get("Retry-After"))
	}
	f.post("large.jsonl/records", "1")
	f.get("/metrics")

	// A disconnect cancels the query.
	require.NoError(t, download.Body.Close())
	require.NoError(t, tail.Close())
	f.await(func() bool { return f.queries.used.Load()+f.waiting.used.Load() == 0 })
	idle := f.follow("app/records")
	require.NoError(t, idle.Close())
	f.await(func() bool { return f.waiting.used.Load() == 0 })
}

func TestStalledClientsAreDisconnected(t *testing.T) {
	f := start(t, func(o *Options) { o.ClientTimeout = 200 * time.Millisecond })
	f.write("large.jsonl", large)
	body, upload := io.Pipe()
	defer upload.Close()
	// Under load even the first bytes can miss the deadline, so a failed request passes too.
	for request, body := range map[string]io.Reader{"records": nil, "records?follow=1&offset=0": nil, "records?expect=40": body} {
		method := map[bool]string{true: http.MethodGet, false: http.MethodPost}[body == nil]
		req, err := http.NewRequest(method, f.web.URL+"/v1/logs/large.jsonl/"+request, body)
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := f.web.Client().Do(req)
		f.await(func() bool { return f.queries.used.Load()+f.waiting.used.Load()+f.bodyBytes.used.Load() == 0 })
		if err != nil {
			continue
		}
		if _, err = io.Copy(io.Discard, resp.Body); body == nil {
			require.Error(t, err, request)
		} else {
			require.Equal(t, http.StatusRequestTimeout, resp.StatusCode)
		}
		require.NoError(t, resp.Body.Close())
	}
}
