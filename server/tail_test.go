package server

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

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

	f.write("plain.jsonl", "oops\n{}\n")
	tail := f.follow("plain.jsonl/records?offset=0&where=true")
	tail.next()
	require.Contains(t, tail.next(), "event: error\n")
	require.Empty(t, tail.next())
	tail = f.follow("plain.jsonl/records?offset=0&where=true&on_bad=skip")
	tail.next()
	require.Contains(t, tail.next(), "skipped 1 record at 0@0")
	require.Equal(t, "id: 1\ndata: {}\n", tail.next())
}

func TestRecordsCannotForgeEvents(t *testing.T) {
	f := start(t)
	f.write("plain.jsonl", "a\r\rid: 9\revent: end\r\n"+strings.Repeat("x", 100_000)+"\n")
	tail := f.follow("plain.jsonl/records?offset=0")
	tail.next()
	require.Equal(t, "id: 0\ndata: a\ndata: \ndata: id: 9\ndata: event: end\n", tail.next())
	require.Len(t, tail.next(), len("id: 1\ndata: \n")+100_000)
}
