package server

import (
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/mirror"
	"example.com/jlq/topic"
)

// archived returns a bucket, the URL of a prefix in it, and the directory that was copied there.
// That has a partition "App.v1" of 10 records, and a topic "orders" of two partitions with 5 each.
func archived(t *testing.T) (b *archivetest.Bucket, prefix, dir string) {
	dir = t.TempDir()
	appendLines(t, filepath.Join(dir, "App.v1"), nil, records(0, 10))
	createTopic(t, filepath.Join(dir, "orders"), 2)
	for i := range 2 {
		appendLines(t, topic.PartitionPath(filepath.Join(dir, "orders"), i), nil, records(5*i, 5*i+5))
	}
	b, url := archivetest.New(t)
	prefix = url + "/Y.2026/logs"
	_, err := mirror.Copy(t.Context(), dir, prefix, &mirror.Options{All: true})
	require.NoError(t, err)
	b.Set("Y.2026/logs/photos/cat.png", []byte("not a log"))
	return b, prefix, dir
}

func TestBucketReads(t *testing.T) {
	t.Parallel()
	b, prefix, dir := archived(t)
	f := serve(t, prefix)
	require.Equal(t, map[string]int{"App.v1": 10, "orders": 10}, f.counts())
	require.Equal(t, records(0, 10), f.get("App.v1/records"))
	require.Equal(t, records(0, 10), f.get("orders/records"))
	require.Contains(t, f.get("orders"), `"archive":true`)
	require.Contains(t, f.get("orders/stat"), `"archive":{"objects":2,`)
	require.Contains(t, f.get("/metrics"), `jlq_log_up{log="App.v1"} 1`)
	require.Len(t, f.searchAll("where=.n==3").ids(), 2)
	for _, path := range []string{"photos", "nothing", "orders/groups/g", "orders/groups/g/dead", "..%2Flogs%2Forders"} {
		f.expect(http.StatusNotFound, "GET "+path, "")
	}

	tail := f.send("GET App.v1/records?follow=true&offset=9:", nil, "Accept", "text/event-stream")
	appendLines(t, filepath.Join(dir, "App.v1"), nil, records(10, 11))
	_, err := mirror.Copy(t.Context(), filepath.Join(dir, "App.v1"), prefix+"/App.v1", nil)
	require.NoError(t, err)
	require.Equal(t, []int{9, 10}, awaitData(t, tail.Body, 10))

	for path, name := range map[string]string{"/App.v1": "App.v1", "/orders": "orders", "/orders/1": "1"} {
		require.Contains(t, serve(t, prefix+path).get(name+"/records"), records(9, 10))
	}
	require.Empty(t, serve(t, b.Mount(t)).counts())
	_, err = New(prefix+"/typo", &Options{Token: token})
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestBucketRefusesWrites(t *testing.T) {
	t.Parallel()
	_, prefix, dir := archived(t)
	f := serve(t, prefix)
	require.Contains(t, f.get("/v1/access"), `"write":false,"reason":"a log in object storage is read-only`)
	for _, r := range f.routes() {
		if r.needs == mayWrite || r.needs == mayAppend {
			body := map[string]string{"ack": `{"receipts":["x"]}`, "nack": `{"receipts":["x"]}`, "renew": `{"receipts":["x"]}`, "records": "{}"}[filepath.Base(r.pattern)]
			request := strings.Replace(example(r.pattern, "orders"), "/seek", "/seek?to=start", 1)
			require.Contains(t, f.expect(http.StatusForbidden, request, body), "read-only")
		}
	}
	require.Contains(t, f.expect(http.StatusForbidden, "POST new/records", "{}"), "read-only")
	require.Contains(t, f.expect(http.StatusForbidden, "POST new/topic", ""), "read-only")

	mixed := serve(t, dir, func(o *Options) { o.MorePaths = []string{prefix} })
	require.Contains(t, mixed.get("/v1/access"), `"write":true`)
	mixed.post("App.v1/records", "{}")
	mixed.expect(http.StatusForbidden, "POST logs/App.v1/records", "{}")
	require.Equal(t, records(0, 10), mixed.get("logs/App.v1/records"))
}

func TestBucketFailures(t *testing.T) {
	t.Parallel()
	b, prefix, _ := archived(t)
	failing := func(cause error) *fixture {
		b.Hook(nil)
		f := serve(t, b.Mount(t)+"/Y.2026/logs", func(o *Options) { o.Every = time.Hour })
		b.Hook(func(r archivetest.Request) error {
			if strings.HasSuffix(r.Key, ".zst") {
				return cause
			}
			return nil
		})
		return f
	}
	for cause, status := range map[error]int{store.ErrUnavailable: http.StatusServiceUnavailable, fs.ErrPermission: http.StatusInternalServerError} {
		f := failing(cause)
		for _, path := range []string{"App.v1/records", "orders/page", "orders/count?by=level"} {
			require.Contains(t, f.expect(status, "GET "+path, ""), cause.Error())
		}
	}
	b.Hook(nil)
	b.Set(b.Keys(".zst")[0], nil)
	require.Contains(t, serve(t, prefix).expect(http.StatusInternalServerError, "GET App.v1/records", ""), "the object is missing")
}

// The monitor, the console and Prometheus all poll the list.
func TestBucketPolling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, prefix, _ := archived(t)
		s, err := New(prefix, &Options{Token: token})
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		b.Requests()
		const minutes = 10
		for range minutes * 60 {
			time.Sleep(time.Second)
			all, err := s.statusOfAll(t.Context())
			require.NoError(t, err)
			require.Len(t, all, 2)
		}
		require.Less(t, len(b.Requests()), minutes*20)

		one, err := New(prefix+"/orders", &Options{Token: token})
		require.NoError(t, err)
		defer func() { require.NoError(t, one.Close()) }()
		b.Hook(func(archivetest.Request) error { return fmt.Errorf("no reply: %w", store.ErrUnavailable) })
		time.Sleep(2 * time.Second)
		for _, s := range []*Server{s, one} { // the list is still cached
			require.ErrorIs(t, s.search(&call{server: s, req: &http.Request{}, ctx: t.Context()}), store.ErrUnavailable)
		}
		time.Sleep(bucketStatusLife)
		all, err := s.statusOfAll(t.Context())
		require.Equal(t, http.StatusServiceUnavailable, classify(err).status)
		require.Len(t, all, 2)
		require.Contains(t, all[0].Error, "no reply")

		b.Hook(nil)
		time.Sleep(2 * time.Second)
		all, err = s.statusOfAll(t.Context())
		require.NoError(t, err)
		require.Equal(t, uint64(10), all[0].Records)
	})
}

func TestBucketReportsExpiredRecords(t *testing.T) {
	t.Parallel()
	b, prefix, _ := archived(t)
	b.Set(b.Keys(".zst")[0], nil)
	f := serve(t, prefix)
	for path, status := range map[string]int{"stat": http.StatusOK, "count?on_bad=skip": http.StatusOK, "count": http.StatusInternalServerError} {
		reply := f.expect(status, "GET App.v1/"+path, "")
		require.Contains(t, reply, "jlq trim")
		require.NotContains(t, reply, "jlq repair")
	}
}
