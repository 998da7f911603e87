package query

import (
	"bytes"
	"errors"
	"fmt"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// ErrSkipped is matched by the error of a query that has delivered all the results that it could, but not the
// whole answer. Either it skipped records while Query.OnBad was [Report], its JQ program failed on some, or the
// result has a gap as [BadPolicy] describes. For a gap, the error also wraps the [reader.Notice] of the cause.
// Query.Notify receives the details.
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

// badRecords applies Query.OnBad. For each record that cannot be read or parsed, it either reports
// that the record is skipped or returns the error that ends the query. It is safe for concurrent use.
type badRecords struct {
	policy BadPolicy
	// skipsLarge is set if records that are too large to read are skipped, although policy is the constant Report.
	skipsLarge  bool
	skipsFiller bool // blank lines and lines with NUL bytes are bad records
	source      *Source
	notices     *notifier
}

var errBlank = errors.New("blank line")

// oversized is the error of a row whose record is too large to read. A scan passes it along with the other rows,
// so that it is reported in the order of the log.
type oversized struct{ reader.Damage }

func (e oversized) Error() string { return e.Err.Error() }

// skipDamage applies Query.OnBad to the unreadable records d. path and id identify their partition. The result is nil if
// reading continues after those records.
func (b *badRecords) skipDamage(path string, id topic.ID, d reader.Damage) error {
	e := damageEvent(path, id, d)
	if b.policy != Skip && !(e.Kind == TooLarge && b.skipsLarge) {
		return d.Err
	}
	b.notices.notify(e)
	if b.notices.unheard && e.Kind != TooLarge {
		return b.source.notifyLog(e.Notice())
	}
	return nil
}

// damageEvent returns the event for the unreadable records d. path and id identify their partition.
func damageEvent(path string, id topic.ID, d reader.Damage) Event {
	kind := Damaged
	if _, ok := errors.AsType[*partition.SegmentAwayError](d.Err); ok {
		kind, d.End = Missing, 0
	} else if errors.Is(d.Err, jsonl.ErrTooLarge) {
		kind = TooLarge
	} else if d.Records == 0 {
		kind = Warning
	}
	if d.Position < 0 { // The log has no byte positions, so the size is unknown.
		d.End = d.Position
	}
	id.Offset = d.Offset
	e := Event{Kind: kind, Path: path, ID: id, Records: d.Records, Bytes: max(0, d.End-d.Position), Err: d.Err}
	if kind == Warning {
		e.Err = notice.New(notice.IndexMismatch, path, d.Err)
	}
	return e
}

// skipInvalid applies Query.OnBad to a record that was rejected with err. It returns
// nil if reading continues after it.
func (b *badRecords) skipInvalid(rec *Record, err error) error {
	if large, ok := err.(oversized); ok {
		return b.skipDamage(b.source.pathOfRecord(rec), rec.ID, large.Damage)
	}
	if b.policy == Fail {
		return b.source.recordError(rec, fmt.Errorf("not valid JSON: %w", err))
	}
	kind := Invalid
	switch b.blankOrNULError(rec.Data) {
	case errBlank:
		kind = Blank
	case jsonl.ErrNUL:
		kind, err = Damaged, jsonl.ErrNUL
	}
	b.notices.notify(Event{Kind: kind, Path: b.source.pathOfRecord(rec), ID: rec.ID, Records: 1, Bytes: int64(len(rec.Data)) + 1, Err: err})
	return nil
}

// blankOrNULError returns an error if line is blank or has a NUL byte, and the query treats such lines as bad records.
// It looks for NUL bytes only in plain files, because the reader of a partition reports them as damage.
func (b *badRecords) blankOrNULError(line []byte) error {
	switch {
	case !b.skipsFiller:
	case jsonl.IsBlank(line):
		return errBlank
	case b.source.plain && bytes.IndexByte(line, 0) >= 0:
		return jsonl.ErrNUL
	}
	return nil
}

// screen applies Query.OnBad to the rows that carry an error, and drops those of the kind excluded. It runs after any
// merge of several logs, not in the workers that read ahead, so that a query reports only the invalid lines that precede
// its last result.
func (b *badRecords) screen(rows stream) stream {
	return func(emit func(*row) error) error {
		return rows(func(row *row) error {
			if row.err != nil {
				if err := b.skipInvalid(&row.Record, row.err); err != nil {
					return err
				}
			}
			if row.kind == excluded {
				return nil
			}
			return emit(row)
		})
	}
}

// watchKeptLines returns a function that passes rows to each, and warns of the first line in them that is not JSON. A user
// who sets Query.OnBad expects it to cover such lines, but it does so only if the query parses them. The run must not
// have a plan yet.
func (r *run) watchKeptLines(each func(*row) error) func(*row) error {
	watching := r.frontEnd.reportsKept && r.OnBad != Report && !r.parses() && r.form.newPartial == nil && r.source.hasPlainFile()
	if !watching {
		return each
	}
	// A row must hold the stored lines, and not only their number or their formatted text.
	r.form.keepsLines = true
	r.form.acceptsBulk = r.form.acceptsBulk && r.form.format == nil
	return func(row *row) error {
		for rest := row.Data; watching && len(rest) > 0; {
			var line []byte
			line, rest, _ = bytes.Cut(rest, newline)
			err := jsonl.CheckStrict(jsonl.SkipBOM(line), -1)
			// A text search keeps the prefixes that a query which parses the records would remove.
			if err == nil || jsonl.IsBlank(line) || r.Grep != nil && jsonl.SuggestInput(err) == string(frame.Prefixed) {
				continue
			}
			watching = false
			r.notices.warn(notice.RecordKept, r.source.pathOfRecord(&row.Record), "kept lines that are not JSON, such as `%s`; %s",
				human.Excerpt(line), notice.Remedyf("for %s to cover them, %s", notice.Option("on-bad", ""), notice.Add(notice.Option("where", "true"))))
		}
		return each(row)
	}
}
