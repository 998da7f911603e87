package server

import (
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"example.com/jlq/server/internal/protocol"
)

// refusals counts and logs what appends do not store. Most shippers do not show a response
// to anyone, so this is where the operator learns of it.
type refusals struct {
	logger *slog.Logger

	mu sync.Mutex
	// records counts the refused records by route. It is not keyed by log, as clients can invent any number of log names.
	records map[string]uint64
	since   time.Time                       // when logged was last cleared
	logged  map[warningKind]map[string]bool // the names of the logs for which each kind of warning has been logged
}

// warningKind has its own limit, so that requests without a token cannot hide a full disk.
type warningKind struct {
	status  int
	message string
}

// isPush reports whether a request tries to store records, or is a shipper's probe. That includes
// those without a route, but not a browser's search for a file such as /favicon.ico.
func (c *call) isPush(r route) bool {
	if r.pattern != unrouted {
		return r.needs.appends()
	}
	return !c.reads() || strings.HasPrefix(c.req.URL.Path, "/ingest/") || strings.HasPrefix(c.req.URL.Path, "/_")
}

// events reports the events that were skipped in a request that stored the others.
func (r *refusals) events(c *call, refused []protocol.Refusal) {
	if len(refused) == 0 {
		return
	}
	r.mu.Lock()
	r.records[c.req.Pattern] += uint64(len(refused))
	r.mu.Unlock()
	r.warn(c, http.StatusOK, "refused records of a batch", "records", len(refused), "first", refused[0].Number+1, "reason", refused[0].Reason)
}

// request reports a request that failed. jlq_http_requests_total counts it.
func (r *refusals) request(c *call, e *apiError) {
	request := c.req.Method + " " + c.req.URL.EscapedPath()
	r.warn(c, e.status, "refused a batch", "request", prefix(request, 200), "status", e.status, "reason", prefix(e.Message, 1000))
}

// warn logs a message at most once a minute for each log and status, because a shipper repeats its mistake.
func (r *refusals) warn(c *call, status int, message string, args ...any) {
	const maxLogs = 100
	kind, log := warningKind{status, message}, strings.Clone(prefix(logName(c.req), 100))
	r.mu.Lock()
	if time.Since(r.since) > time.Minute {
		r.since, r.logged = time.Now(), map[warningKind]map[string]bool{}
	}
	if r.logged[kind] == nil {
		r.logged[kind] = map[string]bool{}
	}
	fresh := !r.logged[kind][log] && len(r.logged[kind]) < maxLogs
	if fresh {
		r.logged[kind][log] = true
	}
	r.mu.Unlock()
	if fresh {
		r.logger.Warn(message, append([]any{"log", log, "client", c.req.RemoteAddr}, args...)...)
	}
}

func (r *refusals) counts() map[string]uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.records)
}
