package server

import (
	"bytes"
	_ "embed"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"

	"example.com/jlq/server/internal/console"
)

//go:embed openapi.yaml
var openAPI string

// route is one operation of the HTTP API. openapi.yaml describes every route except those for the console's
// files.
type route struct {
	pattern string
	needs   permission
	quota   *quota // limits concurrent requests; nil if there is no limit, or the handler applies its own
	body    bodyRule
	handle  func(*call) error
}

// bodyRule says what happens to the body of a request.
type bodyRule int

const (
	noBody  bodyRule = iota // a request with a body is refused before its handler runs
	anyBody                 // the handler decides
)

func (s *Server) routes() []route {
	const log, group = "/v1/logs/{log}", "/v1/logs/{log}/groups/{group}"
	return []route{
		{"GET /{$}", public, nil, noBody, serveConsole},
		{"GET /static/{file...}", public, nil, noBody, serveConsole},
		{"GET /healthz", public, nil, noBody, serveText("text/plain; charset=utf-8", "ok\n")},
		{"GET /openapi.yaml", public, nil, noBody, serveText("application/yaml", openAPI)},

		{"GET /metrics", mayRead, &s.statuses, noBody, s.metrics},
		{"GET /v1/access", mayRead, nil, noBody, s.access},
		{"GET /v1/alerts", mayRead, &s.statuses, noBody, s.listAlerts},
		{"GET /v1/logs", mayRead, &s.statuses, noBody, s.listLogs},
		{"GET /v1/search", mayRead, &s.queries, noBody, s.search},
		{"GET " + log, mayRead, &s.statuses, noBody, s.getLog},
		{"GET " + log + "/stat", mayRead, &s.queries, noBody, s.stat},

		{"GET " + log + "/records", mayRead, nil, noBody, s.readRecords},
		{"GET " + log + "/page", mayRead, &s.queries, noBody, s.readPage},
		{"GET " + log + "/count", mayRead, &s.queries, noBody, s.count},
		{"GET " + log + "/fields", mayRead, &s.queries, noBody, s.fields},
		{"POST " + log + "/records", mayAppend, nil, anyBody, s.appendRecords},

		{"GET " + group, mayRead, &s.statuses, noBody, s.getGroup},
		{"DELETE " + group, mayWrite, &s.queries, noBody, s.deleteGroup},
		{"POST " + group + "/fetch", mayWrite, &s.waiting, noBody, s.fetch},
		{"POST " + group + "/ack", mayWrite, nil, anyBody, s.ack},
		{"POST " + group + "/nack", mayWrite, nil, anyBody, s.nack},
		{"POST " + group + "/renew", mayWrite, nil, anyBody, s.renew},
		{"POST " + group + "/seek", mayWrite, &s.queries, anyBody, s.seek},
		{"GET " + group + "/dead", mayRead, &s.queries, noBody, s.listDead},
		{"POST " + group + "/dead/redrive", mayWrite, &s.queries, anyBody, s.redriveDead},
		{"POST " + group + "/dead/skip", mayWrite, &s.queries, anyBody, s.skipDead},

		{"POST " + log + "/topic", mayWrite, &s.queries, noBody, s.createTopic},
		{"POST " + log + "/partitions", mayWrite, &s.queries, noBody, s.addPartitions},
		{"POST " + log + "/partitions/{partition}/hide", mayWrite, &s.queries, noBody, s.hidePartition},
		{"POST " + log + "/partitions/{partition}/unhide", mayWrite, &s.queries, noBody, s.unhidePartition},
		{"DELETE " + log + "/partitions/{partition}", mayWrite, &s.queries, noBody, s.deletePartition},

		{"GET " + log + "/audit", mayRead, &s.queries, noBody, s.verifyAudit},
		{"GET " + log + "/proof", mayRead, &s.queries, noBody, s.proof},
	}
}

// escapeName escapes the slashes in the name of a log. Proxies decode them, and people omit the escapes.
func (s *Server) escapeName(req *http.Request) *http.Request {
	prefix := "/v1/logs/"
	if strings.HasPrefix(req.URL.Path, "/ingest/") {
		prefix = "/ingest/"
	}
	rest, ok := strings.CutPrefix(req.URL.Path, prefix)
	for n, parts := 1, strings.Split(rest, "/"); ok && n < len(parts) && s.catalog.isFolder(strings.Join(parts[:n], "/")); n++ {
		req = req.Clone(req.Context())
		req.URL.RawPath = prefix + strings.Replace((&url.URL{Path: rest}).EscapedPath(), "/", "%2F", n)
	}
	return req
}

// unrouted is the pattern of the requests that match no other.
const unrouted = "/"

// serveUnrouted finds the log that such a request is for, which the token check and the refusal need.
func (s *Server) serveUnrouted(w http.ResponseWriter, req *http.Request) {
	for _, prefix := range []string{"/ingest/", "/v1/logs/"} {
		if rest, ok := strings.CutPrefix(req.URL.EscapedPath(), prefix); ok {
			escaped, _, _ := strings.Cut(rest, "/")
			name, _ := url.PathUnescape(escaped) // EscapedPath is always valid
			req.SetPathValue("log", name)
		}
	}
	s.serve(route{unrouted, public, nil, anyBody, s.noRoute}, nil, w, req)
}

// noRoute replaces the plain-text 404 and 405 of the mux.
func (s *Server) noRoute(c *call) error {
	if c.isProbe() {
		return c.probe()
	}
	if err := c.authorize(mayRead); s.opts.Discover && err != nil && classify(err).status == http.StatusUnauthorized {
		return err // otherwise the status would reveal which directories exist
	}
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodDelete} {
		if _, pattern := s.mux.Handler(&http.Request{Method: method, URL: c.req.URL}); pattern != unrouted {
			allowed = append(allowed, method)
		}
	}
	if len(allowed) == 0 {
		return failure(http.StatusNotFound, "no route for %s; see /openapi.yaml", c.req.URL.Path)
	}
	c.Header().Set("Allow", strings.Join(allowed, ", "))
	return failure(http.StatusMethodNotAllowed, "%s does not accept %s; use %s", c.req.URL.Path, c.req.Method, strings.Join(allowed, " or "))
}

func serveText(contentType, text string) func(*call) error {
	return func(c *call) error {
		c.Header().Set("Content-Type", contentType)
		_, err := io.WriteString(c, text)
		return err
	}
}

func serveConsole(c *call) error {
	name := c.req.PathValue("file")
	if c.req.URL.Path == "/" && c.isProbe() {
		return c.probe()
	} else if c.req.URL.Path == "/" {
		name = "index.html"
	}
	content, err := fs.ReadFile(console.Files(), name)
	if err != nil {
		return failure(http.StatusNotFound, "the console has no file %q", name)
	}
	http.ServeContent(c, c.req, name, time.Time{}, bytes.NewReader(content))
	return nil
}
