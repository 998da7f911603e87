package server

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

func TestTailResumes(t *testing.T) {
	f := start(t)
	tail := f.follow("app/records?level=error")
	require.Equal(t, "event: ready\nid: 0:10\ndata: {\"cursor\":\"0:10\"}\n", tail.next())
	f.post("app/records", records(10, 16))
	require.Equal(t, "id: 12\ndata: "+records(12, 13), tail.next())

	// The ID overrides the start of the first connection.
	for id, want := range map[string]string{"12": "id: 15\ndata: " + records(15, 16), "0:10": "id: 12\ndata: " + records(12, 13)} {
		tail = f.follow("app/records?level=error&since=1s&offset=end&limit=1", "Last-Event-ID", id)
		tail.next()
		require.Equal(t, want, tail.next())
		require.Equal(t, "event: end\ndata: {}\n", tail.next())
		require.Empty(t, tail.next())
	}
	for _, query := range []string{"offset=-2", "offset=14", "since=2026-01-02T12:14:00Z", "cursor=0:14"} {
		tail = f.follow("app/records?entries=true&" + query)
		tail.next()
		require.Contains(t, tail.next(), `id: 14`+"\n"+`data: {"id":"0@14","partition":0,"offset":14,"time":"2026-01-02T12:14:00Z"`, query)
	}
	f.expect(http.StatusConflict, "GET app/records?follow=1", "", "Last-Event-ID", "16")
	f.expect(http.StatusBadRequest, "GET app/records?follow=1", "", "Last-Event-ID", "x")
	f.expect(http.StatusOK, "HEAD app/records?follow=1", "")
}

func TestTailOfTopic(t *testing.T) {
	f := start(t)
	tail := f.follow("orders/records")
	require.Contains(t, tail.next(), "id: 0:5,1:5\n")
	f.post("orders/records?partition=1", records(10, 11))
	require.Equal(t, "id: 0:5,1:6\ndata: "+records(10, 11), tail.next())
	f.post("orders/partitions", "")
	f.post("orders/records?partition=2", records(11, 12))
	require.Equal(t, "id: 0:5,1:6,2:1\ndata: "+records(11, 12), tail.next())

	tail = f.follow("orders/records", "Last-Event-ID", "0:4,1:5")
	tail.next()
	require.Equal(t, "id: 0:5,1:5,2:0\ndata: "+records(8, 9), tail.next())
	require.Equal(t, "id: 0:5,1:6,2:0\ndata: "+records(10, 11), tail.next())
	require.Equal(t, "id: 0:5,1:6,2:1\ndata: "+records(11, 12), tail.next())

	tail = f.follow("orders/records?offset=orders-1@-1")
	tail.next()
	require.Equal(t, "id: 1:6\ndata: "+records(10, 11), tail.next())
}

func TestTailReportsLossAndErrors(t *testing.T) {
	f := start(t)
	appendLines(t, f.path("short"), &partition.Options{SegmentRecords: 2}, records(0, 5))
	trim(t, f.path("short"), 4)
	for _, tail := range []*events{f.follow("short/records", "Last-Event-ID", "0"), f.follow("short/records?offset=1")} {
		tail.next()
		require.Contains(t, tail.next(), "event: warning\ndata: {\"warning\":\"offsets 1 to 3 of partition 0 were trimmed")
		require.Contains(t, tail.next(), "id: 4\n")
	}

	for _, query := range []string{"cursor=0:1", "offset=1:3"} {
		require.Contains(t, f.get("short/page?"+query), "offsets 1 to 3 of partition 0 were trimmed")
	}
	require.NotContains(t, f.get("short/page"), "trimmed")

	f.write("plain.jsonl", "oops\n{}\n")
	tail := f.follow("plain.jsonl/records?offset=0&where=true")
	tail.next()
	require.Contains(t, tail.next(), "event: error\n")
	require.Empty(t, tail.next())
	tail = f.follow("plain.jsonl/records?offset=0&where=true&on_bad=skip")
	tail.next()
	require.Contains(t, tail.next(), "skipped 1 record at 0@0")
	require.Equal(t, "id: 1-a3a6bf43\ndata: {}\n", tail.next())
}

func TestTailOfReplacedLog(t *testing.T) {
	f := start(t)
	f.write("plain.jsonl", "1\n2\n")
	tail := f.follow("plain.jsonl/records?offset=1")
	tail.next()
	// Only a record proves that the tail has opened the first file.
	id := regexp.MustCompile(`id: (.*)`).FindStringSubmatch(tail.next())[1]
	require.NotContains(t, f.follow("plain.jsonl/records", "Last-Event-ID", id).next(), "0:0")
	f.write("next", "3\n4\n5\n")
	require.NoError(t, vfs.OS.Rename(f.path("next"), f.path("plain.jsonl")))
	resumed := f.follow("plain.jsonl/records", "Last-Event-ID", id)
	resumed.next()
	for _, tail := range []*events{tail, resumed} {
		require.Contains(t, tail.next(), "rotated")
		require.Contains(t, tail.next(), "data: 3\n")
	}

	testplan.NeedUnix(t, "Windows cannot rename a directory that holds an open file")
	tail = f.follow("app/records")
	tail.next()
	require.NoError(t, os.Rename(f.path("app"), f.path("old")))
	f.post("app/records", "1")
	require.Contains(t, tail.next(), "event: error\n")
}

func TestPositionsSurviveHiding(t *testing.T) {
	f := start(t)
	f.post("orders/partitions/0/hide", "")
	require.Equal(t, "0:4,1:5", decode[page](t, f.get("orders/page?cursor=0:4,1:3")).End)
	tail := f.follow("orders/records", "Last-Event-ID", "0:4,1:5")
	require.Contains(t, tail.next(), "id: 0:4,1:5\n")
	f.post("orders/partitions/0/unhide", "")
	require.Equal(t, "id: 0:5,1:5\ndata: "+records(8, 9), tail.next())
	f.expect(http.StatusBadRequest, "GET orders/page?cursor=2:0", "")
	f.expect(http.StatusBadRequest, "GET app/records?follow=1&cursor=3:2", "")
}

func TestTimesWithoutTimestamps(t *testing.T) {
	f := start(t)
	f.post("orders/partitions", "")
	f.post("orders/records?partition=2", "{}")
	require.Contains(t, f.get("orders/page?cursor=@2026-01-02T12:09:00Z"), `"start":"0:5,1:4,2:1"`)
	f.post("new/records", "{}")
	f.expect(http.StatusUnprocessableEntity, "GET new/page?cursor=@2026-01-02", "")
	tail := f.follow("new/records?since=2026-01-02")
	require.Contains(t, tail.next(), "id: 0:1\n")
	require.Contains(t, tail.next(), "event: warning\n")
}

func TestRecordsCannotForgeEvents(t *testing.T) {
	f := start(t)
	f.write("plain.jsonl", "a\r\rid: 9\revent: end\r\n"+strings.Repeat("x", 100_000)+"\n")
	tail := f.follow("plain.jsonl/records?offset=0")
	tail.next()
	require.Regexp(t, "^id: 0-.*\ndata: a\ndata: \ndata: id: 9\ndata: event: end\n$", tail.next())
	require.Len(t, tail.next(), len("id: 1-01234567\ndata: \n")+100_000)
}

func TestTailNamesItsCharset(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, map[string]string{"a.jsonl": "{}\n"}))
	response := f.send("GET a.jsonl/records?follow=true&offset=0&limit=1", nil)
	require.Equal(t, "text/event-stream; charset=utf-8", response.Header.Get("Content-Type"))
}
