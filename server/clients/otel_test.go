// Package clients checks the server against real log shippers. It is a separate module, so that
// jlq does not depend on them.
package clients

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlplog/otlploghttp"
	otellog "go.opentelemetry.io/otel/log"
	sdklog "go.opentelemetry.io/otel/sdk/log"
	collector "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	logs "go.opentelemetry.io/proto/otlp/logs/v1"
	metrics "go.opentelemetry.io/proto/otlp/metrics/v1"
	resource "go.opentelemetry.io/proto/otlp/resource/v1"
	trace "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/otlp"
	"example.com/jlq/server"
)

const otelToken = "0123456789abcdef"

// otelServer serves an empty directory.
type otelServer struct {
	*testing.T
	*server.Server
}

func startOTel(t *testing.T) otelServer {
	s, err := server.New(t.TempDir(), &server.Options{Token: otelToken, Write: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return otelServer{t, s}
}

func (s otelServer) call(status int, method, path, kind string, body []byte) *httptest.ResponseRecorder {
	req, resp := httptest.NewRequest(method, "http://localhost"+path, bytes.NewReader(body)), httptest.NewRecorder()
	req.Header = http.Header{"Authorization": {"Bearer " + otelToken}, "Content-Type": {kind}}
	s.ServeHTTP(resp, req)
	require.Equal(s, status, resp.Code, "%s", resp.Body)
	return resp
}

func (s otelServer) records(log, query string) string {
	return s.call(http.StatusOK, http.MethodGet, "/v1/logs/"+log+"/records?"+query, "", nil).Body.String()
}

// export sends a request to the log that is named after the encoding, and decodes the response.
func (s otelServer) export(status int, encoding string, request, response proto.Message) {
	marshal, unmarshal := proto.Marshal, proto.Unmarshal
	if encoding == "json" {
		marshal, unmarshal = protojson.Marshal, protojson.Unmarshal
	}
	body, err := marshal(request)
	require.NoError(s, err)
	resp := s.call(status, http.MethodPost, "/ingest/"+encoding+"/v1/logs", "application/"+encoding, body)
	require.Equal(s, "application/"+encoding, resp.Header().Get("Content-Type"))
	require.NoError(s, unmarshal(resp.Body.Bytes(), response))
}

func TestOTelSDK(t *testing.T) {
	for name, c := range map[string]struct {
		options  []otlploghttp.Option
		failures int32
	}{
		"defaults": {},
		"gzip":     {options: []otlploghttp.Option{otlploghttp.WithCompression(otlploghttp.GzipCompression)}},
		"retry": {failures: 1, options: []otlploghttp.Option{
			otlploghttp.WithRetry(otlploghttp.RetryConfig{Enabled: true, InitialInterval: time.Millisecond, MaxInterval: time.Millisecond, MaxElapsedTime: time.Hour})}},
	} {
		t.Run(name, func(t *testing.T) {
			// A server that has been closed refuses with 503.
			s, closed := startOTel(t), startOTel(t)
			require.NoError(t, closed.Close())
			var requests atomic.Int32
			web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				if requests.Add(1) <= c.failures {
					closed.ServeHTTP(w, req)
				} else {
					s.ServeHTTP(w, req)
				}
			}))
			defer web.Close()
			t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", web.URL)
			t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "Authorization=Bearer%20"+otelToken)
			t.Setenv("OTEL_SERVICE_NAME", "shop")
			exporter, err := otlploghttp.New(t.Context(), c.options...)
			require.NoError(t, err)
			provider := sdklog.NewLoggerProvider(sdklog.WithProcessor(sdklog.NewBatchProcessor(exporter)))
			for n := range 10 {
				var record otellog.Record
				record.SetSeverity([]otellog.Severity{otellog.SeverityInfo, otellog.SeverityError}[n%2])
				record.SetBody(attribute.StringValue("paid"))
				record.AddAttributes(attribute.Int("n", n))
				provider.Logger("checkout").Emit(t.Context(), record)
			}
			require.NoError(t, provider.Shutdown(t.Context()))

			require.Greater(t, requests.Load(), c.failures)
			require.Equal(t, 5, strings.Count(s.records("inbox", "level=error&since=-24h"), "\n"))
			require.Regexp(t, `^{"time":"[^"]+","level":"ERROR","message":"paid","scope":{"name":"checkout"},"severity_number":17,"n":3,"service.name":"shop",`+
				`.*"resource":{"schemaUrl":"https://opentelemetry.io/[^"]+"}}\n$`, s.records("inbox", "where=.n==3"))
		})
	}
}

func TestOTLPResponses(t *testing.T) {
	s := startOTel(t)
	large := &common.AnyValue{Value: &common.AnyValue_StringValue{StringValue: strings.Repeat("x", 1<<20)}}
	var attributes []*common.KeyValue
	for range 16 {
		attributes = append(attributes, &common.KeyValue{Value: large})
	}
	for _, encoding := range []string{"x-protobuf", "json"} {
		var response collector.ExportLogsServiceResponse
		s.export(http.StatusOK, encoding, &logs.LogsData{}, &response)
		require.Nil(t, response.PartialSuccess)

		records := []*logs.LogRecord{{}, {Attributes: attributes}, {}}
		s.export(http.StatusOK, encoding, &logs.LogsData{ResourceLogs: []*logs.ResourceLogs{{ScopeLogs: []*logs.ScopeLogs{{LogRecords: records}}}}}, &response)
		require.EqualValues(t, 1, response.PartialSuccess.GetRejectedLogRecords())
		require.Contains(t, response.PartialSuccess.GetErrorMessage(), "log record 2: ")

		for _, other := range []proto.Message{
			&trace.TracesData{ResourceSpans: []*trace.ResourceSpans{{ScopeSpans: []*trace.ScopeSpans{{Spans: []*trace.Span{{TraceId: make([]byte, 16)}}}}}}},
			&metrics.MetricsData{ResourceMetrics: []*metrics.ResourceMetrics{{ScopeMetrics: []*metrics.ScopeMetrics{{Metrics: []*metrics.Metric{{Name: "up"}}}}}}},
		} {
			var failure status.Status
			s.export(http.StatusBadRequest, encoding, other, &failure)
			require.Contains(t, failure.Message, "metrics")
		}
		require.Equal(t, 2, strings.Count(s.records(encoding, ""), "\n"))
	}
}

// otlpGenerator makes random batches.
type otlpGenerator struct{ *rand.Rand }

func oneOf[T any](g otlpGenerator, values ...T) T { return values[g.IntN(len(values))] }

func some[T any](g otlpGenerator, element func() T) (list []T) {
	for range g.IntN(4) {
		list = append(list, element())
	}
	return list
}

func (g otlpGenerator) text() string {
	return oneOf(g, "", "a", "b", "time", "level", "message", "service.name", "<é\u2028😀>", "\"\\\n\r\t\x00", `{"a": [1]}`, strings.Repeat("long", 40))
}

// value returns an AnyValue, and what encoding/json decodes from its plain form.
func (g otlpGenerator) value(depth int) (*common.AnyValue, any) {
	switch g.IntN(min(8, 6+2*depth)) {
	case 0:
		text := g.text()
		return &common.AnyValue{Value: &common.AnyValue_StringValue{StringValue: text}}, text
	case 1:
		b := g.IntN(2) == 0
		return &common.AnyValue{Value: &common.AnyValue_BoolValue{BoolValue: b}}, b
	case 2:
		n := int64(g.Uint64()) >> g.IntN(64)
		return &common.AnyValue{Value: &common.AnyValue_IntValue{IntValue: n}}, float64(n)
	case 3:
		x := oneOf(g, 0, g.NormFloat64(), math.Float64frombits(g.Uint64()), math.NaN(), math.Inf(1), math.Inf(-1))
		v := &common.AnyValue{Value: &common.AnyValue_DoubleValue{DoubleValue: x}}
		if name, ok := map[string]string{"NaN": "NaN", "+Inf": "Infinity", "-Inf": "-Infinity"}[fmt.Sprint(x)]; ok {
			return v, name
		}
		return v, x
	case 4:
		data := some(g, func() byte { return byte(g.Uint32()) })
		return &common.AnyValue{Value: &common.AnyValue_BytesValue{BytesValue: data}}, base64.StdEncoding.EncodeToString(data)
	case 6:
		list, plain := &common.ArrayValue{}, []any{}
		for range g.IntN(4) {
			v, p := g.value(depth - 1)
			list.Values, plain = append(list.Values, v), append(plain, p)
		}
		return &common.AnyValue{Value: &common.AnyValue_ArrayValue{ArrayValue: list}}, plain
	case 7:
		list, plain := &common.KeyValueList{}, map[string]any{}
		for range g.IntN(4) {
			v, p := g.value(depth - 1)
			key := g.text()
			list.Values, plain[key] = append(list.Values, &common.KeyValue{Key: key, Value: v}), p
		}
		return &common.AnyValue{Value: &common.AnyValue_KvlistValue{KvlistValue: list}}, plain
	}
	return &common.AnyValue{}, nil
}

func (g otlpGenerator) attributes() []*common.KeyValue {
	return some(g, func() *common.KeyValue {
		v, _ := g.value(2)
		return &common.KeyValue{Key: g.text(), Value: v}
	})
}

// batch also returns the value of the attribute "probe" of each record.
func (g otlpGenerator) batch() (batch *logs.LogsData, probes []any) {
	record := func() *logs.LogRecord {
		body, _ := g.value(2)
		probe, plain := g.value(3)
		probes = append(probes, plain)
		return &logs.LogRecord{
			TimeUnixNano: oneOf(g, 0, g.Uint64()), ObservedTimeUnixNano: 1 + g.Uint64N(math.MaxUint64), SeverityNumber: logs.SeverityNumber(g.IntN(26)), SeverityText: g.text(),
			Body: oneOf(g, nil, body, body), Attributes: append(g.attributes(), &common.KeyValue{Key: "probe", Value: probe}), DroppedAttributesCount: g.Uint32N(2),
			Flags: oneOf(g, 0, g.Uint32()), TraceId: oneOf(g, nil, []byte("0123456789abcde\xff")), SpanId: oneOf(g, nil, []byte("0123456\xff")), EventName: g.text(),
		}
	}
	scope := func() *logs.ScopeLogs {
		return &logs.ScopeLogs{SchemaUrl: g.text(), LogRecords: some(g, record),
			Scope: oneOf(g, nil, &common.InstrumentationScope{Name: g.text(), Version: g.text(), Attributes: g.attributes(), DroppedAttributesCount: g.Uint32N(2)})}
	}
	batch = &logs.LogsData{ResourceLogs: some(g, func() *logs.ResourceLogs {
		entities := some(g, func() *common.EntityRef { return &common.EntityRef{Type: g.text(), IdKeys: some(g, g.text)} })
		return &logs.ResourceLogs{SchemaUrl: g.text(), ScopeLogs: some(g, scope),
			Resource: oneOf(g, nil, &resource.Resource{Attributes: g.attributes(), DroppedAttributesCount: g.Uint32N(2), EntityRefs: entities})}
	})}
	return batch, probes
}

func TestOTLPEncodingsGiveTheSameLines(t *testing.T) {
	s, g := startOTel(t), otlpGenerator{testplan.Rand(t)}
	var all logs.LogsData
	var probes []any
	for range testplan.Count(100, 300, 300) {
		batch, more := g.batch()
		all.ResourceLogs, probes = append(all.ResourceLogs, batch.ResourceLogs...), append(probes, more...)
	}
	s.export(http.StatusOK, "x-protobuf", &all, new(collector.ExportLogsServiceResponse))
	want := s.records("x-protobuf", "")
	lines := strings.SplitAfter(want, "\n")
	require.Len(t, lines, len(probes)+1)
	for i, probe := range probes {
		var record map[string]any
		require.NoError(t, json.Unmarshal([]byte(lines[i]), &record))
		require.Equal(t, probe, record["probe"], lines[i])
	}

	ids := regexp.MustCompile(`"[A-Za-z0-9+/]{11}(?:=|[A-Za-z0-9+/]{11}==)"`)
	for i, options := range []protojson.MarshalOptions{{}, {UseEnumNumbers: true}, {UseEnumNumbers: true, EmitUnpopulated: true, Multiline: true}} {
		body, err := options.Marshal(&all)
		require.NoError(t, err)
		if options.UseEnumNumbers { // OTLP also differs from the standard encoding in its IDs
			body = ids.ReplaceAllFunc(body, func(quoted []byte) []byte {
				id, err := base64.StdEncoding.DecodeString(string(quoted[1 : len(quoted)-1]))
				require.NoError(t, err)
				return []byte(`"` + hex.EncodeToString(id) + `"`)
			})
		}
		log := fmt.Sprint("json", i)
		s.call(http.StatusOK, http.MethodPost, "/ingest/"+log+"/v1/logs", "application/json", body)
		printed, err := io.ReadAll(frame.NewReader(bytes.NewReader(body), frame.Options{Kind: frame.OTLP, Batches: new(otlp.Reader)}))
		require.NoError(t, err)
		require.Equal(t, want, s.records(log, ""))
		require.Equal(t, want, string(printed))
	}
}
