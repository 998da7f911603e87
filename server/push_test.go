package server

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/partition"
)

const (
	lokiBody = `{"streams":[{"stream":{"job":"a"},"values":[["1767355200000000000","one"],["1767355200000000000","two"]]}]}`
	bulkBody = `{"index":{}}` + "\n" + `{"ts":1767355200,"job":"a"}` + "\n" + `{"create":{"_index":"app"}}` + "\n" + `{"ts":1767355200,"job":"a"}` + "\n"
)

func (f *fixture) pushJSON(status int, prefix, body string, headers ...string) string {
	f.Helper()
	return f.expect(status, "POST "+prefix+"/loki/api/v1/push", body, append(headers, "Content-Type", "application/json")...)
}

func TestLateLocalTimeIsReported(t *testing.T) {
	var logged logBuffer
	f := start(t, logged.attach)
	const atNoon = `{"streams":[{"values":[["1767355200000000000","{\"time\":\"2026-01-02 %s\"}"]]}]}`
	f.pushJSON(http.StatusNoContent, "", fmt.Sprintf(atNoon, "07:00:00"))
	require.NotContains(t, logged.String(), "without a zone")
	for range 2 {
		f.pushJSON(http.StatusNoContent, "", fmt.Sprintf(atNoon, "07:07:00"))
	}
	require.Regexp(t, `a time without a zone, .* log=inbox`, logged.String())
	require.Equal(t, 1, strings.Count(f.get("inbox/records"), `"local_time"`))
}

func TestKeptLocalTimeIsInTheResponse(t *testing.T) {
	f := start(t)
	const line, document = `"{\"time\":\"2026-01-02 07:07:00\"}"`, `{"time":"2026-01-02 07:07:00","timereported":"2026-01-02T12:00:00Z"}`
	for _, c := range []struct {
		route, body string
		status      int
		reply       string
	}{
		{"/loki/api/v1/push", `{"streams":[{"values":[["1767355200000000000",` + line + `]]}]}`, http.StatusNoContent, `^$`},
		{"/_bulk", `{"index":{}}` + "\n" + document, http.StatusOK, `"errors":false`},
		{"/app/_doc", document, http.StatusCreated, `"created"`},
		{"/v1/logs", `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"observedTimeUnixNano":"1767355200000000000","body":{"stringValue":` + line + `}}]}]}]}`,
			http.StatusOK, `without a zone.*"rejectedLogRecords":"0"`},
	} {
		resp := f.send("POST "+c.route, strings.NewReader(c.body), "Content-Type", "application/json")
		reply, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, c.status, resp.StatusCode)
		require.Contains(t, resp.Header.Get("Jlq-Warning"), "without a zone", c.route)
		require.Regexp(t, c.reply, string(reply))
	}
}

func TestLokiPush(t *testing.T) {
	f := start(t, func(o *Options) { o.MaxBodyBytes = 1000 })
	f.pushJSON(http.StatusNoContent, "", gzipped(t, lokiBody), "Content-Encoding", "gzip")
	block := string(snappy.Encode(nil, []byte("\n\x0d\n\x02{}\x12\x07\x12\x05three")))
	f.expect(http.StatusNoContent, "POST /loki/api/v1/push", block, "Content-Encoding", "snappy")
	f.expect(http.StatusNoContent, "POST /loki/api/v1/push", gzipped(t, block), "Content-Encoding", "gzip")
	f.expect(http.StatusRequestEntityTooLarge, "POST /loki/api/v1/push", string(snappy.Encode(nil, make([]byte, 1001))))

	// After any failure, winston-loki sends the whole batch again.
	require.Contains(t, f.pushJSON(http.StatusOK, "", `{"streams":[{"values":[["1","four"],[]]}]}`), "refused 1 of 2 entries; entry 2: expected")
	require.Contains(t, f.pushJSON(http.StatusBadRequest, "", `{"streams":[{"values":[[]]}]}`), "refused 1 of 1")
	require.Contains(t, f.pushJSON(http.StatusBadRequest, "", `{"streams":[{"entries":[{"line":"five"}]}]}`), `unknown key "entries"`)
	f.pushJSON(http.StatusBadRequest, "", lokiBody[:len(lokiBody)-1])
	var messages []string
	for line := range strings.Lines(f.get("inbox/records")) {
		messages = append(messages, decode[map[string]string](t, line)["message"])
	}
	require.Equal(t, []string{"one", "two", "three", "three", "four"}, messages)
}

func TestBulk(t *testing.T) {
	f := start(t)
	for _, request := range []string{"POST /_bulk?timeout=1m", "PUT /_bulk", "POST /app/_bulk", "PUT /ingest/inbox/app/_bulk"} {
		require.JSONEq(t, `{"took":0,"errors":false,"items":[{"index":{"status":201}},{"create":{"status":201}}]}`, f.expect(http.StatusOK, request, bulkBody))
	}
	require.Equal(t, 6, strings.Count(f.get("inbox/records"), `"_index":"app"`))
	require.Equal(t, records(0, 10), f.get("app/records"), "an index is not a log")
}

func TestPushDestinations(t *testing.T) {
	key, err := audit.GenerateKey("example.com/shop", filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	f := start(t, func(o *Options) { o.SigningKey, o.lockWait = key, time.Nanosecond })
	for _, log := range []string{"orders", "ledger"} {
		f.pushJSON(http.StatusNoContent, "/ingest/"+log, lokiBody)
		f.post("/ingest/"+log+"/_bulk", bulkBody)
		require.Equal(t, 4, strings.Count(f.get(log+"/records"), `"job":"a"`))
	}
	require.Contains(t, f.get("ledger"), `"audit":true`)
	require.Contains(t, f.get("ledger/audit"), `"ok":true`)

	writer, err := partition.Open(f.path("app"), nil)
	require.NoError(t, err)
	f.pushJSON(http.StatusServiceUnavailable, "/ingest/app", lokiBody)
	require.Contains(t, f.expect(http.StatusServiceUnavailable, "POST /ingest/app/_bulk", bulkBody), `"status":503`)
	_, err = io.ReadAll(f.send("POST /ingest/app/_bulk", strings.NewReader(bulkBody), "User-Agent", "").Body)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF, "rsyslog retries only after a broken response")
	require.NoError(t, writer.Close())
	require.Equal(t, records(0, 10), f.get("app/records"))
}

// A cluster has the lowest limit on a record, 1 MiB.
func TestPushOversizedRecord(t *testing.T) {
	t.Parallel()
	f, large := serve(t, connect(t, natstest.Start(t, 1), nil).Path("")), strings.Repeat("x", 1<<20)
	require.Contains(t, f.pushJSON(http.StatusOK, "", strings.Replace(lokiBody, "one", large, 1)), "refused 1 of 2 entries; entry 1")
	require.Regexp(t, `"errors":true,"items":\[{"index":{"status":400,.*{"create":{"status":201}}`, f.post("/_bulk", strings.Replace(bulkBody, "job", large, 1)))
	require.Equal(t, `{"time":"2026-01-02T12:00:00Z","message":"two","job":"a"}
{"ts":1767355200,"job":"a","_index":"app"}
`, f.get("inbox/records"))
}

func TestProbes(t *testing.T) {
	const shipper = "append-token-0123456789"
	f := start(t, func(o *Options) {
		o.AppendTokens = []AppendToken{{Token: shipper, Logs: []string{inbox, "new", "app"}}}
	})
	want := f.get("/")
	require.Contains(t, want, `"version":{"number":"8.`)
	for _, prefix := range []string{"", "/ingest/new", "/ingest/app"} {
		for _, path := range []string{"", "/", "/ready", "/_cat/health", "/_cluster/health", "/_license?human=false", "/pino/_refresh"} {
			if path = prefix + path; path == "" {
				continue
			}
			resp := f.send("HEAD "+path, nil, "Authorization", "Bearer "+shipper)
			require.Equal(t, "Elasticsearch", resp.Header.Get("X-Elastic-Product"), path)
			require.Equal(t, want, f.expect(http.StatusOK, "GET "+path, "", "Authorization", "Bearer "+shipper))
			if path == "/" || path == "/pino/_refresh" { // without such a token, these are the console and no route
				require.Empty(t, f.send("GET "+path, nil, "Authorization", "").Header.Get("X-Elastic-Product"))
				continue
			}
			f.expect(http.StatusUnauthorized, "GET "+path, "", "Authorization", "", "Accept", "application/json")
			f.expect(http.StatusForbidden, "GET "+path, "", "Authorization", "Bearer "+readToken, "Accept", "application/json")
		}
	}
	f.expect(http.StatusForbidden, "GET /ingest/orders/", "", "Authorization", "Bearer "+shipper)
	f.expect(http.StatusNotFound, "GET /ingest/app/_search", "")
	require.NoDirExists(t, f.path("new"))

	// These are curl, a browser, and both behind a proxy that has its own passwords.
	for _, headers := range [][]string{{"Authorization", "", "Accept", "*/*"}, {"Accept", "text/html,application/json"}, {"Authorization", "Basic YTpi"}} {
		require.Contains(t, f.expect(http.StatusOK, "GET /", "", headers...), "<html")
	}
}

func TestPushByHostName(t *testing.T) {
	const shipper = "append-token-0123456789"
	f := start(t, func(o *Options) { o.AppendTokens = []AppendToken{{Token: shipper, Logs: []string{"app"}}} })
	named := []string{"Host", "jlq:7557", "Authorization", "Bearer " + shipper}
	f.pushJSON(http.StatusNoContent, "/ingest/app", lokiBody, named...)
	f.pushJSON(http.StatusNoContent, "/ingest/app/", lokiBody, named...)
	f.expect(http.StatusOK, "POST app/records", "1", named...)
	for _, probe := range []string{"/", "/_license", "/_ilm/policy/filebeat", "/_index_template/filebeat-8", "/_data_stream/filebeat-8"} {
		require.Contains(t, f.expect(http.StatusOK, "GET /ingest/app"+probe, "", named...), `"status":"active"`)
		require.Contains(t, f.expect(http.StatusOK, "GET "+probe, "", "Host", "jlq"), `"status":"active"`)
	}
	challenge := f.send("POST /_bulk", nil, "Host", "jlq", "Authorization", "")
	require.Equal(t, http.StatusUnauthorized, challenge.StatusCode)
	require.Contains(t, challenge.Header.Values("WWW-Authenticate"), `Basic realm="jlq"`)

	// A page whose name was rebound gets nothing, even through a proxy that adds the token.
	f.expect(http.StatusForbidden, "POST app/records", "1", "Host", "jlq", "Origin", "http://jlq")
	f.expect(http.StatusForbidden, "GET app/records", "", "Host", "jlq")
	for _, path := range []string{"/", "/healthz", "/missing"} {
		f.expect(http.StatusForbidden, "GET "+path, "", "Host", "jlq", "Authorization", "Bearer wrong")
	}
}

func TestPushOneDocument(t *testing.T) {
	f := start(t)
	for _, path := range []string{"/system/events", "/ingest/inbox/system/_doc"} {
		require.JSONEq(t, `{"_index":"system","result":"created"}`, f.expect(http.StatusCreated, "POST "+path, "{\n \"ts\": 1767355200\n}"))
		for _, body := range []string{"", "[]", "{", "{}\n{}"} {
			f.expect(http.StatusBadRequest, "POST "+path, body)
		}
	}
	require.Equal(t, strings.Repeat(`{"ts":1767355200,"_index":"system"}`+"\n", 2), f.get("inbox/records"))
}

func TestPushRefusalsAreLogged(t *testing.T) {
	var logged logBuffer
	f := start(t, logged.attach)
	for n := range 150 {
		f.expect(http.StatusUnauthorized, fmt.Sprintf("POST /ingest/%d/_bulk", n), "", "Authorization", "")
	}
	require.Equal(t, 100, strings.Count(logged.String(), "status=401"))
	refused := func(status int, request string) {
		for range 2 {
			f.expect(status, request, "{}", "Content-Type", "application/json")
		}
		require.Equal(t, 1, strings.Count(logged.String(), fmt.Sprintf("request=%q status=%d", request, status)), request)
	}
	refused(http.StatusNotFound, "POST /v1/traces")
	refused(http.StatusNotFound, "POST /ingest/a/logs/_search")
	refused(http.StatusNotFound, "GET /ingest/b/_nodes")
	refused(http.StatusMethodNotAllowed, "POST /ingest/a")
	refused(http.StatusMethodNotAllowed, "PUT /v1/logs/app/records")
	refused(http.StatusBadRequest, "POST /ingest/a/loki/api/v1/push")
	preface := httptest.NewRequest("PRI", "*", nil)
	preface.Host = ""
	f.ServeHTTP(httptest.NewRecorder(), preface)
	require.Contains(t, logged.String(), "gRPC")
	f.expect(http.StatusNotFound, "GET c/typo", "")
	require.NotContains(t, logged.String(), "typo")
	require.NoError(t, f.Server.Close())
	refused(http.StatusServiceUnavailable, "POST /_bulk")
}

func TestPushTimeBeatsAGuess(t *testing.T) {
	f := start(t)
	const sent, own = "2026-01-02T12:00:00Z", "2020-03-01T00:00:00Z"
	for n, c := range []struct{ fields, want string }{
		{`"created_at":"` + own + `"`, sent},
		{`"date":"2020-03-01"`, sent},
		{`"expire_time":"` + own + `"`, sent},
		{`"created":1583020800,"time":0.5`, sent},
		{`"ts":12.5`, sent},
		{`"date":"2019-01-01","timestamp":"` + own + `"`, own},
		{`"created":1583020800,"levelname":"INFO"`, own},
	} {
		log, line := fmt.Sprint("log", n), "{"+c.fields+"}"
		f.pushJSON(http.StatusNoContent, "/ingest/"+log, fmt.Sprintf(`{"streams":[{"values":[["1767355200000000000",%q]]}]}`, line))
		f.post("/ingest/"+log+"/_bulk", fmt.Sprintf(`{"index":{}}`+"\n"+`{%s,"timereported":%q}`, c.fields, sent))
		export := fmt.Sprintf(`{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"observedTimeUnixNano":"1767355200000000000","body":{"stringValue":%q}}]}]}]}`, line)
		f.expect(http.StatusOK, "POST /ingest/"+log+"/v1/logs", export, "Content-Type", "application/json")
		page := decode[struct{ Records []struct{ Time, Data string } }](t, f.get(log+"/page"))
		require.Len(t, page.Records, 3)
		for _, record := range page.Records {
			require.Equal(t, c.want, record.Time, record.Data)
		}
	}
}
