package otlp

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

// The module server/clients compares both encodings, as the official types write them.

const eight = `"2026-03-02T08:00:00Z"`

func batch(records ...string) string {
	return `{"resourceLogs":[{"scopeLogs":[{"logRecords":[` + strings.Join(records, ",") + "]}]}]}"
}

func pair(key, value string) string { return `{"key":"` + key + `","value":` + value + "}" }

func attributes(pairs ...string) string { return `"attributes":[` + strings.Join(pairs, ",") + "]" }

// nest returns content as a field of nested messages, the outermost first.
func nest(content []byte, numbers ...protowire.Number) []byte {
	for _, number := range slices.Backward(numbers) {
		content = protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
	}
	return content
}

func lines(t testing.TB, r *Reader) (all []string) {
	for line, _ := r.Next(); line != nil; line, _ = r.Next() {
		require.NoError(t, jsonl.CheckStrict(line, -1), "%s", line)
		all = append(all, string(line))
	}
	return all
}

func fromJSON(t testing.TB, in string, r *Reader) []string {
	require.True(t, r.ReadJSON([]byte(in)), "%v", r.Err)
	all := lines(t, r)
	require.NoError(t, r.Err)
	return all
}

const one = `{"intValue":1}`

var cases = map[string][2]string{
	"everything": {`{"resourceLogs":[{"schemaUrl":"r","scopeLogs":[{"logRecords":[{"eventName":"e","spanId":"EEE19B7EC3C1B174","flags":1,"future":{"a":[]},` +
		`"traceId":"W47/95gDgQPSabYzgT/GDA==","droppedAttributesCount":2,` + attributes(pair("a", one)) + `,"body":{"stringValue":"hi"},"severityText":"Warning",` +
		`"severityNumber":13,"observedTimeUnixNano":1772438400500000000,"timeUnixNano":"1772438400000000000"}],"schemaUrl":"s",` +
		`"scope":{` + attributes(pair("b", one)) + `,"droppedAttributesCount":3,"version":"1","name":"n"}}],` +
		`"resource":{` + attributes(pair("c", one)) + `,"droppedAttributesCount":4,"entityRefs":[{"type":"t","idKeys":["c",""]}]}}]}`,
		`{"time":` + eight + `,"level":"Warning","message":"hi","observed_time":"2026-03-02T08:00:00.5Z",` +
			`"scope":{"name":"n","version":"1","attributes":{"b":1},"droppedAttributesCount":3,"schemaUrl":"s"},"severity_number":13,` +
			`"droppedAttributesCount":2,"flags":1,"trace_id":"5b8efff798038103d269b633813fc60c","span_id":"eee19b7ec3c1b174","eventName":"e","a":1,"c":1,` +
			`"resource":{"droppedAttributesCount":4,"entityRefs":[{"type":"t","idKeys":["c",""]}],"schemaUrl":"r"}}`},
	"defaults": {batch(`{"timeUnixNano":"0","severityNumber":"SEVERITY_NUMBER_UNSPECIFIED","severityText":"","body":{},"attributes":[],"flags":0,"traceId":"","spanId":null}`), `{}`},
	"values": {batch(`{"body":{"arrayValue":{"values":[{},{"boolValue":false},{"boolValue":true},{"intValue":"-9223372036854775808"},{"intValue":1e21},{"doubleValue":1.50},` +
		`{"doubleValue":"NaN"},{"doubleValue":"Infinity"},{"doubleValue":"-Infinity"},{"doubleValue":null},{"bytesValue":"-_8"},{"stringValue":""},{"arrayValue":{}},{"kvlistValue":{"values":[{}]}}]}}}`),
		`{"body":[null,false,true,-9223372036854775808,1e+21,1.5,"NaN","Infinity","-Infinity",null,"+/8=","",[],{"":null}]}`},
	"strings":  {batch(`{"body":{"stringValue":"\u003c\/\"\\\n\t\u0000é` + "\xff" + `"}}`), `{"message":"</\"\\\n\t\u0000é\\xff"}`},
	"indented": {"\ufeff" + strings.NewReplacer(":", " : ", "{", "{\n ", "[", "[ ", "}", "\r\n} ", ",", " , ").Replace(batch(`{"flags":1,"x":1,"attributes":[]}`)), `{"flags":1}`},
	"object":   {batch(`{"severityNumber":17,"body":{"stringValue":" {\"level\":\n 30, \"msg\":\"x\"}\n"}}`), `{"level":"ERROR","severity_number":17,"body.level":30,"msg":"x"}`},
	"exponents": {batch(`{"timeUnixNano":1.772438400000000001e+18,"severityNumber":1.7E1,"droppedAttributesCount":"20e-1","flags":1.0,"body":{"intValue":9.007199254740993e15}}`),
		`{"time":"2026-03-02T08:00:00.000000001Z","level":"ERROR","body":9007199254740993,"severity_number":17,"droppedAttributesCount":2,"flags":1}`},
	"escapes": {batch(`{"severityNumber":"SEVERITY\u005fNUMBER_INFO","flags":"1e\u002b0","traceId":"\u0061b","spanId":"7uGbfsPBsXQ\u003d","body":{"doubleValue":"1e\u002b3"}}`),
		`{"level":"INFO","body":1000,"severity_number":9,"flags":1,"trace_id":"ab","span_id":"eee19b7ec3c1b174"}`},
	"last value": {batch(`{"flags":1,"flags":0,"eventName":"a","eventName":"b"}`), `{"eventName":"b"}`},
	"torn":       {batch(`{"body":{"stringValue":"{\"a\":"}}`), `{"message":"{\"a\":"}`},
	"repeated keys": {batch(`{"body":{"stringValue":"x"},` + attributes(pair("msg", one), pair("a", one), pair("a", one), pair("a", one), pair("a", one)) + "}"),
		`{"message":"x","attributes.msg":1,"a":1,"attributes.a":1,"attributes.a.2":1,"attributes.a.3":1}`},
}

func TestLines(t *testing.T) {
	for name, c := range cases {
		require.Equal(t, c[1:], fromJSON(t, c[0], new(Reader)), name)
	}
}

func TestReceivedServesOnlyARecordWithoutATime(t *testing.T) {
	const own = `"2020-01-01T00:00:00Z"`
	got := fromJSON(t, batch(`{}`, `{"observedTimeUnixNano":1577836800000000000}`, "{"+attributes(pair("ts", `{"stringValue":`+own+"}"))+"}", "{"+attributes(pair("time", one))+"}"),
		&Reader{Received: time.Date(2026, 3, 2, 8, 0, 0, 0, time.UTC)})
	require.Equal(t, []string{`{"time":` + eight + "}", `{"time":` + own + "}", `{"ts":` + own + "}", `{"time":` + eight + `,"attributes.time":1}`}, got)
}

func TestDetection(t *testing.T) {
	rivals := attributes(pair("ts", one), pair("levelname", `{"stringValue":"INFO"}`), pair("msg", `{"stringValue":"other"}`))
	for _, level := range []string{`"severityNumber":18`, `"severityText":"error"`, `"severityText":"OOPS","severityNumber":17`} {
		line := []byte(fromJSON(t, batch(`{"timeUnixNano":1772438400000000000,"body":{"stringValue":"x"},`+level+","+rivals+"}"), new(Reader))[0])
		at, _ := jsonl.Time(line, jsonl.TimeField{})
		entry := jsonl.Detect(line)
		require.Equal(t, []any{int64(1772438400), jsonl.LevelError, `"x"`}, []any{at.Unix(), entry.Level, string(entry.Message)}, "%s", line)
	}
}

func TestMalformedJSON(t *testing.T) {
	for _, in := range []string{"", "[]", "null", "{}\n{}", `{"resourceLogs":{}}`, batch("1"), batch("{}")[:30], batch(`{"attributes":{}}`), batch(`{"body":"x"}`),
		batch(`{"flags":4294967297}`), batch(`{"traceId":"xy"}`), batch(`{"timeUnixNano":"now"}`), batch(`{"severityText":1}`), batch(`{"body":{"boolValue":1}}`), batch(`{"body":{"intValue":"x"}}`),
		batch(`{"x":` + strings.Repeat("[", 1000) + strings.Repeat("]", 1000) + "}")} {
		var r Reader
		require.False(t, r.ReadJSON([]byte(in)), in)
		require.ErrorContains(t, r.Err, "at byte")
	}
}

func TestDeepValuesAreKeptAsBytes(t *testing.T) {
	for _, path := range [][]protowire.Number{{5, 1}, {6, 1, 2}} {
		var value []byte
		for range 2 * maxDepth {
			value = nest(value, path...)
		}
		got := lines(t, &Reader{Batch: nest(value, 1, 2, 2, 5)})
		require.Len(t, got, 1)
		require.Equal(t, maxDepth, strings.Count(strings.TrimPrefix(got[0], `{"body":`), "[")+strings.Count(strings.TrimPrefix(got[0], `{"body":`), "{"))
		require.Greater(t, len(got[0]), len(value)/2)
	}
}

func TestMemoryIsReserved(t *testing.T) {
	many := bytes.Repeat(nest(nil, 1), 20_000)
	for _, in := range [][]byte{
		nest(bytes.Repeat(nest(nil, 6), 20_000), 1, 2, 2), nest(many, 1, 2, 2, 5, 5), nest(many, 1, 1), nest(bytes.Repeat(nest(nil, 3), 20_000), 1, 2, 1),
		nest(make([]byte, 20_000), 1, 2, 2, 5, 1), nest(make([]byte, 100_000), 1, 2, 2, 5, 7),
	} {
		full, reserved := errors.New("full"), 0
		r := &Reader{Batch: in}
		r.Reserve = func(n int) error {
			reserved += n
			if reserved > 200_000 {
				return full
			}
			return nil
		}
		require.Empty(t, lines(t, r))
		require.ErrorIs(t, r.Err, full)
		require.Less(t, cap(r.line)+cap(r.body)+cap(r.scope)+cap(r.shared)+48*cap(r.resource), 200_000)
	}
}

func TestNoAllocationForEachRecord(t *testing.T) {
	record := `{"observedTimeUnixNano":"1772438400000000000","severityNumber":9,"traceId":"ab","body":{"stringValue":"{\"a\":1}"},` + attributes(pair("b", `{"doubleValue":1.5}`)) + "},"
	in := []byte(batch(strings.Repeat(record, 500) + "{}"))
	require.Less(t, testing.AllocsPerRun(1, func() {
		var r Reader
		for line := in; line != nil && (r.Batch != nil || r.ReadJSON(in)); line, _ = r.Next() {
		}
	}), 100.0)
}

// checkAnyInput requires that no input causes a panic or an invalid line, in either encoding.
func checkAnyInput(t testing.TB, in []byte) {
	lines(t, &Reader{Batch: in})
	if r := new(Reader); r.ReadJSON(in) {
		require.LessOrEqual(t, len(r.Batch), len(in))
		lines(t, r)
		require.NoError(t, r.Err, "ReadJSON must find every fault")
	}
}

func seeds(t testing.TB) (all [][]byte) {
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		var r Reader
		require.True(t, r.ReadJSON([]byte(cases[name][0])))
		all = append(all, []byte(cases[name][0]), r.Batch)
	}
	return all
}

func TestDamagedBatches(t *testing.T) {
	rng, all := testplan.Rand(t), seeds(t)
	for range testplan.Count(2000, 10_000, 10_000) {
		in := bytes.Clone(all[rng.IntN(len(all))])
		for range 1 + rng.IntN(2) {
			in[rng.IntN(len(in))] = []byte{in[rng.IntN(len(in))], byte(rng.Uint32())}[rng.IntN(2)]
		}
		checkAnyInput(t, in)
	}
}

func FuzzReader(f *testing.F) {
	for _, in := range seeds(f) {
		f.Add(in)
	}
	f.Fuzz(func(t *testing.T, in []byte) { checkAnyInput(t, in) })
}

func TestEscapedKeysAreRead(t *testing.T) {
	require.Equal(t, []string{`{"message":"x"}`}, fromJSON(t, batch(`{"b\u006fdy":{"stringV\u0061lue":"x"},"":1}`), new(Reader)))
}
