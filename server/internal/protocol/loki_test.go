package protocol

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

// pushEvents returns an empty batch that was received at the start of 2030.
func pushEvents() *Events {
	return &Events{Received: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), MaxBytes: 1 << 20, Reserve: func(int) error { return nil }}
}

func pushLoki(contentType string, body []byte) (*Events, error) {
	out := pushEvents()
	return out, Loki(&http.Request{Header: http.Header{"Content-Type": {contentType}}}).Decode(body, out)
}

func recordLines(out *Events) string { return string(bytes.Join(out.Records, []byte{'\n'})) }

// lokiEntry is a stream of one entry. Its labels and metadata alternate between names and values.
type lokiEntry struct {
	at               time.Time
	line             string
	labels, metadata []string
}

func (e lokiEntry) json() []byte {
	object := func(list []string) (text []byte) {
		for i := 0; i < len(list); i += 2 {
			text = jsonl.AppendQuoted(append(jsonl.AppendQuoted(append(text, ','), list[i]), ':'), list[i+1])
		}
		return bytes.TrimPrefix(text, []byte(","))
	}
	return fmt.Appendf(nil, `{"streams":[{"stream":{%s},"values":[["%d",%s,{%s}]]}]}`,
		object(e.labels), e.at.UnixNano(), jsonl.AppendQuoted(nil, e.line), object(e.metadata))
}

func lokiField(dst []byte, number protowire.Number, content []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(dst, number, protowire.BytesType), content)
}

func (e lokiEntry) entry() []byte {
	stamp := protowire.AppendVarint(protowire.AppendTag(nil, timeSeconds, protowire.VarintType), uint64(e.at.Unix()))
	stamp = protowire.AppendVarint(protowire.AppendTag(stamp, timeNanos, protowire.VarintType), uint64(e.at.Nanosecond()))
	entry := lokiField(lokiField(nil, 1, stamp), 2, []byte(e.line))
	for i := 0; i < len(e.metadata); i += 2 {
		entry = lokiField(entry, 3, lokiField(lokiField(nil, 1, []byte(e.metadata[i])), 2, []byte(e.metadata[i+1])))
	}
	return entry
}

// lokiStream returns an uncompressed request.
func lokiStream(labels string, entries ...[]byte) []byte {
	stream := lokiField(nil, 1, []byte(labels))
	for _, entry := range entries {
		stream = lokiField(stream, 2, entry)
	}
	return lokiField(nil, 1, stream)
}

// record returns what is stored, which must be the same for both encodings.
func (e lokiEntry) record(t *testing.T) []byte {
	var labels []string
	for i := 0; i < len(e.labels); i += 2 {
		labels = append(labels, e.labels[i]+"="+strconv.Quote(e.labels[i+1]))
	}
	binary, err := pushLoki("", snappy.Encode(nil, lokiStream("{"+strings.Join(labels, ", ")+"}", e.entry())))
	require.NoError(t, err)
	text, err := pushLoki("application/json; charset=utf-8", e.json())
	require.NoError(t, err)
	require.Equal(t, recordLines(binary), recordLines(text))
	require.Len(t, text.Records, 1)
	require.NoError(t, jsonl.CheckStrict(text.Records[0], -1), recordLines(text))
	return text.Records[0]
}

var lokiNoon = time.Date(2026, 1, 2, 12, 0, 0, 5, time.UTC)

func TestLokiRecords(t *testing.T) {
	const noon = `"2026-01-02T12:00:00.000000005Z"`
	for _, c := range []struct{ line, labels, metadata, want string }{
		{"disk full", "job db level error", "trace 7", `{"time":` + noon + `,"level":"error","message":"disk full","trace":"7","job":"db"}`},
		{"", "", "", `{"time":` + noon + `,"message":""}`},
		{"caf\xe9", "", "", `{"time":` + noon + `,"message":"caf\\xe9"}`},
		{"{broken", "severity warn", "detected_level unknown", `{"time":` + noon + `,"level":"warn","message":"{broken","detected_level":"unknown","severity":"warn"}`},
		{"[1]", "a 1 msg m", "a 2", `{"time":` + noon + `,"message":"[1]","a":"2","labels.a":"1","labels.msg":"m"}`},
		{"{\n \"a\": 1\n}\n", "a 1", "", `{"a":1,"time":` + noon + `}`},
		{"{ }", "", "detected_level info", `{ "time":` + noon + `,"level":"info","detected_level":"info"}`},
		{`{"ts":` + noon + `,"msg":"m"}`, "level info", "", `{"ts":` + noon + `,"msg":"m","level":"info"}`},
		{`{"level":50,"time":1767355200000,"msg":"m"}`, "level error hostname h", "",
			`{"level":50,"time":1767355200000,"msg":"m","loki_ts":` + noon + `,"labels.level":"error","hostname":"h"}`},
		{`{"time":0.25,"level":"http"}`, "level warn", "", `{"time":0.25,"level":"http","@timestamp":` + noon + `,"severity":"warn","labels.level":"warn"}`},
		{`{"\u0061":1,"labels.a":2}`, "a 3", "", `{"\u0061":1,"labels.a":2,"time":` + noon + `,"labels.labels.a":"3"}`},
		{`{"start_time":` + noon + `}`, "", "end_time 2027-01-01T00:00:00Z", `{"start_time":` + noon + `,"time":` + noon + `,"end_time":"2027-01-01T00:00:00Z"}`},
	} {
		require.Equal(t, c.want, string(lokiEntry{lokiNoon, c.line, strings.Fields(c.labels), strings.Fields(c.metadata)}.record(t)))
	}
	wide := "{" + strings.Repeat(`"a":1,`, maxOwnFields) + `"a":1}`
	require.Equal(t, jsonl.AppendQuoted(nil, wide), jsonl.Detect(lokiEntry{at: lokiNoon, line: wide}.record(t)).Message)
	many := strings.Fields(strings.Repeat("a 1 ", maxLabels+1))
	require.Contains(t, string(lokiEntry{at: lokiNoon, labels: many}.record(t)), `"labels":{"a":"1",`)
}

func TestLokiJSON(t *testing.T) {
	out, err := pushLoki("application/json", []byte(` { "other": null, "streams": [
		{"values": [["NaN", "a"], 7, ["1"], [1767355200, {"b": [1,
			2]}, null], ["1", "c", {}, 4], ["1767355200000000000", "d", 5]], "stream": {"n": 1}},
		{"stream": null, "values": null}, {"values": [["1767355200000000000", "e"]]} ] } `))
	require.NoError(t, err)
	require.Equal(t, `{"time":"2030-01-01T00:00:00Z","message":"a","loki_ts":"NaN","n":1}
{"b":[1,2],"time":"2026-01-02T12:00:00Z","n":1}
{"time":"2026-01-02T12:00:00Z","message":"d","metadata":5,"n":1}
{"time":"2026-01-02T12:00:00Z","message":"e"}`, recordLines(out))
	require.Equal(t, []int{0, 3, 5, 6}, out.Numbers)

	for _, body := range []string{"", "[]", "null", `{"streams":{}}`, `{"streams":[7]}`, `{"streams":[{"values":[["1","a"]]}`, `{"streams":[{"values":7}]}`} {
		_, err := pushLoki("application/json", []byte(body))
		require.Error(t, err, body)
	}
}

func TestLokiProtobuf(t *testing.T) {
	good := lokiEntry{at: lokiNoon, line: "a"}.entry()
	out, err := pushLoki("application/x-protobuf", snappy.Encode(nil, lokiStream(`{say="a "b""}`, []byte{0xff}, good, nil)))
	require.NoError(t, err)
	require.Equal(t, `{"time":"2026-01-02T12:00:00.000000005Z","message":"a","labels":"{say=\"a \"b\"\"}"}
{"time":"2030-01-01T00:00:00Z","message":"","labels":"{say=\"a \"b\"\"}"}`, recordLines(out))
	require.Equal(t, []int{1, 2}, out.Numbers)

	out, err = pushLoki("", snappy.Encode(nil, lokiStream("", lokiEntry{at: time.Unix(lokiNoon.UnixMilli(), 0)}.entry())))
	require.NoError(t, err)
	require.Contains(t, recordLines(out), `{"time":"2030-01-01T00:00:00Z","message":"","loki_ts":"57975-`)

	_, err = pushLoki("", snappy.Encode(nil, lokiStream("{}", good)[:9]))
	require.ErrorContains(t, err, "invalid protobuf")
	_, err = pushLoki("", lokiEntry{}.json())
	require.ErrorContains(t, err, "Content-Type: application/json")
	_, err = pushLoki("", protowire.AppendVarint(nil, 1<<20+1))
	require.ErrorAs(t, err, new(*http.MaxBytesError))
	busy := errors.New("busy")
	out.Reserve = func(int) error { return busy }
	require.ErrorIs(t, Loki(httptest.NewRequest("POST", "/", nil)).Decode(protowire.AppendVarint(nil, 1<<20), out), busy)
}

func TestLokiRefusesUnknownKeys(t *testing.T) {
	const good, old = `{"values":[["0","a"]]}`, `{"labels":"{a=\"1\"}","entries":[{"ts":"2026-01-02T12:00:00Z","line":"b"}]}`
	out, err := pushLoki("application/json", []byte(`{"streams":[`+old+","+good+`],"more":[{}]}`))
	require.NoError(t, err)
	require.Len(t, out.Records, 1)
	require.Len(t, out.Refused, 3)
	for i, key := range []string{`"labels"`, `"entries"`, `"more"`} {
		require.Contains(t, out.Refused[i].Reason, "unknown key "+key)
	}

	out, err = pushLoki("application/json", []byte(`{"str\u0065ams":[{"v\u0061lues":[["0","a"]],"str\u0065am":{"n":1}}]}`))
	require.NoError(t, err)
	require.Equal(t, `{"time":"2030-01-01T00:00:00Z","message":"a","n":1}`, recordLines(out))
}

// Three hours of uptime in nanoseconds would be the year 2312 in milliseconds.
func TestLokiKeepsANumberOfUnknownUnit(t *testing.T) {
	out, err := pushLoki("application/json", []byte(`{"streams":[{"values":[["10800000000000","a"]]}]}`))
	require.NoError(t, err)
	require.Equal(t, `{"time":"2030-01-01T00:00:00Z","message":"a","loki_ts":"10800000000000"}`, recordLines(out))
}

func TestLokiRefusesFieldsOfTheWrongType(t *testing.T) {
	number := func(field protowire.Number) []byte {
		return protowire.AppendVarint(protowire.AppendTag(nil, field, protowire.VarintType), 7)
	}
	out, err := pushLoki("", snappy.Encode(nil, lokiStream("{}", number(entryTime), number(entryLine), number(entryMetadata), number(9))))
	require.NoError(t, err)
	require.Equal(t, []int{3}, out.Numbers)
	_, err = pushLoki("", snappy.Encode(nil, number(pushStreams)))
	require.ErrorContains(t, err, "wrong type")
}

func TestLokiReservesItsBuffers(t *testing.T) {
	const limit = 200_000
	zeros, full := string(make([]byte, limit/5)), errors.New("full")
	for _, body := range [][]byte{
		lokiStream("{}", lokiEntry{line: zeros}.entry()), lokiStream(zeros),
		lokiStream("{}", lokiEntry{metadata: []string{"a", zeros}}.entry()), lokiStream("{}", lokiEntry{metadata: make([]string, limit/10)}.entry()),
	} {
		l, out, reserved := &loki{req: new(http.Request)}, pushEvents(), 0
		out.Reserve = func(n int) error {
			reserved += n
			if reserved > limit {
				return full
			}
			return nil
		}
		require.ErrorIs(t, l.Decode(snappy.Encode(nil, body), out), full)
		require.Less(t, cap(l.buf)+cap(l.message)+cap(l.record), limit)
	}
}

// Whatever the labels are called, each value is stored, no key is repeated, and a line keeps its own
// time, level and message.
func TestLokiMergeProperty(t *testing.T) {
	lines := []string{"text", `{}`, `{"a":1,"labels.a":2}`, `{"Message":"m","Level":"warn","Time":"2025-01-01T00:00:00Z"}`,
		`{"level":30,"time":1767355200000,"pid":1,"msg":"m"}`, `{"log":"m","PRIORITY":"3","created_at":"2025-01-01T00:00:00Z"}`,
		`{"event":"m","level":"warning","timestamp":"2025-01-01T00:00:00Z"}`, `{"@t":"2025-01-01T00:00:00Z","@mt":"m"}`, `{"start_time":"2025-01-01T00:00:00Z"}`}
	names := strings.Fields("a labels.a metadata.a level severity detected_level levelname @l time ts @timestamp date end_time loki_ts msg message event hostname facility")
	r := testplan.Rand(t)
	for range testplan.Count(300, 1500, 1500) {
		e := lokiEntry{at: lokiNoon, line: lines[r.IntN(len(lines))]}
		var values []string
		for n := range r.IntN(8) {
			value := fmt.Sprintf([]string{"error%d", "debug%d", "2027-01-0%dT00:00:00Z", "\"é\\%d"}[r.IntN(4)], n+1)
			list := []*[]string{&e.labels, &e.metadata}[r.IntN(2)]
			*list, values = append(*list, names[r.IntN(len(names))], value), append(values, value)
		}
		record, line := e.record(t), []byte(e.line)
		var fields, own map[string]any
		require.NoError(t, json.Unmarshal(record, &fields))
		repeated := -len(fields)
		jsonl.Members(record, func(_, _ []byte) { repeated++ })
		want := jsonl.Detect(line)
		if json.Unmarshal(line, &own) != nil {
			want.Message = jsonl.AppendQuoted(nil, e.line)
		} else {
			require.True(t, bytes.HasPrefix(record, line[:len(line)-1]), "%s", record)
			repeated += len(own)
			jsonl.Members(line, func(_, _ []byte) { repeated-- })
		}
		require.Zero(t, repeated, "%s", record)
		for _, value := range values {
			require.Contains(t, string(record), string(jsonl.AppendQuoted(nil, value)))
		}
		got := jsonl.Detect(record)
		require.Equal(t, want.Message, got.Message, "%s", record)
		require.True(t, want.Level == 0 || want.Level == got.Level, "%s", record)
		wantTime, logged := jsonl.LoggedTime(line)
		if !logged {
			wantTime = lokiNoon
		}
		gotTime, _ := jsonl.Time(record, jsonl.TimeField{})
		require.Equal(t, wantTime, gotTime, "%s", record)
	}
}

func TestPushAllocations(t *testing.T) {
	const n = 1000
	e := lokiEntry{lokiNoon, `{"ts":"2026-01-02T11:00:00Z","level":"info","msg":"payment taken","job":"other"}`, nil, []string{"trace", "7"}}
	entry := fmt.Sprintf(`["%d",%q,{"trace":"7"}]`, e.at.UnixNano(), e.line)
	text := []byte(`{"streams":[{"stream":{"job":"a"},"values":[` + strings.Repeat(entry+",", n-1) + entry + `]}]}`)
	binary := snappy.Encode(nil, lokiField(nil, 1, append(lokiField(nil, 1, []byte(`{job="a"}`)), bytes.Repeat(lokiField(nil, 2, e.entry()), n)...)))
	pairs := []byte(strings.Repeat(`{"index":{"_id":"1"}}`+"\n"+e.line+"\n", n))
	for name, decode := range map[string]func() (*Events, error){
		"JSON":     func() (*Events, error) { return pushLoki("application/json", text) },
		"protobuf": func() (*Events, error) { return pushLoki("", binary) },
		"bulk":     func() (*Events, error) { out, _, err := pushBulk("logs", pairs); return out, err },
	} {
		require.Less(t, testing.AllocsPerRun(1, func() {
			out, err := decode()
			require.NoError(t, err)
			require.Len(t, out.Records, n)
		}), float64(n/4), name)
	}
}

// checkPushed requires that each event is refused, or is a valid record.
func checkPushed(t *testing.T, out *Events) {
	require.Equal(t, out.Count, len(out.Records)+len(out.Refused))
	for _, record := range out.Records {
		require.NoError(t, jsonl.CheckStrict(record, -1), "%s", record)
	}
}

func FuzzLokiJSON(f *testing.F) {
	f.Add(lokiEntry{lokiNoon, `{"a":"\n"}`, []string{"a", "1"}, []string{"level", "warn"}}.json())
	f.Add([]byte("{\"streams\": [{\"values\": [[1, {}, null], 7],\n\"stream\": \"\xff\"}]}"))
	f.Fuzz(func(t *testing.T, body []byte) {
		out, _ := pushLoki("application/json", body)
		checkPushed(t, out)
	})
}

func FuzzLokiProtobuf(f *testing.F) {
	f.Add(lokiStream(`{a="1", "b.c"="\n"}`, lokiEntry{lokiNoon, `{"a":2}`, nil, []string{"level", "warn"}}.entry()))
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, body := range [][]byte{body, snappy.Encode(nil, body)} {
			out, _ := pushLoki("", body)
			checkPushed(t, out)
		}
	})
}

// A local time must not hide the exact time of the same event, whichever logger wrote it and protocol carried it.
func TestLocalTimeYieldsToTheShipper(t *testing.T) {
	const exact = `"2026-01-02T12:00:00.000000005Z"`
	bulk := func(key string) func(string) (*Events, error) {
		return func(line string) (*Events, error) {
			out, _, err := pushBulk("", []byte(`{"index":{}}`+"\n"+line[:len(line)-1]+`,"`+key+`":`+exact+"}"))
			return out, err
		}
	}
	protocols := map[string]func(line string) (*Events, error){
		"timereported": bulk("timereported"),
		"@timestamp":   bulk("@timestamp"),
		"loki": func(line string) (*Events, error) {
			return pushLoki("application/json", fmt.Appendf(nil, `{"streams":[{"values":[["%d",%q]]}]}`, lokiNoon.UnixNano(), line))
		},
		"otlp": func(line string) (*Events, error) {
			const batch = `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"observedTimeUnixNano":"%d","body":{"stringValue":%q}}]}]}]}`
			out := &Events{Reserve: func(int) error { return nil }}
			return out, otlpExchange(otlpJSON).Decode(fmt.Appendf(nil, batch, lokiNoon.UnixNano(), line), out)
		},
	}
	for name, push := range protocols {
		for _, layout := range []string{
			`{"level":"error","message":"m","timestamp":%q}`, `{"time":%q,"level":"info","msg":"m"}`, `{"ts":%q,"level":"info","msg":"m"}`,
			`{"level":"info","due":%q,"time":%[1]q,"message":"m"}`, `{"event":"m","level":"info","timestamp":%q}`,
			`{"asctime":%q,"levelname":"INFO","message":"m","timestamp":%[1]q}`,
		} {
			for _, c := range []struct {
				logged          string
				yields, doubted bool
			}{
				{logged: "2026-01-02 06:59:59", yields: true},
				{logged: "2026-01-02T17:45:00.000", yields: true},
				{logged: "2026-01-02 11:59:58", yields: true},
				{logged: "2026-01-02T07:00:00Z"},
				{logged: "2026-01-02 07:07:00", doubted: true},
				{logged: "2026-01-02 08:30:00", yields: true},
				{logged: "2026-01-02 11:45:00", doubted: true}, // No zone has these offsets, so the shipper is late.
				{logged: "2026-01-02 06:30:00", doubted: true},
				{logged: "2026-01-01 23:00:00", doubted: true},
				{logged: "2026-01-01 12:00:00", doubted: true},
			} {
				out, err := push(fmt.Sprintf(layout, c.logged))
				require.NoError(t, err)
				record := out.Records[0]
				want, _ := jsonl.ValueTime(jsonl.AppendQuoted(nil, c.logged))
				if c.yields {
					want = lokiNoon
				}
				got, _ := jsonl.Time(record, jsonl.DetectedInUTC)
				require.Equal(t, want, got, "%s: %s", name, record)
				require.Equal(t, c.doubted, out.LocalTimes, "%s: %s", name, record)
				require.Contains(t, string(record), c.logged, name)
				require.True(t, json.Valid(record), "%s: %s", name, record)
			}
		}
	}
}

// pushRequest is a request of a log shipper, with the function that starts its protocol.
type pushRequest struct {
	begin             func(*http.Request) Exchange
	contentType, body string
}

func (r pushRequest) decode(out *Events) error {
	return r.begin(&http.Request{Header: http.Header{"Content-Type": {r.contentType}}}).Decode([]byte(r.body), out)
}

// invalidByteRequests returns a request in each protocol and encoding. All carry the same JSON line, which has bytes that
// are not UTF-8 in a value, after an escaped backslash, and in a key.
func invalidByteRequests() map[string]pushRequest {
	const line = `{"time":"2026-01-02T11:00:00Z","level":"error","msg":"caf` + "\xe9" + ` \\xe9 \\` + "\xff" + `","k` + "\xe9" + `":7}`
	pretty := strings.ReplaceAll(line, `,"`, ",\n \"")
	labels, metadata := []string{"l", "\xe9"}, []string{"m\xe9", "\xe9"}

	// Wrap the line in the fields of an OTLP request, from the innermost to the outermost.
	const stringValue, body, logRecords, scopeLogs, resourceLogs = 1, 5, 2, 2, 1
	otlpBatch := []byte(line)
	for _, number := range []protowire.Number{stringValue, body, logRecords, scopeLogs, resourceLogs} {
		otlpBatch = lokiField(nil, number, otlpBatch)
	}
	return map[string]pushRequest{
		"bulk":          {Bulk, "", `{"create":{}}` + "\n" + line},
		"document":      {Document, "", pretty},
		"loki protobuf": {Loki, "", string(snappy.Encode(nil, lokiStream(`{l="\xe9"}`, lokiEntry{lokiNoon, line, nil, metadata}.entry())))},
		"loki string":   {Loki, "application/json", string(lokiEntry{lokiNoon, line, labels, metadata}.json())},
		"loki pretty":   {Loki, "application/json", string(lokiEntry{lokiNoon, pretty, labels, metadata}.json())},
		"loki object":   {Loki, "application/json", `{"streams":[{"values":[["` + "\xe9" + `",` + pretty + `]]}]}`},
		"otlp protobuf": {OTLP, otlpProtobuf, string(otlpBatch)},
		"otlp json": {OTLP, otlpJSON,
			`{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":` + string(jsonl.AppendQuoted(nil, pretty)) + `}}]}]}]}`},
	}
}

// Every protocol stores a byte that is not UTF-8 as the text \xNN. The line stays a JSON object with all of its fields,
// instead of becoming a single string.
func TestInvalidByteKeepsTheFields(t *testing.T) {
	// The closing brace is omitted, because a protocol may add fields.
	const want = `{"time":"2026-01-02T11:00:00Z","level":"error","msg":"caf\\xe9 \\xe9 \\\\xff","k\\xe9":7`
	for name, request := range invalidByteRequests() {
		out := pushEvents()
		require.NoError(t, request.decode(out), name)
		require.Len(t, out.Records, 1, name)
		require.NoError(t, jsonl.CheckStrict(out.Records[0], -1), name)
		require.Contains(t, recordLines(out), want, name)
	}
}

// Escaping invalid bytes needs extra memory. The request fails if any of its reservations of memory is refused.
func TestInvalidByteWithoutMemory(t *testing.T) {
	for name, request := range invalidByteRequests() {
		for granted := 0; ; granted++ {
			calls, out := 0, pushEvents()
			out.Reserve = func(int) error {
				calls++
				if calls > granted {
					return errors.New("busy")
				}
				return nil
			}
			err := request.decode(out)
			if calls <= granted {
				break // No reservation was refused, so each one has been tested.
			}
			require.ErrorContains(t, err, "busy", name)
		}
	}
}
