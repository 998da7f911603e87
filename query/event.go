package query

import (
	"bytes"
	"errors"
	"fmt"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// ErrSkipped is returned by a query that delivered all its other results but
// skipped records under the [Report] policy, or whose JQ program failed on some
// records. Query.Notify receives the details.
var ErrSkipped = errors.New("some records were skipped because they are invalid, are too large, or made the jq program fail")

// RecordError reports the record at which a query stopped. The record is not valid
// JSON, or the JQ program failed, halted or exceeded its memory limit.
type RecordError struct {
	Path string   // the partition or file
	ID   topic.ID // its Offset may be reader.UnknownOffset
	Err  error
}

// Error returns the path, offset and cause.
func (e *RecordError) Error() string {
	if e.ID.Offset == reader.UnknownOffset {
		return fmt.Sprintf("%s: offset unknown: %v", e.Path, e.Err)
	}
	return fmt.Sprintf("%s: offset %d: %v", e.Path, e.ID.Offset, e.Err)
}

// Unwrap returns the cause.
func (e *RecordError) Unwrap() error { return e.Err }

// Event reports progress, or a problem that does not stop the query; see [Event.Notice].
type Event struct {
	Kind    EventKind
	Path    string   // the partition or file; empty for Scanned and Following
	ID      topic.ID // the first affected record; its Offset may be reader.UnknownOffset
	Records uint64   // the number of consecutive records affected
	Bytes   int64    // their size, or 0 if it is unknown
	Err     error    // the cause or message
}

// EventKind classifies an [Event]. Later versions may add kinds.
type EventKind uint8

// The kinds of event. Damaged through Invalid report skipped records.
const (
	Scanned   EventKind = iota // Bytes more were read
	Following                  // the query has found its start and now follows the log
	Warning                    // a problem that skips no particular record; Err is a *reader.Notice
	Trimmed                    // retention removed records before a following query read them
	Damaged                    // records are corrupt or do not match the index
	TooLarge                   // a record exceeds Options.MaxRecordBytes
	Missing                    // the segment that holds the records is missing
	Blank                      // under Skip, a line is blank
	Invalid                    // a line is not valid JSON
	JQFailed                   // the JQ program failed on a record
	JQMessage                  // the JQ program called debug or stderr
	Explained                  // with Query.Explain, Err is one line of the plan, for people to read
)

var errBlank = errors.New("blank line")

// oversized carries a record that is too large to read through a block scan, so
// that it is reported in order.
type oversized struct{ reader.Damage }

func (e oversized) Error() string { return e.Err.Error() }

func (r *run) notify(e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.repeats(e):
		return
	case e.Kind >= Damaged && e.Kind <= Invalid:
		if r.quiet.Load() {
			return
		}
		r.stats.Skipped += e.Records
	case e.Kind == JQFailed:
		r.stats.Failed++
	}
	if r.Notify != nil {
		if e.Path == "" && e.Kind != Scanned && e.Kind != Following {
			e.Path = r.source.pathOf(e.ID)
		}
		r.Notify(e)
	}
}

// skipDamage applies the policy to unreadable records of the partition id at path.
// It returns nil if reading continues after them.
func (r *run) skipDamage(path string, id topic.ID, d reader.Damage) error {
	e := damageEvent(path, id, d)
	if r.OnBad != Skip && !(e.Kind == TooLarge && r.OnBad == Report && (r.parses() || r.parsedLater)) {
		return d.Err
	}
	r.notify(e)
	if r.unheard && e.Kind != TooLarge {
		return r.source.notifyLog(e.Notice())
	}
	return nil
}

func damageEvent(path string, id topic.ID, d reader.Damage) Event {
	kind := Damaged
	if _, ok := errors.AsType[*partition.SegmentAwayError](d.Err); ok {
		kind, d.End = Missing, 0
	} else if errors.Is(d.Err, jsonl.ErrTooLarge) {
		kind = TooLarge
	} else if d.Records == 0 {
		kind = Warning
	}
	if d.Position < 0 { // the log has no byte positions
		d.End = d.Position
	}
	id.Offset = d.Offset
	e := Event{Kind: kind, Path: path, ID: id, Records: d.Records, Bytes: max(0, d.End-d.Position), Err: d.Err}
	if kind == Warning {
		e.Err = notice.New(notice.IndexMismatch, path, d.Err)
	}
	return e
}

// skipInvalid applies the policy to a record that was rejected with err. It returns
// nil if reading continues after it.
func (r *run) skipInvalid(rec *Record, err error) error {
	if large, ok := err.(oversized); ok {
		return r.skipDamage(r.pathOf(rec), rec.ID, large.Damage)
	}
	if r.OnBad == Fail {
		return r.recordError(rec, fmt.Errorf("not valid JSON: %w", err))
	}
	kind := Invalid
	switch r.filler(rec.Data) {
	case errBlank:
		kind = Blank
	case jsonl.ErrNUL:
		kind, err = Damaged, jsonl.ErrNUL
	}
	r.notify(Event{Kind: kind, Path: r.pathOf(rec), ID: rec.ID, Records: 1, Bytes: int64(len(rec.Data)) + 1, Err: err})
	return nil
}

// filler returns the reason why the Skip policy omits a readable line, or nil. In
// a partition the reader already reports NUL bytes as damage.
func (r *run) filler(line []byte) error {
	switch {
	case !r.skipsFiller():
	case jsonl.IsBlank(line):
		return errBlank
	case r.source.plain && bytes.IndexByte(line, 0) >= 0:
		return jsonl.ErrNUL
	}
	return nil
}

func (r *run) pathOf(rec *Record) string { return r.source.sources()[rec.Source].pathOf(rec.ID) }

func (r *run) recordError(rec *Record, err error) *RecordError {
	return &RecordError{Path: r.pathOf(rec), ID: rec.ID, Err: err}
}

// reportFraming warns if the detected format may not be the one that the caller expects.
func (in *input) reportFraming(f frame.Format) {
	for _, text := range f.Warnings() {
		in.run.warn(notice.InputIncomplete, in.path, text)
	}
	switch opts := in.source.opts; {
	case f.Maybe != frame.Auto && !(f.Maybe == frame.Prefixed && opts.KeepPrefixes):
		in.warn(notice.InputAmbiguous, &frame.AmbiguousError{Path: in.path, Maybe: f.Maybe})
	case (f.Kind == frame.Prefixed || f.Kind == frame.CRI || !in.source.origins.empty()) && in.run.Grep != nil && opts.Framing == "":
		in.run.warn(notice.InputAmbiguous, in.path, "line prefixes were removed before the search; to select a service, use source() in a filter, or run a plain text search first and pipe its output")
	}
}

// trimmed returns err as a RangeError if retention removed the requested records.
func trimmed(err error) *partition.RangeError {
	if e, ok := errors.AsType[*partition.RangeError](err); ok && e.Gone() > 0 {
		return e
	}
	return nil
}
