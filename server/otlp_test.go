package server

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/otlp"
)

// The module server/clients checks partial success, and decodes the responses with the official types.

func otlpLogs(resource, records string) string {
	return `{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"` + resource + `"}}]},"scopeLogs":[{"logRecords":[` + records + `]}]}]}`
}

// export posts a batch in both encodings, and returns the responses.
func (f *fixture) export(status int, path, batch string) (asJSON, asProtobuf string) {
	f.Helper()
	var r otlp.Reader
	require.True(f, r.ReadJSON([]byte(batch)))
	return f.expect(status, "POST "+path, batch, "Content-Type", "Application/JSON; charset=utf-8"),
		f.expect(status, "POST "+path, string(r.Batch), "Content-Type", "application/x-protobuf")
}

func TestOTLPStoresWhatTheCommandPrints(t *testing.T) {
	f := start(t)
	batch := otlpLogs("web", `{"timeUnixNano":"1772438400000000000","severityNumber":17,"body":{"stringValue":"{\"user\":\"ann\"}"}},`+
		`{"timeUnixNano":"1772438401000000000","body":{"stringValue":"a`+"\xff"+`"}}`)
	printed, err := io.ReadAll(frame.NewReader(strings.NewReader(batch), frame.Options{Kind: frame.OTLP, Batches: new(otlp.Reader)}))
	require.NoError(t, err)
	asJSON, asProtobuf := f.export(http.StatusOK, "/v1/logs", batch)
	require.Equal(t, "{}", asJSON)
	require.Empty(t, asProtobuf)
	require.Equal(t, string(printed)+string(printed), f.get("inbox/records"))

	f.export(http.StatusOK, "/ingest/orders/v1/logs?key=user", batch)
	require.Equal(t, 2, strings.Count(f.get(`orders/records?level=error&where=.user=="ann"`), "\n"))

	f.export(http.StatusOK, "/ingest/untimed/v1/logs", otlpLogs("web", "{}"))
	require.Equal(t, 2, strings.Count(f.get("untimed/records?since=-24h"), "\n"))
}

func TestOTLPRefusesWhatIsNotLogs(t *testing.T) {
	f := start(t)
	for kind, bodies := range map[string][]string{
		"application/json": {`{"resourceSpans":[]}`, `{"resourceMetrics":[{}]}`, `{"msg":"x"}`, records(0, 2), "[]", `{"resource_spans":[]}`,
			`{"resourceLogs":[{"instrumentationLibraryLogs":[{}]}]}`, otlpLogs("web", `{},1`)},
		"application/x-protobuf": {otlpLogs("web", "{}"), records(0, 2), "hi", "\x0a\x05\x12", "\x0a\x07\x12\x05\x12\x03\x0a\x01x"},
	} {
		for _, body := range bodies {
			resp := f.send("POST /v1/logs", strings.NewReader(body), "Content-Type", kind)
			require.Equal(t, []any{http.StatusBadRequest, kind}, []any{resp.StatusCode, resp.Header.Get("Content-Type")}, body)
		}
		f.expect(http.StatusOK, "POST /v1/logs", "", "Content-Type", kind)
	}
	f.export(http.StatusOK, "/v1/logs", "{}")
	f.export(http.StatusOK, "/v1/logs", otlpLogs("web", ""))
	require.JSONEq(t, `{"message":"unsupported content type \"text/plain\"; send application/x-protobuf or application/json"}`,
		f.expect(http.StatusUnsupportedMediaType, "POST /v1/logs", "{}", "Content-Type", "text/plain"))
	require.NoDirExists(t, f.path("inbox"))
}

func TestOTLPMemoryIsBounded(t *testing.T) {
	f := start(t)
	f.bodyBytes.limit = 1 << 20
	for _, batch := range []string{otlpLogs(strings.Repeat("x", 10_000), strings.Repeat("{},", 100)+"{}"), otlpLogs("", strings.Repeat("{},", 5000)+"{}")} {
		asJSON, _ := f.export(http.StatusRequestEntityTooLarge, "/v1/logs", batch)
		require.Contains(t, asJSON, "send smaller batches")
	}
	require.NoDirExists(t, f.path("inbox"))
}

func TestOTLPReadsSnakeCase(t *testing.T) {
	f := start(t)
	const record = `{"time_unix_nano":"1790000000000000000","severity_text":"ERROR","body":{"string_value":"snake"}}`
	f.expect(http.StatusOK, "POST /v1/logs", `{"resourceLogs":[{"scope_logs":[{"logRecords":[`+record+`]}]}]}`, "Content-Type", "application/json")
	require.JSONEq(t, `{"time":"2026-09-21T14:13:20Z","level":"ERROR","message":"snake"}`, f.get("inbox/records"))
}

func TestTimesWithAnExponentAreExact(t *testing.T) {
	f := start(t)
	f.export(http.StatusOK, "/v1/logs", otlpLogs("web", `{"timeUnixNano":1.772441390123e+18}`))
	f.pushJSON(http.StatusNoContent, "", `{"streams":[{"values":[[1.772441390123e+18,"a"],["1.772441390123e+18","b"]]}]}`)
	require.Equal(t, 4, strings.Count(f.get("inbox/records"), `"time":"2026-03-02T08:49:50.123Z"`), f.get("inbox/records"))
}
