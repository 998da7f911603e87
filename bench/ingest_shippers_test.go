package bench

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/record/jsonl"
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

// BenchmarkIngest posts batches of 1,000 records in each protocol of shippers.
// "of-NDJSON" is the rate relative to posting the lines that the protocol stores. The two take
// turns with each batch, so that they meet the same load.
func BenchmarkIngest(b *testing.B) {
	const batchSize = 1000
	jlq, set := jlqtest.Binary(b), JSON(50*batchSize)
	nested := func(dst []byte, number protowire.Number, content []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(dst, number, protowire.BytesType), content)
	}
	for _, p := range []struct {
		name, path, contentType string
		encode                  func(records [][]byte) []byte
	}{
		{"otlp-json", "v1/logs", "application/json", func(records [][]byte) []byte { return otlpBatch(len(records)) }},
		{"otlp-protobuf", "v1/logs", "application/x-protobuf", func(records [][]byte) []byte {
			var r otlp.Reader
			require.True(b, r.ReadJSON(otlpBatch(len(records))))
			return r.Batch
		}},
		{"loki-json", "loki/api/v1/push", "application/json", func(records [][]byte) []byte {
			var values [][2]string
			for _, record := range records {
				at, _ := jsonl.Time(record, jsonl.TimeField{})
				values = append(values, [2]string{strconv.FormatInt(at.UnixNano(), 10), string(record)})
			}
			text, err := json.Marshal(values)
			must(b, err)
			return fmt.Appendf(nil, `{"streams":[{"stream":{"job":"shop","env":"production"},"values":%s}]}`, text)
		}},
		{"loki-protobuf", "loki/api/v1/push", "application/x-protobuf", func(records [][]byte) []byte {
			stream := nested(nil, 1, []byte(`{job="shop", env="production"}`))
			for _, record := range records {
				at, _ := jsonl.Time(record, jsonl.TimeField{})
				stamp := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), uint64(at.Unix()))
				stamp = protowire.AppendVarint(protowire.AppendTag(stamp, 2, protowire.VarintType), uint64(at.Nanosecond()))
				stream = nested(stream, 2, nested(nested(nil, 1, stamp), 2, record))
			}
			return snappy.Encode(nil, nested(nil, 1, stream))
		}},
		{"bulk", "_bulk", "application/x-ndjson", func(records [][]byte) (body []byte) {
			for _, record := range records {
				body = fmt.Appendf(body, "{\"create\":{\"_index\":\"logs-shop\"}}\n%s\n", record)
			}
			return body
		}},
	} {
		b.Run(p.name, func(b *testing.B) {
			dir := b.TempDir()
			s := startServe(b, jlq, dir)
			post := func(path, contentType string, body []byte) time.Duration {
				req, err := http.NewRequest(http.MethodPost, s.url+path, bytes.NewReader(body))
				must(b, err)
				req.Header = http.Header{"Authorization": {"Bearer " + s.token}, "Content-Type": {contentType}}
				start := time.Now()
				resp, err := http.DefaultClient.Do(req)
				must(b, err)
				_, err = io.Copy(io.Discard, resp.Body)
				must(b, err)
				must(b, resp.Body.Close())
				must(b, mustBe(resp.StatusCode/100, 2))
				return time.Since(start)
			}
			var bodies, plain [][]byte
			for from := 0; from < set.Len(); from += batchSize {
				bodies = append(bodies, p.encode(set.Batch(from, from+batchSize)))
				post("ingest/first/"+p.path, p.contentType, bodies[len(bodies)-1])
			}
			stored, err := os.ReadFile(RecordsPath(filepath.Join(dir, "first")))
			require.NoError(b, err)
			lines := bytes.SplitAfter(stored, []byte{'\n'})
			require.Len(b, lines, set.Len()+1)
			for i := range bodies {
				plain = append(plain, bytes.Join(lines[i*batchSize:(i+1)*batchSize], nil))
			}

			var own, ndjson []float64
			for b.Loop() {
				for i, body := range bodies {
					own = append(own, post("ingest/own/"+p.path, p.contentType, body).Seconds())
					ndjson = append(ndjson, post("v1/logs/ndjson/records", "application/x-ndjson", plain[i]).Seconds())
				}
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(own)*1e9/batchSize, "ns/rec")
			b.ReportMetric(median(ndjson)/median(own), "of-NDJSON")
		})
	}
}
