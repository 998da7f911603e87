package protocol

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

func pushBulk(index string, body []byte) (*Events, Exchange, error) {
	req, out := new(http.Request), pushEvents()
	req.SetPathValue("index", index)
	exchange := Bulk(req)
	return out, exchange, exchange.Decode(body, out)
}

// bulkItems returns the action and status of each item of the response, such as "index 201".
func bulkItems(t *testing.T, exchange Exchange, out *Events) (items []string) {
	w := httptest.NewRecorder()
	require.NoError(t, exchange.Reply(w, out))
	var reply struct {
		Errors bool
		Items  []map[string]struct {
			Status int
			Error  struct{ Reason string }
		}
	}
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &reply), w.Body.String())
	require.Equal(t, len(out.Refused) > 0, reply.Errors)
	for _, item := range reply.Items {
		for action, result := range item {
			require.Equal(t, result.Status != http.StatusCreated, result.Error.Reason != "")
			items = append(items, fmt.Sprint(action, " ", result.Status))
		}
	}
	return items
}

func TestBulkRecords(t *testing.T) {
	const now = `"2030-01-01T00:00:00Z"`
	for _, c := range [][3]string{
		{`{"index":{}}`, `{"a":1}`, `{"a":1,"time":` + now + `,"_index":"url"}`},
		{"\ufeff" + `{"index":{}}`, "\ufeff" + `{"a":1}`, `{"a":1,"time":` + now + `,"_index":"url"}`},
		{`{ "create" : {"_index":"own","_id":"7","routing":"r"} }` + "\r", `{"@timestamp":1767355200,"_id":1}` + "\r",
			`{"@timestamp":1767355200,"_id":1,"_index":"own","action._id":"7","routing":"r"}`},
		{`{"index":{}}`, `{"time":"soon","m":"caf` + "\xe9" + `"}`, `{"time":"soon","m":"caf\\xe9","@timestamp":` + now + `,"_index":"url"}`},
		{`{"index":{}}`, `{"index":{"name":"a"}}`, `{"index":{"name":"a"},"time":` + now + `,"_index":"url"}`},
		{`{"index":{}}`, `{"priority":"err","timereported":"2026-01-02T13:00:00+01:00"}`,
			`{"priority":"err","timereported":"2026-01-02T13:00:00+01:00","time":"2026-01-02T12:00:00Z","level":"err","_index":"url"}`},
		{`{"index":{}}`, `{"priority":"high","timereported":"-"}`, `{"priority":"high","timereported":"-","time":` + now + `,"_index":"url"}`},
	} {
		out, _, err := pushBulk("url", []byte(c[0]+"\n"+c[1]))
		require.NoError(t, err)
		require.Equal(t, c[2], recordLines(out))
	}
	out, exchange, err := pushBulk("", []byte(" \n"))
	require.NoError(t, err)
	require.Empty(t, bulkItems(t, exchange, out))
}

// Whatever comes before it, a document is stored with its own action, and each action has an item.
func TestBulkPairingProperty(t *testing.T) {
	faults := [][2]string{
		{`{"delete":{"_id":"x"}}`, "delete 400"},
		{`{"update":{"_id":"x"}}` + "\n" + `{"doc":{}}`, "update 400"},
		{`{"create":{}}` + "\n" + `{"a":`, "create 400"},
		{`{"index":{}}` + "\n" + `[1]`, "index 400"},
		{`{"index":{"_id":}}` + "\n" + `{"a":1}`, "index 400"},
		{`{"upsert":{}}` + "\n" + `{"a":1}`, "index 400"},
		{`{"create":{"_id":"no document"}}`, "create 400"},
		{`{"no":"action"}`, "index 400"},
	}
	r := testplan.Rand(t)
	for range testplan.Count(100, 500, 500) {
		var body string
		var items, records []string
		for n := range 1 + r.IntN(5) {
			body += fmt.Sprintf(`{"index":{"_id":%d}}%s{"ts":1767355200,"n":%[1]d}`+"\n", n, strings.Repeat("\n", 1+r.IntN(2)))
			items, records = append(items, "index 201"), append(records, fmt.Sprintf(`{"ts":1767355200,"n":%d,"_id":%[1]d}`, n))
			if i := r.IntN(len(faults) + 2); i < len(faults) {
				body, items = body+faults[i][0]+"\n", append(items, faults[i][1])
			}
		}
		out, exchange, err := pushBulk("", []byte(body))
		require.NoError(t, err)
		require.Equal(t, strings.Join(records, "\n"), recordLines(out), body)
		require.Equal(t, items, bulkItems(t, exchange, out), body)
	}
}

func FuzzBulk(f *testing.F) {
	f.Add([]byte("{\"index\":{\"_id\":1}}\n{\"_id\":\"\xff\"}\n{\"delete\":{}}\n{\"create\":{}}\n{\"update\":{}}\n{}\n"))
	f.Fuzz(func(t *testing.T, body []byte) {
		if out, exchange, err := pushBulk("a", body); err == nil {
			checkPushed(t, out)
			require.Len(t, bulkItems(t, exchange, out), out.Count)
		}
	})
}

// filebeatFields are those that Filebeat adds after @timestamp.
var filebeatFields = []string{`"log":{"offset":0,"file":{"path":"app.log"}}`, `"input":{"type":"filestream"}`, `"agent":{"type":"filebeat"}`}

// pushStamped sends members between a shipper's @timestamp and its other fields, and returns the record.
func pushStamped(t *testing.T, stamp time.Time, members []string) []byte {
	document := fmt.Sprintf(`{"@timestamp":%q,%s}`, stamp.Format(time.RFC3339Nano), strings.Join(members, ","))
	out, _, err := pushBulk("", []byte(`{"create":{}}`+"\n"+document))
	require.NoError(t, err)
	require.Len(t, out.Records, 1)
	require.Contains(t, recordLines(out), strings.TrimSuffix(document, "}"))
	return out.Records[0]
}

func TestLoggerTimeBeatsTimeOfReading(t *testing.T) {
	logged := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	values := strings.NewReplacer("$T", `"2026-01-02T12:00:00Z"`, "$S", fmt.Sprint(logged.Unix()))
	r := testplan.Rand(t)
	for _, c := range []struct {
		members      string
		filebeatOnly bool // only Filebeat's fields show that @timestamp is not the application's
	}{
		{members: `"L":"INFO"|"T":$T|"M":"m"`},
		{members: `"asctime":"2026-01-02 12:00:00,000"|"levelname":"INFO"|"message":"m"`},
		{members: `"asctime":"2026-01-02 07:00:00,000"|"created":$S.0|"levelname":"INFO"|"message":"m"`},
		{members: `"created":$S.0|"levelno":20|"message":"m"`},
		{members: `"text":"m"|"record":{"level":{"name":"INFO"},"time":{"timestamp":$S.0}}`},
		{members: `"@t":$T|"@mt":"m"|"time":0.25`},
		{members: `"datetime":$T|"level_name":"INFO"|"message":"m"`},
		{members: `"instant":{"epochSecond":$S,"nanoOfSecond":0}|"level":"INFO"|"message":"m"`},
		{members: `"level":30|"time":$S000|"pid":1|"msg":"m"`},
		{members: `"level":"info"|"time":$S|"message":"m"`, filebeatOnly: true},
		{members: `"t":{"$date":$T}|"s":"I"|"msg":"m"`, filebeatOnly: true},
		{members: `"time_iso8601":$T|"request":"GET /"`, filebeatOnly: true},
	} {
		for _, late := range []time.Duration{2 * time.Second, 73 * time.Hour, 1000 * time.Hour} {
			members := strings.Split(values.Replace(c.members), "|")
			var records [][]byte
			if !c.filebeatOnly {
				records = append(records, pushStamped(t, logged.Add(late), members))
			}
			members = append(members, filebeatFields...)
			for range 10 {
				r.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
				records = append(records, pushStamped(t, logged.Add(late), members))
			}
			want := logged
			if late < time.Minute && strings.Contains(c.members, "12:00:00,000") { // It has no zone, and agrees with the shipper's.
				want = logged.Add(late)
			}
			for _, record := range records {
				got, _, rivaled := new(jsonl.Origin).ReadTime(record, jsonl.DetectedInUTC)
				require.Equal(t, want, got, "%s", record)
				require.Equal(t, late > time.Minute, rivaled, "%s", record)
			}
		}
	}
}

func TestOwnTimestampStays(t *testing.T) {
	const other = `"2020-01-01T00:00:00Z"`
	for _, members := range [][]string{
		{`"level":"info"`, `"eventTime":` + other, `"message":"m"`},
		{`"level":"info"`, `"time":1500000000`, `"msg":"m"`},
		{`"T":` + other},
		append([]string{`"@version":"1"`, `"eventTime":` + other}, filebeatFields...),
		append([]string{`"log.level":"info"`, `"time":1500000000`}, filebeatFields...),
		append([]string{`"@message":"m"`, `"t":` + other}, filebeatFields...),
		append([]string{`"created":` + other, `"expire_time":` + other}, filebeatFields...),
		append([]string{`"datetime":"2027-06-01T10:00:00Z"`}, filebeatFields...),
		append([]string{`"receiveTimestamp":` + other}, filebeatFields...),
		append([]string{`"asctime":"2026-01-02 07:00:00,000"`}, filebeatFields...),
		append([]string{`"L":"INFO"`, `"T":"2026-01-02T12:00:00.000000005Z"`}, filebeatFields...),
	} {
		record := pushStamped(t, lokiNoon, members)
		require.True(t, bytes.HasSuffix(record, []byte(members[len(members)-1]+"}")), "a field was added: %s", record)
		got, _ := jsonl.Time(record, jsonl.TimeField{})
		require.Equal(t, lokiNoon, got, "%s", record)
	}
}
