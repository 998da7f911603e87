package server

import (
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

var errRotated = errors.New("the file was rotated or rewritten; following it from the beginning")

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
	if l.kind == inspect.KindFile && at[0] > 0 {
		before := &query.Query{Range: query.Range{From: query.Bound{Kind: query.AtOffset, N: at[0] - 1}}}
		if rec, err := l.source.Get(t.ctx, before, nil); err == nil { // the record may be damaged or gone
			return eventID(l, &rec, at)
		}
	}
	return at.String()
}

// start sets the first offset of each partition. The warnings describe records after the
// client's position that no longer exist.
func (t *tail) start(l *openLog) (at cursor, warnings []error, err error) {
	lastID := t.req.Header.Get("Last-Event-ID")
	from := query.Query{Range: query.Range{Partition: t.Range.Partition}, Times: t.Times}
	from.Notify = func(e query.Event) { warnings = append(warnings, e.Err) }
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
			warnings = append(warnings, fmt.Errorf("%w; any records that followed the last event in the old file are not sent", errRotated))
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
			at[n], warnings = span.From, append(warnings, trimmedError(n, offset, span.From))
		default:
			at[n] = offset
		}
	}
	for n, offset := range at {
		t.Spans[n] = reader.Span{From: offset}
	}
	return at, warnings, nil
}
