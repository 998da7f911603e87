package server

import (
	"context"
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

	"example.com/jlq/audit"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func TestSpellings(t *testing.T) {
	testplan.NeedUnix(t, "the paths have slashes")
	var s spellings
	s.add("/srv/.", ".")
	s.add("/srv/var", "/srv/var")
	s.add("/logs", "./logs/")
	s.add("/o'brien/a", "a")
	s.add("/", "..")
	for text, want := range map[string]string{
		"/srv":                          ".",
		"open /srv/a/b: x\n/srv/c: y":   "open a/b: x\nc: y",
		"/srv/var/a /srv/various":       "/srv/var/a various",
		"/srv2/a /mnt/srv/a":            "/srv2/a /mnt/srv/a",
		"/logs/a; GET /v1/logs lists /": "logs/a; GET /v1/logs lists /",
		`jlq repair '/o'\''brien/a/b'`:  "jlq repair 'a/b'",
	} {
		require.Equal(t, want, s.apply(text))
	}
}

// aboveRoot is the name of the working directory in the tests of spellings, which no response may contain.
const aboveRoot = "above-the-root"

// plantTroubledLogs creates the directory logs in a new working directory, which it returns. The logs cause reports,
// warnings and errors with paths.
func plantTroubledLogs(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), aboveRoot)
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "logs"), 0o700))
	t.Chdir(dir)
	write := func(name, text string) { require.NoError(t, os.WriteFile(name, []byte(text), 0o600)) }
	edit := func(name, old, new string) {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		write(name, strings.Replace(string(text), old, new, 1))
	}
	const first = "/00000000000000000000.jsonl"
	key, err := audit.GenerateKey("example.com/shop", "key")
	require.NoError(t, err)
	appendLines(t, "logs/ledger", &partition.Options{SigningKey: key}, records(0, 3))
	edit("logs/ledger"+first, "info", "warn")

	require.NoError(t, topic.Create("logs/orders", 2, nil))
	appendLines(t, "logs/orders/0", nil, records(0, 3))
	write("logs/orders/1/stray", "")

	appendLines(t, "logs/gap", &partition.Options{Sync: partition.SyncOS, SegmentRecords: 1}, records(0, 3))
	require.NoError(t, os.Remove("logs/gap/00000000000000000001.jsonl"))

	require.NoError(t, os.CopyFS("logs/unreadable", os.DirFS("logs/orders/0")))
	write("logs/unreadable/partition.json", "{")
	require.NoError(t, os.CopyFS("logs/offsets", os.DirFS("logs/orders/0")))
	write("logs/offsets/offsets.json", "{")
	write("logs/app.jsonl", records(0, 3)+"text\n{")
	write("logs/app.jsonl.offsets.json", "{")
	write("alerts.json", `{"rules":[{"name":"a","unreadable":true},{"name":"b","max_lag":1},{"name":"c","max_matches":0,"window":"1m"}]}`)
	return dir
}

// whole makes a request, and returns all of the response. A stream of events ends at its limit or with its first error.
func (f *fixture) whole(request, body string, headers ...string) string {
	w := httptest.NewRecorder()
	func() {
		defer func() {
			if r := recover(); r != nil {
				require.Equal(f, http.ErrAbortHandler, r)
			}
		}()
		ctx, cancel := context.WithTimeout(f.Context(), 2*time.Minute)
		defer cancel()
		f.ServeHTTP(w, f.newRequest(request, strings.NewReader(body), headers...).WithContext(ctx))
	}()
	resp := w.Result()
	text, err := io.ReadAll(resp.Body)
	require.NoError(f, err)
	return fmt.Sprint(resp.StatusCode, resp.Header, resp.Trailer, string(text))
}

func TestNoResponseNamesADirectoryAboveTheRoot(t *testing.T) {
	planted := plantTroubledLogs(t)
	for _, c := range []struct {
		root     string
		logs     []string
		discover bool
	}{
		{"logs", []string{"ledger", "orders", "gap", "unreadable", "offsets", "app.jsonl"}, false},
		{"./logs/", []string{"gap", "unreadable", "app.jsonl"}, true},
		{"logs/gap", []string{"gap"}, false},
		{"link", []string{"gap"}, false},
		{"logs/orders/0", []string{"0"}, false},
		{"logs/app.jsonl", []string{"app.jsonl"}, false},
	} {
		t.Run(c.root, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), aboveRoot)
			require.NoError(t, os.CopyFS(dir, os.DirFS(planted)))
			t.Chdir(dir)
			if c.root == "link" {
				testplan.Symlink(t, filepath.Join(dir, "logs", "gap"), "link")
			}
			f := serve(t, c.root, func(o *Options) { o.Discover, o.AlertsFile, o.lockWait = c.discover, "alerts.json", time.Millisecond })
			f.await(func() bool { return len(f.alerts.Status().Alerts) > 0 })
			routes := f.routes()
			for _, r := range shipperRoutes() {
				routes = append(routes, r.route)
			}
			var seen strings.Builder
			check := func(request, body string, headers ...string) {
				response := f.whole(request, body, headers...)
				require.NotContains(t, response, aboveRoot, request)
				seen.WriteString(response)
			}
			for _, log := range c.logs {
				at := "/v1/logs/" + log
				check("GET "+at+"/records?limit=1&offset=0", "", "Accept", "text/event-stream")
				if log == "app.jsonl" { // Its line of text ends the stream with an error.
					check("GET "+at+"/records?offset=0&where=.n>0&on_bad=fail", "", "Accept", "text/event-stream")
				}
				check("GET "+at+"/records?on_bad=skip&where=.n>0", "")
				check("GET "+at+"/page?on_bad=skip&where=.n>0", "")
				check("GET "+at+"/proof?offset=1", "")
				check("POST "+at+"/groups/g/fetch?wait=1s", "")
				check("DELETE "+at+"/partitions/1?dry_run=true", "")
				fill := strings.NewReplacer("{log}", log, "{group}", "g", "{partition}", "7", "{index}", log, "{file...}", "x", "{$}", "", "/fetch", "/fetch?wait=0s")
				for _, r := range routes {
					// One shipper's route stands for the others that would store a record, because each costs syncs.
					if r.needs != mayShip || strings.HasPrefix(r.pattern, "GET") || strings.HasSuffix(r.pattern, "{log}/{index}/_doc") {
						check(fill.Replace(r.pattern), `{"all":true}`)
					}
				}
			}
			require.Regexp(t, `logs[/\\]+(gap|orders|app)|link[/\\]+0`, seen.String(), "some responses must have paths")
		})
	}
}

func TestPathsAreSpelledAsGiven(t *testing.T) {
	absolute := filepath.Join(plantTroubledLogs(t), "logs", "orders")
	record := fmt.Sprintf(`{"path":%q}`, absolute)
	appendLines(t, "logs/mail", nil, record)
	f := serve(t, "logs")
	t.Chdir(t.TempDir())

	type located struct{ Path, Error string }
	report := decode[struct{ Partitions []located }](t, f.get("ledger/audit"))
	require.Equal(t, []located{{Path: filepath.Join("logs", "ledger")}}, report.Partitions)

	// What clients have stored stays as it is, even if it names the root.
	f.post("mail/groups/g/nack", receipts(f.fetch("mail/groups/g/fetch?wait=1m"), fmt.Sprintf(`,"dead":true,"error":%q`, absolute)))
	dead := f.get("mail/groups/g/dead")
	require.Equal(t, []located{{filepath.Join("logs", "mail", "dead", "g", "0"), absolute}}, decode[struct{ Dead []located }](t, dead).Dead)
	for _, response := range []string{dead, f.get("mail/records")} {
		require.Contains(t, response, record)
	}
}
