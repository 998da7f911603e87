package server

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/server/internal/protocol"
)

// call is the state of one HTTP request. It is the [http.ResponseWriter] of its handler.
type call struct {
	http.ResponseWriter
	params
	server   *Server
	req      *http.Request
	exchange protocol.Exchange
	ctx      context.Context
	control  *http.ResponseController
	status   int   // the HTTP status that was sent; 0 until the response has begun
	writeErr error // the first failure to write to the client
	cleanups []func()
	room     struct { // initial storage for two slices, which saves most requests an allocation
		accepted [8]string
		cleanups [8]func()
	}

	// turnedAway means that the request asked for records of a consumer group and was refused. Such a request does not
	// prolong the time for which the server stays a member of that group.
	turnedAway bool

	shipper  bool  // the client has an append token, or uses the route of a log shipper
	reserved int64 // the bytes of memory that the request has asked the server's quotas for
}

// serve applies the checks of a route, runs its handler and reports its error. exchange is
// nil unless the route belongs to the protocol of a shipper.
func (s *Server) serve(r route, exchange protocol.Exchange, w http.ResponseWriter, req *http.Request) {
	c := &call{ResponseWriter: w, server: s, req: req, exchange: exchange, ctx: req.Context(), control: http.NewResponseController(w)}
	c.accepted, c.cleanups = c.room.accepted[:0], c.room.cleanups[:0]
	if values, err := url.ParseQuery(req.URL.RawQuery); err != nil {
		c.invalid = failure(http.StatusBadRequest, "invalid query string: %v; percent-encode each value", err)
	} else {
		c.values = values
	}
	defer func() {
		for _, cleanup := range slices.Backward(c.cleanups) {
			cleanup()
		}
		s.counters.mu.Lock()
		defer s.counters.mu.Unlock()
		s.counters.requests[requestKind{r.pattern, cmp.Or(c.status, http.StatusOK)}]++
	}()
	// These deadlines also cover what net/http does after the handler: it discards the rest of
	// the body, and flushes the response.
	if req.ContentLength != 0 {
		c.setDeadline(c.control.SetReadDeadline, true)
	}
	defer c.setDeadline(c.control.SetWriteDeadline, true)

	s.admit.RLock()
	err := context.Cause(s.life) // a closing server admits no request
	if err == nil {
		s.requests.Add(1)
	}
	s.admit.RUnlock()
	if err == nil {
		c.onReturn(s.requests.Done)
		err = c.authorize(r.needs)
	}
	if err == nil && r.quota != nil {
		err = c.reserve(r.quota, 1)
	}
	if err == nil && r.body == noBody {
		err = c.refuseBody()
	}
	if err == nil {
		err = r.handle(c)
	}
	if err == nil {
		return
	}
	e := classify(err)
	switch {
	case c.isPush(r) && c.status == 0 && e.Next == nil: // a conflict with expect is routine
		s.refusals.request(c, e)
	case e == errShutdown || c.writeErr != nil || req.Context().Err() != nil:
	case e.status >= http.StatusInternalServerError:
		s.opts.Logger.Warn("request failed", "request", req.Method+" "+req.URL.EscapedPath(), "error", err)
	}
	e = s.catalog.paths.explain(e)
	if c.status != 0 {
		// The status was sent. The text is not JSON, so it also stops a client behind a proxy
		// that hides the broken connection.
		if _, err := fmt.Fprintf(c, "error: %q", e.Message); err == nil {
			c.writeErr = c.flush()
		}
		panic(http.ErrAbortHandler)
	}
	c.Header().Del("Trailer")
	switch e.status {
	case http.StatusUnauthorized:
		// Some shippers send a password only when they are asked. A browser would show a dialog.
		c.Header().Set("WWW-Authenticate", "Bearer")
		if r.needs == mayShip {
			c.Header().Add("WWW-Authenticate", `Basic realm="jlq"`)
		}
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		c.Header().Set("Retry-After", "1")
	}
	if exchange != nil {
		err = exchange.Fail(c, e.status, e.Message)
	} else {
		err = c.replyStatus(e.status, e)
	}
	if err != nil {
		panic(http.ErrAbortHandler)
	}
}

// reads reports whether the method is one that changes nothing.
func (c *call) reads() bool { return c.req.Method == http.MethodGet || c.req.Method == http.MethodHead }

// onReturn runs cleanup after the response is complete.
func (c *call) onReturn(cleanup func()) { c.cleanups = append(c.cleanups, cleanup) }

// reserve takes n from q until the call returns.
func (c *call) reserve(q *quota, n int64) error {
	err := q.take(n, c.reserved <= smallRequestBytes)
	if err == nil {
		c.onReturn(func() { q.used.Add(-n) })
	}
	return err
}

// reserveMemory is reserve for n bytes.
func (c *call) reserveMemory(q *quota, n int) error {
	c.reserved += int64(n)
	if c.reserved > q.limit { // no retry could succeed
		return failure(http.StatusRequestEntityTooLarge, "the request needs more than %s of memory; send smaller batches", human.Size(q.limit))
	}
	err := c.reserve(q, int64(n))
	if err == nil && c.reserved > smallRequestBytes {
		c.onReturn(func() { q.garbage.Add(int64(n)) })
	}
	return err
}

// endAtShutdown cancels c.ctx when the server closes, for a request that could wait forever.
func (c *call) endAtShutdown() {
	ctx, cancel := context.WithCancelCause(c.ctx)
	stop := context.AfterFunc(c.server.life, func() { cancel(errShutdown) })
	c.ctx = ctx
	c.onReturn(func() { stop(); cancel(nil) })
}

// setDeadline starts or clears the client's timeout. Middleware may hide the connection,
// which leaves timeouts to the http.Server. After any other error the next read or write fails.
func (c *call) setDeadline(set func(time.Time) error, on bool) {
	var deadline time.Time
	if on {
		deadline = time.Now().Add(c.server.opts.ClientTimeout)
	}
	_ = set(deadline)
}

// WriteHeader implements [http.ResponseWriter].
func (c *call) WriteHeader(status int) {
	c.status = status
	c.ResponseWriter.WriteHeader(status)
}

// Write implements [http.ResponseWriter]. No deadline remains afterward, because HTTP/2
// would reset an idle stream when it passes.
func (c *call) Write(p []byte) (written int, err error) {
	c.status = cmp.Or(c.status, http.StatusOK)
	for piece := range slices.Chunk(p, 1<<20) {
		if c.writeErr != nil {
			break
		}
		var n int
		c.setDeadline(c.control.SetWriteDeadline, true)
		n, c.writeErr = c.ResponseWriter.Write(piece)
		written += n
	}
	c.setDeadline(c.control.SetWriteDeadline, false)
	return written, c.writeErr
}

func (c *call) flush() error {
	c.setDeadline(c.control.SetWriteDeadline, true)
	defer c.setDeadline(c.control.SetWriteDeadline, false)
	if err := c.control.Flush(); c.writeErr == nil && !errors.Is(err, http.ErrNotSupported) {
		c.writeErr = err
	}
	return c.writeErr
}

// reply sends v as JSON with the status 200.
func (c *call) reply(v any) error { return c.replyStatus(http.StatusOK, v) }

func (c *call) replyStatus(status int, v any) error {
	text, err := encodeJSON(v)
	if err != nil {
		return err
	}
	c.Header().Set("Content-Type", "application/json")
	c.WriteHeader(status)
	_, err = c.Write(text)
	return err
}

// orEmpty makes a nil slice encode as [] instead of null.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// encodeJSON returns one line. Unlike json.Marshal, it keeps <, > and & in records as stored.
func encodeJSON(v any) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(v)
	return text.Bytes(), err
}

// openLog checks the parameters, and returns the log of the request until the call returns.
func (c *call) openLog() (*openLog, error) {
	if err := c.checkParams(); err != nil {
		return nil, err
	}
	l, err := c.server.catalog.acquire(c.req.PathValue("log"))
	if err == nil {
		c.onReturn(func() { c.server.catalog.release(l) })
		if !c.reads() {
			err = l.readOnly
		}
	}
	return l, err
}
