package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"strconv"
	"sync"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// tail follows a log and sends server-sent events.
type tail struct {
	*call
	*selection
	cursor    position.Set // the saved positions at which to start; nil if the request has none
	entries   bool
	positions bool // the ID of each event is a full cursor, with the log's ID and a check of the record
	truncate  int

	mu      sync.Mutex // guards the fields below, and writing to the response
	pending []byte     // events that are not yet written to the client
	at      tailPosition
	delayed bool // the overdue timer is running
	// overdue fires when the client must be sent the current cursor, which was deferred because it is costly to compute.
	overdue *time.Timer
	wake    chan struct{}
}

const (
	heartbeat     = 15 * time.Second       // keeps proxies from closing an idle stream
	pendingBytes  = 16 << 10               // above this the query waits for the client
	positionDelay = 250 * time.Millisecond // for a position that is too costly to end every write
)

func (t *tail) run(limit uint64) error {
	switch {
	case t.Reverse:
		t.reject("reverse", errors.New("a live tail cannot be read in reverse"))
	case t.Sort != nil:
		t.reject("sort", errors.New("a live tail cannot be sorted"))
	case t.Latest != "":
		t.reject("latest", errors.New("a live tail cannot read the log twice"))
	case t.Related != "":
		t.reject("related", errors.New("a live tail cannot read the log twice"))
	case t.has("until"):
		t.reject("until", errors.New("a live tail has no end"))
	case t.Range.To.Kind != query.AtEnd || !t.Times.Until.IsZero():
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
	t.Header().Set("Content-Type", "text/event-stream; charset=utf-8") // some clients assume Latin-1 for any text
	t.Header().Set("X-Accel-Buffering", "no")                          // for nginx
	if t.req.Method == http.MethodHead {
		return nil
	}

	ctx, cancel := context.WithCancelCause(t.ctx)
	if l.kind != inspect.KindFile || l.set.copied && l.set.last.Path != l.loc.Path() { // a tail follows the current file across rotations
		gone := failure(http.StatusConflict, "%s was deleted, replaced or made unreadable; reconnect with the last ID to find out which", l.name)
		defer context.AfterFunc(l.dropped, func() { cancel(gone) })()
	}
	t.wake = make(chan struct{}, 1)
	t.overdue = time.NewTimer(positionDelay)
	t.overdue.Stop()

	// The first ID lets a client resume even if it has received no record.
	t.at = newTailPosition(at)
	id := t.readyID(l, at)
	if t.positions {
		id = t.at.text()
	}
	t.sendNamed("ready", id, map[string]string{"cursor": offsetsOnly(at)})
	t.send(t.appendPosition)

	// A second goroutine flushes, so that records that are already stored share a write.
	var flusher sync.WaitGroup
	flusher.Go(func() {
		tick := time.NewTicker(heartbeat)
		defer tick.Stop()
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-tick.C:
				t.send(func(b []byte) []byte { return append(b, ":\n\n"...) })
			case <-t.overdue.C:
				t.send(t.appendPosition)
			case <-t.wake:
				if err := t.flushPending(); err != nil {
					cancel(err)
				}
			}
		}
	})

	t.Notify = func(e query.Event) {
		n := e.Notice()
		switch {
		case e.Kind == query.Scanned:
			t.server.tailPace.wait(ctx, e.Bytes)
		case n == nil:
		case e.Kind != query.Warning || t.found.collector.Add(n): // the query repeats the search that found the start
			t.found.markChanged(e)
			t.sendNotice(newAPINotice(l.name, l.paths, e))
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
	next := at[l.set.partition].Offset // in a file
	emit := func(rec *query.Record) (err error) {
		if l.kind == inspect.KindFile && rec.ID.Offset < next {
			t.Notify(warningEvent(notice.FileRotated, rotatedText))
		}
		next = rec.ID.Offset + 1
		n, data := rec.ID.Partition, rec.Data
		if _, known := at[n]; !known { // the partition is new
			if err := l.identify(ctx, map[int]reader.Span{n: {}}, at); err != nil {
				return err
			}
		}
		if t.entries {
			e := newEntry(rec, t.timeField(), t.truncate)
			e.Suspect = t.found.suspect(rec.ID)
			if l.kind != inspect.KindFile {
				e.Erased, err = private.Of(l.source).Erased(rec)
				if err != nil {
					return err
				}
			}
			if data, err = encodeJSON(e); err != nil {
				return err
			}
		}
		t.send(func(b []byte) []byte {
			t.at.advance(n, at[n].Log, rec.ID.Offset, rec.Data)
			return appendEvent(b, "", t.recordID(l, rec), data)
		})
		return context.Cause(ctx)
	}
	if l.set.copied {
		err = l.followCopy(ctx, t.Query, limit, emit)
	} else {
		_, err = l.source.Run(ctx, &t.Query, emit)
	}
	cancel(nil)
	flusher.Wait()
	t.send(t.appendPosition) // a client stops reading at the last event
	if lost, ok := errors.AsType[*position.Error](err); ok {
		err = diverged(lost.Verdict, lost)
	}
	if err == nil {
		t.sendNamed("end", "", struct{}{})
	} else {
		t.sendNamed("error", "", l.paths.explain(err))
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
	if t.at.cheap() {
		t.pending = t.appendPosition(t.pending)
	} else if t.at.moved && !t.delayed {
		t.delayed = true
		t.overdue.Reset(positionDelay)
	}
	_, err := t.Write(t.pending)
	t.pending = t.pending[:0]
	if cap(t.pending) > 4*pendingBytes {
		t.pending = nil // a large record must not stay in every tail
	}
	if err != nil {
		return err
	}
	return t.flush()
}

// appendPosition appends an event whose ID is the position, unless the client has that. Libraries drop
// an event without data, or take one without a name for a record. No space follows "data:", so that
// scripts that select records by "data: " pass over it. The caller holds t.mu.
func (t *tail) appendPosition(dst []byte) []byte {
	t.delayed = false
	if !t.at.moved || t.has("positions") {
		return dst
	}
	return fmt.Appendf(dst, "event: position\nid: %s\ndata:{}\n\n", t.at.text())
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

// recordID returns the ID of the event for rec, which t.at has just passed. The caller holds t.mu.
func (t *tail) recordID(l *openLog, rec *query.Record) string {
	switch {
	case t.positions:
		return t.at.text()
	case l.kind == inspect.KindTopic:
		return t.at.offsets()
	case l.kind == inspect.KindFile:
		return fileEventID(rec)
	}
	return strconv.FormatUint(rec.ID.Offset, 10)
}

// fileEventID includes a checksum, because the same offset is another record after a rotation.
func fileEventID(rec *query.Record) string {
	return fmt.Sprintf("%d-%08x", rec.ID.Offset, crc32.ChecksumIEEE(rec.Data))
}
