package server

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func gzipped(t *testing.T, text string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return out.String()
}

func TestAppend(t *testing.T) {
	f := start(t)
	require.Equal(t, `{"first":10,"count":3}`+"\n", f.post("app/records", records(10, 13)))
	require.JSONEq(t, `{"first":13,"count":2}`, f.expect(http.StatusOK, "POST app/records?expect=13", gzipped(t, "\ufeff[1, 2]\r\n3\n\n \n"), "Content-Encoding", "gzip"))
	require.Contains(t, f.expect(http.StatusConflict, "POST app/records?expect=13", "1"), `"next":15`)
	require.Equal(t, records(0, 13)+"[1, 2]\r\n3\n", f.get("app/records"))
	require.EqualValues(t, 2, f.catalog.logs["app"].destination.Stats().Fsync.Count)

	// The server holds no lock between requests.
	appendLines(t, f.path("app"), nil, "4\n")
	require.JSONEq(t, `{"first":16,"count":1}`, f.post("app/records", "5"))
	other, err := partition.Open(f.path("app"), nil)
	require.NoError(t, err)
	impatient := serve(t, f.dir, func(o *Options) { o.lockWait = time.Millisecond })
	require.Contains(t, impatient.expect(http.StatusConflict, "POST app/records", "6"), "--shared")
	require.NoError(t, other.Close())
	require.JSONEq(t, `{"first":17,"count":1}`, f.post("app/records", "6"))
}

func TestBadBodyStoresNothing(t *testing.T) {
	f := start(t)
	large := strings.Repeat(records(0, 100), 300) // more than one batch of jlq append
	for body, want := range map[string][2]int{
		"1\n{\"é\":x}\n2\n": {2, 6}, "\n1\n\nx\n": {4, 1}, "{}{}": {1, 3}, "\"\xff\"": {1, 2}, "{\n}\n": {1, 2}, large + "nul": {30001, 4}, " \n": {},
	} {
		for _, log := range []string{"app", "orders", "new"} {
			e := decode[apiError](t, f.expect(http.StatusBadRequest, "POST "+log+"/records", body))
			require.Equal(t, want, [2]int{e.Line, e.Column}, e.Message)
		}
	}
	whole := gzipped(t, large)
	for _, body := range []string{"", "1", whole[:len(whole)-3]} {
		f.expect(http.StatusBadRequest, "POST app/records", body, "Content-Encoding", "gzip")
	}
	require.Contains(t, f.expect(http.StatusBadRequest, "POST app/records", whole), "Content-Encoding")
	f.expect(http.StatusUnsupportedMediaType, "POST app/records", "1", "Content-Encoding", "br")
	for _, request := range []string{"app/records?key=n", "app/records?partition=0", "orders/records?expect=5", "orders/records?key=n&partition=0"} {
		f.expect(http.StatusBadRequest, "POST "+request, "1")
	}
	require.Equal(t, records(0, 10), f.get("app/records"))
	require.Equal(t, records(0, 10), f.get("orders/records"))
	require.NoDirExists(t, f.path("new"))
}

func TestAppendToTopic(t *testing.T) {
	f := start(t)
	require.JSONEq(t, `{"count":4,"partitions":[{"partition":0,"first":5,"count":2},{"partition":1,"first":5,"count":2}]}`, f.post("orders/records", "1\n2\n3\n4"))
	require.JSONEq(t, `{"count":1,"partitions":[{"partition":1,"first":7,"count":1}]}`, f.post("orders/records?partition=1&expect=7", "5"))
	f.expect(http.StatusConflict, "POST orders/records?partition=1&expect=7", "5")
	keyed := decode[stored](t, f.post("orders/records?key=.user.id", strings.Repeat(`{"user":{"id":7}}`+"\n", 9)))
	require.Len(t, keyed.Partitions, 1)
	require.Contains(t, f.post("orders/records?key=typo", "{}\n{}"), `"keyless":2`)
	f.expect(http.StatusNotFound, "POST orders/records?partition=2", "1")
}

func TestFailedAppendToTopicListsMissingLines(t *testing.T) {
	f := start(t, func(o *Options) { o.lockWait = time.Millisecond })
	f.post("orders/records", "0\n0")
	locked, err := partition.Open(topic.PartitionPath(f.path("orders"), 1), nil)
	require.NoError(t, err)
	defer locked.Close()
	response := f.send("POST orders/records", strings.NewReader("1\n2\n3\n4"))
	defer response.Body.Close()
	var failure struct{ Stored stored }
	require.NoError(t, json.NewDecoder(response.Body).Decode(&failure))
	kept := strings.Fields(f.get("orders/records?offset=orders-0@6:"))
	require.Len(t, failure.Stored.Missing, 2)
	for _, line := range failure.Stored.Missing {
		kept = append(kept, strconv.Itoa(line))
	}
	require.ElementsMatch(t, []string{"1", "2", "3", "4"}, kept)
}

func TestAppendCreatesLogs(t *testing.T) {
	f := start(t)
	require.Contains(t, f.expect(http.StatusConflict, "POST new/records?expect=3", "1"), `"next":0`)
	f.expect(http.StatusNotFound, "POST new/records?key=n", "1")
	f.expect(http.StatusBadRequest, "POST app.index/records", "1")
	require.NoDirExists(t, f.path("new"))

	require.NoError(t, os.Mkdir(f.path("empty"), 0o700))
	require.NoError(t, os.Mkdir(f.path("unfinished"), 0o700))
	f.write("unfinished/00000000000000000000.index", "")
	for _, log := range []string{"new", "new.jsonl", "empty", "unfinished"} {
		var replies [8]func() string
		for i := range replies {
			replies[i] = f.async("POST "+log+"/records", strings.NewReader(fmt.Sprintf("%d\n%[1]d\n", i)))
		}
		for i, reply := range replies {
			first := *decode[stored](t, strings.TrimPrefix(reply(), "200 ")).First
			require.Equal(t, fmt.Sprintf("%d\n%[1]d\n", i), f.get(fmt.Sprintf("%s/records?offset=%d:%d", log, first, first+2)))
		}
	}
	require.FileExists(t, f.path("new.jsonl"))
	require.DirExists(t, f.path("new"))
}

func TestAppendAfterAFileWasEdited(t *testing.T) {
	f := start(t)
	f.post("plain.jsonl/records", "1")
	file, err := os.OpenFile(f.path("plain.jsonl"), os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = file.WriteString("2\n")
	require.NoError(t, err)
	require.NoError(t, file.Close())
	require.JSONEq(t, `{"first":2,"count":1}`, f.post("plain.jsonl/records", "3"))

	// As by an editor, which saves to a new file.
	segment := f.path("app/00000000000000000000.jsonl")
	f.post("app/records", records(10, 11))
	require.NoError(t, os.WriteFile(segment+".new", []byte(records(0, 11)), 0o600))
	require.NoError(t, vfs.OS.Rename(segment+".new", segment))
	f.post("app/records?expect=11", "1")
	require.Equal(t, records(0, 11)+"1\n", f.get("app/records"))
}

func TestAppendAppliesCurrentSettings(t *testing.T) {
	f := start(t)
	segments := func() int { return strings.Count(f.get("app/stat"), `"state"`) }
	f.post("app/records", "1")
	require.NoError(t, partition.WriteConfig(f.path("app"), nil, partition.Config{SegmentRecords: 1}))
	f.post("app/records", "2\n3")
	require.Equal(t, 3, segments())
	require.NoError(t, partition.WriteConfig(f.path("app"), nil, partition.Config{}))
	f.post("app/records", "4\n5")
	require.Equal(t, 3, segments())
	require.Contains(t, f.get("/metrics"), `jlq_server_appended_records_total{log="app"} 5`)
}

func TestAuditLogs(t *testing.T) {
	key, err := audit.GenerateKey("example.com/shop", filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	f := start(t, func(o *Options) { o.SigningKey = key })
	f.post("ledger/records", records(0, 3))
	f.post("app/records", "1") // an ordinary log stays one
	require.Contains(t, f.get("ledger"), `"audit":true`)
	require.Contains(t, f.get("ledger/audit"), `{"ok":true,"problems":[]`)
	in, err := audit.Check([]byte(f.get("ledger/proof?offset=-1")), []byte(records(2, 3)), key.Public())
	require.NoError(t, err)
	require.EqualValues(t, 2, in.ID.Offset)
	f.expect(http.StatusNotFound, "GET ledger/proof?offset=3", "")
	f.expect(http.StatusNotFound, "GET app/audit", "")
	require.Contains(t, serve(t, f.dir).expect(http.StatusConflict, "POST ledger/records", "1"), "--signing-key")

	f.post("orders/records", "1\n2")
	require.NoError(t, audit.Init(t.Context(), f.path("orders"), &partition.Options{SigningKey: key}))
	f.post("orders/partitions", "")
	f.post("orders/records", "3\n4\n5")
	_, err = audit.Check([]byte(f.get("orders/proof?offset=orders-1@0")), []byte(records(1, 2)), key.Public())
	require.NoError(t, err)
	require.Contains(t, f.get("orders/audit"), `"ok":true`)

	f.write("ledger/00000000000000000000.jsonl", strings.Replace(records(0, 3), `"n":1`, `"n":7`, 1))
	require.Contains(t, f.get("ledger/audit"), `{"ok":false,"problems":["`)
}

func TestEmptiedLogGetsRetentionAgain(t *testing.T) {
	f := start(t, func(o *Options) { o.NewMaxAge = time.Hour })
	f.post("new/records", "1")
	var locks segment.Locks // keeps the writer's background work from recovering half of the files
	f.await(func() bool { return locks.Take(vfs.OS, f.path("new")) == nil })
	require.NoError(t, errors.Join(emptyDir(f.path("new")), locks.Release()))
	require.JSONEq(t, `{"first":0,"count":1}`, f.post("new/records", "2"))
	config, _, err := partition.ReadConfig(f.path("new"), nil)
	require.NoError(t, err)
	require.Equal(t, time.Hour, config.MaxAge)
}

func TestDesktopFileDoesNotTakeAName(t *testing.T) {
	f := serve(t, plant(t, map[string]string{"new/.DS_Store": "x", "._a.jsonl": "x"}))
	f.post("new/records", "1")
	require.Equal(t, map[string]int{"new": 1}, f.counts())
}

func TestReplacedLogWithoutRetentionIsReported(t *testing.T) {
	testplan.NeedUnix(t, "Windows cannot rename a directory that holds an open file")
	var said bytes.Buffer
	f := start(t, func(o *Options) { o.NewMaxAge, o.Logger = time.Hour, slog.New(slog.NewTextHandler(&said, nil)) })
	f.post("new/records", "1")
	require.NoError(t, os.Rename(f.path("new"), f.path("old")))
	require.NoError(t, os.Rename(f.path("app"), f.path("new")))
	f.post("new/records", "2")
	f.post("new/records", "3")
	require.NoError(t, f.Server.Close())
	require.Equal(t, 1, strings.Count(said.String(), "has no retention"))
}
