package server

import (
	"errors"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/server/internal/protocol"
)

// inbox is the log of a shipper whose URL names none.
const inbox = "inbox"

// shipperRoute is a route that speaks the protocol of a log shipper.
type shipperRoute struct {
	route
	begin func(*http.Request) protocol.Exchange
}

// shipperRoutes returns the routes of each protocol, for the inbox and for a named log.
func shipperRoutes() (all []shipperRoute) {
	handle := func(pattern string, begin func(*http.Request) protocol.Exchange, handler func(*call) error) {
		all = append(all, shipperRoute{route{pattern, mayShip, nil, anyBody, handler}, begin})
	}
	for _, prefix := range []string{"", "/ingest/{log}"} {
		handle("POST "+prefix+"/v1/logs", protocol.OTLP, (*call).ship)
		handle("POST "+prefix+"/loki/api/v1/push", protocol.Loki, (*call).ship)
		for _, path := range []string{"/_bulk", "/{index}/_bulk"} {
			handle("POST "+prefix+path, protocol.Bulk, (*call).ship)
			handle("PUT "+prefix+path, protocol.Bulk, (*call).ship)
		}
		// "events" is rsyslog's default type. A wildcard would also store /v1/traces and /INDEX/_search.
		for _, path := range []string{"/{index}/_doc", "/{index}/events"} {
			handle("POST "+prefix+path, protocol.Document, (*call).ship)
		}
		for _, path := range []string{"/ready", "/_cluster/health", "/_cat/health", "/_license"} {
			handle("GET "+prefix+path, protocol.Bulk, (*call).probe)
		}
	}
	// Without the prefix, these patterns would conflict with the console's. See isProbe.
	for _, path := range []string{"", "/{$}", "/{index}/_refresh"} {
		handle("GET /ingest/{log}"+path, protocol.Bulk, (*call).probe)
	}
	return all
}

// ship stores the events of a shipper's request. Unknown parameters are ignored, because
// shippers add their own.
func (c *call) ship() error {
	// The records can depend on the time of arrival, so a repeat could not be compared with them.
	if c.req.Header[keyHeader] != nil {
		c.server.refusals.warn(c, http.StatusOK, "ignored an Idempotency-Key, so a repeated request is stored again; only POST /v1/logs/NAME/records supports it")
	}
	batch := &ingest.Batch{Routing: ingest.Routing{Key: c.field("key"), Atomic: c.flag("atomic")}, NoIDs: true}
	if c.invalid != nil {
		return c.invalid
	}
	body, err := c.body(c.server.opts.MaxBodyBytes, &c.server.bodyBytes)
	if err == nil && !protocol.StartsWithLength(c.exchange) {
		body, err = c.toUTF8(body, &c.server.bodyBytes)
	}
	if err != nil {
		return err
	}
	events := c.newEvents()
	switch err := c.exchange.Decode(body, events); {
	case errors.Is(err, protocol.ErrMediaType):
		return failure(http.StatusUnsupportedMediaType, "%v", err)
	case hasType[*http.MaxBytesError](err):
		return bodyTooLarge(events.MaxBytes)
	case hasType[*apiError](err):
		return err
	case err != nil:
		return failure(http.StatusBadRequest, "%v", err)
	}
	if err := c.store(events, batch, true, new(ingest.Result)); err != nil {
		// The operator can end a lock, a full disk or a missing key. Shippers drop a batch
		// after most other statuses, and those of OTLP even after 500.
		e := classify(c.appendError(err))
		if e.status == http.StatusBadRequest || e.status == http.StatusRequestEntityTooLarge {
			return e
		}
		return failure(http.StatusServiceUnavailable, "%s", e.Message)
	}
	if events.LocalTimes {
		c.server.refusals.warn(c, http.StatusOK, protocol.LocalTimesWarning)
		// Loki's 204 has no body, and some clients of Elasticsearch expect its exact keys.
		c.Header().Set("Jlq-Warning", strconv.QuoteToASCII(protocol.LocalTimesWarning))
	}
	return c.exchange.Reply(c, events)
}

// probe answers the health checks of Vector and rsyslog, and the requests of Elastic's clients, with one constant.
func (c *call) probe() error {
	const reply = `{"name":"jlq","status":"green","version":{"number":"8.17.0","build_flavor":"default"},"license":{"type":"basic","status":"active"}}`
	return protocol.WriteElastic(c, http.StatusOK, []byte(reply))
}

// isProbe reports whether a request for the console, or for no route, is the probe of a shipper.
// A browser asks for HTML, and sends a token only to the API.
func (c *call) isProbe() bool {
	if !c.reads() || strings.Contains(c.req.Header.Get("Accept"), "html") {
		return false
	}
	// Filebeat sets up its policy, template and data stream unless it finds them.
	rest := strings.TrimPrefix(c.req.URL.Path, "/ingest/"+logName(c.req))
	setup := slices.Contains([]string{"/_ilm/policy", "/_index_template", "/_data_stream"}, path.Dir(rest))
	return (rest == "/" || setup || strings.HasSuffix(rest, "/_refresh")) && c.authorize(mayShip) == nil
}
