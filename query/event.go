package query

import (
	"errors"
	"fmt"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// ErrSkipped is returned by a query that delivered all its other results but
// skipped records while Query.OnBad was [Report], or whose JQ program failed on some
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

// recordError wraps err with the path and ID of rec, which is a result of a query on s.
func (s *Source) recordError(rec *Record, err error) *RecordError {
	return &RecordError{Path: s.pathOfRecord(rec), ID: rec.ID, Err: err}
}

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
	Scanned   EventKind = iota // the query has read Event.Bytes more bytes
	Following                  // the query has found its start and now follows the log
	Warning                    // a problem that skips no particular record; Err is a *reader.Notice
	Trimmed                    // retention removed records before a following query read them
	Damaged                    // records are corrupt or do not match the index
	TooLarge                   // a record exceeds Options.MaxRecordBytes
	Missing                    // the segment that holds the records is missing
	Blank                      // a line is blank, and Query.OnBad is Skip
	Invalid                    // a line is not valid JSON
	JQFailed                   // the JQ program failed on a record
	JQMessage                  // the JQ program called debug or stderr
	Explained                  // with Query.Explain, Err is one line of the plan, for people to read
)

// reportFraming warns if the detected format f may not be the one that the caller expects.
func (in *input) reportFraming(f frame.Format) {
	for _, text := range f.Warnings() {
		in.run.notices.warn(notice.InputIncomplete, in.path, "%s", text)
	}
	switch opts := in.source.opts; {
	case f.Maybe != frame.Auto && !(f.Maybe == frame.Prefixed && opts.KeepPrefixes):
		in.warn(notice.InputAmbiguous, &frame.AmbiguousError{Path: in.path, Maybe: f.Maybe})
	case !in.source.origins.empty() && !in.source.searched && in.run.Grep != nil && opts.Framing == "":
		// The temporary copy is older than the query, and has no prefixes in which to look for a missed match.
		in.run.notices.warn(notice.InputAmbiguous, in.path, "line prefixes were removed before the search; to select a service, use source() in a filter, or run a plain text search first and pipe its output")
	}
}

// trimmed returns the RangeError in err if it says that the requested records were trimmed, and otherwise nil.
func trimmed(err error) *partition.RangeError {
	if e, ok := errors.AsType[*partition.RangeError](err); ok && e.Gone() > 0 {
		return e
	}
	return nil
}
