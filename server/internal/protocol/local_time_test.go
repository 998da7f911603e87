package protocol

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

func TestLocalTimesMustAgree(t *testing.T) {
	testplan.InZone(t, "America/Los_Angeles") // What is stored must not depend on it.
	loki := func(entries []string) (*Events, error) {
		return pushLoki("application/json", []byte(`{"streams":[`+strings.Join(entries, ",")+`]}`))
	}
	bulk := func(entries []string) (*Events, error) {
		out := &Events{Reserve: func(int) error { return nil }}
		b := newBulk(httptest.NewRequest("POST", "/_bulk", nil))
		err := b.Decode([]byte(strings.Join(entries, "\n")), out)
		require.Len(t, b.actions, len(entries))
		return out, err
	}
	otlp := func(entries []string) (*Events, error) {
		out := &Events{Reserve: func(int) error { return nil }}
		return out, otlpExchange(otlpJSON).Decode([]byte(`{"resourceLogs":[`+strings.Join(entries, ",")+`]}`), out)
	}
	const resource = `{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"SOURCE"}}]},`
	for name, p := range map[string]struct {
		push  func([]string) (*Events, error)
		entry string
	}{
		"loki":      {loki, `{"stream":{"job":"SOURCE","level":"LEVEL"},"values":[["NANOS",LINE]]}`},
		"index":     {bulk, `{"index":{"_index":"SOURCE"}}` + "\n" + `{FIELDS,"@timestamp":"STAMP"}`},
		"filebeat":  {bulk, `{"index":{}}` + "\n" + `{FIELDS,"@timestamp":"STAMP","log":{"file":{"path":"SOURCE"}}}`},
		"flat host": {bulk, `{"index":{}}` + "\n" + `{FIELDS,"@timestamp":"STAMP","host.name":"SOURCE"}`},
		"python":    {bulk, `{"index":{"_index":"SOURCE"}}` + "\n" + `{"asctime":LOGGED,"levelname":"INFO","message":"m","@timestamp":"STAMP"}`},
		"shuffled":  {bulk, `{"index":{"_index":"SOURCE"}}` + "\n" + `{"@timestamp":"STAMP","message":"m","asctime":LOGGED}`},
		"header":    {bulk, `{"index":{"_index":"SOURCE"}}` + "\n" + `{"datetime":LOGGED,"level":"info","message":"m","@timestamp":"STAMP"}`},
		"rsyslog":   {bulk, `{"index":{}}` + "\n" + `{FIELDS,"timereported":"STAMP","fromhost":"SOURCE"}`},
		"otlp":      {otlp, resource + `"scopeLogs":[{"logRecords":[{"observedTimeUnixNano":"NANOS","body":{"stringValue":LINE}}]}]}`},
		"otlp file": {otlp, `{"scopeLogs":[{"logRecords":[{"observedTimeUnixNano":"NANOS","body":{"stringValue":LINE},"attributes":[{"key":"log.file.name","value":{"stringValue":"SOURCE"}}]}]}]}`},
	} {
		// Each entry is a source and a time, and was shipped at noon. A star marks a time that must be replaced.
		for entries, warned := range map[string]bool{
			"a07:00:00* a06:59:30*":                     false,
			"a07:00:00* b14:00:00* c12:00:00*":          false,
			"a07:00:00* a12:00:00Z":                     false,
			"a07:00:00 a07:07:00":                       true,
			"a06:53:00 a07:00:00":                       true,
			"a07:00:00 a08:00:00 a07:00:00":             true,
			"a11:00:00 a12:00:00*":                      true,
			"a12:00:00* a11:00:00":                      true,
			"a07:00:00 b07:00:00* a07:07:00 b07:00:00*": true,
		} {
			var body []string
			var want, got []time.Time
			for i, entry := range strings.Fields(entries) {
				clock, replaced := strings.CutSuffix(entry[1:], "*")
				logged := `"2026-01-02T` + clock + `"`
				fields := `"time":` + logged + `,"level":"info","msg":"m"`
				body = append(body, strings.NewReplacer("SOURCE", entry[:1], "LEVEL", []string{"info", "error"}[i%2], "FIELDS", fields, "LOGGED", logged,
					"LINE", fmt.Sprintf("%q", "{"+fields+"}"), "NANOS", fmt.Sprint(lokiNoon.UnixNano()), "STAMP", lokiNoon.Format(time.RFC3339Nano)).Replace(p.entry))
				at, _ := jsonl.ValueTime([]byte(logged))
				if replaced {
					at = lokiNoon
				}
				want = append(want, at)
			}
			out, err := p.push(body)
			require.NoError(t, err)
			for _, record := range out.Records {
				at, _ := jsonl.Time(record, jsonl.DetectedInUTC)
				got = append(got, at)
			}
			require.Equal(t, want, got, "%s: %s", name, out.Records)
			require.Equal(t, warned, out.LocalTimes, "%s: %s", name, entries)
		}
	}
}

// A backlog comes in the largest requests, and a shipper drops one that is refused for its size.
func TestSecondPassReservesNoMoreMemory(t *testing.T) {
	reserved, passes := 0, 0
	out := &Events{Reserve: func(n int) error {
		reserved += n
		return nil
	}}
	m := merger{contradicted: true}
	require.NoError(t, m.decodeAgreed(out, func() error {
		passes++
		return out.Reserve(100 + passes)
	}))
	require.Equal(t, 102, reserved)
}
