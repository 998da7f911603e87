package bench

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/otlp"
)

// otlpBatch returns n records in OTLP's JSON, like those of a web service with the Go SDK.
func otlpBatch(n int) []byte {
	text := func(key, value string) string {
		return fmt.Sprintf(`{"key":%q,"value":{"stringValue":%q}}`, key, value)
	}
	const schema = `"schemaUrl":"https://opentelemetry.io/schemas/1.37.0"`
	records := make([]string, n)
	for i := range records {
		at := 1772438400_000000000 + int64(i)*1234567
		records[i] = fmt.Sprintf(`{"timeUnixNano":"%d","observedTimeUnixNano":"%d","severityNumber":9,"severityText":"INFO",`+
			`"body":{"stringValue":"request completed for order %d"},"attributes":[%s,%s,{"key":"http.response.status_code","value":{"intValue":"200"}},`+
			`{"key":"duration_ms","value":{"doubleValue":%d.25}},%s],"flags":1,"traceId":"%032x","spanId":"%016x"}`,
			at, at+4321, i, text("http.request.method", "GET"), text("url.path", "/api/orders/"+strconv.Itoa(i)), i%300, text("user.id", "u-"+strconv.Itoa(i%97)), at, at+1)
	}
	return fmt.Appendf(nil, `{"resourceLogs":[{"resource":{"attributes":[%s,%s,%s,%s]},"scopeLogs":[{"scope":{"name":"shop/http"},"logRecords":[%s]}],%s}]}`,
		text("service.name", "shop"), text("telemetry.sdk.language", "go"), text("telemetry.sdk.name", "opentelemetry"), text("telemetry.sdk.version", "1.48.0"),
		strings.Join(records, ","), schema)
}

// BenchmarkIngestOTLP posts batches of 1,000 records. The metric of-ndjson is the rate relative to
// that of the same lines as NDJSON. The two take turns, so that other load affects both alike.
func BenchmarkIngestOTLP(b *testing.B) {
	const size, batches = 1000, 100
	jlq, asJSON := buildJLQ(b), otlpBatch(size)
	var r otlp.Reader
	require.True(b, r.ReadJSON(asJSON))
	bodies := map[string][]byte{"json": asJSON, "x-protobuf": r.Batch}
	var lines []byte
	for line, _ := r.Next(); line != nil; line, _ = r.Next() {
		lines = append(append(lines, line...), '\n')
	}

	for _, encoding := range []string{"x-protobuf", "json"} {
		b.Run(strings.TrimPrefix(encoding, "x-"), func(b *testing.B) {
			s := startServe(b, jlq, b.TempDir())
			post := func(path, kind string, body []byte) time.Duration {
				start := time.Now()
				req, err := http.NewRequest(http.MethodPost, s.url+path, bytes.NewReader(body))
				must(b, err)
				req.Header = http.Header{"Authorization": {"Bearer " + s.token}, "Content-Type": {"application/" + kind}}
				resp, err := http.DefaultClient.Do(req)
				must(b, err)
				_, err = io.Copy(io.Discard, resp.Body)
				must(b, err)
				must(b, resp.Body.Close())
				must(b, mustBe(resp.StatusCode, http.StatusOK))
				return time.Since(start)
			}
			var own, ndjson time.Duration
			for b.Loop() {
				for range batches {
					own += post("v1/logs", encoding, bodies[encoding])
					ndjson += post("v1/logs/plain/records", "x-ndjson", lines)
				}
			}
			stored, err := io.ReadAll(s.open(http.MethodGet, "v1/logs/inbox/records?limit="+strconv.Itoa(size), nil))
			require.NoError(b, err)
			require.True(b, bytes.Equal(lines, stored))
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(b.N*batches*size)/own.Seconds(), "records/s")
			b.ReportMetric(float64(b.N*batches*size)/ndjson.Seconds(), "ndjson-records/s")
			b.ReportMetric(ndjson.Seconds()/own.Seconds(), "of-ndjson")
		})
	}
}
