package server

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/human"
)

// maxReplyBytes is the size of the records after which a JSON response takes no more.
const maxReplyBytes = 4 << 20

// quota limits a resource that requests share. A request never waits for it.
type quota struct {
	full  string // describes the state in which the quota is used up
	limit int64
	used  atomic.Int64
}

func (q *quota) init(limit int64, full string) { q.limit, q.full = limit, fmt.Sprintf(full, limit) }

func (q *quota) take(n int64) error {
	if q.used.Add(n) > q.limit {
		q.used.Add(-n)
		return failure(http.StatusTooManyRequests, "the server is busy: %s; retry later", q.full)
	}
	return nil
}

// tailBytesPerSecond is what all live tails together may read, for each processor.
const tailBytesPerSecond = 50 << 20

// pacer makes live tails take turns. Without it, hundreds of tails that are catching up
// are all runnable, and every step of an append waits for each of them.
type pacer struct {
	mu   sync.Mutex
	free time.Time // when the next read may start
}

// wait charges for n bytes and sleeps until they are due, or until ctx is done.
func (p *pacer) wait(ctx context.Context, n int64) {
	const burst = 5 * time.Millisecond // makes up for late timers
	p.mu.Lock()
	if earliest := time.Now().Add(-burst); p.free.Before(earliest) {
		p.free = earliest
	}
	p.free = p.free.Add(time.Duration(n) * time.Second / tailBytesPerSecond / time.Duration(runtime.GOMAXPROCS(0)))
	delay := time.Until(p.free)
	p.mu.Unlock()
	if delay > 0 {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
}

// Read reads the request body, with a new deadline for each call.
func (c *call) Read(p []byte) (int, error) {
	c.setDeadline(c.control.SetReadDeadline, true)
	return c.req.Body.Read(p)
}

// body returns the whole decompressed body, which may have up to limit bytes.
func (c *call) body(limit int, memory *quota) ([]byte, error) {
	tooLarge := failure(http.StatusRequestEntityTooLarge, "the body is larger than %s; send smaller batches", human.Size(int64(limit)))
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
			if err := c.reserve(memory, int64(size-cap(body))); err != nil {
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
	body, err := c.body(1<<20, &c.server.commandBytes)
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
