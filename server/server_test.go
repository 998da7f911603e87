package server

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const token, readToken = "main-token-0123456789", "read-token-0123456789"

// fixture is a server for a temporary directory, and its client.
type fixture struct {
	*testing.T
	*Server
	dir string
	web *httptest.Server
}

// start serves a directory with a partition "app" of 10 records, and a topic "orders" of
// two partitions with 5 each.
func start(t *testing.T, change ...func(*Options)) *fixture {
	t.Parallel()
	dir := t.TempDir()
	appendLines(t, filepath.Join(dir, "app"), nil, records(0, 10))
	createTopic(t, filepath.Join(dir, "orders"), 2)
	for n := range 10 {
		appendLines(t, topic.PartitionPath(filepath.Join(dir, "orders"), n%2), nil, records(n, n+1))
	}
	return serve(t, dir, change...)
}

func serve(t *testing.T, path string, change ...func(*Options)) *fixture {
	opts := &Options{Token: token, ReadToken: readToken, Write: true, ClientTimeout: time.Hour, lockWait: time.Hour}
	for _, apply := range change {
		apply(opts)
	}
	s, err := New(path, opts)
	require.NoError(t, err)
	f := &fixture{t, s, path, httptest.NewServer(s)}
	t.Cleanup(func() {
		f.web.CloseClientConnections()
		require.NoError(t, s.Close())
		f.web.Close()
	})
	return f
}

// records returns the lines from..to. Record n is n minutes after noon, and every third is an error.
func records(from, to int) string {
	var text strings.Builder
	for n := from; n < to; n++ {
		at := time.Date(2026, 1, 2, 12, n, 0, 0, time.UTC).Format(time.RFC3339)
		fmt.Fprintf(&text, `{"ts":%q,"level":%q,"n":%d}`+"\n", at, []string{"error", "info", "info"}[n%3], n)
	}
	return text.String()
}

func createTopic(t *testing.T, path string, partitions int) {
	require.NoError(t, topic.Create(path, partitions, &topic.Options{Partition: partition.Options{FS: nosync.FS}}))
}

func appendLines(t *testing.T, path string, opts *partition.Options, lines string) {
	unsynced := *cmp.Or(opts, &partition.Options{Sync: partition.SyncOS})
	unsynced.FS = nosync.FS
	p, err := partition.Open(path, &unsynced)
	require.NoError(t, err)
	for line := range strings.Lines(lines) {
		_, err = p.Append([]byte(strings.TrimSuffix(line, "\n")))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
}

func (f *fixture) path(name string) string { return filepath.Join(f.dir, name) }

func (f *fixture) write(name, content string) {
	require.NoError(f, os.WriteFile(f.path(name), []byte(content), 0o600))
}

// newRequest converts text such as "GET app/records". A path without a leading slash is under /v1/logs.
// headers alternates between names and values.
func (f *fixture) newRequest(request string, body io.Reader, headers ...string) *http.Request {
	method, path, _ := strings.Cut(request, " ")
	if !strings.HasPrefix(path, "/") {
		path = "/v1/logs/" + path
	}
	req, err := http.NewRequest(method, f.web.URL+strings.ReplaceAll(path, " ", "%20"), body)
	require.NoError(f, err)
	req.Header.Set("Authorization", "Bearer "+token)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	req.Host = cmp.Or(req.Header.Get("Host"), req.Host)
	return req
}

func (f *fixture) send(request string, body io.Reader, headers ...string) *http.Response {
	f.Helper()
	resp, err := f.web.Client().Do(f.newRequest(request, body, headers...))
	require.NoError(f, err)
	f.Cleanup(func() { require.NoError(f, resp.Body.Close()) })
	return resp
}

// expect makes a request that must have a status, and returns the body.
func (f *fixture) expect(status int, request, body string, headers ...string) string {
	f.Helper()
	resp := f.send(request, strings.NewReader(body), headers...)
	text, err := io.ReadAll(resp.Body)
	require.NoError(f, err, request)
	require.Equal(f, status, resp.StatusCode, "%s: %s", request, text)
	return string(text)
}

func (f *fixture) get(path string) string {
	f.Helper()
	return f.expect(http.StatusOK, "GET "+path, "")
}

func (f *fixture) post(path, body string) string {
	f.Helper()
	return f.expect(http.StatusOK, "POST "+path, body)
}

// await waits for a condition that the server reaches in the background.
func (f *fixture) await(condition func() bool) {
	f.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !condition(); time.Sleep(5 * time.Millisecond) {
		require.False(f, time.Now().After(deadline), "the condition was never met")
	}
}

// async makes a request in the background. The function that it returns waits for the status and body.
func (f *fixture) async(request string, body io.Reader) func() string {
	req, result := f.newRequest(request, body), make(chan string, 1)
	go func() {
		resp, err := f.web.Client().Do(req)
		if err != nil {
			result <- err.Error()
			return
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		result <- fmt.Sprint(resp.StatusCode, " ", string(text), err)
	}()
	return func() string { return strings.TrimSuffix(<-result, "\n<nil>") }
}

func decode[T any](t require.TestingT, text string) (v T) {
	require.NoError(t, json.Unmarshal([]byte(text), &v), text)
	return v
}

// events reads server-sent events.
type events struct {
	*fixture
	*bufio.Reader
	io.Closer
	lastID string // as an EventSource keeps it
}

func (f *fixture) follow(path string, headers ...string) *events {
	f.Helper()
	resp := f.send("GET "+path, nil, append(headers, "Accept", "text/event-stream")...)
	require.Equal(f, http.StatusOK, resp.StatusCode)
	return &events{f, bufio.NewReader(resp.Body), resp.Body, ""}
}

// next returns the lines of the next event, or "" at the end of the stream.
func (e *events) next() string {
	for {
		if block := e.block(); block == "" || strings.Contains(block, "data: ") {
			return block
		}
	}
}

// block is like next, but also returns a position event.
func (e *events) block() (event string) {
	for {
		line, err := e.ReadString('\n')
		if err == io.EOF || line == "\n" && event != "" {
			return event
		}
		require.NoError(e.T, err)
		if id, ok := strings.CutPrefix(line, "id: "); ok {
			e.lastID = strings.TrimSpace(id)
		}
		if line != ":\n" && line != "\n" {
			event += line
		}
	}
}

func TestNewRejectsBadOptions(t *testing.T) {
	dir := t.TempDir()
	for want, opts := range map[string]*Options{
		"the token must be at least 16": nil,
		"without spaces":                {Token: "0123456789 abcdef"},
		"the read-only token must be":   {Token: token, ReadToken: "short"},
		"must differ":                   {Token: token, ReadToken: token},
		"must not be negative":          {Token: token, MaxQueries: -1},
		"alerts.json":                   {Token: token, AlertsFile: filepath.Join(dir, "alerts.json")},
	} {
		_, err := New(dir, opts)
		require.ErrorContains(t, err, want)
	}
	_, err := New(filepath.Join(dir, "missing"), &Options{Token: token})
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestNewMaxAgeWithoutUnit(t *testing.T) {
	_, err := New(t.TempDir(), &Options{Token: token, Write: true, NewMaxAge: 28})
	require.ErrorContains(t, err, "NewMaxAge is only 28ns")
}

func TestCloseDrains(t *testing.T) {
	f := start(t)
	tail := f.follow("app/records")
	tail.next()
	polled := f.async("POST app/groups/g/fetch?start=end&wait=5m", nil)
	body, upload := io.Pipe()
	appended := f.async("POST orders/records?partition=0", body)
	_, err := io.WriteString(upload, records(10, 11))
	require.NoError(t, err)
	f.await(func() bool { return f.bodyBytes.used.Load() > 0 && f.fetching() })

	closed := make(chan error)
	go func() { closed <- f.Server.Close() }()
	require.Equal(t, "event: error\ndata: {\"error\":\"the server is shutting down\"}\n", tail.next())
	require.Equal(t, `200 {"messages":[]}`, polled())
	f.expect(http.StatusServiceUnavailable, "GET /healthz", "")
	require.NoError(t, upload.Close())
	require.Contains(t, appended(), `200 {"count":1`)
	require.NoError(t, <-closed)
	require.Equal(t, records(10, 11), serve(t, f.dir).get("orders/records?offset=orders-0@5"))
}

func TestUnderPrefixAndHTTP2(t *testing.T) {
	f := start(t)
	f.web.Close()
	f.web = httptest.NewUnstartedServer(http.StripPrefix("/jlq", f.Server))
	f.web.EnableHTTP2 = true
	f.web.StartTLS()
	tail := f.follow("/jlq/v1/logs/app/records")
	tail.next()
	f.post("/jlq/v1/logs/app/records", "1")
	require.Equal(t, "id: 10\ndata: 1\n", tail.next())
	require.Contains(t, f.expect(http.StatusOK, "GET /jlq/", "", "Accept", "text/html"), "<html")
	require.Equal(t, 2, f.send("GET /jlq/healthz", nil).ProtoMajor)
}
