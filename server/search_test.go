package server

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

type searchResult struct {
	Count, Skipped, Searched, Failed, Warned int
	Logs, Problems                           []logResult
	Warnings                                 []string
	Records                                  []hit
}

func (f *fixture) searchAll(params string) searchResult {
	f.Helper()
	return decode[searchResult](f, f.get("/v1/search?"+params))
}

func (r searchResult) ids() (ids []string) {
	for _, h := range r.Records {
		ids = append(ids, h.Log+" "+h.ID)
	}
	return ids
}

func TestSearch(t *testing.T) {
	f := start(t, func(o *Options) { o.MaxQueries = 1 })
	f.write("late.jsonl", records(30, 31)+`{"level":"error"}`+"\n"+records(3, 5))
	f.write("quiet.jsonl", records(1, 3))
	f.write("notes.txt", records(0, 1))

	r := f.searchAll("level=error")
	require.Equal(t, []logResult{{Name: "app", Count: 4}, {Name: "late.jsonl", Count: 3, Untimed: 1}, {Name: "orders", Count: 4}}, r.Logs)
	require.Equal(t, []int{11, 4, 0, 0}, []int{r.Count, r.Searched, r.Failed, r.Warned})
	want := []string{
		"late.jsonl 0@0", "app 0@9", "orders orders-1@4", "app 0@6", "orders orders-0@3", "app 0@3", "late.jsonl 0@2", "orders orders-1@1",
		"app 0@0", "orders orders-0@0", "late.jsonl 0@1",
	}
	require.Equal(t, want, r.ids())
	require.Equal(t, records(30, 31), r.Records[0].Data+"\n")

	r = f.searchAll("level=error&limit=2&truncate=3")
	require.Equal(t, want[:2], r.ids())
	require.Equal(t, 11, r.Count)
	require.Equal(t, entry{ID: "0@9", Offset: 9, Time: time.Date(2026, 1, 2, 12, 9, 0, 0, time.UTC), Level: "error", Size: 51, Checksum: "7f082def", Data: `{"t`, Truncated: true}, r.Records[1].entry)
	require.Equal(t, want[1:5], f.searchAll("grep=ERROR&ignore_case=true&since=2026-01-02T12:05:00Z&until=2026-01-02T12:10:00Z").ids())
	require.JSONEq(t, `{"count":2,"skipped":0,"searched":1,"failed":0,"warned":0,"affected":0,"notices":[],"logs":[{"name":"quiet.jsonl","count":2}],"problems":[],"warnings":[],"records":[]}`,
		f.expect(http.StatusOK, "GET /v1/search?logs=q*&limit=0", "", "Authorization", "Bearer "+readToken))

	f.write("a[1].jsonl", records(0, 1))
	require.Equal(t, 1, f.searchAll("logs=a[1].jsonl").Count)
	f.expect(http.StatusNotFound, "GET /v1/search?logs=notes.txt", "")
	for _, param := range []string{"offset=1", "related=n", "logs=[", "limit=10001", "where=.a=="} {
		name, _, _ := strings.Cut(param, "=")
		require.Contains(t, f.expect(http.StatusBadRequest, "GET /v1/search?level=info&"+param, ""), `"parameter":"`+name+`"`)
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	w := httptest.NewRecorder()
	f.ServeHTTP(w, f.newRequest("GET /v1/search", nil).WithContext(ctx))
	require.Equal(t, statusClientClosed, w.Code)
}

func TestSearchReportsProblems(t *testing.T) {
	f := start(t)
	f.write("bad.jsonl", records(0, 1)+`{"n":`+"\n"+records(1, 2))
	f.write("untimed.jsonl", `{"n":1}`+"\n")

	refusal := decode[apiError](t, f.expect(http.StatusUnprocessableEntity, "GET /v1/search?where=.n<2", ""))
	require.Regexp(t, `^the log "bad.jsonl" fails the search.*on_bad=skip: .*bad.jsonl: offset 1`, refusal.Message)
	refusal = decode[apiError](t, f.expect(http.StatusUnprocessableEntity, "GET /v1/search?logs=un*&since=2026-01-01", ""))
	require.Equal(t, "no_time", refusal.Reason)
	require.Equal(t, 2, f.searchAll("where=.n<2&logs=app").Count)

	r := f.searchAll("where=.n<2&on_bad=skip&since=2026-01-01")
	require.Equal(t, []int{6, 1, 3, 1, 1}, []int{r.Count, r.Skipped, r.Searched, r.Failed, r.Warned})
	require.Contains(t, strings.Join(r.Problems[0].Warnings, "\n"), "skipped 1 record at 0@1")
	require.Equal(t, "untimed.jsonl", r.Problems[1].Name)
	require.Regexp(t, "no record has a timestamp.*time_field=", r.Problems[1].Error)

	f.write("timed.jsonl", records(0, 2))
	r = f.searchAll("logs=*timed.jsonl&since=2026-01-01")
	require.Equal(t, []int{2, 1, 1}, []int{r.Count, r.Searched, r.Failed}, "a log without timestamps is only reported")

	f.write("rival.jsonl", `{"time":"2026-01-02T12:00:00Z","timestamp":"2025-01-02T12:00:00Z"}`+"\n")
	require.Contains(t, f.searchAll("logs=rival*").Problems[0].Warnings[0], "times disagree")

	for n := range 25 {
		f.write(fmt.Sprintf("many-bad-%d.jsonl", n), records(0, 1)+`{"n":`+"\n")
		f.write(fmt.Sprintf("many-untimed-%d.jsonl", n), `{"n":1}`+"\n")
	}
	r = f.searchAll("logs=many*&where=.n<2&on_bad=skip&since=2026-01-01")
	require.Equal(t, []int{25, 25, 25, 25, 40}, []int{len(r.Logs), r.Skipped, r.Failed, r.Warned, len(r.Problems)})
}

func TestSearchReportsFieldsThatNoLogHas(t *testing.T) {
	f := start(t)
	f.write("empty.jsonl", "")
	f.write("web.jsonl", `{"ts":"2026-01-01T00:00:00Z","status":200}`+"\n")
	for params, want := range map[string]string{
		"where=.status==500":                    "",
		"where=.status==200||.n==1":             "",
		"where=.status==500||.typo==1":          ".typo",
		"where=.status==500&logs=app":           ".status",
		"where=.status==500&since=2026-01-02":   ".status",
		"where=.status==500&since=2026-01-03":   "",
		"where=.a==1||.b==1&until=2026-01-03":   ".a or .b",
		"where=.status==500&logs=empty.jsonl":   "",
		"where=.status==500&grep=never+matches": "",
	} {
		r := f.searchAll(params)
		require.Equal(t, want, strings.TrimPrefix(strings.Join(r.Warnings, ""), "no record in the searched logs and times has the field "), params)
		require.Empty(t, r.Problems, params)
	}
	f.write("bad.jsonl", `{"rare":`+"\n"+`{"rare":1}`+"\n")
	require.Empty(t, f.searchAll("where=.rare==1&on_bad=skip").Warnings, "the log with the invalid line has the field")
	require.NoError(t, os.Remove(f.path("bad.jsonl")))

	require.Equal(t, 1, f.searchAll("where=.status<300").Count)
	r := f.searchAll(`where=.status<"m"`)
	require.Equal(t, []int{21, 3}, []int{r.Count, r.Warned})
	require.Contains(t, r.Problems[0].Warnings[0], "matched only because .status is missing")
}

// The result does not depend on when hits are dropped.
func TestNewestProperty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := newest{limit: rapid.IntRange(0, 5).Draw(t, "limit")}
		var all []*hit
		for i, second := range rapid.SliceOf(rapid.Int64Range(0, 5)).Draw(t, "seconds") {
			all = append(all, &hit{at: time.Unix(second, 0), rec: query.Record{ID: topic.ID{Offset: uint64(i)}}})
			n.add(all[i])
			if rapid.Bool().Draw(t, "cut") {
				n.cut()
			}
		}
		slices.Reverse(all)
		slices.SortStableFunc(all, func(a, b *hit) int { return cmp.Compare(b.at.Unix(), a.at.Unix()) })
		require.True(t, slices.Equal(all[:min(n.limit, len(all))], n.cut()))
	})
}

func TestNewestHoldsFewBytes(t *testing.T) {
	n, data := newest{limit: 100, truncate: maxReplyBytes}, make([]byte, maxReplyBytes/2)
	for i := range int64(4) {
		n.add(&hit{at: time.Unix(i, 0), rec: query.Record{Data: data}})
		require.LessOrEqual(t, len(n.hits), 2)
	}
	require.EqualValues(t, 3, n.hits[0].at.Unix())
}

func TestSearchCluster(t *testing.T) {
	t.Parallel()
	f := serve(t, connect(t, natstest.Start(t, 1), nil).Path(""))
	require.Zero(t, f.searchAll("").Searched)
	f.post("a/records", records(0, 4))
	f.post("b/records", records(6, 8))
	require.Equal(t, []string{"b 0@0", "a 0@3", "a 0@0"}, f.searchAll("level=error").ids())
}

// unavailableNames is a namespace whose logs can be listed, but not reached.
type unavailableNames struct {
	namespace
	waits atomic.Int32
}

func (n *unavailableNames) identify(string) (string, fs.FileInfo, error) {
	n.waits.Add(1)
	return "", nil, store.ErrUnavailable
}

func TestSearchStopsWaitingForUnavailableLogs(t *testing.T) {
	dir := t.TempDir()
	for n := range 30 {
		require.NoError(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(n, ".jsonl")), nil, 0o600))
	}
	// Without New, no monitor asks for the logs too.
	logs, err := newCatalog(t.Context(), []store.Location{store.Resolve(nil, dir)}, &Options{})
	require.NoError(t, err)
	space, w := &unavailableNames{namespace: logs.space}, httptest.NewRecorder()
	logs.space = space
	s := &Server{catalog: logs}
	search := func(values url.Values) error {
		return s.search(&call{ResponseWriter: w, server: s, req: &http.Request{}, params: params{values: values}, ctx: t.Context(), control: http.NewResponseController(w)})
	}
	require.NoError(t, search(url.Values{"on_bad": {"skip"}}))
	require.Equal(t, 30, decode[searchResult](t, w.Body.String()).Failed)
	require.LessOrEqual(t, space.waits.Load(), int32(10))
	require.Equal(t, http.StatusServiceUnavailable, classify(search(nil)).status)
}

func TestSearchLeavesSmallDiscoveredFilesOutOfTheCatalog(t *testing.T) {
	f := start(t, func(o *Options) { o.Discover = true })
	require.NoError(t, os.Mkdir(filepath.Join(f.dir, "jobs"), 0o700))
	f.write("jobs/a.log", records(0, 4))
	f.write("jobs/b.log", records(0, 4)+"{broken\n"+records(6, 7))
	f.write("jobs/c.log.1", records(0, 1))
	f.write("jobs/c.log", records(3, 4))

	require.Contains(t, f.expect(http.StatusUnprocessableEntity, "GET /v1/search?level=error&logs=jobs/*", ""), "b.log: offset 4")

	r := f.searchAll("level=error&logs=jobs/*&on_bad=skip")
	require.Equal(t, []logResult{{Name: "jobs/a.log", Count: 2}, {Name: "jobs/b.log", Count: 3}, {Name: "jobs/c.log", Count: 2}}, r.Logs)
	require.Contains(t, r.ids(), "jobs/a.log 0@3")
	require.Equal(t, []int{7, 1}, []int{r.Count, r.Skipped})
	f.catalog.mu.Lock()
	defer f.catalog.mu.Unlock()
	require.NotContains(t, f.catalog.logs, "jobs/a.log")
	require.Contains(t, f.catalog.logs, "jobs/c.log")
}
