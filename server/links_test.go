package server

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// moveOut moves a file or directory out of the served directory, and leaves a link to it.
// A server that followed the link would work as before.
func (f *fixture) moveOut(name string) (target string) {
	testplan.NeedUnix(f.T, "Windows cannot rename a directory that holds an open file")
	target = filepath.Join(f.TempDir(), "moved")
	require.NoError(f, os.Rename(f.path(name), target))
	testplan.Symlink(f, target, f.path(name))
	return target
}

// enlarge gives a log so many files that no request searches it for links.
func (f *fixture) enlarge(log string) {
	for n := range smallLog {
		f.write(filepath.Join(log, fmt.Sprint("note", n)), "")
	}
}

// awaitFold waits until no commit is left that would replace offsets.json in the background.
func (f *fixture) awaitFold(log string) {
	require.Eventually(f, func() bool {
		_, err := os.Lstat(f.path(log + "/offsets.json.journal"))
		return os.IsNotExist(err)
	}, time.Hour, time.Millisecond)
}

func contentOf(t *testing.T, root string) map[string]string {
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		files[path] = string(data)
		return err
	}))
	return files
}

// startQuiet is start, but the monitor has made its only measurement, so it cannot find a link before a request does.
func startQuiet(t *testing.T) *fixture {
	f := start(t, func(o *Options) { o.Every = time.Hour })
	require.Eventually(t, func() bool {
		f.history.mu.Lock()
		defer f.history.mu.Unlock()
		return len(f.history.growth) > 0
	}, time.Hour, time.Millisecond)
	return f
}

func TestLinkPlantedBetweenRequestsIsNotFollowed(t *testing.T) {
	const segment = "00000000000000000000"
	cases := []struct{ link, request string }{
		{"app/" + segment + ".jsonl", "POST app/records"},
		{"app/" + segment + ".jsonl", "GET app/records"},
		{"app/" + segment + ".index", "POST app/records"},
		{"app/" + segment + ".index", "GET app/page"},
		{"app/partition.json", "POST app/records"},
		{"app/jlq-config.json", "POST app/records"},
		{"app/offsets.json", "GET app/groups/g"},
		{"app/offsets.json", "POST app/groups/new/fetch?wait=0s"},
		{"app/groups", "POST app/groups/new/fetch?wait=0s"},
		{"app/dead", "GET app/groups/g/dead"},
		{"app/dead/g", "POST app/groups/g/dead/redrive"},
		{"orders/topic.json", "POST orders/records"},
		{"orders/1", "POST orders/records?partition=1"},
		{"orders/1", "GET orders/records"},
		{"orders/1/" + segment + ".jsonl", "POST orders/records?partition=1"},
	}
	for _, c := range testplan.Sample(t, cases, 2, testplan.All) {
		t.Run(c.link+" "+c.request, func(t *testing.T) {
			f := startQuiet(t)
			f.enlarge("app")
			f.enlarge("orders")
			require.NoError(t, partition.WriteConfig(f.path("app"), nil, partition.Config{MaxBytes: 1 << 30}))
			f.post("app/records", "1")
			f.post("orders/records?partition=1", "1")
			f.get("app/records")
			f.get("orders/records")
			var reply fetched
			require.NoError(t, json.Unmarshal([]byte(f.post("app/groups/g/fetch?limit=1", "")), &reply))
			f.post("app/groups/g/nack", fmt.Sprintf(`{"dead":true,"receipts":[%q]}`, reply.Messages[0].Receipt))
			f.awaitFold("app")

			target := f.moveOut(c.link)
			before := contentOf(t, target)
			body := "{}"
			if strings.HasSuffix(c.request, "/redrive") {
				body = `{"all":true}`
			}
			require.Contains(t, f.expect(http.StatusForbidden, c.request, body), "symbolic link")
			require.Equal(t, before, contentOf(t, target))

			// The list refuses the whole log, until the file is back.
			require.Contains(t, f.get("/v1/logs"), "is a symbolic link")
			log, _, _ := strings.Cut(c.link, "/")
			f.expect(http.StatusForbidden, "GET "+log+"/records", "")
			require.NoError(t, os.Remove(f.path(c.link)))
			require.NoError(t, os.Rename(target, f.path(c.link)))
			f.post(log+"/records", "2")
		})
	}
}

// A client takes an empty response for a drained queue.
func TestFailingFetchIsNeverEmpty(t *testing.T) {
	f := startQuiet(t)
	f.enlarge("app")
	f.post("app/groups/g/ack", receipts(f.fetch("app/groups/g/fetch?limit=1"), ""))
	f.awaitFold("app")
	target := f.moveOut("app/offsets.json")
	for range 3 {
		f.expect(http.StatusForbidden, "POST app/groups/g/fetch?wait=0s", "")
	}
	require.NoError(t, os.Rename(target, f.path("app/offsets.json")))
}

func TestLogWithUnusedLinkIsRefused(t *testing.T) {
	f := startQuiet(t)
	f.enlarge("orders")
	f.get("orders/records")
	f.write("orders/1/unused", "")
	f.moveOut("orders/1/unused")
	f.expect(http.StatusForbidden, "GET orders", "")
	f.expect(http.StatusForbidden, "GET orders/records", "")
	f.expect(http.StatusForbidden, "POST orders/records", "1")
}

func TestLogSwappedForLinkIsGone(t *testing.T) {
	f := startQuiet(t)
	for _, log := range []string{"app", "orders", "plain.jsonl"} {
		f.post(log+"/records", "1")
		target := f.moveOut(log)
		f.expect(http.StatusNotFound, "GET "+log+"/records", "")
		before := contentOf(t, target)
		f.expect(http.StatusConflict, "POST "+log+"/records", "2")
		require.Equal(t, before, contentOf(t, target))
	}
}

func TestAppendFollowsTheName(t *testing.T) {
	testplan.NeedUnix(t, "Windows cannot rename a directory that holds an open file")
	f := startQuiet(t)
	f.enlarge("app")
	f.post("app/records", "1")

	require.NoError(t, os.Rename(f.path("app"), f.path("old")))
	require.JSONEq(t, `{"first":0,"count":1}`, f.post("app/records", "2"))
	require.Equal(t, records(0, 10)+"1\n", f.get("old/records"))

	require.NoError(t, os.RemoveAll(f.path("app")))
	createTopic(t, f.path("app"), 1)
	require.Contains(t, f.post("app/records", "3"), `"partition":0,"first":0`)

	require.NoError(t, os.RemoveAll(f.dir))
	require.NoError(t, os.Mkdir(f.dir, 0o700))
	f.post("app/records", "4")
	require.Equal(t, "4\n", f.get("app/records"))
}

// A program that embeds the server keeps its own links.
func TestFenceEndsWithServer(t *testing.T) {
	f := startQuiet(t)
	createTopic(t, f.path("unused"), 2)
	f.moveOut("unused/1")
	f.expect(http.StatusForbidden, "GET unused/records", "")
	appendLines(t, f.path("unused/1"), nil, "1\n") // the server has never used this log

	f.get("app/records")
	f.moveOut("app")
	require.NoError(t, f.Close())
	appendLines(t, f.path("app"), nil, "1\n")
}
