package server

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/partition"
)

// finish reads a tail that has a limit, and returns the ID with which a client would resume it.
func (e *events) finish() string {
	for e.next() != "" {
	}
	return e.lastID
}

// refuses checks that no route continues at a position.
func (f *fixture) refuses(log, at, reason string) {
	f.Helper()
	for _, body := range []string{
		f.expect(http.StatusConflict, "GET "+log+"/page?cursor="+at, ""),
		f.expect(http.StatusConflict, "GET "+log+"/page?reverse=true&cursor="+at, ""),
		f.expect(http.StatusConflict, "GET "+log+"/records?follow=true&limit=1&cursor="+at, ""),
		f.expect(http.StatusConflict, "GET "+log+"/records?follow=true&limit=1", "", "Last-Event-ID", at),
	} {
		require.Equal(f, reason, decode[apiError](f, body).Reason, body)
		require.Contains(f, body, "discard the position")
	}
}

// leaveGroups keeps the last commit in a replaced log from failing the server's Close.
func (f *fixture) leaveGroups() {
	f.consumers.mu.Lock()
	defer f.consumers.mu.Unlock()
	for _, con := range f.consumers.byKey {
		con.mu.Lock()
		_ = con.leave() // the commit is refused
		con.mu.Unlock()
	}
}

// emptyDir removes the files of a directory, which keeps its inode.
func emptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, entry.Name())))
	}
	return err
}

// removeMetadata removes the files that make a directory a topic and register its groups. As long as they exist, a
// live member recreates what it misses, so it would race with the removal of the rest.
func removeMetadata(t *testing.T, dir string) {
	t.Helper()
	for _, name := range []string{filename.Topic, filename.Offsets + filename.PrevExt, filename.Offsets} {
		require.NoError(t, os.RemoveAll(filepath.Join(dir, name)))
	}
}

func TestPositionInAnotherHistory(t *testing.T) {
	for _, c := range []struct{ log, removed, written string }{{"app", "app", "app"}, {"orders", "orders", "orders/1"}, {"orders", "orders/1", "orders/1"}} {
		for how, remove := range map[string]func(string) error{"removed": os.RemoveAll, "emptied": emptyDir} {
			for _, reason := range []string{"replaced", "truncated"} {
				t.Run(c.removed+" "+how+" "+reason, func(t *testing.T) {
					f, other := start(t), t.TempDir()
					if reason == "truncated" {
						require.NoError(t, os.CopyFS(other, os.DirFS(f.dir)))
					} else {
						createTopic(t, filepath.Join(other, "orders"), 2)
					}
					appendLines(t, filepath.Join(other, c.written), nil, records(20, 35))
					appendLines(t, f.path(c.written), nil, records(10, 12))
					at := decode[page](t, f.get(c.log+"/page")).EndPosition
					held := f.fetch(c.log + "/groups/g/fetch?lease=1h&limit=100")

					removeMetadata(t, f.path(c.removed))
					require.NoError(t, remove(f.path(c.removed)))
					require.NoError(t, os.CopyFS(f.path(c.removed), os.DirFS(filepath.Join(other, c.removed))))
					f.refuses(c.log, at, reason)
					require.Contains(t, f.get(c.log+"/records?order=partition"), records(20, 35))

					// The ack of an old record must not pass a new one.
					f.expect(http.StatusConflict, "POST "+c.log+"/groups/g/ack", receipts(held, ""))
					f.leaveGroups()
				})
			}
		}
	}
}

func TestRoutesAgreeOnPositions(t *testing.T) {
	f := start(t, discovering)
	f.write("crlf.jsonl", "\ufeff"+strings.ReplaceAll(records(0, 10), "\n", "\r\n"))
	f.write("set.log.1", criLines(0, 4))
	f.write("set.log", criLines(4, 10))
	for _, log := range []string{"app", "orders", "crlf.jsonl", "set.log"} {
		for _, limit := range []string{"1", "10"} {
			first := decode[page](t, f.get(log+"/page?limit="+limit))
			at := first.EndPosition
			require.NotEqual(t, first.End, at)
			require.Equal(t, at, decode[page](t, f.get(log+"/page?truncate=1&limit="+limit)).EndPosition, log)
			require.Equal(t, at, decode[page](t, f.get(log+"/page?reverse=true&cursor="+first.End)).StartPosition, log)
			require.Equal(t, decode[page](t, f.get(log+"/page?cursor="+first.End)), decode[page](t, f.get(log+"/page?cursor="+at)))
			require.Equal(t, at, f.follow(log+"/records?entries=true&offset=start&limit="+limit).finish(), log)
			require.Contains(t, f.get(log+"/records?follow=true&positions=true&offset=start&limit="+limit), "id: "+at+"\ndata: ")
			require.Contains(t, f.follow(log+"/records", "Last-Event-ID", at).next(), `"cursor":"`+first.End+`"`)
		}
	}
}

func TestPositionOutsideTheLog(t *testing.T) {
	f := start(t)
	appendLines(t, f.path("short"), &partition.Options{SegmentRecords: 2}, records(0, 5))
	at := decode[page](t, f.get("short/page?limit=1")).EndPosition
	trim(t, f.path("short"), 4)
	require.Contains(t, f.get("short/page?reverse=true&cursor="+at), `"records_trimmed"`)
	require.NotContains(t, f.get("short/page?reverse=true"), `"records_trimmed"`)
	require.Contains(t, f.get("short/page?cursor="+at), `"records_trimmed"`)
	require.Contains(t, f.get("short/records?follow=true&limit=1&cursor="+at), `"records_trimmed"`)

	for query, notices := range map[string]int{"cursor=0:11": 1, "offset=11": 1, "cursor=0:10": 0, "cursor=0:8&offset=2:4": 0} {
		require.Equal(t, notices, strings.Count(f.get("app/page?"+query), `"range_beyond_end"`), query)
	}
	f.refuses("app", decode[page](t, f.get("orders/page")).EndPosition, "replaced")
}

// On Windows, an open file can block a rotation, and the path can be mistaken for the file.
func TestServedFileIsRotated(t *testing.T) {
	for discover, first := range map[bool]int{false: 2, true: 0} {
		f := serve(t, plant(t, map[string]string{"a.log": records(0, 2)}), func(o *Options) { o.Discover = discover })
		require.Equal(t, records(0, 2), f.get("a.log/records"))
		require.NoError(t, os.Rename(f.path("a.log"), f.path("a.log.1")))
		f.write("a.log", records(2, 5))
		require.Equal(t, records(first, 5), f.get("a.log/records"))
		require.NoError(t, os.Remove(f.path("a.log")))
	}
}

func TestPositionInRotatedFile(t *testing.T) {
	f := start(t, discovering)
	f.write("a.log", records(0, 2))
	at := f.follow("a.log/records?offset=0&limit=1").finish()
	require.NoError(t, os.Rename(f.path("a.log"), f.path("a.log.1")))
	f.write("a.log", records(2, 4))
	resumed := func() string {
		return f.expect(http.StatusOK, "GET a.log/records?follow=true&limit=1", "", "Last-Event-ID", at)
	}
	require.Contains(t, resumed(), records(1, 2))
	require.Contains(t, f.expect(http.StatusConflict, "GET a.log/page?cursor="+at, ""), `"reason":"replaced"`)

	require.NoError(t, os.Remove(f.path("a.log.1")))
	require.Regexp(t, `(?s)"records_missed".*"n":2`, resumed())
	require.Contains(t, f.expect(http.StatusConflict, "GET a.log/page?cursor="+at, ""), `"reason":"truncated"`)
}

func TestIdleTailHasSentItsPosition(t *testing.T) {
	f := start(t)
	tail := f.follow("orders/records")
	tail.next()
	f.post("orders/partitions", "")
	for _, size := range []int{1, 3 << 10, 2 * pendingBytes} {
		f.post("orders/records?partition=2", `"`+strings.Repeat("x", size)+`"`)
		tail.next()
		require.Equal(t, "event: position\nid: "+decode[page](t, f.get("orders/page")).EndPosition+"\ndata:{}\n", tail.block())
		require.NotContains(t, f.get("orders/records?follow=true&offset=start&limit=1&positions=false"), "position")
	}
}

func TestPositionOfAMirrorInABucket(t *testing.T) {
	t.Parallel()
	_, prefix, dir := archived(t)
	local, remote := serve(t, dir), serve(t, prefix)
	for _, log := range []string{"App.v1", "orders"} {
		next := log + "/page?cursor=" + decode[page](t, local.get(log+"/page?limit=3")).EndPosition
		require.Equal(t, decode[page](t, local.get(next)), decode[page](t, remote.get(next)))
	}
	local.post("other/records", records(0, 3))
	remote.refuses("App.v1", decode[page](t, local.get("other/page")).EndPosition, "replaced")
}
