package server

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/dev/nosync"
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

	require.NoError(t, topic.Create("logs/jobs", 1, nil))
	require.NoError(t, os.CopyFS("logs/jobs/dead/g/0", os.DirFS("logs/gap")))

	require.NoError(t, os.CopyFS("logs/shop", os.DirFS("logs/orders")))
	write("logs/shop/offsets.json", "{")
	require.NoError(t, os.CopyFS("logs/unreadable", os.DirFS("logs/orders/0")))
	write("logs/unreadable/partition.json", "{")
	require.NoError(t, os.CopyFS("logs/offsets", os.DirFS("logs/orders/0")))
	write("logs/offsets/offsets.json", "{")
	require.NoError(t, os.CopyFS("logs/locked", os.DirFS("logs/orders/0")))
	require.NoError(t, os.CopyFS("logs/denied", os.DirFS("logs/orders/0")))
	require.NoError(t, os.CopyFS("logs/settings", os.DirFS("logs/orders/0")))
	write("logs/settings/jlq-config.json", "{")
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

// obstructLogs adds the troubles that a copy of a directory does not keep. It returns whether a file is now unreadable,
// which is not so for the superuser or on Windows.
func obstructLogs(t *testing.T) (denied bool) {
	writer, err := partition.Open("logs/locked", &partition.Options{FS: nosync.FS})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, writer.Close()) })

	const file = "logs/denied/00000000000000000000.jsonl"
	require.NoError(t, os.Chmod(file, 0o200))
	_, err = os.ReadFile(file)
	return err != nil
}

// acceptedBody returns a body with which a request gets as far as its log.
func acceptedBody(r route) string {
	switch name := path.Base(r.pattern); {
	case r.body == noBody, name == "seek":
		return ""
	case name == "ack", name == "nack", name == "renew":
		return `{"receipts":["UNKNOWN-1"]}`
	}
	return `{"all":true}`
}

// restoreAdvice matches the path in a command that the operator is to paste in the server's working directory.
var restoreAdvice = regexp.MustCompile(`--from COPY '?([^']+)'`)

func TestNoResponseNamesADirectoryAboveTheRoot(t *testing.T) {
	planted := plantTroubledLogs(t)
	for name, c := range map[string]struct {
		workDir       string   // relative to the planted directory
		target        string   // if not "", the first root is a symbolic link to this path in the planted directory
		roots         []string // relative to workDir
		logs          []string
		linkedWorkDir bool // the shell has entered workDir through a symbolic link
		discover      bool
		leave         bool     // the process changes its working directory once the server has started
		want          []string // patterns that some response must match, which shows that the test reaches messages with paths
	}{
		"directory": {
			roots: []string{"logs"},
			logs:  []string{"ledger", "orders", "gap", "unreadable", "offsets", "app.jsonl", "Missing", "locked", "denied", "settings"},
			want:  []string{`COPY logs/gap'`, `no log is named`, `logs/locked[^"]*lock`, `logs/settings/jlq-config.json`, `logs/offsets/offsets.json`},
		},
		"discovered":        {roots: []string{"./logs/"}, logs: []string{"gap", "unreadable", "app.jsonl"}, discover: true, want: []string{`logs/gap`}},
		"left":              {roots: []string{"logs"}, logs: []string{"gap", "ledger"}, leave: true, want: []string{`COPY logs/gap'`, `logs/ledger`}},
		"partition":         {roots: []string{"logs/gap"}, logs: []string{"gap"}, want: []string{`logs/gap`}},
		"part of a topic":   {roots: []string{"logs/orders/0"}, logs: []string{"0"}, want: []string{`logs/orders/0`}},
		"file":              {roots: []string{"logs/app.jsonl"}, logs: []string{"app.jsonl"}, want: []string{`logs/app.jsonl`}},
		"nested":            {roots: []string{".", "logs/gap"}, logs: []string{"gap"}, want: []string{`logs/gap`}},
		"dot":               {workDir: "logs", roots: []string{"."}, logs: []string{"gap"}, want: []string{`COPY gap'`}},
		"dot in a topic":    {workDir: "logs/shop/0", roots: []string{"."}, logs: []string{"0"}, want: []string{`\.\./offsets.json`}},
		"link to partition": {target: "logs/gap", roots: []string{"link"}, logs: []string{"gap"}, want: []string{`COPY link'`}},
		"link into a topic": {target: "logs/shop/0", roots: []string{"link"}, logs: []string{"0"}, want: []string{`offsets.json: `}},
		"link to file":      {target: "logs/app.jsonl", roots: []string{"link"}, logs: []string{"app.jsonl"}, want: []string{`app.jsonl.offsets.json`}},
		"link to directory": {target: "logs", roots: []string{"link"}, logs: []string{"gap"}, want: []string{`COPY link/gap'`}},

		"dead letters":                       {workDir: "logs/jobs/dead/g", roots: []string{"0"}, logs: []string{"0"}, want: []string{`COPY \.\./\.\.'`}},
		"dead letters from above":            {roots: []string{"logs/jobs/dead/g/0"}, logs: []string{"0"}, want: []string{`COPY logs/jobs'`}},
		"dead letters of a group":            {workDir: "logs/jobs/dead", roots: []string{"g"}, logs: []string{"0"}, want: []string{`COPY \.\.'`}},
		"link to dead letters":               {target: "logs/jobs/dead/g/0", roots: []string{"link"}, logs: []string{"0"}, want: []string{`COPY link'`}},
		"dead letters in a linked directory": {workDir: "logs/jobs/dead/g", linkedWorkDir: true, roots: []string{"0"}, logs: []string{"0"}, want: []string{`COPY \.\./\.\.'`}},
		"dot as a linked directory":          {workDir: "logs/gap", linkedWorkDir: true, roots: []string{"."}, logs: []string{"gap"}, want: []string{`COPY \.'`}},
		"beside a linked directory":          {workDir: "logs/orders", linkedWorkDir: true, roots: []string{"../gap"}, logs: []string{"gap"}, want: []string{`COPY \.\./gap'`}},
		"topic as a linked directory":        {workDir: "logs/shop", linkedWorkDir: true, roots: []string{"0"}, logs: []string{"0"}, want: []string{`offsets.json: `}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), aboveRoot)
			require.NoError(t, os.CopyFS(dir, os.DirFS(planted)))
			t.Chdir(dir)
			if slices.Contains(c.logs, "locked") && obstructLogs(t) {
				c.want = append(c.want, `logs/denied/0+.jsonl: permission denied`)
			}
			if c.target != "" {
				testplan.Symlink(t, filepath.Join(dir, c.target), c.roots[0])
			}
			workDir := filepath.Join(dir, c.workDir)
			if c.linkedWorkDir {
				link := filepath.Join(dir, "entrance")
				testplan.Symlink(t, workDir, link)
				workDir = link
			}
			t.Chdir(workDir)
			f := serve(t, c.roots[0], func(o *Options) {
				o.MorePaths, o.Discover = c.roots[1:], c.discover
				o.AlertsFile, o.lockWait = filepath.Join(dir, "alerts.json"), time.Millisecond
			})
			if c.leave {
				t.Chdir(t.TempDir())
			}
			f.await(func() bool { return len(f.alerts.Status().Alerts) > 0 })
			routes := f.routes()
			for _, r := range shipperRoutes() {
				routes = append(routes, r.route)
			}
			var seen strings.Builder
			check := func(request, body string, headers ...string) {
				response := f.whole(request, body, headers...)
				require.NotContains(t, response, aboveRoot, request)
				for _, advice := range restoreAdvice.FindAllStringSubmatch(response, -1) {
					// Joining the paths would resolve ".." without regard to a link. JSON doubles the separator of Windows.
					_, err := os.Stat(workDir + string(filepath.Separator) + strings.ReplaceAll(advice[1], `\\`, `\`))
					require.NoError(t, err, "%s: %s", request, response)
				}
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
				check("POST "+at+"/groups/g/seek?to=start&create=true", "")
				fill := strings.NewReplacer("{log}", log, "{group}", "g", "{partition}", "7", "{index}", log, "{file...}", "x", "{$}", "", "/fetch", "/fetch?wait=0s")
				for _, r := range routes {
					// One shipper's route stands for the others that would store a record, because each costs syncs.
					if r.needs == mayShip && !strings.HasPrefix(r.pattern, "GET") && !strings.HasSuffix(r.pattern, "{log}/{index}/_doc") {
						continue
					}
					// The routes for all logs come last, when the other requests have had their effect.
					if strings.Contains(r.pattern, "{log}") || log == c.logs[len(c.logs)-1] {
						check(fill.Replace(r.pattern), acceptedBody(r))
					}
				}
			}
			for _, pattern := range c.want {
				// On Windows, a path has another separator, which can also need quotes.
				portable := strings.NewReplacer("/", `[/\\]+`, "COPY ", "COPY '?").Replace(pattern)
				matched, err := regexp.MatchString(portable, seen.String())
				require.NoError(t, err)
				require.True(t, matched, "no response matches %s", pattern)
			}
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
