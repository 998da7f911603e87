package server

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"

	"example.com/jlq/internal/units"
)

// maxReplyBytes is the size of the records after which a JSON response takes no more.
const maxReplyBytes = 4 << 20

// quota limits a resource that requests share. A request never waits for it.
type quota struct {
	name  string
	limit int64
	used  atomic.Int64
}

func (q *quota) init(name string, limit int64) { q.name, q.limit = name, limit }

func (q *quota) take(n int64) error {
	if q.used.Add(n) > q.limit {
		q.used.Add(-n)
		return failure(http.StatusTooManyRequests, "the server is at its limit of %d concurrent %s; retry later", q.limit, q.name)
	}
	return nil
}

// Read reads the request body, with a new deadline for each call.
func (c *call) Read(p []byte) (int, error) {
	c.setDeadline(c.control.SetReadDeadline, true)
	return c.req.Body.Read(p)
}

// body returns the whole decompressed body, which may have up to limit bytes.
func (c *call) body(limit int) ([]byte, error) {
	tooLarge := failure(http.StatusRequestEntityTooLarge, "the body is larger than %s; send smaller batches", units.Size(int64(limit)))
	if c.req.ContentLength > int64(limit) {
		return nil, tooLarge
	}
	var r io.Reader = http.MaxBytesReader(c.ResponseWriter, io.NopCloser(c), int64(limit))
	var err error
	switch encoding := strings.ToLower(c.req.Header.Get("Content-Encoding")); encoding {
	case "", "identity":
	case "gzip", "x-gzip":
		r, err = gzip.NewReader(r)
	default:
		return nil, failure(http.StatusUnsupportedMediaType, "the content encoding %q is not supported; use gzip or none", encoding)
	}

	var body []byte
	for err == nil && len(body) <= limit {
		if len(body) == cap(body) {
			// The spare byte shows the end of the body, or that it is too large.
			size := min(max(2*cap(body), int(c.req.ContentLength), 16<<10), limit) + 1
			if err := c.reserve(&c.server.bodyBytes, int64(size-cap(body))); err != nil {
				return nil, err
			}
			body = append(make([]byte, 0, size), body...)
		}
		var n int
		n, err = r.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
	}
	switch {
	case len(body) > limit || hasType[*http.MaxBytesError](err):
		return nil, tooLarge
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, failure(http.StatusRequestTimeout, "no data of the body arrived for %v", c.server.opts.ClientTimeout)
	case err != io.EOF:
		return nil, failure(http.StatusBadRequest, "cannot read the body: %v", err)
	}
	c.setDeadline(c.control.SetReadDeadline, false) // it would cancel a slow request
	return body, nil
}

// decode reads a body of one JSON object into v.
func (c *call) decode(v any) error {
	body, err := c.body(1 << 20)
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err = decoder.Decode(v); err == io.EOF || err == nil && len(bytes.TrimSpace(body[decoder.InputOffset():])) > 0 {
		err = errors.New("expected one JSON object")
	}
	if err != nil {
		return failure(http.StatusBadRequest, "invalid body: %v; see /openapi.yaml", err)
	}
	return nil
}
