package server

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// logBuffer collects what a server logs.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func (b *logBuffer) attach(o *Options) { o.Logger = slog.New(slog.NewTextHandler(b, nil)) }

func TestAppendSkipsBadLines(t *testing.T) {
	var logged logBuffer
	f := start(t, logged.attach)
	const body = "{\"n\":1}\npanic: oops\n\"\xff\"\n{\"n\":2}\n"
	require.Contains(t, f.expect(http.StatusBadRequest, "POST app/records", body), "on_bad=skip")
	for _, log := range []string{"new", "new", "orders", "new.jsonl"} {
		result := decode[stored](t, f.post(log+"/records?on_bad=skip", body))
		require.Equal(t, []int{2, 2, 2}, []int{int(result.Count), result.Skipped, len(result.Warnings)}, log)
		require.Contains(t, result.Warnings[1], "skipped line 3: ")
	}
	require.Equal(t, strings.Repeat("{\"n\":1}\n{\"n\":2}\n", 2), f.get("new/records"))

	// A batch without a good line must not block its shipper either.
	require.Equal(t, 1, decode[stored](t, f.post("none/records?on_bad=skip", "oops")).Skipped)
	require.JSONEq(t, `{"count":0}`, f.post("none/records?on_bad=skip", "\n"))
	require.Contains(t, f.expect(http.StatusBadRequest, "POST none/records?on_bad=skip&wrap_text=true", gzipped(t, body)), "Content-Encoding: gzip")
	require.NoDirExists(t, f.path("none"))
	f.expect(http.StatusConflict, "POST app/records?on_bad=skip&expect=3", "oops")

	require.Contains(t, f.get("/metrics"), `jlq_server_refused_records_total{route="POST /v1/logs/{log}/records"} 9`)
	require.Equal(t, 1, strings.Count(logged.String(), `msg="refused records of a batch" log=new client`), "once a minute")
	require.Equal(t, 1, strings.Count(logged.String(), `msg="refused a batch" log=app`), "not for a conflict")
}

func TestAppendWrapsText(t *testing.T) {
	testplan.From(t, testplan.CI)
	f := start(t)
	require.JSONEq(t, `{"first":0,"count":3,"wrapped":2}`, f.post("text/records?wrap_text=true", "{\"n\":1}\npanic: \"oops\"\r\n\n\xff"))
	require.Equal(t, `{"n":1}`+"\n", f.get("text/records?offset=0:1"))
	var messages []string
	for _, e := range decode[struct{ Records []entry }](t, f.get("text/page?offset=1")).Records {
		require.WithinDuration(t, time.Now(), e.Time, 24*time.Hour)
		messages = append(messages, e.Message)
	}
	require.Equal(t, []string{`panic: "oops"`, `\xff`}, messages)

	// Escapes make this line too large for one record.
	result := decode[stored](t, f.post("orders/records?wrap_text=true", strings.Repeat("\x01", 16<<20/6)))
	require.Equal(t, []int{2, 1, 1}, []int{int(result.Count), result.Wrapped, len(result.Partitions)}, "the parts stay together")
	require.JSONEq(t, `{"count":1}`, f.get("orders/count?grep=partial"))
}

func TestAppendArrays(t *testing.T) {
	f := start(t)
	const two = "{\"a\":1}\n{\"a\":[2]}\n"
	for i, body := range []string{`[{"a":1},{"a":[2]}]`, "[\n  {\"a\": 1},\n  {\n\"a\": [2]}\n]\n", `{"logs":[{"a":1},{"a":[2]}]}`, `[{"a":1}][{"a":[2]}]`} {
		log := fmt.Sprint("split", i)
		require.JSONEq(t, `{"first":0,"count":2}`, f.post(log+"/records?input=array", body))
		require.Equal(t, two, f.get(log+"/records"))
	}
	require.JSONEq(t, `{"count":0}`, f.post("app/records?input=array", "[]"))
	// winston sends a single object when it does not batch.
	require.JSONEq(t, `{"first":10,"count":1}`, f.post("app/records?input=array", `{"level":"info","message":"m","users":[{"id":1},{"id":2}]}`))
	require.Contains(t, f.post("app/records?input=array", `{"host":"a","logs":[{"a":1},{"a":2}]}`), `"count":1,"warnings"`)
	require.Contains(t, f.expect(http.StatusBadRequest, "POST app/records?input=array", `[{"a":1},{"a":`), "truncated")
	require.Contains(t, f.expect(http.StatusBadRequest, "POST app/records?input=array", `[{"a":1},{"a":NaN}]`), "element 2")
	require.Contains(t, f.post("app/records?input=array&on_bad=skip", `[{"a":1},{"a":NaN},{"a":3}]`), `"count":2,"skipped":1`)
	require.Contains(t, f.expect(http.StatusBadRequest, "POST app/records", "[\n{}\n]"), "input=array")

	for body, warned := range map[string]bool{`[{"a":1}]`: true, `{"logs":[{"a":1}]}`: true, `[1,2]`: false, `{"msg":"m","items":[{}]}`: false} {
		result := decode[stored](t, f.post("app/records", body))
		require.EqualValues(t, 1, result.Count)
		require.Equal(t, warned, result.Warnings != nil, body)
		require.Nil(t, decode[stored](t, f.post("app/records?input=lines", body)).Warnings)
	}
}

func TestZstdBody(t *testing.T) {
	f := start(t, func(o *Options) { o.MaxBodyBytes = 1000 })
	send := func(status int, text string, cut int) string {
		var out strings.Builder
		w, err := zstd.NewWriter(&out, zstd.WithEncoderConcurrency(1))
		require.NoError(t, err)
		_, err = w.Write([]byte(text))
		require.NoError(t, err)
		require.NoError(t, w.Flush()) // as a stream, whose size is unknown
		require.NoError(t, w.Close())
		return f.expect(status, "POST app/records", out.String()[:out.Len()-cut], "Content-Encoding", "zstd")
	}
	full := strings.Repeat("1\n", 500)
	require.JSONEq(t, `{"first":10,"count":500}`, send(http.StatusOK, full, 0))
	send(http.StatusRequestEntityTooLarge, full+"1", 0)
	for cut := 1; cut < 12; cut++ {
		send(http.StatusBadRequest, full, cut)
	}
	f.expect(http.StatusBadRequest, "POST app/records", "1\n2\n3\n", "Content-Encoding", "zstd")
	require.JSONEq(t, `{"count":510}`, f.get("app/count"))
}

func TestSlowUploadsReserveOnlyWhatArrived(t *testing.T) {
	f := start(t)
	const uploads = 16
	for range uploads {
		conn, err := net.Dial("tcp", f.web.Listener.Addr().String())
		require.NoError(t, err)
		defer conn.Close()
		_, err = fmt.Fprintf(conn, "POST /v1/logs/app/records HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n{", token, 32<<20-1)
		require.NoError(t, err)
	}
	f.await(func() bool { return f.bodyBytes.used.Load() >= uploads*16<<10 })
	require.Less(t, f.bodyBytes.used.Load(), int64(1<<20))
	f.post("app/records", "1")
}

func TestNewLogsGetRetention(t *testing.T) {
	var logged logBuffer
	f := start(t, logged.attach, func(o *Options) { o.NewKeepBytes, o.NewMaxAge = 32<<10, 8*time.Hour })
	for _, log := range []string{"app", "new", "new.jsonl"} {
		f.post(log+"/records", "1")
		config, _, err := partition.ReadConfig(f.path(log), nil)
		require.NoError(t, err)
		want := map[string]partition.Config{"new": {MaxBytes: 32 << 10, MaxAge: 8 * time.Hour}}
		require.Equal(t, want[log], config, log)
		require.Equal(t, log != "new", strings.Contains(logged.String(), `'jlq config'" log=`+log+"\n"), log)
	}
	f.post("new/records", records(0, 3000))
	f.await(func() bool { return decode[struct{ Count int }](t, f.get("new/count")).Count < 3000 })
}

func TestNumberOfLogsIsLimited(t *testing.T) {
	f := start(t, func(o *Options) { o.MaxLogs = 3 })
	f.write("notes.txt", "not a log")
	f.post("third/records", "1")
	require.Contains(t, f.expect(http.StatusConflict, "POST fourth/records", "1"), "--max-logs")
	require.NoDirExists(t, f.path("fourth"))
	f.post("third/records", "2")
}
