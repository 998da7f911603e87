package server

import (
	"io"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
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
	f.await(func() bool { return f.bodyBytes.used.Load() == 0 })
	f.bodyBytes.used.Add(f.bodyBytes.limit)
	f.expect(http.StatusTooManyRequests, "POST app/records", strings.Repeat("1\n", smallRequestBytes/256))
	f.post("app/records", "1") // large uploads do not block a small one
	f.bodyBytes.used.Add(f.bodyBytes.spare)
	f.expect(http.StatusTooManyRequests, "POST app/records", "1")
	f.post("app/groups/g/ack", `{"receipts":[]}`)
}

func TestGarbageCountsTowardTheMemoryLimit(t *testing.T) {
	f := start(t, func(o *Options) { o.MaxBodyBytes = 5 << 20 })
	body := gzipped(t, strings.Repeat(" ", 6<<20))
	f.bodyBytes.limit = 16 << 20
	for range 4 {
		f.expect(http.StatusRequestEntityTooLarge, "POST app/records", body, "Content-Encoding", "gzip")
		f.await(func() bool { return f.bodyBytes.used.Load() == 0 })
		require.Greater(t, f.bodyBytes.garbage.Load(), int64(5<<20))
		require.LessOrEqual(t, f.bodyBytes.garbage.Load(), f.bodyBytes.limit)
	}
}

// large is more than the sockets of a connection can hold.
var large = strings.Repeat(`"`+strings.Repeat("x", 1<<20)+"\"\n", 40)

func TestStalledClientsHoldOnlyTheirOwnSlots(t *testing.T) {
	testplan.Concurrent(t)
	f := start(t, func(o *Options) { o.MaxQueries, o.MaxWaiting = 1, 1 })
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

// A pipe has no buffer, and lets synctest control the time.
func TestStalledClientsAreDisconnected(t *testing.T) {
	dir := t.TempDir()
	appendLines(t, filepath.Join(dir, "app"), nil, records(0, 200))
	for request, want := range map[string]string{
		"GET /v1/logs/app/records HTTP/1.1\r\n":                       "",
		"POST /v1/logs/app/records HTTP/1.1\r\nContent-Length: 9\r\n": "HTTP/1.1 408 ",
	} {
		synctest.Test(t, func(t *testing.T) {
			s, err := New(dir, &Options{Token: token, Write: true, Every: time.Hour})
			require.NoError(t, err)
			client, conn := net.Pipe()
			web := &http.Server{Handler: s}
			require.Equal(t, io.EOF, web.Serve(&oneConn{conn}))
			_, err = io.WriteString(client, request+"Host: localhost\r\nAuthorization: Bearer "+token+"\r\n\r\n")
			require.NoError(t, err)

			time.Sleep(29 * time.Second)
			require.NotZero(t, s.queries.used.Load()+s.bodyBytes.used.Load())
			time.Sleep(2 * time.Second)
			require.Zero(t, s.queries.used.Load()+s.bodyBytes.used.Load())
			text, err := io.ReadAll(client)
			require.NoError(t, err)
			require.Equal(t, want, prefix(string(text), len("HTTP/1.1 408 ")))
			require.NoError(t, s.Close())
		})
	}
}

// oneConn is a listener for one connection.
type oneConn struct{ conn net.Conn }

func (l *oneConn) Accept() (conn net.Conn, err error) {
	conn, l.conn = l.conn, nil
	if conn == nil {
		err = io.EOF
	}
	return conn, err
}

func (l *oneConn) Close() error   { return nil }
func (l *oneConn) Addr() net.Addr { return &net.TCPAddr{} }

func TestPacerSharesItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pacer
		var tails sync.WaitGroup
		begun := time.Now()
		for range 100 {
			tails.Go(func() { p.wait(t.Context(), int64(runtime.GOMAXPROCS(0))*tailBytesPerSecond/100) })
		}
		tails.Wait()
		require.InDelta(t, 1, time.Since(begun).Seconds(), 0.01)
	})
}
