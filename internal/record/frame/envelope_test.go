package frame

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/otlp"
)

const eight = `"2026-03-02T08:00:00Z"`

func quote(text string) string { return string(jsonl.AppendQuoted(nil, text)) }

func docker(stream, text string) string {
	return `{"log":` + quote(text) + `,"stream":"` + stream + `","time":` + eight + "}\n"
}

func journal(message, more string) string {
	return `{"__REALTIME_TIMESTAMP":"1772438400000000",` + more + `"MESSAGE":` + message + "}\n"
}

func batch(records ...string) string {
	return `{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"web"}}]},"scopeLogs":[{"logRecords":[` +
		strings.Join(records, ",") + "]}]}]}\n"
}

const lineMax = `"_STREAM_ID":"a","_LINE_BREAK":"line-max",`

var envelopeCases = map[string]struct {
	kind               Kind
	in, want           string // want defaults to in
	opaque, unfinished uint64
	omitted            string
}{
	"docker object":      {kind: Docker, in: docker("stdout", `{"a": "\u00e9"}`+"\r\n"), want: `{"a": "\u00e9"}` + "\n"},
	"docker text":        {kind: Docker, in: docker("stderr", "{oh\r\n"), want: `{"message":"{oh","stream":"stderr","time":` + eight + "}\n"},
	"docker interleaved": {kind: Docker, in: docker("stdout", `{"b":"\`) + docker("stderr", rec+"\n") + docker("stdout", `""}`+"\n"), want: rec + "\n" + `{"b":"\""}` + "\n"},
	"docker restart":     {kind: Docker, in: docker("stdout", "x") + docker("stdout", rec+"\n"), want: `{"message":"x","stream":"stdout","time":` + eight + "}\n" + rec + "\n"},
	"docker unfinished":  {kind: Docker, in: docker("stdout", rec) + docker("stderr", rec) + docker("stdout", "\n"), want: rec + "\n" + rec + "\n"},
	"docker shipped":     {kind: Docker, in: strings.Repeat(`{"log":"x","stream":"s","pod":1}`+"\n", 2), want: strings.Repeat(`{"message":"x","stream":"s","pod":1}`+"\n", 2)},
	"not docker":         {kind: Docker, in: "text\n" + rec + "\n" + `{"log":1,"stream":"s"}` + "\n" + `{"log":"torn` + "\n"},

	"journal object":   {kind: Journald, in: journal(quote("{\n \"a\": 1\n}"), `"PRIORITY":"6",`), want: rec + "\n"},
	"journal text":     {kind: Journald, in: journal(`"up"`, `"PRIORITY":"3",`)},
	"journal bytes":    {kind: Journald, in: journal(`[123,125]`, "") + journal(`[27,255]`, ""), want: "{}\n" + journal(`"\u001b\\xff"`, "")},
	"journal repeated": {kind: Journald, in: journal(`["a",[98]]`, `"PRIORITY":["3","6"],`), want: journal(`"a\u000ab"`, `"PRIORITY":"3",`)},
	"journal null":     {kind: Journald, in: journal("null", "") + "-- No entries --\n", opaque: 1},
	"journal indented": {kind: Journald, in: "{\n\t\"MESSAGE\" : \"{}\"\n}\n\x1e" + journal(quote(rec), ""), want: "{}\n" + rec + "\n"},
	"journal parts": {kind: Journald, want: "{}\n" + `{"a":"é"}` + "\n",
		in: journal(`[123,34,97,34,58,34,195]`, lineMax) + journal(`"{}"`, `"_STREAM_ID":"b",`) + journal(`[169,34,125]`, `"_STREAM_ID":"a",`)},
	"journal container": {kind: Journald, want: rec + "\n",
		in: journal(quote(rec[:3]), `"CONTAINER_PARTIAL_ID":"p","CONTAINER_PARTIAL_MESSAGE":"true",`) + journal(quote(rec[3:]), `"CONTAINER_PARTIAL_ID":"p",`)},

	"otlp": {kind: OTLP,
		in: batch(`{"timeUnixNano":"1772438400000000000","severityNumber":18,"body":{"stringValue":"x"},"traceId":"ab","spanId":"","attributes":[`+
			`{"key":"ts","value":{"intValue":"7"}},{"key":"service.name","value":{}},{"key":"l","value":{"arrayValue":{"values":[{"doubleValue":"NaN"},{"boolValue":true}]}}}]}`,
			`{"timeUnixNano":"0","observedTimeUnixNano":1772438400000000000,"body":{"kvlistValue":{"values":[{"key":"msg","value":{"stringValue":"y"}}]}}}`,
			`{"severityNumber":"SEVERITY_NUMBER_WARN2","body":{"stringValue":"{\"level\": 1}"}}`),
		want: `{"time":` + eight + `,"level":"ERROR","message":"x","severity_number":18,"trace_id":"ab","attributes.ts":7,"service.name":null,"l":["NaN",true],"resource.service.name":"web"}` + "\n" +
			`{"time":` + eight + `,"msg":"y","service.name":"web"}` + "\n" +
			`{"level":"WARN","severity_number":14,"body.level":1,"service.name":"web"}` + "\n"},
	"otlp empty": {kind: OTLP, in: batch() + batch("{}"), want: `{"service.name":"web"}` + "\n"},
	"not otlp": {kind: OTLP, opaque: 4,
		in: `{"resourceSpans":[]}` + "\n" + `{"resourceLogs":[],"resourceSpans":[]}` + "\n" + `{"resourceLogs":[{"scopeLogs":1},{}]}` + "\n" + batch("{}", "1")},

	"logfmt": {kind: Logfmt, in: `a=1 b="x \"y\"\x07" c "d e"=-1.5 f= g=/?h=i j=true k="true" l="\ud83d\ude00" m="torn` + "\r\n\n",
		want: `{"a":1,"b":"x \"y\"\u0007","c":true,"d e":-1.5,"f":"","g":"/?h=i","j":true,"k":"true","l":"\ud83d\ude00","m":"torn"}` + "\n"},
	"logfmt IDs":    {kind: Logfmt, in: "a=007 b=1e5 c=1e+06 span_id=1234567890123456 id=7", want: `{"a":"007","b":"1e5","c":1e+06,"span_id":"1234567890123456","id":7}` + "\n"},
	"logfmt others": {kind: Logfmt, in: "\tlisten on port=80\n" + rec + "\n{\"torn\n", want: `{"message":"\tlisten on port=80"}` + "\n" + rec + "\n{\"torn\n"},
	"logfmt Heroku": {kind: Logfmt, in: "2026-03-02T08:00:00+00:00 heroku[router]: at=info\n", want: `{"at":"info"}` + "\n"},

	"logfmt CRI": {kind: Logfmt, want: rec + "\n" + `{"a":"x y"}` + "\n" + `{"message":"up"}` + "\n",
		in: "2026-03-02T08:00:00Z stdout P a=\"x \n2026-03-02T08:00:00Z stderr F " + rec + "\n2026-03-02T08:00:00Z stdout F y\"\r\n2026-03-02T08:00:00Z stdout F up\n"},
	"logfmt prefixes": {kind: Logfmt, want: strings.Repeat(rec+"\n", 7),
		in: "\r\x1b[K\x1b[36mw-1  |\x1b[0m a=1\x1b[0m\nMar  2 08:00:00 host dockerd[1]: a=1\n[pod/a/b] 2026-03-02T08:00:00Z a=1\n" +
			"w | 2026/03/02 08:00:00 a=1\nw |\n2026-03-02T08:00:00Z host kernel: a=1\na=1\ra=1\r"},
	"logfmt like a prefix": {kind: Logfmt, in: "2026-03-02T08:00:00Z ERROR failed: x\n", want: `{"message":"ERROR failed: x"}` + "\n"},
	"docker logfmt": {kind: Docker, in: docker("s", "a=1 b=2\r\n") + docker("s", "a=1 b=2 is odd\n"),
		want: `{"a":1,"b":2}` + "\n" + `{"message":"a=1 b=2 is odd","stream":"s","time":` + eight + "}\n"},
	"docker rotated": {kind: Docker, in: docker("s", `{"a`) + docker("t", "bye"), unfinished: 1,
		want: `{"message":"{\"a","stream":"s","time":` + eight + "}\n" + `{"message":"bye","stream":"t","time":` + eight + "}\n"},
	"journal logfmt":  {kind: Journald, in: journal(`"level=error a=1"`, "") + journal(`"a=1 b=2"`, ""), want: `{"level":"error","a":1}` + "\n" + journal(`"a=1 b=2"`, "")},
	"journal rotated": {kind: Journald, in: journal(`"x"`, lineMax), unfinished: 1},
	"otlp observed": {kind: OTLP, in: batch(`{"observedTimeUnixNano":"1772438400000000000","body":{"stringValue":"{\"time\":\"2026-01-01T00:00:00Z\"}"}}`),
		want: `{"observed_time":` + eight + `,"time":"2026-01-01T00:00:00Z","service.name":"web"}` + "\n"},

	"beside a list": {kind: Array, in: `{"a":{"b":{"c":[1]},"o":{ }},"items":[{}],"e":[ ],"d":{"e":{"logs":[{}]}}}`, want: "{}\n", omitted: ` "c" "logs"`},
	"no list":       {kind: Array, in: `{"a":1,"tags":[]}` + "\n" + `{"a":1,"items":[{}]}` + "\n", opaque: 2},
	"event lists":   {kind: Array, in: `{"ts":` + eight + `,"level":"info","items":[{}]}` + "\n", opaque: 1},
}

func TestEnvelopes(t *testing.T) {
	for name, c := range envelopeCases {
		t.Run(name, func(t *testing.T) {
			got, f, err := read(t, c.in, Options{Kind: c.kind}, 1)
			require.NoError(t, err)
			require.Equal(t, cmp.Or(c.want, c.in), got)
			require.Equal(t, Format{Kind: c.kind, Opaque: c.opaque, Unfinished: c.unfinished, Omitted: c.omitted}, f)
		})
	}
}

func TestUnfinishedCRIMessage(t *testing.T) {
	_, f, err := read(t, "2026-03-01T08:00:00Z stdout P {\"n\":\n", Options{Kind: CRI}, 1)
	require.NoError(t, err)
	require.EqualValues(t, 1, f.Unfinished)
}

func TestUnclearList(t *testing.T) {
	for _, in := range []string{
		`{"features":[{}],"events":[]}`, `{"features":[{}],"meta":{"logs":[]}}`,
		`{"data":{"users":[{}]},"errors":[{}]}`, `{"results":["a"],"links":[{}]}`,
	} {
		got, _, err := read(t, in, Options{Kind: Array}, 1)
		require.ErrorContains(t, err, "several arrays", in)
		require.Empty(t, got)
	}
}

func TestEnvelopeOrigins(t *testing.T) {
	origin := jsonl.Origin{Name: "web", Time: time.Date(2026, 3, 2, 8, 0, 0, 0, time.UTC)}
	for kind, entry := range map[Kind]string{
		Docker:   `{"log":"{}\n","stream":"stdout","attrs":{"tag":"web"},"time":` + eight + "}\n",
		Journald: journal(`"{}"`, `"SYSLOG_IDENTIFIER":"sh","_SYSTEMD_UNIT":"web",`),
		OTLP:     batch(`{"timeUnixNano":"1772438400000000000"}`),
		Logfmt:   "web  | 2026-03-02T08:00:00Z {}\n",
	} {
		r := newReader(strings.NewReader(entry+entry), Options{Kind: kind, Origins: true, AddTime: true})
		got, err := io.ReadAll(r)
		require.NoError(t, err)
		require.Equal(t, []Mark{{Origin: origin}, {Position: int64(len(got) / 2), Origin: origin}}, r.Marks(nil, 0), kind)
		require.True(t, strings.HasPrefix(string(got), `{"time":`+eight), "%s", got)
	}
	got, _, err := read(t, docker("stdout", `{"ts":1772438401}`+"\n")+docker("stdout", `{"time":"3ms" }`+"\n"), Options{Kind: Docker, AddTime: true}, 9)
	require.NoError(t, err)
	require.Equal(t, `{"ts":1772438401}`+"\n"+`{"time":"3ms","@timestamp":`+eight+"}\n", got)
}

func TestEnvelopeRoundTrip(t *testing.T) {
	rng := testplan.Rand(t)
	for range testplan.Count(100, 3000, 3000) {
		var inDocker, inJournal, inLogfmt, want string
		for range 1 + rng.IntN(5) {
			record := randomRecord(rng)
			cut := 1 + rng.IntN(len(record)-1)
			codes := func(part string) string { return strings.ReplaceAll(fmt.Sprint([]byte(part)), " ", ",") }
			inDocker += docker("stdout", record[:cut]) + docker("stderr", rec+"\n") + docker("stdout", record[cut:]+"\n")
			inJournal += journal(codes(record[:cut]), lineMax) + journal(quote(rec), "") + journal(codes(record[cut:]), `"_STREAM_ID":"a",`)
			inLogfmt = "v=" + strconv.QuoteToASCII(record+"\a")
			want += rec + "\n" + record + "\n"

			got, _, err := read(t, inLogfmt, Options{Kind: Logfmt}, 7)
			require.NoError(t, err)
			var pairs map[string]string
			require.NoError(t, json.Unmarshal([]byte(got), &pairs))
			require.Equal(t, map[string]string{"v": record + "\a"}, pairs)
		}
		for kind, in := range map[Kind]string{Docker: inDocker, Journald: inJournal} {
			got, _, err := read(t, in, Options{Kind: kind}, 1+rng.IntN(50))
			require.NoError(t, err)
			require.Equal(t, want, got, in)
		}
	}
}

func TestLiveEnvelopes(t *testing.T) {
	for kind, entry := range map[Kind]string{Docker: docker("stdout", "{}\n"), Journald: journal(`"{}"`, ""), OTLP: batch("{}"), Logfmt: "a=1\n"} {
		synctest.Test(t, func(t *testing.T) {
			src, w := io.Pipe()
			defer w.Close()
			r, buf := newReader(src, Options{Kind: kind}), make([]byte, 100)
			for range 2 {
				go io.WriteString(w, entry)
				n, err := r.Read(buf)
				require.NoError(t, err)
				require.True(t, strings.HasSuffix(string(buf[:n]), "}\n"), kind)
			}
		})
	}
}

func TestLargeEnvelopes(t *testing.T) {
	testplan.From(t, testplan.CI)
	text := strings.Repeat("x", window*2/3)
	record := `{"body":{"stringValue":"` + text + `"}}`
	got, _, err := read(t, batch(record, record, record), Options{Kind: OTLP}, 60001)
	require.NoError(t, err)
	require.True(t, got == strings.Repeat(`{"message":"`+text+`","service.name":"web"}`+"\n", 3))

	element := `{"a":"` + text + `"}`
	long := `{"n":1,"a":[` + element + "," + element + `],"s":"` + text + text + `"`
	got, _, err = read(t, long+"}", Options{Kind: Array}, 60001)
	require.NoError(t, err)
	require.True(t, got == element+"\n"+element+"\n")
	for _, in := range []string{long + `,"b":[{}]}`, `{"a":[{}],"b":[{}]}`} {
		_, err = io.ReadAll(NewReader(strings.NewReader(in), Options{Kind: Array}))
		require.ErrorContains(t, err, `several arrays, such as "a" and "b"`)
	}

	defer func(old int) { minEnvelopeBytes = old }(minEnvelopeBytes)
	minEnvelopeBytes = 200
	for _, in := range []string{docker("stdout", text[:200]), strings.Repeat(docker("stdout", text[:60]), 3)} {
		got, _, err = read(t, rec+"\n"+in, Options{Kind: Docker}, 7)
		require.ErrorIs(t, err, ErrMalformed)
		require.ErrorContains(t, err, "--max-record")
		require.Equal(t, rec+"\n", got)
		_, _, err = read(t, in, Options{Kind: Docker, MaxBytes: 1000}, 7)
		require.NoError(t, err)
	}
}

func TestSkipPlain(t *testing.T) {
	const plain = `{"level":"info","msg":"started"}` + "\n"
	rest, n := SkipPlain([]byte(strings.Repeat(plain, 5)), 3)
	require.Equal(t, plain+plain, string(rest))
	require.Equal(t, 3, n)
	rest, n = SkipPlain([]byte(plain+"{"), 3)
	require.Equal(t, "{", string(rest))
	require.Equal(t, 1, n)
	requireSkipsNoEnvelope(t, plain+`{"resourceLogs":[{"scopeLogs":[{"logRecords":[{}]}]}]}`+"\n")
	requireSkipsNoEnvelope(t, plain+"level=info msg=started\n")
	for _, c := range envelopeCases {
		requireSkipsNoEnvelope(t, plain+c.in+"\n")
	}
}

func requireSkipsNoEnvelope(t *testing.T, in string) {
	rest, _ := SkipPlain([]byte(in), len(in))
	for line := range strings.Lines(in[:len(in)-len(rest)]) {
		kind, _ := Examine([]byte(line), nil, otlp.IsBatch)
		require.Equal(t, Auto, kind, line)
	}
}

func FuzzEnvelopes(f *testing.F) {
	for _, c := range envelopeCases {
		f.Add(c.in)
	}
	f.Fuzz(func(t *testing.T, in string) {
		Examine([]byte(in), map[Kind]Use{Docker: ^Use(0), Journald: UseTime}, otlp.IsBatch)
		ListKey([]byte(in), false)
		requireSkipsNoEnvelope(t, in)
		for _, kind := range []Kind{Docker, Journald, OTLP, Logfmt, Array} {
			got, _, err := read(t, in, Options{Kind: kind, AddTime: true}, 3)
			if err != nil {
				require.ErrorIs(t, err, ErrMalformed)
			} else if jsonl.CheckStrict([]byte(strings.TrimSuffix(in, "\n")), 0) == nil {
				for line := range strings.Lines(got) {
					require.NoError(t, jsonl.CheckStrict([]byte(line[:len(line)-1]), 0), "%s: %q", kind, got)
				}
			}
		}
	})
}
