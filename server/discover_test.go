package server

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// plant writes files, whose names use slashes, and returns their directory.
func plant(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, content := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	return dir
}

func discovering(o *Options) { o.Discover = true }

// counts returns the number of records in each listed log, or -1 if that is unknown.
func (f *fixture) counts() map[string]int {
	var reply struct {
		Logs []struct {
			Name, Error string
			Records     *int
		}
	}
	require.NoError(f, json.Unmarshal([]byte(f.get("/v1/logs")), &reply))
	counts := map[string]int{}
	for _, l := range reply.Logs {
		require.Empty(f, l.Error, l.Name)
		counts[l.Name] = -1
		if l.Records != nil {
			counts[l.Name] = *l.Records
		}
	}
	return counts
}

type setPage struct {
	Records  []entry
	End      string
	Warnings []string
}

func (f *fixture) setPage(path string) (p setPage) {
	require.NoError(f, json.Unmarshal([]byte(f.get(path)), &p))
	return p
}

func (f *fixture) grow(name, text string) {
	file, err := os.OpenFile(f.path(name), os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(f, err)
	_, err = file.WriteString(text)
	require.NoError(f, err)
	require.NoError(f, file.Close())
}

func criLines(from, to int) (text string) {
	for n := from; n < to; n++ {
		text += fmt.Sprintf("2026-01-02T12:%02d:00Z stdout P {\"n\":\n2026-01-02T12:%02[1]d:00Z stdout F %[1]d}\n", n)
	}
	return text
}

func TestDiscoverListsOnlyLogs(t *testing.T) {
	t.Parallel()
	const account = `{"type":"service_account","private_key_id":"1","private_key":"-----BEGIN PRIVATE KEY-----\nAAAA\n","client_email":"a@example.com"}` + "\n"
	logs := map[string]string{
		"d/cache.jsonl": strings.Repeat(`{"event":"a","cache_key":"x"}`+"\n", 2),
		"top.jsonl":     records(0, 2), "app.json": records(0, 2), "old.jsonl.gz": gzipped(t, records(0, 2)), "pods/web/0.log": criLines(0, 2),
		"compose.log": "web-1  | " + records(0, 1) + "web-1  | " + records(1, 2), "a/groups/audit": records(0, 2), "a b/c%d?.ndjson": "{}\n{}\n",
		"c/c-json.log": strings.Repeat(`{"log":"hello\n","stream":"stdout","time":"2026-01-02T12:00:00Z"}`+"\n", 2),
	}
	others := map[string]string{
		"key.json": account, "key.json.gz": gzipped(t, account), "x.json.1": account, "key.log": account, "d/key.jsonl": account, "app.json.1": account,
		"config.json": "{\n  \"auths\": {\"example.com\": {\"auth\": \"AAAA\"}}\n}\n", "package.json": `{"name":"a","version":"1.0.0"}`,
		"auth.json": `{"token":"AAAA","timestamp":"2026-01-02T12:00:00Z"}` + "\n", "logging.json": `{"level":"info","message":"hello"}`,
		"rows.json": "{\"a\":1}\n{\"a\":2}\n", "users.json": strings.Repeat(`{"time":"2026-01-02T12:00:00Z","password":"x"}`+"\n", 2),
		"list.json": `[{"time":"2026-01-02T12:00:00Z"},{"time":"2026-01-02T12:00:00Z"}]`, "id.pem": "-----BEGIN PRIVATE KEY-----\nAAAA\n",
		"d/spaced.log": `{"token" : "AAAA"}` + "\n",
		"session.json": `{"message":"Login ok","timestamp":"2026-01-01T00:00:00Z","access_token":"AAAA"}` + "\n",
		"keys.json":    strings.Repeat(`{"timestamp":"2026-01-01T00:00:00Z","SecretAccessKey":"AAAA"}`+"\n", 2),
		"run.sh":       "TOKEN=AAAA\ncat <<E\n" + strings.Repeat(`{"time":"2026-01-02T12:00:00Z","msg":"m"}`+"\n", 5) + "E\n",
		"syslog":       "Jan  2 12:00:00 host a: b\n", "d/text.log": "a\nb\nc\n" + records(0, 1), "d/empty.log": "", "wtmp": "\x07\x00\x00\x00",
		".hidden.log": records(0, 2), ".d/a.log": records(0, 2), "d/secret.log": records(0, 2), "1/2/3/4/5/6/7/8/9/deep.txt": "text",
	}
	if runtime.GOOS == "windows" { // A name cannot contain a question mark there.
		delete(logs, "a b/c%d?.ndjson")
	}
	want := map[string]int{"d/part": 2}
	all := map[string]string{}
	for name, content := range others {
		all[name] = content
	}
	for name, content := range logs {
		all[name], want[name] = content, 2
	}
	dir := plant(t, all)
	appendLines(t, filepath.Join(dir, "d", "part"), nil, records(0, 2))
	others["d/part/00000000000000000000.jsonl"], others["d/../top.jsonl"] = "", ""
	outside := plant(t, map[string]string{"a.log": records(0, 2)})
	for link, target := range map[string]string{"d/link": outside, "d/link.log": filepath.Join(outside, "a.log"), "top.jsonl.1": filepath.Join(outside, "a.log")} {
		if os.Symlink(target, filepath.Join(dir, link)) == nil {
			others[link], others[link+"/a.log"] = "", ""
		}
	}
	files := func() (paths []string) {
		require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error { paths = append(paths, path); return err }))
		return paths
	}
	before := files()

	f := serve(t, dir, discovering, func(o *Options) { o.Secrets = []string{filepath.Join(dir, "d", "secret.log")} })
	require.Equal(t, want, f.counts())
	for name := range others {
		f.expect(http.StatusNotFound, "GET "+url.PathEscape(name)+"/records", "")
	}
	for name := range want {
		for _, path := range []string{url.PathEscape(name), (&url.URL{Path: name}).EscapedPath()} {
			require.Contains(t, f.get(path+"/count"), `"count":2`, name)
			if name != "top.jsonl" {
				f.expect(http.StatusForbidden, "POST "+path+"/records", "{}")
				f.expect(http.StatusForbidden, "POST "+path+"/groups/g/fetch?wait=0s", "")
			}
		}
	}
	require.Equal(t, before, files())
	require.Contains(t, f.get("app.json/count"), "app.json.1 is left out")
	f.expect(http.StatusUnauthorized, "GET missing/a.log", "", "Authorization", "")
	f.post("top.jsonl/records", "{}")

	plain := serve(t, dir)
	require.NotContains(t, plain.get("/v1/logs"), `"app.json"`)
	for _, name := range []string{"app.json", "old.jsonl.gz", "pods%2Fweb%2F0.log", "d/part"} {
		plain.expect(http.StatusNotFound, "GET "+name+"/records", "")
	}
}

func TestRotatedSet(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, map[string]string{
		"app.log.2.gz": gzipped(t, records(0, 3)), "app.log.1": strings.TrimSuffix(records(3, 6), "\n"), "app.log": records(6, 8),
	}), discovering)
	require.Equal(t, map[string]int{"app.log": 8}, f.counts())
	require.Equal(t, records(0, 8), f.get("app.log/records"))
	require.Equal(t, records(7, 8), f.get("app.log/records?sort=n:desc&limit=1"))
	require.Equal(t, records(0, 1)+records(3, 4)+records(6, 7), f.get("app.log/records?where=.n==3&related=level"))
	first := f.setPage("app.log/page?limit=4")
	require.EqualValues(t, 3, f.setPage("app.log/page?reverse=true&cursor=" + first.End).Records[0].Offset)

	// A line that is written in two parts is one record.
	line := records(8, 9)
	f.grow("app.log", line[:10])
	f.get("app.log/count")
	f.counts()
	f.grow("app.log", line[10:])
	require.Equal(t, map[string]int{"app.log": 9}, f.counts())
	require.Len(t, f.setPage("app.log/page?cursor="+first.End).Records, 5)

	require.NoError(t, os.Remove(f.path("app.log.2.gz")))
	require.NoError(t, os.Rename(f.path("app.log.1"), f.path("app.log.2")))
	require.NoError(t, os.Rename(f.path("app.log"), f.path("app.log.1")))
	f.write("app.log", records(9, 10))
	for _, f := range []*fixture{f, serve(t, f.dir, discovering)} {
		require.Equal(t, records(3, 10), f.get("app.log/records"))
		f.expect(http.StatusConflict, "GET app.log/page?cursor="+first.End, "")
		f.expect(http.StatusConflict, "GET app.log/page?offset="+first.Records[1].ID, "")
	}
}

// awaitData reads a tail until it has sent the record with a number, and returns the numbers so far.
func awaitData(t *testing.T, body io.Reader, last int) (numbers []int) {
	var line []byte
	for b := []byte{0}; len(numbers) == 0 || numbers[len(numbers)-1] != last; {
		if n, err := body.Read(b); n == 0 {
			require.NoError(t, err)
		} else if line = append(line, b[0]); b[0] == '\n' {
			var record struct{ N *int }
			if data, ok := strings.CutPrefix(string(line), "data: "); ok && json.Unmarshal([]byte(data), &record) == nil && record.N != nil {
				numbers = append(numbers, *record.N)
			}
			line = nil
		}
	}
	return numbers
}

func TestFollowRotatedSet(t *testing.T) {
	for name, lines := range map[string]func(int, int) string{"lines": records, "cri": criLines} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := serve(t, plant(t, map[string]string{"d/a.log-20260101.gz": gzipped(t, lines(0, 2)+"\n"), "d/a.log": lines(2, 4)}), discovering)
			require.Equal(t, 3, strings.Count(f.get("d/a.log/records?follow=true&offset=0&limit=3&where=.n>=0"), `"n":`))
			require.Len(t, f.setPage("d/a.log/page?where=.n>=0&since=2026-01-02T12:01:00Z").Records, 3)
			require.NotZero(t, f.setPage("d/a.log/page?limit=1").Records[0].Time)
			all, fresh := f.send("GET d/a.log/records?follow=true&offset=1", nil).Body, f.send("GET d/a.log/records?follow=true", nil).Body
			defer all.Close()
			defer fresh.Close()
			f.grow("d/a.log", lines(4, 5))
			require.Equal(t, []int{1, 2, 3, 4}, awaitData(t, all, 4))
			require.Equal(t, []int{4}, awaitData(t, fresh, 4))
			require.Contains(t, f.get("d/a.log/records?offset=-1"), `"n":4`)
			require.NoError(t, os.Rename(f.path("d/a.log"), f.path("d/a.log-20260102")))
			f.write("d/a.log", lines(5, 6))
			require.Equal(t, []int{5}, awaitData(t, all, 5))
		})
	}
}

func TestInvalidLinesKeepTheirOffsetsInASet(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, map[string]string{"a.log.1": records(0, 1) + "panic\n" + records(1, 2), "a.log": records(2, 3)}), discovering)
	require.Equal(t, map[string]int{"a.log": 4}, f.counts())
	tail := f.send("GET a.log/records?follow=true", nil).Body
	defer tail.Close()
	f.grow("a.log", records(3, 4))
	require.Equal(t, []int{3}, awaitData(t, tail, 3))
}

func TestLargeArchiveIsCountedLater(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, map[string]string{"a.log.gz": gzipped(t, records(0, 5))}), discovering, func(o *Options) { o.countBytes = 1 })
	f.write("b.log.gz", gzipped(t, records(0, 3)))
	require.Contains(t, []int{-1, 3}, f.counts()["b.log.gz"])
	f.await(func() bool { return f.counts()["b.log.gz"] == 3 })
	text, err := json.Marshal(logStatus{uncounted: true})
	require.NoError(t, err)
	require.Contains(t, string(text), `"records":null`)
}

func TestCopiesAreBounded(t *testing.T) {
	t.Parallel()
	small := gzipped(t, records(0, 10))
	f := serve(t, plant(t, map[string]string{"a.log.gz": small, "b.log.gz": small, "c.log.gz": gzipped(t, records(0, 50)), "cut.log.gz": small[:len(small)-4]}),
		discovering, func(o *Options) { o.maxSpoolBytes = 800 })
	for _, name := range []string{"a.log.gz", "b.log.gz", "a.log.gz"} {
		require.Equal(t, records(0, 10), f.get(name+"/records"))
	}
	f.expect(http.StatusUnprocessableEntity, "GET cut.log.gz/count", "")
	require.Contains(t, f.get("cut.log.gz/count?on_bad=skip"), "skipping the rest")
	f.expect(http.StatusInsufficientStorage, "GET c.log.gz/count", "")
	require.Zero(t, f.catalog.spooled.Load())
}

func TestNamedFileMayBeCompressed(t *testing.T) {
	t.Parallel()
	dir := plant(t, map[string]string{"a.gz": gzipped(t, "{}\n{}\n"), "alerts.json": "{\n \"a\": 1\n}\n"})
	f := serve(t, filepath.Join(dir, "a.gz"))
	require.Equal(t, map[string]int{"a.gz": 2}, f.counts())
	require.Len(t, f.setPage("a.gz/page?reverse=true").Records, 2)
	secret := filepath.Join(dir, "alerts.json")
	_, err := New(secret, &Options{Token: token, Secrets: []string{secret}})
	require.ErrorIs(t, err, errNotServed)
}

func TestRemovedPartitionIsNotServed(t *testing.T) {
	f := start(t)
	f.post("app/records", "{}")
	require.NoError(t, os.RemoveAll(f.path("app")))
	f.expect(http.StatusNotFound, "GET app/records", "")
	require.NotContains(t, f.counts(), "app")
	require.JSONEq(t, `{"first":0,"count":1}`, f.post("app/records", "{}"))
}

func TestUnfinishedRecordOfAFramedFileGetsNoOffset(t *testing.T) {
	const prefix = "2026-03-02T09:00:00Z stdout "
	for _, parts := range [][2]string{{prefix + `P {"msg":"b` + "\n", prefix + `F c"}` + "\n"}, {prefix + `F {"msg":"b`, `c"}` + "\n"}} {
		f := serve(t, plant(t, map[string]string{"0.log": criLines(0, 3) + parts[0]}), discovering)
		first := f.get("0.log/page?grep=bc")
		require.Contains(t, first, "unfinished")
		f.grow("0.log", parts[1])
		require.Contains(t, f.get("0.log/page?grep=bc&cursor="+decode[struct{ End string }](t, first).End), `"message":"bc"`)
	}
}

func TestCursorOutlastsWritesToTheNewestRotatedFile(t *testing.T) {
	f := serve(t, plant(t, map[string]string{"a.log.1": records(0, 3), "a.log": ""}), discovering)
	end := decode[struct{ End string }](t, f.get("a.log/page")).End
	f.grow("a.log.1", records(3, 5))
	require.Len(t, decode[struct{ Records []entry }](t, f.get("a.log/page?cursor="+end)).Records, 2)
}

func TestSetReportsWhatItLeavesOut(t *testing.T) {
	f := serve(t, plant(t, map[string]string{"a.log.1": records(0, 2), "a.log": ""}), discovering)
	require.JSONEq(t, `{"count":2}`, f.get("a.log/count"))
	f.grow("a.log", strings.Repeat("  at stack\n", 300))
	require.Contains(t, f.get("a.log/count"), "a.log is left out")
	require.Contains(t, f.get("/v1/search"), "a.log is left out")
	f.grow("a.log", records(2, 5))
	require.JSONEq(t, `{"count":305}`, f.get("a.log/count"))
}

func TestSetReadsEachCopyOnce(t *testing.T) {
	line := func(n int) string { return records(n, n+1) }
	f := serve(t, plant(t, map[string]string{
		"app.log.2": line(0), "app.log.2.gz": gzipped(t, line(1)), "app.log.1": line(2), "app.log.1.gz": gzipped(t, line(2)), "app.log": line(3),
		"web.log.1": line(0), "web.log": line(0) + line(1),
	}), discovering)
	require.Equal(t, map[string]int{"app.log": 4, "web.log": 3}, f.counts())
	require.Empty(t, f.setPage("app.log/page").Warnings)
	require.Equal(t, []string{"web.log begins with all the lines of web.log.1; if that is a copy, they are read twice"}, f.setPage("web.log/page").Warnings)
}
