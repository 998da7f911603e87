package server

import (
	"bufio"
	"cmp"
	"errors"
	"math"
	"net/http"
	"strconv"
	"strings"

	"example.com/jlq/query"
)

// readRecords streams the stored lines, or follows the log.
func (s *Server) readRecords(c *call) error {
	q := c.selection()
	c.order(q)
	if limit := c.number("limit", 0, 0, math.MaxInt64); c.has("limit") {
		q.Take = query.First(limit)
	}
	q.Follow = c.flag("follow") || strings.Contains(c.req.Header.Get("Accept"), "text/event-stream")
	t := &tail{call: c, selection: q, resume: parsed(&c.params, "cursor", nil, parseCursor), entries: c.flag("entries"), truncate: c.truncate()}
	if q.Follow {
		return t.run()
	}
	for _, name := range []string{"cursor", "entries", "truncate"} {
		if c.has(name) {
			c.reject(name, errors.New("the parameter requires follow=true; use the page route to read in pages"))
		}
	}
	if err := c.reserve(&s.queries, 1); err != nil {
		return err
	}
	l, err := c.openRange(q.Range)
	if err != nil {
		return err
	}
	c.Header().Set("Content-Type", "application/x-ndjson")
	c.Header().Set("Trailer", "Jlq-Warning")
	if c.req.Method == http.MethodHead {
		return nil
	}

	// Blocks bypass the buffer. It saves the deadlines and the chunk of each single record.
	out := bufio.NewWriterSize(c, 32<<10)
	_, err = l.source.Copy(c.ctx, &q.Query, out)
	if err == nil || c.status != 0 { // otherwise the error can still have its status
		err = cmp.Or(err, out.Flush())
	}
	for _, warning := range q.notes.Warnings {
		c.Header().Add("Jlq-Warning", strconv.QuoteToASCII(warning))
	}
	return err
}
