package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// tail follows a log and sends server-sent events.
type tail struct {
	*call
	*selection
	resume   cursor // nil on the first connection
	entries  bool
	truncate int

	mu      sync.Mutex // guards pending and the response
	pending []byte
	wake    chan struct{}
}

const (
	heartbeat    = 15 * time.Second // keeps proxies from closing an idle stream
	pendingBytes = 16 << 10         // above this the query waits for the client
)

func (t *tail) run(limit uint64) error {
	switch {
	case t.Reverse:
		t.reject("reverse", errors.New("a live tail cannot be read in reverse"))
	case t.Sort != nil:
		t.reject("sort", errors.New("a live tail cannot be sorted"))
	case t.Related != "":
		t.reject("related", errors.New("a live tail cannot read the log twice"))
	case t.has("until"):
		t.reject("until", errors.New("a live tail has no end"))
	case t.Range.To.Kind != query.AtEnd:
		t.reject("offset", errors.New("a live tail has no end; pass only a start, such as 100 or -10"))
	}
	if err := t.reserve(&t.server.waiting, 1); err != nil {
		return err
	}
	l, err := t.openRange(t.Range)
	if err != nil {
		return err
	}
	t.endAtShutdown()
	at, warnings, err := t.start(l)
	if err != nil {
		return err
	}
	t.Header().Set("Content-Type", "text/event-stream")
	t.Header().Set("X-Accel-Buffering", "no") // for nginx
	if t.req.Method == http.MethodHead {
		return nil
	}

	// A second goroutine flushes, so that records that are already stored share a write.
	ctx, cancel := context.WithCancelCause(t.ctx)
	if l.kind != inspect.KindFile || l.set.copied && l.set.last.path != l.loc.Path() { // a tail follows the current file across rotations
		defer context.AfterFunc(l.dropped, func() { cancel(failure(http.StatusConflict, "%s was deleted, replaced or made unreadable", l.name)) })()
	}
	var flusher sync.WaitGroup
	t.wake = make(chan struct{}, 1)
	flusher.Go(func() {
		tick := time.NewTicker(heartbeat)
		defer tick.Stop()
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-tick.C:
				t.send(func(b []byte) []byte { return append(b, ":\n\n"...) })
			case <-t.wake:
				if err := t.flushPending(); err != nil {
					cancel(err)
				}
			}
		}
	})

	// The first ID lets a client resume even if it has received no record.
	t.sendNamed("ready", t.firstID(l, at), map[string]string{"cursor": at.String()})
	t.Notify = func(e query.Event) {
		n := e.Notice()
		switch {
		case e.Kind == query.Scanned:
			t.server.tailPace.wait(ctx, e.Bytes)
		case n == nil:
		case e.Kind != query.Warning || t.found.collector.Add(n): // the query repeats the search that found the start
			t.found.markChanged(e)
			t.sendNotice(newAPINotice(l.name, e))
		}
	}
	for _, n := range t.found.notes().Notices {
		if n.Code != notice.LineUnfinished { // the tail waits for that line
			t.sendNotice(n)
		}
	}
	for _, e := range warnings {
		t.Notify(e)
	}
	emit := func(rec *query.Record) (err error) {
		if l.kind == inspect.KindFile && rec.ID.Offset < at[0] {
			t.Notify(warningEvent(notice.FileRotated, rotatedText))
		}
		at[rec.ID.Partition] = rec.ID.Offset + 1
		data, id := rec.Data, eventID(l, rec, at)
		if t.entries {
			e := newEntry(rec, t.Times.Field, t.truncate)
			e.Suspect = t.found.suspect(rec.ID)
			if data, err = encodeJSON(e); err != nil {
				return err
			}
		}
		t.send(func(b []byte) []byte { return appendEvent(b, "", id, data) })
		return context.Cause(ctx)
	}
	if l.set.copied {
		err = l.followCopy(ctx, t.Query, limit, emit)
	} else {
		_, err = l.source.Run(ctx, &t.Query, emit)
	}
	cancel(nil)
	flusher.Wait()
	if err == nil {
		t.sendNamed("end", "", struct{}{})
	} else {
		t.sendNamed("error", "", classify(err))
	}
	return t.flushPending()
}

// send queues the text that add appends. A failed write reaches the flusher, which ends the query.
func (t *tail) send(add func([]byte) []byte) {
	t.mu.Lock()
	t.pending = add(t.pending)
	full := len(t.pending) >= pendingBytes
	t.mu.Unlock()
	if !full || t.flushPending() != nil {
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
}

func (t *tail) sendNotice(n apiNotice) {
	t.sendNamed("warning", "", struct {
		Warning string    `json:"warning"`
		Notice  apiNotice `json:"notice"`
	}{n.Message, n})
}

func (t *tail) sendNamed(name, id string, v any) {
	data, err := encodeJSON(v)
	if err != nil {
		panic(err) // the callers pass only strings and numbers
	}
	t.send(func(b []byte) []byte { return appendEvent(b, name, id, data) })
}

func (t *tail) flushPending() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, err := t.Write(t.pending)
	if t.pending = t.pending[:0]; cap(t.pending) > 4*pendingBytes {
		t.pending = nil // a large record must not stay in every tail
	}
	if err != nil {
		return err
	}
	return t.flush()
}

// appendEvent appends one event. A carriage return ends a line of an event stream, so the
// text after one becomes another data line and cannot forge a field.
func appendEvent(dst []byte, name, id string, data []byte) []byte {
	if name != "" {
		dst = append(append(append(dst, "event: "...), name...), '\n')
	}
	if id != "" {
		dst = append(append(append(dst, "id: "...), id...), '\n')
	}
	for line := range bytes.SplitSeq(bytes.TrimRight(data, "\r\n"), []byte{'\r'}) {
		dst = append(append(append(dst, "data: "...), line...), '\n')
	}
	return append(dst, '\n')
}

const rotatedText = "the file was rotated or rewritten; following it from the beginning"

// eventID returns the ID of the event for rec. at is the position after rec. In a file, the ID
// includes a checksum, because the same offset is another record after a rotation.
func eventID(l *openLog, rec *query.Record, at cursor) string {
	switch l.kind {
	case inspect.KindTopic:
		return at.String()
	case inspect.KindFile:
		return fmt.Sprintf("%d-%08x", rec.ID.Offset, crc32.ChecksumIEEE(rec.Data))
	}
	return strconv.FormatUint(rec.ID.Offset, 10)
}

// firstID returns an ID that resumes at a position.
func (t *tail) firstID(l *openLog, at cursor) string {
	if l.kind == inspect.KindFile && at[l.set.partition] > 0 {
		before := &query.Query{Range: query.Range{From: query.Bound{Kind: query.AtOffset, N: at[l.set.partition] - 1}}}
		if rec, err := l.source.Get(t.ctx, before, nil); err == nil { // the record may be damaged or gone
			return eventID(l, &rec, at)
		}
	}
	return at.String()
}

// start sets the first offset of each partition. The warnings describe records after the
// client's position that no longer exist.
func (t *tail) start(l *openLog) (at cursor, warnings []query.Event, err error) {
	lastID := t.req.Header.Get("Last-Event-ID")
	from := query.Query{Range: query.Range{Partition: t.Range.Partition}, Times: t.Times}
	from.Notify = func(e query.Event) { warnings = append(warnings, e) }
	switch {
	case lastID != "" || t.resume != nil:
		t.Times.Since = time.Time{} // a relative time would skip the records since the disconnect
	case t.has("offset"):
		from.Range = t.Range
	case t.has("since"):
		from.Range.From = query.Bound{Kind: query.AtTime, Time: t.Times.Since}
	default:
		from.Range.From.Kind = query.AtEnd
	}
	// New records may have timestamps.
	if t.Spans, err = l.source.Spans(t.ctx, &from); err != nil && !errors.Is(err, reader.ErrNoTime) {
		return nil, nil, err
	}
	t.Range = query.Range{Partition: t.Range.Partition} // a partition that is added later is read whole

	// A single offset applies to the only partition.
	resumeAt := func(offset uint64) {
		t.resume = cursor{}
		for n := range t.Spans {
			t.resume[n] = offset
		}
	}
	if start := from.Range.From; start.Kind == query.AtOffset {
		resumeAt(start.N) // Spans would clamp it silently
	}
	number, _, checked := strings.Cut(lastID, "-")
	if offset, err := strconv.ParseUint(number, 10, 63); err == nil && l.kind != inspect.KindTopic && (!checked || l.kind == inspect.KindFile) {
		if resumeAt(offset + 1); checked && t.firstID(l, t.resume) != lastID {
			resumeAt(0)
			warnings = append(warnings, warningEvent(notice.RecordsMissed, "%s; any records that followed the last event in the old file are not sent", rotatedText))
		}
	} else if lastID != "" {
		if t.resume, err = parseCursor(lastID); err != nil {
			return nil, nil, failure(http.StatusBadRequest, "Last-Event-ID %q is not the ID of an event of %s", lastID, l.name)
		}
	}

	if at, err = t.resume.carried(l, t.Spans); err != nil {
		return nil, nil, err
	}
	for n, span := range t.Spans {
		switch offset, ok := t.resume[n]; {
		case !ok:
			at[n] = span.From
		case offset > span.To:
			return nil, nil, failure(http.StatusConflict, "cannot follow partition %d from offset %d, because it ends at %d; the log may have been replaced or truncated", n, offset, span.To)
		case offset < span.From:
			at[n], warnings = span.From, append(warnings, trimmedEvent(n, offset, span.From))
		default:
			at[n] = offset
		}
	}
	for n, offset := range at {
		t.Spans[n] = reader.Span{From: offset}
	}
	return at, warnings, nil
}
