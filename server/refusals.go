package server

import (
	"log/slog"
	"maps"
	"sync"
	"time"

	"example.com/jlq/server/internal/protocol"
)

// refusals counts and logs what appends do not store. Most shippers do not show a response
// to anyone, so this is where the operator learns of it.
type refusals struct {
	logger *slog.Logger

	mu      sync.Mutex
	records map[string]uint64 // by route; a client chooses log names, so those are not bounded
	since   time.Time
	logged  map[[2]string]bool // the messages and logs since then
}

// events reports the events that were skipped in a request that stored the others.
func (r *refusals) events(c *call, refused []protocol.Refusal) {
	if len(refused) == 0 {
		return
	}
	r.mu.Lock()
	r.records[c.req.Pattern] += uint64(len(refused))
	r.mu.Unlock()
	r.warn(c, "refused records of a batch", "records", len(refused), "first", refused[0].Number+1, "reason", refused[0].Reason)
}

// request reports a request that failed. jlq_http_requests_total counts it.
func (r *refusals) request(c *call, reason string) { r.warn(c, "refused a batch", "reason", reason) }

// warn logs a message at most once a minute for each log, because a shipper repeats its mistake.
func (r *refusals) warn(c *call, message string, args ...any) {
	const maxPerMinute = 100
	key := [2]string{message, prefix(logName(c.req), 100)}
	r.mu.Lock()
	if time.Since(r.since) > time.Minute {
		r.since, r.logged = time.Now(), map[[2]string]bool{}
	}
	fresh := !r.logged[key] && len(r.logged) < maxPerMinute
	if fresh {
		r.logged[key] = true
	}
	r.mu.Unlock()
	if fresh {
		r.logger.Warn(message, append([]any{"log", key[1], "client", c.req.RemoteAddr}, args...)...)
	}
}

func (r *refusals) counts() map[string]uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.records)
}
