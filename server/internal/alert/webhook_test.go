package alert

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// awkward is a name that would break or change any format that failed to escape it.
const awkward = "größe \"x\"\r\nBcc: x@example.com\r\n.\r\n&a=<!channel> {{id}} \\"

// writeFile stores data in a temporary file and returns its path.
func writeFile(t *testing.T, data []byte) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, data, 0o600))
	return path
}

// fire sends one notification about the group awkward to a receiver, and returns the outcome.
func fire(t *testing.T, kind string, keys map[string]any) Delivery {
	spec, err := json.Marshal(keys)
	require.NoError(t, err)
	c, err := Load(writeFile(t, fmt.Appendf(nil,
		`{"rules":[{"name":"r","max_lag":1,"notify":["to"]}],"receivers":[{"name":"to",%q:%s}]}`, kind, spec)))
	require.NoError(t, err)
	var logged strings.Builder
	m := NewManager(c, slog.New(slog.NewTextHandler(&logged, nil)))
	m.backoff = 0
	m.Update(context.Background(), epoch, []Log{group("orders", awkward, 2)}, nil)
	err = m.Close(t.Context())
	d := m.Status().Events[0].Deliveries[0]
	if d.State == "sent" {
		require.NoError(t, err)
	}
	require.NotContains(t, fmt.Sprint(err, logged.String(), statusJSON(t, m)), secret)
	return d
}

type request struct {
	*http.Request
	body string
}

// serveHook answers with each status in turn, and then with the last one.
func serveHook(t *testing.T, statuses ...int) (address string, requests chan request) {
	requests = make(chan request, 2*maxAttempts)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		status := statuses[min(len(requests), len(statuses)-1)]
		requests <- request{r, string(body)}
		w.Header().Set("Location", "/moved/"+secret)
		http.Error(w, r.URL.String(), status)
	}))
	t.Cleanup(s.Close)
	return s.URL + "/" + secret + "?key=" + secret, requests
}

func TestWebhookRetries(t *testing.T) {
	for _, c := range []struct {
		statuses []int
		state    string
		attempts int
		err      string
	}{
		{[]int{503, 429, 408, 204}, "sent", 4, ""},
		{[]int{500}, "failed", maxAttempts, "status 500"},
		{[]int{502, 403}, "failed", 2, "status 403 Forbidden"},
		{[]int{307}, "failed", 1, "redirects are not followed"},
	} {
		address, requests := serveHook(t, c.statuses...)
		d := fire(t, "webhook", map[string]any{"url": address})
		require.Equal(t, Delivery{"to", c.state, c.attempts, d.Error}, d)
		require.Contains(t, d.Error, c.err)
		require.Len(t, requests, c.attempts)
		for first := <-requests; len(requests) > 0; {
			require.Equal(t, first.body, (<-requests).body, "a retry has the same ID")
		}
	}
}

func TestWebhookBodies(t *testing.T) {
	address, requests := serveHook(t, 200)
	post := func(keys map[string]any) request {
		keys["url_file"] = writeFile(t, []byte(strings.Replace(address, "//", "//user:"+secret+"@", 1)+"\n"))
		require.Equal(t, "sent", fire(t, "webhook", keys).State)
		return <-requests
	}

	r := post(map[string]any{"headers": map[string]string{"X-A": "a"}, "header_files": map[string]string{"X-B": writeFile(t, []byte(secret+"\n"))}})
	require.Equal(t, []string{"POST", secret, "application/json", "a", secret},
		[]string{r.Method, r.URL.Query().Get("key"), r.Header.Get("Content-Type"), r.Header.Get("X-A"), r.Header.Get("X-B")})
	_, password, _ := r.BasicAuth()
	require.Equal(t, secret, password)
	var got map[string]any
	require.NoError(t, json.Unmarshal([]byte(r.body), &got))
	require.NotEmpty(t, got["id"])
	require.Regexp(t, `^\[FIRING\] r: Group .*&amp;a=&lt;!channel&gt;.*$`, got["text"])
	require.Equal(t, map[string]any{
		"id": got["id"], "text": got["text"], "time": "2026-01-02T03:04:05Z", "rule": "r", "log": "orders", "group": awkward,
		"state": "firing", "lag": 2.0, "age_seconds": 0.0, "dead_letters": 0.0,
		"summary": fmt.Sprintf(`Group %q of log "orders" has a lag of 2 records (limit 1).`, awkward),
	}, got)
	for name := range got {
		require.Contains(t, placeholders(notification{}), name)
	}

	var list []any
	require.NoError(t, json.Unmarshal([]byte(post(map[string]any{"body": `["{{state}}: {{group}}",{{lag}}]`}).body), &list))
	require.Equal(t, []any{"firing: " + awkward, 2.0}, list)

	r = post(map[string]any{"encoding": "form", "body": "to=1&m={{group}}"})
	require.Equal(t, "application/x-www-form-urlencoded", r.Header.Get("Content-Type"))
	form, err := url.ParseQuery(r.body)
	require.NoError(t, err)
	require.Equal(t, url.Values{"to": {"1"}, "m": {awkward}}, form)
}

func TestWebhookTLS(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	defer s.Close()
	keys := map[string]any{"url": s.URL + "/" + secret}
	require.Contains(t, fire(t, "webhook", keys).Error, "certificate")
	keys["ca_file"] = writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	require.Equal(t, "sent", fire(t, "webhook", keys).State)
}

func TestWebhookEcho(t *testing.T) {
	address := serveLines(t, "", func(line string) string { return strings.TrimPrefix(line, "POST ") })
	require.Equal(t, "failed", fire(t, "webhook", map[string]any{"url": "http://" + address + "/" + secret}).State)
}

func TestSilentServerIsInterrupted(t *testing.T) {
	for greeting, spec := range map[string]string{
		"":          `"webhook":{"url":"http://%s/"}`,
		"220 ready": `"email":{"server":"%s","from":"a@example.com","to":["b@example.com"]}`,
	} {
		ctx, cancel := context.WithCancel(t.Context())
		address := serveLines(t, greeting, func(string) string {
			cancel()
			<-t.Context().Done()
			return ""
		})
		c, err := parseText(`{"receivers":[{"name":"to",` + fmt.Sprintf(spec, address) + `}]}`)
		require.NoError(t, err)
		require.Error(t, c.receivers["to"].send(ctx, notification{}, nil))
	}
}
