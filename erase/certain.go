package erase

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// This file refuses a selection that rests on a guess.

// scope is the partitions in which a filter is tried.
type scope []*part

// matchesAny reports whether f selects a record. It passes over lines that are not JSON.
func (s scope) matchesAny(ctx context.Context, f *filter.Filter) (found bool, err error) {
	q := query.Query{Filter: new(query.Filter), NoSearchIndex: true, Take: query.First(1), Notify: func(query.Event) {}}
	private.Of(q.Filter).SetCompiled(f)
	for _, p := range s {
		err := p.read(p.Path, func(log *reader.Log) error {
			_, err := query.FromLog(log).Run(ctx, &q, func(*query.Record) error {
				found = true
				return nil
			})
			return err
		})
		if err != nil && !errors.Is(err, query.ErrSkipped) {
			return false, err
		}
		if found {
			return true, nil
		}
	}
	return false, nil
}

// hasField returns a function that searches the partitions for a field, and warns if no record has it.
func (s scope) hasField(ctx context.Context) filter.HasField {
	return func(path string) (bool, error) {
		f, err := filter.Compile("exists(" + path + ")")
		if err != nil {
			return false, err
		}
		found, err := s.matchesAny(ctx, f)
		if err == nil && !found && len(s) > 0 {
			s[0].warn(notice.Newf(notice.FieldAbsent, s[0].paths.Dir.Path(), "no record has the field %s; use 'jlq stat --fields' to list the fields", path))
		}
		return found, err
	}
}

// checkZones fails if the ranges have a time, and the time of any record depends on a zone that is only assumed. Records
// outside the ranges count too, because the wrong zone also leaves records out.
func (p *part) checkZones(ctx context.Context, log *reader.Log) error {
	check := jsonl.ZoneCheck(timesearch.Range(p.Times).TimeField())
	timed := func(r query.Range) bool { return r.From.Kind == query.AtTime || r.To.Kind == query.AtTime }
	if check == nil || !slices.ContainsFunc(p.ranges, timed) {
		return nil
	}
	return eachRecord(ctx, log, []erasure.Range{{From: p.trimmed.start, To: math.MaxUint64}}, func(rec reader.Record) error {
		if err := check(rec.Data); err != nil {
			return fmt.Errorf("%s: nothing was erased: at offset %d, %w", p.Path, rec.Offset, err)
		}
		return nil
	})
}

// recordAt returns the span of the only record with the time times.Since, or an empty span if there is none. first is
// the first record at or after that time. A read would take that record, but it may have any later time, and it is
// another one after each erasure.
func (p *part) recordAt(ctx context.Context, log *reader.Log, times timesearch.Range, first uint64) (reader.Span, error) {
	// A time may be given in seconds, milliseconds or microseconds, although the record has more digits.
	precision := time.Second
	for time.Duration(times.Since.Nanosecond())%precision != 0 {
		precision /= 1000
	}
	found, wanted := reader.Span{From: first, To: first}, times.Since.UTC().Format(time.RFC3339Nano)
	// The search goes on after a later time, because the log may be out of order.
	err := eachRecord(ctx, log, []erasure.Range{{From: first, To: math.MaxUint64}}, func(rec reader.Record) error {
		t, kind := times.Classify(rec.Data)
		if kind > timesearch.Number || t.Before(times.Since) || t.Sub(times.Since) >= precision {
			return nil
		}
		if found.From < found.To {
			return fmt.Errorf("%s: nothing was erased: more than one record has the time %s, such as those at offsets %d and %d; give offsets or a range",
				p.Path, wanted, found.From, rec.Offset)
		}
		found = reader.Span{From: rec.Offset, To: rec.Offset + 1}
		return nil
	})
	if err != nil {
		return found, err
	}
	if found.From == found.To {
		p.warn(notice.Newf(notice.TimeUncertain, p.Path, "the search for %s found no record with exactly that time; give an offset, or a range such as @:%[1]s for the older records", wanted))
	}
	return found, nil
}

// lateRecords returns the records from offset from on whose times lie in times. A log that is out of order has them
// after the first record that is too new. It leaves out the records that only may be in the range, and warns of the first.
// Those have a doubtful time, or have none and follow a late record, as a stack trace does.
func (p *part) lateRecords(ctx context.Context, log *reader.Log, times timesearch.Range, from uint64) ([]erasure.Range, error) {
	var late erasure.Entry
	inside, warned := false, false // inside says that the last time so far is in the range
	err := eachRecord(ctx, log, []erasure.Range{{From: from, To: math.MaxUint64}}, func(rec reader.Record) error {
		t, kind := times.Classify(rec.Data)
		if kind < timesearch.Number {
			inside = times.Holds(t)
		}
		switch {
		case kind == timesearch.Dated && inside:
			late.Add(rec.Offset)
		case !warned && (inside || kind == timesearch.Day) && !jsonl.IsBlank(rec.Data):
			warned = true
			p.warn(notice.Newf(notice.TimeUncertain, p.Path, "offset %d was left out, because its time is missing or doubtful; to erase it, give its offset", rec.Offset))
		}
		if len(late.Records) > erasure.MaxItems {
			return errTooMany
		}
		return nil
	})
	return late.Records, err
}

// checkTimes fails unless the records of span certainly lie in times. A search by time finds only the two ends of a
// span, so the records between them may have any time, or none. late is the number of records in times after the span.
func (p *part) checkTimes(ctx context.Context, log *reader.Log, times timesearch.Range, span reader.Span, late uint64) error {
	tally := timesearch.NewTally(times.Since, times.Until)
	var timed, timeless uint64 // the numbers of records with a time, and of objects without any
	trailing := false          // a line without a time follows the last timestamp
	var problem, path string
	dated := false
	err := eachRecord(ctx, log, []erasure.Range{{From: span.From, To: span.To}}, func(rec reader.Record) error {
		t, kind := times.Classify(rec.Data)
		tally.Add(kind, rec.Data)
		switch {
		case kind <= timesearch.Number:
			timed++
			trailing = false
		case kind == timesearch.Timeless:
			timeless++
			trailing = true
		case kind == timesearch.Text:
			trailing = true
		}
		if kind == timesearch.Dated && !dated {
			dated, path = true, filter.TimePath(rec.Data, times.TimeField())
		}
		if kind == timesearch.Dated && !times.Holds(t) && problem == "" {
			problem = fmt.Sprintf("the log is not in time order, so the range includes offset %d, whose time is %s", rec.Offset, t.UTC().Format(time.RFC3339Nano))
		}
		return nil
	})
	if err != nil {
		return err
	}
	d := tally.Doubt()
	// A few objects without a time have that of their neighbors. More are probably the records of another program.
	const handful = 5
	foreign := timeless > min(timed, max(handful, d.Of/100))
	unbounded := trailing && (timed == 0 || !times.Until.IsZero()) // No later time shows that the last lines are in the range.
	if d.Matters || foreign || unbounded {
		problem = "the range includes records whose time is missing or doubtful"
	}
	if d.Kind == timesearch.Rivaled {
		problem += "; " + times.Explain(d.Example).Error()
	}
	if problem == "" {
		return nil
	}

	refusal := fmt.Errorf("%s: nothing was erased: %s; to erase all of it anyway, give the offsets %d:%d for %[1]s", p.Path, problem, span.From, span.To)
	if late > 0 {
		refusal = fmt.Errorf("%w, and then give these times again, to erase %s", refusal, human.Count(late, "late record"))
	}
	if path == "" || d.Kind == timesearch.Day { // A filter would take a date for its midnight.
		return refusal
	}
	var conditions []string
	if !times.Since.IsZero() {
		conditions = append(conditions, path+" >= @"+times.Since.Format(time.RFC3339Nano))
	}
	if !times.Until.IsZero() {
		conditions = append(conditions, path+" < @"+times.Until.Format(time.RFC3339Nano))
	}
	return fmt.Errorf("%w; to select by the stored time, use the filter %s", refusal, human.ShellQuote(strings.Join(conditions, " && ")))
}
