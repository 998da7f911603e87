package server

import (
	"bufio"
	"cmp"
	"errors"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/paging"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// readPage returns records from a cursor, and the cursors on both sides of them.
func (s *Server) readPage(c *call) error {
	q := c.selection()
	c.order(q)
	private.Of(&q.Query).AcceptLostRecords() // The reply has the notice, and the position after the loss.
	limit, truncate := c.number("limit", 100, 0, 10_000), c.truncate()
	columns, summaries := c.columns(), c.summaries(q)
	var at position.Set
	var atTime *query.Query
	c.param("cursor", func(text string) (err error) {
		if q.Sort != nil {
			return errors.New("sorted records form a single page; raise limit, or use the records route")
		}
		if !strings.HasPrefix(text, "@") {
			at, err = parseCursor(text)
			return err
		}
		atTime = &query.Query{Times: q.Times, Notify: q.Notify, Range: query.Range{From: query.Bound{Kind: query.AtTime}, Partition: q.Range.Partition}}
		atTime.Range.From.Time, err = grammar.Time(text, q.now)
		return err
	})
	l, err := c.openRange(q.Range)
	if err != nil {
		return err
	}
	if atTime != nil {
		spans, err := l.source.Spans(c.ctx, atTime)
		if err != nil {
			return err
		}
		at = position.Set{}
		for n, span := range spans {
			at[n] = position.Position{Offset: span.From}
		}
	}

	snapshot, err := paging.Take(c.ctx, &q.Query, l.source)
	if err != nil {
		return err
	}
	request := paging.Request{Query: q.Query, At: paging.Place{}, Limit: limit}
	spans, toConfirm := map[int]reader.Span{}, position.Set{}
	for log, end := range snapshot.End {
		n, span := log.Partition, reader.Span{From: snapshot.Start[log].Offset, To: end.Offset}
		saved, named := at[n]
		if isIssued(saved) || saved.Offset > span.To {
			toConfirm[n] = saved
		}
		from, wanted := q.Range.From, saved.Offset
		if from.Kind == query.AtOffset {
			wanted, named = max(wanted, from.N), true
		}
		// gone holds the requested records that a trim has removed. In reverse, they lie before the cursor.
		gone := reader.Span{From: wanted, To: span.From}
		if q.Reverse {
			gone = reader.Span{From: from.N, To: saved.Offset}
			named = saved.Offset < span.From
		}
		if named && gone.From < gone.To && (from.Kind == query.AtStart || from.Kind == query.AtOffset) {
			q.Notify(trimmedEvent(n, gone.From, gone.To))
		}
		spans[n], request.At[log] = span, paging.Point{Offset: saved.Offset}
	}
	hidden, err := l.carried(at, spans)
	if err != nil {
		return err
	}
	if at == nil && q.Reverse {
		request.At = snapshot.End
	}
	if q.Sort != nil {
		request.Limit++ // shows whether there are more
	}

	records, size, full := []entry{}, 0, false
	page, err := snapshot.Read(c.ctx, request, func(item *paging.Item) bool {
		full = uint64(len(records)) == limit
		if !full {
			e := newEntry(&item.Record, q.timeField(), truncate)
			e.Suspect, e.Erased = q.found.suspect(item.ID), item.Erased
			summaries.addTo(&e, item.Data)
			for _, col := range columns {
				e.Columns = append(e.Columns, col.cellOf(&item.Record))
			}
			records = append(records, e)
			size += e.textBytes()
			full = size >= maxReplyBytes
		}
		return !full
	})
	err = cmp.Or(err, q.found.refuseGaps(q.OnBad)) // A query that a full page has stopped does not fail by itself.
	var start, end position.Set
	if q.Sort != nil { // a position in the log is no position in the sorted order
		page.More = full
	} else if err == nil {
		start, end = cursorAt(page.Start, at, hidden), cursorAt(page.End, at, hidden)
		addChecks(records, start, end)
		err = l.identify(c.ctx, spans, start, end)
	}
	// This comes last, so that it covers a replacement during the read. That can also be why the read failed.
	if !errors.Is(err, store.ErrUnavailable) {
		err = cmp.Or(c.confirm(l, toConfirm), err)
	}
	if err != nil {
		return err
	}
	return c.reply(struct {
		Records       []entry      `json:"records"`
		Start         string       `json:"start"`
		End           string       `json:"end"`
		StartPosition string       `json:"start_position"`
		EndPosition   string       `json:"end_position"`
		More          bool         `json:"more"`
		Now           time.Time    `json:"now"`
		Filter        *filterParts `json:"filter,omitempty"`
		notes
	}{records, offsetsOnly(start), offsetsOnly(end), start.String(), end.String(), page.More, q.now.UTC(), q.parts, q.found.notes()})
}

// cursorAt returns the cursor of a place and of the hidden partitions. It keeps the checks of saved
// that still apply.
func cursorAt(place paging.Place, saved, hidden position.Set) position.Set {
	at := maps.Clone(hidden)
	for log, point := range place {
		p := position.Position{Offset: point.Offset}
		if old := saved[log.Partition]; old.Offset == p.Offset {
			p.Check = old.Check
		}
		at[log.Partition] = p
	}
	return at
}

// addChecks completes the positions that follow a record of a page, which saves reading it again.
func addChecks(records []entry, cursors ...position.Set) {
	for _, at := range cursors {
		for _, e := range records {
			if p := at[e.Partition]; p.Offset == e.Offset+1 && !e.Truncated {
				p.Check = position.Check([]byte(e.Data))
				at[e.Partition] = p
			}
		}
	}
}

// confirm fails if the cursor of a page belongs to another history. A bare offset beyond the end
// is only a notice, because a client may use it to mean the end.
func (c *call) confirm(l *openLog, at position.Set) error {
	for _, n := range slices.Sorted(maps.Keys(at)) {
		result, err := inspect.Resume(c.ctx, l.source, n, at[n])
		switch {
		case err != nil:
			return err
		case result.Diverged() && isIssued(at[n]):
			return diverged(result.Verdict, result.Err(l.partitionName(n)))
		case result.Diverged():
			c.selected.Notify(warningEvent(notice.RangeBeyondEnd, "the cursor is at offset %d, but %s ends at %d; it may have been truncated or replaced",
				at[n].Offset, l.partitionName(n), result.Now.Next))
		}
		if doubt := result.Doubt(l.partitionName(n)); doubt != nil {
			c.selected.Notify(warningEvent(doubt.Code, "%w", doubt.Err))
		}
	}
	return nil
}

// readRecords streams the stored lines, or follows the log.
func (s *Server) readRecords(c *call) error {
	q := c.selection()
	c.order(q)
	limit := c.number("limit", 0, 0, math.MaxInt64)
	if c.has("limit") {
		q.Take = query.First(limit)
	}
	q.Follow = c.flag("follow") || strings.Contains(c.req.Header.Get("Accept"), "text/event-stream")
	t := &tail{
		call: c, selection: q, cursor: c.parsed("cursor", nil, parseCursor),
		entries: c.flag("entries"), positions: c.flag("positions"), truncate: c.truncate(),
	}
	if q.Follow {
		c.param("input", func(string) error { return errors.New("the parameter cannot be combined with follow") })
		private.Of(&q.Query).AcceptLostRecords() // The client gets the notice, and the position after the loss.
		return t.run(limit)
	}
	for _, name := range []string{"cursor", "entries", "positions", "truncate"} {
		if c.has(name) {
			c.reject(name, errors.New("the parameter requires follow=true; use the page route to read in pages"))
		}
	}
	if err := c.reserve(&s.queries, 1); err != nil {
		return err
	}
	_, source, err := c.openInput(q.Range)
	if err != nil {
		return err
	}
	c.Header().Set("Content-Type", "application/x-ndjson")
	c.Header().Set("Trailer", "Jlq-Warning, Jlq-Notice")
	if c.req.Method == http.MethodHead {
		return nil
	}

	// Blocks bypass the buffer. It saves the deadlines and the chunk of each single record.
	out := bufio.NewWriterSize(c, 32<<10)
	from, to := q.Range.From, q.Range.To
	single := from.Kind == query.AtOffset && to.Kind == query.AtOffset && to.N == from.N+1
	if single {
		private.Of(&q.Query).OmitErased()
	}
	stats, err := source.Copy(c.ctx, &q.Query, out)
	if single && err == nil && stats.Results == 0 && !source.Streamed() {
		// Any other reason for the empty result is no error.
		if _, why := source.Get(c.ctx, &query.Query{Range: q.Range}, nil); errors.Is(why, reader.ErrErased) {
			err = why
		}
	}
	// If the whole body is still in the buffer, these are also sent as headers, which more clients can read.
	found := q.found.notes()
	for _, n := range found.Notices {
		value, err := n.header()
		if err != nil {
			return err
		}
		c.Header().Add("Jlq-Notice", value)
	}
	if err == nil || c.status != 0 { // otherwise the error can still have its status
		err = cmp.Or(err, out.Flush())
	}
	for _, warning := range found.Warnings {
		c.Header().Add("Jlq-Warning", strconv.QuoteToASCII(warning))
	}
	return err
}
