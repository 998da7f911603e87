package server

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/topic"
)

func TestIdempotencyKeySyntax(t *testing.T) {
	parse := func(values ...string) (string, error) {
		c := &call{req: &http.Request{Header: http.Header{keyHeader: values}}}
		return c.idempotencyKey()
	}
	long := strings.Repeat("k", maxKeyBytes)
	for value, want := range map[string]string{`a b\`: `a b\`, `"a"`: "a", `"a,\"\\"`: `a,"\`, `"` + long + `"`: long} {
		key, err := parse(value)
		require.NoError(t, err)
		require.Equal(t, want, key)
	}
	for _, values := range [][]string{{""}, {`""`}, {`"`}, {`"a\"`}, {`"\n"`}, {"a", "a"}, {"a, a"}, {`"a", "a"`}, {long + "k"}} {
		_, err := parse(values...)
		require.Error(t, err, values)
		require.Equal(t, http.StatusBadRequest, classify(err).status)
	}
}

func TestRepeatedRequest(t *testing.T) {
	f := start(t)
	for _, c := range []struct{ log, path, body string }{
		{"app", "app/records?expect=10", "1\n2"},
		{"app", "app/records?on_bad=skip&atomic=true", "1\nx\n2"},
		{"app", "app/records?wrap_text=true", "2\ntext 1"},
		{"app", "app/records?input=array", "[1,2]"},
		{"new", "new/records?expect=0&atomic=true", "1"},
		{"orders", "orders/records?partition=1&expect=5&atomic=true", "1\n2"},
		{"orders", "orders/records", "1\n2\n3"},
		{"orders", "orders/records?key=n", records(0, 9) + "1"},
		{"orders", "orders/records?key=n&atomic=true", records(1, 2) + records(1, 2)},
		{"orders", "orders/records?key=time&wrap_text=true", "text 1\ntext 2"},
	} {
		post := func(body string, headers ...string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			headers = append(headers, keyHeader, c.path)
			f.ServeHTTP(w, f.newRequest("POST "+c.path, strings.NewReader(body), headers...))
			return w
		}
		state := func() string {
			counters := regexp.MustCompile(`(?m)^jlq_server_.*`).FindAllString(f.get("/metrics"), -1)
			return f.get(c.log+"/count") + strings.Join(counters, "\n")
		}
		first := post(c.body)
		require.Equal(t, http.StatusOK, first.Code, "%s: %s", c.path, first.Body)
		require.Empty(t, first.Header().Get("Idempotent-Replayed"))
		f.post(c.log+"/records", "0")
		before := state()

		for range 8 { // routing must not depend on the time or on earlier requests
			again := post(gzipped(t, c.body), "Content-Encoding", "gzip")
			require.Equal(t, first.Body.String(), regexp.MustCompile(`,"repeated":\d+`).ReplaceAllString(again.Body.String(), ""), c.path)
			require.Equal(t, first.Code, again.Code, c.path)
			require.Equal(t, "true", again.Header().Get("Idempotent-Replayed"), c.path)
		}
		for _, digit := range []string{"4", "5", "6", "7"} { // these can belong to another partition
			other := post(strings.ReplaceAll(c.body, "1", digit))
			require.Equal(t, http.StatusUnprocessableEntity, other.Code, "%s: %s", c.path, other.Body)
		}
		require.Equal(t, before, state(), c.path)
	}
}

func TestIdempotencyKeyInAuditLog(t *testing.T) {
	key, err := audit.GenerateKey("example.com/shop", filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	signed := func(o *Options) { o.SigningKey = key }
	f := start(t, signed)
	f.expect(http.StatusOK, "POST ledger/records", "1\n2", keyHeader, "k")

	f = serve(t, f.dir, signed)
	require.JSONEq(t, `{"first":0,"count":2,"repeated":2}`, f.expect(http.StatusOK, "POST ledger/records", "1\n2", keyHeader, `"k"`))
	for _, other := range []string{"1", "2\n1", "1\n2\n3"} {
		require.Contains(t, f.expect(http.StatusUnprocessableEntity, "POST ledger/records", other, keyHeader, "k"), `"reason":"key_reused"`)
	}
	// A refused request does not use up its key.
	f.expect(http.StatusConflict, "POST ledger/records?expect=0", "3", keyHeader, "next")
	f.expect(http.StatusBadRequest, "POST ledger/records", "4\nx", keyHeader, "next")
	f.expect(http.StatusOK, "POST ledger/records?expect=2", "5", keyHeader, "next")
	require.Contains(t, f.get("ledger/audit"), `{"ok":true`)
}

func TestConcurrentRepeats(t *testing.T) {
	f := start(t)
	for _, log := range []string{"app", "orders"} {
		var clients sync.WaitGroup
		responses := make([]*httptest.ResponseRecorder, 8)
		for i := range responses {
			responses[i] = httptest.NewRecorder()
			req := f.newRequest("POST "+log+"/records", strings.NewReader(records(0, 5)), keyHeader, "k")
			clients.Go(func() { f.ServeHTTP(responses[i], req) })
		}
		clients.Wait()
		for _, w := range responses {
			require.Equal(t, http.StatusOK, w.Code, w.Body.String())
		}
		require.Contains(t, f.get(log+"/count"), `"count":15`)
	}
}

func TestShippersIgnoreIdempotencyKey(t *testing.T) {
	var log strings.Builder
	f := start(t)
	f.refusals.logger = slog.New(slog.NewTextHandler(&log, nil))
	for range 2 {
		f.expect(http.StatusOK, "POST /_bulk", "{\"index\":{}}\n{}\n", keyHeader, "k")
	}
	require.Contains(t, f.get(inbox+"/count"), `"count":2`)
	require.Contains(t, log.String(), "ignored an Idempotency-Key")
}

func TestReplyWithForgottenOffsets(t *testing.T) {
	ids := []topic.ID{{Offset: ingest.UnknownOffset}, {Offset: ingest.UnknownOffset}, {Offset: 0}, {Offset: 1}}
	reply, err := json.Marshal(newStored(ids, nil, &ingest.Result{Stored: 4}))
	require.NoError(t, err)
	require.JSONEq(t, `{"count":4,"runs":[{"count":2},{"first":0,"count":2}]}`, string(reply))
}

func TestReplyAfterLoss(t *testing.T) {
	f := start(t)
	f.expect(http.StatusOK, "POST new/records", "1\n2\n3", keyHeader, "k")
	f.write("new/00000000000000000000.jsonl", "1\n9\n3\n")
	reply := f.expect(http.StatusOK, "POST new/records", "1\n2\n3", keyHeader, "k")
	require.Contains(t, reply, `"repeated":2,"runs":[{"first":0,"count":1},{"first":3,"count":1},{"first":2,"count":1}]`)
	require.Contains(t, reply, "stored 1 record again")
}

func TestNotAtomic(t *testing.T) {
	const reason = `"reason":"not_atomic"`
	f := start(t)
	f.write("old.jsonl", "1\n")
	for _, log := range []string{"old.jsonl", "new.jsonl"} {
		require.Contains(t, f.expect(http.StatusBadRequest, "POST "+log+"/records?atomic=true", "2"), reason)
		require.Contains(t, f.expect(http.StatusBadRequest, "POST "+log+"/records", "2", keyHeader, "k"), reason)
	}
	require.NoFileExists(t, f.path("new.jsonl"))
	require.Equal(t, "1\n", f.get("old.jsonl/records"))
	require.Contains(t, f.expect(http.StatusBadRequest, "POST orders/records?atomic=true&key=n", records(0, 20)), reason)
	require.Contains(t, f.expect(http.StatusBadRequest, "POST /ingest/orders/_bulk?atomic=true", strings.Repeat("{\"index\":{}}\n{}\n", 2)), "atomically")
	require.Contains(t, f.get("orders/count"), `"count":10`)
}

func TestAtomicSize(t *testing.T) {
	testplan.From(t, testplan.CI)
	mebibyte := strings.Repeat(`"`+strings.Repeat("x", 1021)+"\"\n", 1024)
	f := start(t)
	require.JSONEq(t, `{"first":10,"count":32768}`, f.post("app/records?atomic=true", strings.Repeat(mebibyte, 32)))

	f = serve(t, f.dir, func(o *Options) { o.MaxBodyBytes = 64 << 20 })
	require.Contains(t, f.expect(http.StatusRequestEntityTooLarge, "POST new/records?atomic=true", strings.Repeat(mebibyte, 33)), `"reason":"not_atomic"`)
	require.NoDirExists(t, f.path("new"))
}

func TestDamagedJournal(t *testing.T) {
	f := start(t)
	f.write("app/"+filename.Batches, strings.Repeat("x", 1024))
	require.Contains(t, f.expect(http.StatusInternalServerError, "POST app/records", "1", keyHeader, "k"), "jlq repair")
	f.post("app/records?expect=10", "1")
}
