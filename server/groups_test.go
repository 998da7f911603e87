package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/service/inspect"
)

// delivery is a leased message.
type delivery struct {
	Receipt   string          `json:"receipt"`
	ID        string          `json:"id"`
	Partition int             `json:"partition"`
	Offset    uint64          `json:"offset"`
	Attempts  int             `json:"attempts"`
	Record    json.RawMessage `json:"record,omitempty"`
	RecordB64 []byte          `json:"record_b64,omitzero"`
}

// fetched is the response to a fetch.
type fetched struct {
	Messages []delivery `json:"messages"`
	notes
}

func (f *fixture) fetch(path string) []delivery {
	f.Helper()
	return decode[fetched](f, f.post(path, "")).Messages
}

// receipts returns the body of an ack or nack.
func receipts(messages []delivery, more string) string {
	var list []string
	for _, m := range messages {
		list = append(list, `"`+m.Receipt+`"`)
	}
	return `{"receipts":[` + strings.Join(list, ",") + `]` + more + `}`
}

func (f *fixture) backlog(path string) inspect.Backlog {
	f.Helper()
	return decode[inspect.Backlog](f, f.get(path))
}

// fetching reports whether a fetch is reading or waiting for messages.
func (f *fixture) fetching() (active bool) {
	f.consumers.mu.Lock()
	defer f.consumers.mu.Unlock()
	for _, con := range f.consumers.byKey {
		con.mu.RLock()
		active = active || con.membership != nil && len(con.membership.turn) > 0
		con.mu.RUnlock()
	}
	return active
}

func TestFetchAndAck(t *testing.T) {
	f := start(t)
	first := f.fetch("app/groups/g/fetch?limit=4&lease=1h")
	require.Len(t, first, 4)
	require.Equal(t, delivery{first[1].Receipt, "0@1", 0, 1, 1, json.RawMessage(strings.TrimSpace(records(1, 2))), nil}, first[1])
	rest := f.fetch("app/groups/g/fetch?lease=1h")
	require.Len(t, rest, 6)
	require.Empty(t, f.fetch("app/groups/g/fetch?wait=0s"))

	require.JSONEq(t, `{"count":4}`, f.post("app/groups/g/ack", receipts(first, "")))
	require.EqualValues(t, 6, f.backlog("app/groups/g").Lag, "an ack is committed before the response")
	e := decode[apiError](t, f.expect(http.StatusConflict, "POST app/groups/g/ack", receipts([]delivery{first[0], rest[0]}, "")))
	require.Equal(t, []string{first[0].Receipt}, e.Expired)
	require.Contains(t, f.get("app/groups/g"), `"name":"jlq serve"`)
	for _, body := range []string{"", "{}", `{"receipt":"x"}`, `{"receipts":[]} 1`} {
		f.expect(http.StatusBadRequest, "POST app/groups/g/ack", body)
	}
	f.expect(http.StatusBadRequest, "POST app/groups/G/fetch", "")
	f.expect(http.StatusNotFound, "GET app/groups/other", "")

	// Closing returns the leased messages without counting an attempt.
	require.NoError(t, f.Server.Close())
	f = serve(t, f.dir)
	f.expect(http.StatusConflict, "POST app/groups/g/ack", receipts(rest[1:], ""))
	again := f.fetch("app/groups/g/fetch")
	require.Len(t, again, 5)
	require.Equal(t, "0@5 1", fmt.Sprint(again[0].ID, " ", again[0].Attempts))
}

func TestFetchWaits(t *testing.T) {
	f := start(t)
	require.Empty(t, f.fetch("app/groups/g/fetch?start=end&wait=1ms"))
	arrived := f.async("POST app/groups/g/fetch?wait=5m&lease=1h", nil)
	f.await(f.fetching)
	f.post("app/records", "null")
	require.Contains(t, arrived(), `"offset":10,"attempts":1,"record":null}`)

	// A log with the same name has its own groups.
	testplan.NeedUnix(t, "Windows cannot rename a directory that holds an open file")
	require.NoError(t, os.Rename(f.path("app"), f.path("old")))
	f.post("app/records", "1")
	require.Equal(t, "0@0", f.fetch("app/groups/g/fetch?wait=5m")[0].ID)

	f.write("plain.jsonl", "not json\n")
	require.Equal(t, "not json", string(f.fetch("plain.jsonl/groups/g/fetch")[0].RecordB64))
}

func TestWorkOfAVanishedClientIsRedelivered(t *testing.T) {
	f := start(t)
	lost := f.fetch("orders/groups/g/fetch?limit=3&lease=1ms")
	attempts := map[string]int{}
	for f.backlog("orders/groups/g").Lag > 0 {
		messages := f.fetch("orders/groups/g/fetch?limit=2&wait=5m&lease=1h")
		for _, m := range messages {
			attempts[m.ID] += m.Attempts
		}
		f.post("orders/groups/g/ack", receipts(messages, ""))
	}
	require.Len(t, attempts, 10)
	for _, m := range lost {
		require.Equal(t, 2, attempts[m.ID])
	}
	f.expect(http.StatusConflict, "POST orders/groups/g/ack", receipts(lost, ""))
}

func TestPoisonRecordDoesNotKillItsBatch(t *testing.T) {
	f := start(t, func(o *Options) { o.MaxAttempts, o.RetryDelay = 2, time.Nanosecond })
	const g = "app/groups/g"
	f.post(g+"/nack", receipts(f.fetch(g+"/fetch?limit=5&lease=1h"), ""))
	for f.backlog(g).Lag > 0 {
		messages, answer := f.fetch(g+"/fetch?wait=5m&lease=1h"), "/ack"
		if slices.ContainsFunc(messages, func(m delivery) bool { return m.Offset == 2 }) {
			answer = "/nack"
		}
		f.post(g+answer, receipts(messages, ""))
	}
	require.Regexp(t, `^\{"count":1,.*"offset":2,"attempts":2`, f.get(g+"/dead"))
}

func TestDeadLetters(t *testing.T) {
	f := start(t)
	const g = "app/groups/g/"
	messages := f.fetch(g + "fetch?lease=1h")
	f.post(g+"nack", receipts(messages[:1], ""))
	f.post(g+"nack", receipts(messages[1:4], `,"dead":true,"error":"<bad>"`))
	f.post(g+"ack", receipts(messages[4:], ""))
	require.Equal(t, 2, f.fetch(g + "fetch?lease=1h&wait=5m")[0].Attempts)
	list := decode[struct {
		Count int
		Dead  []group.DeadLetter
	}](t, f.get(g+"dead?skip=1&limit=1"))
	require.Equal(t, "3 1 2 <bad>", fmt.Sprint(list.Count, len(list.Dead), list.Dead[0].Offset, " "+list.Dead[0].Error))

	f.expect(http.StatusBadRequest, "POST "+g+"dead/redrive", "{}")
	f.expect(http.StatusNotFound, "GET app/groups/other/dead", "")
	require.Contains(t, f.expect(http.StatusNotFound, "POST "+g+"dead/redrive", `{"ids":["0@2","0@9"]}`), "changed 1 dead letter; ")
	redriven := f.fetch(g + "fetch?wait=5m&lease=1h")
	require.Equal(t, "0@2", redriven[0].ID)
	f.post(g+"ack", receipts(redriven, ""))
	require.EqualValues(t, 2, f.backlog("app/groups/g").DeadLetters)
	require.JSONEq(t, `{"count":2}`, f.post(g+"dead/skip", `{"all":true}`))
	require.JSONEq(t, `{"count":0,"dead":[]}`, f.get(g+"dead"))
}

func TestSeek(t *testing.T) {
	f := start(t)
	const g = "orders/groups/g/"
	f.expect(http.StatusNotFound, "POST "+g+"seek?to=end", "")
	f.expect(http.StatusBadRequest, "POST "+g+"seek", "")
	f.expect(http.StatusBadRequest, "POST "+g+"seek?to=1:2", "")
	f.post(g+"seek?to=-1&create=true", "")
	leased := f.fetch(g + "fetch?lease=1h")
	require.Len(t, leased, 2)

	require.Contains(t, f.post(g+"seek?to=orders-1@1&dry_run=true", ""), `{"moved":[{"partition":1,"from":4,"to":1}],`)
	f.post(g+"ack", receipts(leased[:1], ""))
	f.post(g+"seek?to=@2026-01-02T12:06:00Z", "")
	f.expect(http.StatusConflict, "POST "+g+"ack", receipts(leased[1:], ""))
	require.Len(t, f.fetch(g+"fetch"), 4)

	outside, err := group.Open(f.path("app"), "g", nil)
	require.NoError(t, err)
	member, err := outside.Join(t.Context())
	require.NoError(t, err)
	require.Contains(t, f.expect(http.StatusConflict, "POST app/groups/g/seek?to=3", ""), "stop that consumer")
	require.NoError(t, member.Close())
}

func TestIdleServerLeavesTheGroup(t *testing.T) {
	f := start(t)
	messages := f.fetch("app/groups/g/fetch?lease=1h")
	require.True(t, f.backlog("app/groups/g").Active)
	f.post("app/groups/g/ack", receipts(messages, ""))
	f.await(func() bool {
		f.consumers.mu.Lock()
		defer f.consumers.mu.Unlock()
		for _, con := range f.consumers.byKey {
			con.used = time.Now().Add(-time.Hour)
		}
		return len(f.consumers.byKey) == 0
	})
	require.False(t, f.backlog("app/groups/g").Active)
}

func TestChangePartitions(t *testing.T) {
	testplan.Concurrent(t)
	f := start(t)
	f.post("orders/records", "1\n2") // opens the writers
	require.Contains(t, f.post("orders/partitions?count=2", ""), `"partitions":4`)
	f.post("orders/partitions/1/hide?from=producers", "")
	f.expect(http.StatusConflict, "POST orders/records?partition=1", "1")
	require.Len(t, decode[stored](t, f.post("orders/records", strings.Repeat("1\n", 12))).Partitions, 3)
	require.Contains(t, f.expect(http.StatusConflict, "DELETE orders/partitions/1", ""), "not hidden from consumers")
	f.post("orders/partitions/1/hide", "")
	require.Contains(t, f.get("orders"), `{"partition":1,"start":0,"next":6,"bytes":259,"hidden":"from all"}`)
	require.Contains(t, f.expect(http.StatusOK, "DELETE orders/partitions/1?dry_run=true", ""), `"done":false`)
	require.Contains(t, f.expect(http.StatusOK, "DELETE orders/partitions/1", ""), `"done":true`)
	require.NoDirExists(t, f.path("orders/1"))
	require.JSONEq(t, `{"count":18}`, f.get("orders/count"))

	f.post("orders/partitions/0/hide", "")
	require.NotContains(t, f.post("orders/partitions/0/unhide", ""), "hidden")
	require.Len(t, f.fetch("orders/groups/g/fetch?limit=1&lease=1h"), 1)
	require.Contains(t, f.expect(http.StatusConflict, "DELETE orders/partitions/2?force=true", ""), "hide the partition first")
	f.post("orders/groups/g/seek?to=start", "") // leaves the group
	require.Contains(t, f.expect(http.StatusOK, "DELETE orders/partitions/2?force=true", ""), `"done":true`)
	f.expect(http.StatusNotFound, "POST orders/partitions/1/hide", "")
	f.expect(http.StatusBadRequest, "POST orders/partitions/x/hide", "")
	f.expect(http.StatusBadRequest, "POST orders/partitions?count=10000", "")
	f.expect(http.StatusBadRequest, "POST app/partitions", "")
}

func TestConcurrentFetchesGetDifferentMessages(t *testing.T) {
	f := start(t)
	var replies []func() string
	for range 10 {
		replies = append(replies, f.async("POST orders/groups/g/fetch?limit=1&wait=5m&lease=1h", nil))
	}
	ids := map[string]bool{}
	for _, reply := range replies {
		ids[decode[fetched](t, strings.TrimPrefix(reply(), "200 ")).Messages[0].ID] = true
	}
	require.Len(t, ids, 10)
}

func TestFetchAcrossRotation(t *testing.T) {
	testplan.Concurrent(t)
	f := start(t)
	f.write("plain.jsonl", "1\n2\n")
	old := f.fetch("plain.jsonl/groups/g/fetch?lease=1h")
	require.Len(t, old, 2)
	require.NoError(t, os.Rename(f.path("plain.jsonl"), f.path("plain.jsonl.1")))
	f.write("plain.jsonl", "3\n")
	require.Empty(t, f.fetch("plain.jsonl/groups/g/fetch?wait=0s"), "a client must not wait for its own acks")
	f.post("plain.jsonl/groups/g/ack", receipts(old, ""))
	next := f.fetch("plain.jsonl/groups/g/fetch?wait=0s")
	require.Len(t, next, 1)
	require.Equal(t, "3", string(next[0].Record))
	f.post("plain.jsonl/groups/g/ack", receipts(next, ""))

	// A partition that has failed for good must not look empty after the first error.
	f.write("plain.jsonl", "4\n5\n")
	for failures := 0; failures < 3; {
		reply := f.send("POST plain.jsonl/groups/g/fetch?wait=100ms", nil)
		body, err := io.ReadAll(reply.Body)
		require.NoError(t, errors.Join(err, reply.Body.Close()))
		if strings.Contains(string(body), "truncated or rewritten") {
			failures++
		} else {
			require.JSONEq(t, `{"messages":[]}`, string(body))
		}
	}
}

// An empty response would tell the client that it has drained the log.
func TestShutdownDuringRotation(t *testing.T) {
	f := start(t)
	f.write("plain.jsonl", "1\n")
	require.Len(t, f.fetch("plain.jsonl/groups/g/fetch?lease=1h"), 1) // the lease keeps the group in the old file
	require.NoError(t, os.Rename(f.path("plain.jsonl"), f.path("plain.jsonl.1")))
	f.write("plain.jsonl", "2\n")
	polled := f.async("POST plain.jsonl/groups/g/fetch?wait=5m", nil)
	f.await(f.joined().member.Rotating)
	require.NoError(t, f.Server.Close())
	require.Equal(t, `503 {"error":"the server is shutting down"}`, polled())
}

// The response to a fetch is written by hand, and must be what encoding/json makes of it.
func TestFetchedEncoding(t *testing.T) {
	f := start(t)
	lines := "{ \"a\" : \"<b> \\\" \u2028\" }\r\nnot JSON\n\n\"\xff\"\n"
	require.NoError(t, os.WriteFile(filepath.Join(f.dir, "odd.jsonl"), []byte("{}\n"+lines), 0o600))
	reply := f.post("odd.jsonl/groups/g/fetch", "")
	decoded := decode[fetched](t, reply)
	require.Len(t, decoded.Messages, 4)
	require.Equal(t, "not JSON", string(decoded.Messages[2].RecordB64))
	want, err := encodeJSON(decoded)
	require.NoError(t, err)
	// encoding/json escapes U+2028 even in a json.RawMessage, whereas a fetch sends it as it is stored.
	require.Equal(t, strings.ReplaceAll(strings.TrimSpace(string(want)), `\u2028`, "\u2028"), strings.TrimSpace(reply))
}

func TestHidingAPartitionFailsNoFetch(t *testing.T) {
	f := start(t)
	const fetch = "orders/groups/g/fetch?wait=0s&start=end"
	require.Empty(t, f.fetch(fetch))
	f.post("orders/partitions/1/hide", "")
	for holds := true; holds; time.Sleep(10 * time.Millisecond) {
		holds = false
		f.consumers.mu.Lock()
		for _, con := range f.consumers.byKey {
			con.mu.RLock()
			holds = con.membership != nil && slices.Contains(con.membership.member.Partitions(), 1)
			con.mu.RUnlock()
		}
		f.consumers.mu.Unlock()
		require.Empty(t, f.fetch(fetch))
	}
}
