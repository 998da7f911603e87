package server

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func TestTimeLayout(t *testing.T) {
	f := start(t)
	const later = `{"at":"04/02/2026"}` + "\n"
	f.write("plain.jsonl", `{"at":"03/02/2026"}`+"\n"+later)
	require.Equal(t, later, f.get("plain.jsonl/records?since=2026-02-04&time_field=at&time_layout=02/01/2006"))
}

func TestSelectRecords(t *testing.T) {
	f := start(t)
	f.write("plain.jsonl", records(0, 10))
	for query, want := range map[string][]int{
		"limit=0":                         nil,
		"offset=2:5":                      {2, 3, 4},
		"offset=-2":                       {8, 9},
		"offset=@2026-01-02T12:08:00Z":    {8, 9},
		"where=.n > 6&reverse=true":       {9, 8, 7},
		"level=error&limit=3":             {0, 3, 6},
		"level=error&where=.n > 3":        {6, 9},
		"grep=ERROR.*[36]}&ignore_case=1": {3, 6},
		"grep=.&fixed=true":               nil,
		"since=2026-01-02T12:03:00Z&until=2026-01-02T13:05:00&zone=%2B01:00": {3, 4},
	} {
		text := ""
		for _, n := range want {
			text += records(n, n+1)
		}
		for _, log := range []string{"app", "plain.jsonl", "orders"} {
			if log != "orders" || !strings.HasPrefix(query, "offset") || strings.Contains(query, "@") {
				require.Equal(t, text, f.get(log+"/records?"+query), "%s: %s", log, query)
			}
		}
	}
	require.Equal(t, records(3, 4)+records(5, 6), f.get("orders/records?offset=orders-1@1:3"))
	require.Equal(t, records(0, 1)+records(2, 3), f.get("orders/records?order=partition&limit=2"))

	const odd = "{ \"a\" : 9007199254740993, \"b\":\"<\xff>\" }\r\nnot json\n"
	f.write("odd.jsonl", odd)
	require.Equal(t, odd, f.get("odd.jsonl/records"))
	require.Contains(t, f.expect(http.StatusUnprocessableEntity, "GET odd.jsonl/records?where=.a", ""), "on_bad=skip")
	resp := f.send("GET app/records?where=.levl == 1", nil)
	_, err := io.Copy(io.Discard, resp.Body)
	require.NoError(t, err)
	require.Contains(t, resp.Trailer.Get("Jlq-Warning"), ".level")
}

func TestBadParameters(t *testing.T) {
	f := start(t)
	for request, parameter := range map[string]string{
		"records?offset=x": "offset", "records?where=": "where", "records?where=.a&where=": "where", "records?level=warn&level=info": "level", "records?grep=(": "grep",
		"records?time_layout=%25Q": "time_layout",
		"records?limit=-1":         "limit", "records?reverse=yes": "reverse", "records?since=soon": "since", "records?since=1h&until=2h": "until",
		"records?cursor=0:1": "cursor", "records?follow=1&offset=1:2": "offset", "records?follow=1&reverse=1": "reverse",
		"page?cursor=5": "cursor", "page?cursor=0:1,0:2": "cursor", "page?cursor=@x": "cursor", "page?limit=10001": "limit", "page?zone=Mars": "zone",
		"count?by=a[]&distinct=b[]": "distinct", "count?share=.a==": "share",
		"count?by=a,a": "by", "count?stats=.a[": "stats", "count?stats=a,a": "stats", "count?every=0s": "every", "count?top=3": "top", "count?sample=NaN": "sample",
		"records?offset=orders-0@1": "", "records?where=%zz": "", "proof": "offset",
	} {
		require.Equal(t, parameter, decode[apiError](t, f.expect(http.StatusBadRequest, "GET app/"+request, "")).Parameter, request)
	}
	e := decode[apiError](t, f.expect(http.StatusBadRequest, "GET app/page?level=warn&where="+url.QueryEscape(`.a == "é" && )`), ""))
	require.Equal(t, 14, e.Column)
	f.expect(http.StatusBadRequest, "GET orders/records?offset=3", "")
	f.expect(http.StatusNotFound, "GET orders/records?offset=orders-7@3", "")
}

func TestFailureInMidStreamBreaksTheResponse(t *testing.T) {
	f := startQuiet(t) // The monitor would keep the segment open that the test removes.
	appendLines(t, f.path("cut"), &partition.Options{Sync: partition.SyncOS, SegmentRecords: 1000}, records(0, 3000))
	require.NoError(t, os.Remove(f.path("cut/00000000000000001000.jsonl")))
	resp := f.send("GET cut/records", nil)
	require.Equal(t, http.StatusOK, resp.StatusCode)
	text, err := io.ReadAll(resp.Body)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	before, message, _ := strings.Cut(string(text), "error: ")
	require.Equal(t, records(0, 1000), before)
	require.Contains(t, message, "missing")

	f.expect(http.StatusInternalServerError, "GET cut/records?offset=999:1001", "")
	require.Equal(t, records(0, 1000)+records(2000, 3000), f.get("cut/records?on_bad=skip"))
	require.EqualValues(t, 1000, decode[page](t, f.get("cut/page?on_bad=skip&offset=999:2001")).Skipped)
}

func TestChangesOnDiskAreSeen(t *testing.T) {
	f := start(t)
	for _, content := range []string{records(0, 5), records(0, 8), records(100, 102), records(1000, 1020), "", records(7, 9)} {
		f.write("plain.jsonl", content) // in place
		require.Equal(t, content, f.get("plain.jsonl/records"))
		require.JSONEq(t, fmt.Sprintf(`{"count":%d}`, strings.Count(content, "\n")), f.get("plain.jsonl/count"))
	}
	f.post("app/records", "1")
	require.NoError(t, os.RemoveAll(f.path("app")))
	appendLines(t, f.path("app"), &partition.Options{SegmentRecords: 1}, "2\n3\n")
	require.JSONEq(t, `{"first":2,"count":1}`, f.post("app/records", "4"))
	require.Equal(t, "2\n3\n4\n", f.get("app/records"))
	trim(t, f.path("app"), 1)
	require.Contains(t, f.get("app"), `"start":1,"next":3`)
	require.Equal(t, "3\n4\n", f.get("app/records"))
	require.NoError(t, os.RemoveAll(f.path("app")))
	require.NotContains(t, f.get("/v1/logs"), `"app"`)
}

func trim(t *testing.T, path string, before uint64) {
	p, err := partition.Open(path, nil)
	require.NoError(t, err)
	require.NoError(t, p.Trim(before))
	require.NoError(t, p.Close())
}

type page struct {
	Records       []entry
	Start, End    string
	StartPosition string `json:"start_position"`
	EndPosition   string `json:"end_position"`
	More          bool
	Skipped       uint64
}

func TestPagesCoverTheQuery(t *testing.T) {
	f, rng := start(t), testplan.Rand(t)
	createTopic(t, f.path("mixed"), 3)
	var lines [3]string
	for range 60 {
		n := rng.IntN(50) // out of time order, with ties
		lines[rng.IntN(3)] += records(n, n+1)
	}
	for i, text := range lines {
		appendLines(t, topic.PartitionPath(f.path("mixed"), i), nil, text)
	}
	f.write("plain.jsonl", lines[0]+lines[1])
	for _, log := range []string{"mixed", "plain.jsonl", "orders"} {
		for _, query := range []string{"", "level=error", "since=2026-01-02T12:03:00Z&until=2026-01-02T12:40:00Z", "order=partition"} {
			for _, reverse := range []string{"false", "true"} {
				path := log + "/page?" + query + "&reverse=" + reverse
				whole := decode[page](t, f.get(path))
				require.False(t, whole.More)
				var got []entry
				for p := (page{More: true, End: whole.Start}); p.More; {
					p = decode[page](t, f.get(fmt.Sprintf("%s&limit=%d&cursor=%s", path, 1+rng.IntN(9), p.End)))
					got = append(got, p.Records...)
				}
				require.ElementsMatch(t, whole.Records, got, path)
				require.Len(t, got, strings.Count(f.get(strings.Replace(path, "page", "records", 1)), "\n"), path)
			}
		}
	}

	ids := func(p page) (ids []string) {
		for _, e := range p.Records {
			ids = append(ids, e.ID)
		}
		return ids
	}
	p := decode[page](t, f.get("orders/page?limit=3&cursor=@2026-01-02T12:03:00Z"))
	require.Equal(t, []string{"orders-1@1", "orders-0@2", "orders-1@2"}, ids(p))
	require.Equal(t, []string{"orders-0@1", "orders-1@0", "orders-0@0"}, ids(decode[page](t, f.get("orders/page?reverse=1&cursor="+p.Start))))
	require.Equal(t, []string{"0@4"}, ids(decode[page](t, f.get("app/page?offset=2:5&cursor=0:99&reverse=1&limit=1"))))
}

func TestEntries(t *testing.T) {
	f := start(t)
	f.write("odd.jsonl", `{"ts":"2026-01-02T12:00:00Z","level":40,"msg":"ééé"}`+"\n\n"+strings.Repeat(`"`+strings.Repeat("x", maxReplyBytes/2)+"\"\n", 3))
	p := decode[page](t, f.get("odd.jsonl/page?truncate=5&limit=1"))
	require.Equal(t, entry{ID: "0@0", Time: p.Records[0].Time, Level: "warn", Message: "éé", Size: 55, Checksum: "9d7d87f4", Data: `{"ts"`, Truncated: true}, p.Records[0])
	require.Equal(t, 12, p.Records[0].Time.Hour())
	p = decode[page](t, f.get("odd.jsonl/page"))
	require.Len(t, p.Records, 4)
	require.True(t, p.More)
}

func TestCount(t *testing.T) {
	f := start(t)
	require.JSONEq(t, `{"count":4}`, f.get("orders/count?level=error"))
	require.JSONEq(t, `{"count":10,"columns":["level","count"],"groups":[{"level":"info","count":6}],"omitted":1}`, f.get("app/count?by=level&top=1"))
	require.JSONEq(t, `{"count":10,"columns":["time","count"],"groups":[{"time":"2026-01-02T12:00:00Z","count":6},{"time":"2026-01-02T12:06:00Z","count":4}]}`,
		f.get("orders/count?every=6m&zone=UTC"))
	require.JSONEq(t, `{"count":0,"columns":["level","count"],"groups":[]}`, f.get("app/count?by=level&sample=0"))
	require.JSONEq(t, `{"count":10,"columns":["count","distinct","share"],"groups":[{"count":10,"distinct":2,"share":0.3}]}`, f.get("app/count?distinct=level&share=.n<3"))
	require.Contains(t, f.get("app/count?stats=n"), `"sum":45`)
	require.Regexp(t, `"absent_sum":null,.*"n_sum":45,`, f.get("app/count?stats=absent,n"))
	f.write("big.jsonl", `{"id":9007199254740993}`+"\nnot json\n")
	require.Contains(t, f.get("big.jsonl/count?by=id&on_bad=skip"), `[{"id":9007199254740993,"count":1}],"skipped":1`)
	f.expect(http.StatusUnprocessableEntity, "GET big.jsonl/count?by=id", "")
	f.expect(http.StatusUnprocessableEntity, "GET big.jsonl/count?every=1h&on_bad=skip", "")
	require.Contains(t, f.get("big.jsonl/fields?on_bad=skip"), `"counts":[{"value":9007199254740993,"count":1}]`)
	require.Contains(t, f.get("orders/fields?limit=3"), `"number":{"min":7,"max":9}`)
}

func TestCountBeforeCursor(t *testing.T) {
	f := start(t)
	require.JSONEq(t, `{"count":4}`, f.get("app/count?before=0:4"))
	require.JSONEq(t, `{"count":2}`, f.get("app/count?before=0:4&offset=2:"))
	require.JSONEq(t, `{"count":0}`, f.get("app/count?before=0:4&offset=6:"))
	require.JSONEq(t, `{"count":10}`, f.get("app/count?before=0:99"))
	require.JSONEq(t, `{"count":2}`, f.get("orders/count?before=0:2"), "the other partitions count as added later")
	require.Contains(t, f.get("app/count?before=0:4&stats=n"), `"sum":6,`)
	f.expect(http.StatusBadRequest, "GET app/count?before=7:1", "")

	f.write("grown.jsonl", "{\"n\":1}\n{\"n\":2}\n")
	end := decode[page](t, f.get("grown.jsonl/page")).EndPosition
	f.write("grown.jsonl", "{\"n\":1}\n{\"n\":2}\n{\"n\":3}\n")
	require.JSONEq(t, `{"count":2}`, f.get("grown.jsonl/count?before="+end))
	f.expect(http.StatusBadRequest, "GET grown.jsonl/count?input=lines&before="+end, "")
	f.write("grown.jsonl", "{\"n\":4}\n")
	f.expect(http.StatusConflict, "GET grown.jsonl/count?before="+end, "")
}

func TestRelativeTimesCountFromNow(t *testing.T) {
	f := start(t)
	const now = "2026-01-02T12:10:00Z"
	require.JSONEq(t, `{"count":4}`, f.get("app/count?since=-4m&now="+now))
	require.JSONEq(t, `{"count":10}`, f.get("app/count?since=today&now="+now))
	require.Contains(t, f.get("app/page?limit=0&now="+now), `"now":"`+now+`"`)
	f.expect(http.StatusBadRequest, "GET app/count?now=today", "")
}

// Every real file is listed with an error, or is served as it is stored.
func TestRealFiles(t *testing.T) {
	paths, err := filepath.Glob(testplan.DataPath("*/*"))
	require.NoError(t, err)
	inputs, err := filepath.Glob("../testdata/inputs/*")
	require.NoError(t, err)
	f := start(t)
	for i, path := range slices.Concat(inputs, testplan.Sample(t, paths, 10, testplan.All)) {
		data, err := os.ReadFile(path)
		if err != nil || len(data) > 1<<20 {
			continue // a directory, or too slow
		}
		name := fmt.Sprintf("%d.jsonl", i)
		f.write(name, string(data))
		resp := f.send("GET "+name+"/records", nil)
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err, path)
		if resp.StatusCode != http.StatusOK {
			require.Contains(t, string(text), `"error"`, path)
			continue
		}
		require.True(t, strings.HasPrefix(strings.TrimPrefix(string(data), "\ufeff"), strings.TrimSuffix(string(text), "\n")), path)
		for _, route := range []string{"page", "fields", "count"} {
			f.get(name + "/" + route + "?on_bad=skip")
		}
	}
}

func FuzzCursor(f *testing.F) {
	rng := testplan.Rand(f)
	for range 50 {
		c := position.Set{}
		for range 1 + rng.IntN(5) {
			c[rng.IntN(topic.MaxPartitions)] = position.Position{Offset: rng.Uint64() >> (1 + rng.IntN(63))}
		}
		parsed, err := parseCursor(c.String())
		require.NoError(f, err)
		require.Equal(f, c, parsed)
	}
	f.Add("0:15,1:20")
	f.Add("-1:+2,")
	f.Fuzz(func(t *testing.T, text string) {
		if c, err := parseCursor(text); err == nil {
			again, err := parseCursor(c.String())
			require.NoError(t, err)
			require.Equal(t, c, again)
		}
	})
}

func TestEveryWhereMustMatch(t *testing.T) {
	f := start(t)
	require.Equal(t, records(3, 5), f.get("app/records?where=.n>2&where=.n<5"))
}

func TestGrepOfEscapedText(t *testing.T) {
	f := start(t)
	f.write("python.jsonl", `{"msg":"caf\u00e9"}`+"\n")
	require.JSONEq(t, `{"count":1}`, f.get("python.jsonl/count?grep=caf%C3%A9"))
	require.JSONEq(t, `{"count":1}`, f.get("python.jsonl/count?grep=u00e9&decoded=true"))
	require.JSONEq(t, `{"count":0}`, f.get("python.jsonl/count?grep=caf%C3%A9&decoded=false"))
}
