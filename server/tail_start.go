package server

import (
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// start sets the first offset of each partition. The warnings describe records after the
// client's position that no longer exist.
func (t *tail) start(l *openLog) (at position.Set, warnings []query.Event, err error) {
	lastID, saved := t.req.Header.Get("Last-Event-ID"), t.cursor
	from := query.Query{Range: query.Range{Partition: t.Range.Partition}, Times: t.Times}
	from.Notify = func(e query.Event) {
		if e.Kind != query.Scanned {
			warnings = append(warnings, e)
		}
	}
	switch {
	case lastID != "" || saved != nil:
		t.Times.Since = time.Time{} // a relative time would skip the records since the disconnect
	case !t.Times.Since.IsZero() && t.Range.From.Kind == query.AtStart:
		from.Range.From = query.Bound{Kind: query.AtTime, Time: t.Times.Since}
	case t.has("offset"):
		from.Range = t.Range
	default:
		from.Range.From.Kind = query.AtEnd
	}
	// New records may have timestamps.
	t.Spans, err = l.source.Spans(t.ctx, &from)
	if err != nil && !errors.Is(err, reader.ErrNoTime) {
		return nil, nil, err
	}
	t.Range = query.Range{Partition: t.Range.Partition} // a partition that is added later is read whole

	if start := from.Range.From; start.Kind == query.AtOffset {
		saved = t.onlyPartition(position.Position{Offset: start.N}) // Spans has clamped it
	} else if lastID != "" {
		var rotated bool
		if saved, rotated, err = t.afterEvent(l, lastID); err != nil {
			return nil, nil, err
		} else if rotated {
			saved = nil
			warnings = append(warnings, warningEvent(notice.RecordsMissed, "%s; any records that followed the last event in the old file are not sent", rotatedText))
		}
	}

	if at, err = l.carried(saved, t.Spans); err != nil {
		return nil, nil, err
	}
	for _, n := range slices.Sorted(maps.Keys(t.Spans)) {
		p, named := saved[n]
		if !named {
			at[n] = position.Position{Offset: t.Spans[n].From}
			continue
		}
		result, err := inspect.Resume(t.ctx, l.source, n, p)
		switch {
		case err != nil:
			return nil, nil, err
		case result.Diverged():
			return nil, nil, diverged(result.Verdict, result.Err(l.partitionName(n)))
		case result.Verdict == position.Trimmed:
			warnings = append(warnings, trimmedEvent(n, p.Offset, result.Now.Start))
		}
		if doubt := result.Doubt(l.partitionName(n)); doubt != nil {
			warnings = append(warnings, warningEvent(doubt.Code, "%w", doubt.Err))
		}
		at[n] = result.At()
	}
	if err := l.identify(t.ctx, t.Spans, at); err != nil {
		return nil, nil, err
	}
	for n, p := range at {
		t.Spans[n] = reader.Span{From: p.Offset}
	}
	return at, warnings, nil
}

// onlyPartition returns the cursor of a tail that has one partition.
func (t *tail) onlyPartition(p position.Position) position.Set {
	at := position.Set{}
	for n := range t.Spans {
		at[n] = p
	}
	return at
}

// afterEvent returns the position after the event with an ID. rotated means that a file no longer
// has that record. This is not an error, because the tail would have followed the rotation.
func (t *tail) afterEvent(l *openLog, id string) (at position.Set, rotated bool, err error) {
	isFile := l.kind == inspect.KindFile
	number, _, checked := strings.Cut(id, "-")
	if offset, err := strconv.ParseUint(number, 10, 63); err == nil && l.kind != inspect.KindTopic && (!checked || isFile) {
		at = t.onlyPartition(position.Position{Offset: offset + 1})
		return at, checked && t.readyID(l, at) != id, nil
	}
	if at, err = parseCursor(id); err != nil {
		return nil, false, failure(http.StatusBadRequest, "Last-Event-ID %q is not the ID of an event of %s", id, l.name)
	}
	for _, p := range at {
		if isFile && len(at) == 1 && p.Log == "" && p.Check != "" { // a set has another number after a rotation
			result, err := inspect.Resume(t.ctx, l.source, l.set.partition, p)
			return t.onlyPartition(p), result.Diverged(), err
		}
	}
	return at, false, nil
}

// readyID returns the ID of the first event, unless the client has asked for positions.
func (t *tail) readyID(l *openLog, at position.Set) string {
	if offset := at[l.set.partition].Offset; l.kind == inspect.KindFile && offset > 0 {
		before := &query.Query{Range: query.Range{From: query.Bound{Kind: query.AtOffset, N: offset - 1}}}
		if rec, err := l.source.Get(t.ctx, before, nil); err == nil { // the record may be damaged or gone
			return fileEventID(&rec)
		}
	}
	return offsetsOnly(at)
}
