package server

import (
	"encoding/base64"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"example.com/jlq/audit"
	"example.com/jlq/internal/dev/testplan"
)

// example fills the wildcards of a route.
func example(pattern, log string) string {
	return strings.NewReplacer("{log}", log, "{group}", "g", "{partition}", "0", "{$}", "", "{file...}", "index.html").Replace(pattern)
}

// The contract module checks the schemas.
func TestOpenAPIListsRoutesAndParameters(t *testing.T) {
	f := start(t)
	type parameter struct {
		Name, In string
		Ref      string `yaml:"$ref"`
	}
	var spec struct {
		Paths      map[string]map[string]yaml.Node
		Components struct{ Parameters map[string]parameter }
	}
	require.NoError(t, yaml.Unmarshal([]byte(f.get("/openapi.yaml")), &spec))
	described, takesBody := map[string][]string{}, map[string]bool{}
	for path, item := range spec.Paths {
		delete(item, "parameters")
		for method, node := range item {
			var operation struct {
				Parameters  []parameter
				RequestBody any `yaml:"requestBody"`
			}
			require.NoError(t, node.Decode(&operation))
			var names []string
			for _, p := range operation.Parameters {
				if p.Ref != "" {
					p = spec.Components.Parameters[filepath.Base(p.Ref)]
				}
				if p.In == "query" {
					names = append(names, p.Name)
				}
			}
			described[strings.ToUpper(method)+" "+path] = names
			takesBody[strings.ToUpper(method)+" "+path] = operation.RequestBody != nil
		}
	}
	for _, r := range f.routes()[2:] { // after the console's files
		require.Contains(t, described, r.pattern)
		require.Equal(t, takesBody[r.pattern], r.body == anyBody, r.pattern)
		if r.needs != public && r.pattern != "GET /metrics" {
			e := decode[apiError](t, f.expect(http.StatusBadRequest, example(r.pattern, "orders")+"?typo=1", ""))
			_, list, _ := strings.Cut(e.Message, `unknown parameter "typo"; this route accepts: `)
			accepted := slices.DeleteFunc(strings.Split(list, ", "), func(name string) bool { return name == "none" })
			require.ElementsMatch(t, described[r.pattern], accepted, r.pattern)
		}
		delete(described, r.pattern)
	}
	require.Empty(t, described)
}

func TestEveryRouteChecksTheToken(t *testing.T) {
	f := start(t)
	readOnly := serve(t, f.dir, func(o *Options) { o.Write = false })
	for _, r := range f.routes() {
		request := example(r.pattern, "orders")
		if !strings.Contains(r.pattern, "/v1/") && r.pattern != "GET /metrics" {
			resp := f.send(request, nil, "Authorization", "")
			require.Equal(t, http.StatusOK, resp.StatusCode, request)
			require.Contains(t, resp.Header.Get("Content-Security-Policy"), "default-src 'none'")
			continue
		}
		for _, header := range []string{"", "Bearer", "Bearer " + token + "x", "Basic " + token, token} {
			f.expect(http.StatusUnauthorized, request, "", "Authorization", header)
		}
		f.expect(http.StatusUnauthorized, request+"?token="+token, "", "Authorization", "")
		if strings.HasPrefix(request, "GET") {
			status := readOnly.send(request, nil, "Authorization", "bearer "+readToken).StatusCode
			require.NotContains(t, []int{http.StatusUnauthorized, http.StatusForbidden}, status, request)
		} else {
			require.Contains(t, f.expect(http.StatusForbidden, request, "1", "Authorization", "Bearer "+readToken), "token is read-only")
			require.Contains(t, readOnly.expect(http.StatusForbidden, request, "1"), "--write")
		}
	}
	require.JSONEq(t, `{"write":true}`, f.get("/v1/access"))
	require.Contains(t, readOnly.get("/v1/access"), `"write":false`)
	serve(t, f.dir, func(o *Options) { o.ReadToken = "" }).expect(http.StatusUnauthorized, "GET app", "", "Authorization", "Bearer  ")
}

func TestReadingChangesNoFile(t *testing.T) {
	f := start(t)
	f.write("plain.jsonl", records(0, 3))
	files := func() (names []string) {
		require.NoError(t, filepath.Walk(f.dir, func(path string, info os.FileInfo, err error) error {
			names = append(names, path+info.ModTime().String())
			return err
		}))
		return names
	}
	before := files()
	for _, r := range f.routes() {
		for _, log := range []string{"app", "orders", "plain.jsonl", "new"} {
			f.send(example(r.pattern, log), strings.NewReader("null"), "Authorization", "Bearer "+readToken)
		}
	}
	require.Equal(t, before, files())
}

func TestHostAndOrigin(t *testing.T) {
	f := start(t, func(o *Options) { o.Hosts = []string{"logs.example.com"} })
	for _, host := range []string{"localhost:1", "LOGS.example.com", "[::1]:80", "192.0.2.1"} {
		f.expect(http.StatusOK, "GET app", "", "Host", host, "Origin", "https://"+host)
	}
	for _, host := range []string{"example.com", "localhost.example.com", "127.0.0.1.example.com:80"} {
		require.Contains(t, f.expect(http.StatusForbidden, "GET /", "", "Host", host, "Authorization", ""), "--allow-host")
	}
	for _, origin := range []string{"http://example.com", "null", "http://127.0.0.1:1"} {
		f.expect(http.StatusForbidden, "POST app/records", "1", "Origin", origin)
	}
}

func TestUnknownRoutes(t *testing.T) {
	f := start(t)
	require.Contains(t, f.expect(http.StatusNotFound, "GET /v2", ""), `"error"`)
	f.expect(http.StatusNotFound, "GET /static/", "")
	resp := f.send("PUT app/records", nil)
	require.Equal(t, http.StatusMethodNotAllowed, resp.StatusCode)
	require.Equal(t, "GET, POST", resp.Header.Get("Allow"))
	for _, name := range []string{"jq", "exec"} {
		f.expect(http.StatusBadRequest, "GET app/records?"+name+"=.", "")
	}
}

func TestOnlyLogsAreServed(t *testing.T) {
	testplan.NeedUnix(t, "a name cannot contain a double quote on Windows")
	outside := t.TempDir()
	f := start(t, func(o *Options) { o.Secrets = []string{filepath.Join(outside, "secret")} })
	changed := time.Now().Add(-time.Hour)
	link := func(target, name string) {
		testplan.Symlink(t, target, f.path(name))
		// The link may have come within the same tick of the file system's clock as the last change.
		changed = changed.Add(time.Minute)
		require.NoError(t, os.Chtimes(filepath.Dir(f.path(name)), changed, changed))
	}
	require.NoError(t, os.WriteFile(filepath.Join(outside, "secret"), []byte(`{"secret":1}`), 0o600))
	require.NoError(t, os.Link(filepath.Join(outside, "secret"), f.path("hard.jsonl")))
	appendLines(t, filepath.Join(outside, "log"), nil, records(0, 1))
	_, err := audit.GenerateKey("example.com/shop", f.path("key.jsonl"))
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(f.path("nested/deeper"), 0o700))
	for name, content := range map[string]string{
		"account.json": "{}", "syslog.log": "Jan 2 text", "token.jsonl": token + "\n", ".hidden.jsonl": "{}", "nested/x.jsonl": "{}",
		"json.log": "{}\n", `odd "#%name.ndjson`: "{}\n",
	} {
		f.write(name, content)
	}
	link(filepath.Join(outside, "secret"), "soft.jsonl")
	link(filepath.Join(outside, "log"), "linked")

	names := regexp.MustCompile(`"name":"(.*?)","kind"`).FindAllString(f.get("/v1/logs"), -1)
	require.Equal(t, []string{`"name":"app","kind"`, `"name":"json.log","kind"`, `"name":"odd \"#%name.ndjson","kind"`, `"name":"orders","kind"`}, names)
	require.Equal(t, "{}\n", f.get("odd %22%23%25name.ndjson/records"))
	for _, name := range []string{
		"hard.jsonl", "soft.jsonl", "linked", "key.jsonl", "account.json", "syslog.log", "token.jsonl", ".hidden.jsonl", "nested", "nested%2Fx.jsonl",
		"orders%2F0", "%2E%2E", "%2E", "..%2F" + filepath.Base(outside) + "%2Flog", "app%00", "%FF.jsonl", "app%2F",
	} {
		f.expect(http.StatusNotFound, "GET "+name+"/records", "")
		require.Contains(t, []int{http.StatusBadRequest, http.StatusConflict}, f.send("POST "+name+"/records", strings.NewReader("1")).StatusCode, name)
	}

	// Links inside a log that is already open, and beside a file that does not exist yet.
	links := map[string]string{"app": "app/00000000000000000010.jsonl", "orders": "orders/dead", "json.log": "json.log.offsets.json", "new.jsonl": "new.jsonl.index"}
	for _, log := range slices.Sorted(maps.Keys(links)) {
		link(filepath.Join(outside, "secret"), links[log])
		require.Contains(t, f.expect(http.StatusForbidden, "POST "+log+"/records", "1"), "symbolic link")
	}
	f.expect(http.StatusForbidden, "GET app/records", "")
	require.Contains(t, f.get("/v1/logs"), "is a symbolic link")
	secret, err := os.ReadFile(filepath.Join(outside, "secret"))
	require.NoError(t, err)
	require.Equal(t, `{"secret":1}`, string(secret))
}

func TestOneLog(t *testing.T) {
	f := start(t)
	f.write("events.txt", records(0, 2))
	for path, name := range map[string]string{"app": "app", "orders": "orders", "orders/1": "1", "events.txt": "events.txt"} {
		one := serve(t, f.path(path))
		require.Len(t, decode[map[string][]logStatus](t, one.get("/v1/logs"))["logs"], 1)
		require.NotEmpty(t, one.get(name+"/records"))
		one.expect(http.StatusNotFound, "POST other/records", "1")
		one.expect(http.StatusNotFound, "GET 0/records", "")
	}
	require.Equal(t, records(3, 4), serve(t, f.path("orders/1")).get("1/records?offset=orders-1@1:2"))

	f.write("array.json", "[\n1,\n2\n]\n")
	require.Equal(t, "1\n2\n", serve(t, f.path("array.json")).get("array.json/records"))
	f.write("a.zip", "PK\x03\x04\x00\x00\x00\x00")
	f.write("token", token)
	for name, want := range map[string]string{"a.zip": "convert it", "token": "holds a key or token"} {
		_, err := New(f.path(name), &Options{Token: token})
		require.ErrorContains(t, err, want)
	}
}

func TestAppendTokens(t *testing.T) {
	const anyLog, someLogs = "any-token-0123456789", "web-token-0123456789"
	f := start(t, func(o *Options) {
		o.AppendTokens = []AppendToken{{Token: anyLog}, {Token: someLogs, Logs: []string{"web-*", "app"}}}
	})
	for _, r := range f.routes() {
		want := map[permission]int{public: http.StatusOK, mayAppend: http.StatusOK, mayRead: http.StatusForbidden, mayWrite: http.StatusForbidden}
		f.expect(want[r.needs], example(r.pattern, "orders"), "null", "Authorization", "Bearer "+anyLog)
	}
	for log, status := range map[string]int{"app": 200, "web-1": 200, "orders": 403, "web": 403, "web-%2F..%2Forders": 403} {
		f.expect(status, "POST "+log+"/records", "1", "Authorization", "Bearer "+someLogs)
	}
	_, err := New(f.dir, &Options{Token: token, AppendTokens: []AppendToken{{Token: anyLog, Logs: []string{"web-["}}}})
	require.ErrorContains(t, err, "not a valid pattern")
}

func TestBasicPassword(t *testing.T) {
	f := start(t)
	basic := func(text string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(text)) }
	f.expect(http.StatusOK, "POST app/records", "1", "Authorization", basic("anyone:"+token))
	f.expect(http.StatusOK, "GET app", "", "Authorization", basic(":"+readToken))
	f.expect(http.StatusForbidden, "POST app/records", "1", "Authorization", basic(":"+readToken))
	f.expect(http.StatusUnauthorized, "GET app", "", "Authorization", basic(token+":"))
	require.Equal(t, []string{"Bearer"}, f.send("GET app", nil, "Authorization", "").Header.Values("WWW-Authenticate"), "a browser must show no dialog")
}

func TestWildcardHost(t *testing.T) {
	f := start(t, func(o *Options) { o.Hosts = []string{"*.corp.test"} })
	for host, status := range map[string]int{"logs.corp.test": 200, "LOGS.Corp.test:1": 200, "corp.test": 403, "a.b.corp.test": 403, "logs.corp.test.example.com": 403} {
		f.expect(status, "GET app", "", "Host", host)
	}
}

func TestBehindAProxy(t *testing.T) {
	f := start(t)
	for _, c := range []struct {
		host, origin, site string
		status             int
	}{
		{"localhost", "http://localhost:8080", "same-origin", 200}, // nginx with Host $host
		{"192.0.2.1", "http://192.0.2.1:8080", "", 200},            // browsers omit the site over plain HTTP
		{"127.0.0.1:7557", "https://logs.example.com", "same-origin", 200},
		{"localhost", "http://localhost:9090", "same-site", 403},
		{"192.0.2.1", "http://192.0.2.2:8080", "", 403},
		{"192.0.2.1:8080", "http://192.0.2.1:9090", "", 403},
	} {
		headers := []string{"Host", c.host, "Origin", c.origin, "Sec-Fetch-Site", c.site}
		f.expect(c.status, "POST app/records", "1", headers...)
		f.expect(http.StatusOK, "GET /static/main.js", "", headers...) // so that the console can show the error
	}
}
