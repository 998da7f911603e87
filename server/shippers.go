package server

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/server/internal/protocol"
)

// inbox is the log of a shipper whose URL names none.
const inbox = "inbox"

// shipperRoutes returns the route of each protocol, for the inbox and for a named log.
func (s *Server) shipperRoutes() (routes []route) {
	for _, prefix := range []string{"POST ", "POST /ingest/{log}"} {
		add := func(path string, begin func(*http.Request) protocol.Exchange) {
			routes = append(routes, route{prefix + path, mayShip, nil, func(c *call) error { return c.ship(begin(c.req)) }})
		}
		add("/loki/api/v1/push", protocol.Loki)
		for _, path := range []string{"/_bulk", "/{index}/_bulk"} {
			add(path, protocol.Bulk)
			routes = append(routes, route{"PUT" + prefix[len("POST"):] + path, mayShip, nil, routes[len(routes)-1].handle})
		}
	}
	return append(routes, probeRoutes()...)
}

// ship stores the events of a shipper's request, and responds in its protocol. Unknown parameters
// are ignored, because shippers add their own.
func (c *call) ship(exchange protocol.Exchange) error {
	events := c.newEvents()
	batch := &ingest.Batch{Routing: ingest.Routing{Key: c.field("key")}, NoIDs: true}
	body, err := c.body(c.server.opts.MaxBodyBytes, &c.server.bodyBytes)
	if err == nil && c.invalid != nil {
		err = c.invalid
	}
	if err == nil {
		switch err = exchange.Decode(body, events); {
		case errors.Is(err, protocol.ErrMediaType):
			err = failure(http.StatusUnsupportedMediaType, "%v", err)
		case hasType[*http.MaxBytesError](err):
			err = failure(http.StatusRequestEntityTooLarge, "the decompressed body is larger than %d bytes; send smaller batches", events.MaxBytes)
		case err != nil && !hasType[*apiError](err):
			err = failure(http.StatusBadRequest, "%v", err)
		}
	}
	if err == nil {
		err = c.appendError(c.store(events, batch, true, new(ingest.Result)))
	}
	if err == nil {
		return exchange.Reply(c, events)
	}

	e := classify(err)
	c.server.refusals.request(c, e.Message)
	status := e.status
	switch status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType:
	case http.StatusTooManyRequests:
		c.Header().Set("Retry-After", "1")
	default:
		// The operator can end a lock, a full disk or a missing key. Shippers drop a batch
		// after most other statuses, and those of OTLP even after 500.
		status = http.StatusServiceUnavailable
		c.Header().Set("Retry-After", "1")
	}
	return exchange.Fail(c, status, e.Message)
}

// logName returns the name of the log that an append is for.
func logName(req *http.Request) string { return cmp.Or(req.PathValue("log"), inbox) }

// newEvents limits the records of a request, which can be far larger than its body, because
// each repeats the attributes that they share.
func (c *call) newEvents() *protocol.Events {
	var used int64
	limit := c.server.bodyBytes.limit / 2
	return &protocol.Events{Received: time.Now().UTC(), MaxBytes: c.server.opts.MaxBodyBytes, Reserve: func(n int) error {
		if used += int64(n); used > limit {
			return failure(http.StatusRequestEntityTooLarge, "the records of the request need more than %s of memory; send smaller batches", human.Size(limit))
		}
		return c.reserveMemory(&c.server.bodyBytes, n)
	}}
}
