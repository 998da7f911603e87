package erase

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// errTooMany is the error for a selection that does not fit into one list of erasures, or into memory.
var errTooMany = fmt.Errorf("the selection has more than %d separate ranges or occurrences; erase a part of it at a time, or copy the records to keep into a new log", erasure.MaxItems)

// searchAll searches every partition. It replaces j.Where by a filter that fails where it would have to guess.
func (j *job) searchAll(ctx context.Context, parts scope) error {
	if j.Where != nil {
		given := private.Of(j.Where).Compiled()
		// Strict asks for the fields whose absence selects a record. If such a name is misspelled, all records lack it.
		strict, err := given.Strict(func(path string) (bool, error) {
			found, err := parts.hasField(ctx)(path)
			if !found {
				j.doubt = notice.FieldAbsent
			}
			return found, err
		})
		if err != nil {
			return err
		}
		j.Where = new(query.Filter) // The caller's filter must not change.
		private.Of(j.Where).SetCompiled(strict)
	}
	for _, p := range parts {
		err := p.search(ctx)
		if guess, guessed := errors.AsType[*filter.GuessError](err); guessed && guess.Advice() != "" {
			return fmt.Errorf("%w; %s", err, guess.Advice())
		}
		if err != nil {
			return err
		}
		if err := p.checkLetters(ctx); err != nil {
			return err
		}
		if p.reachesTrimmed() {
			j.miss(KindTrimmedRecords, j.paths.Dir.Path())
		}
	}
	// A field that one partition lacks is worth a warning only if the others lack it too.
	slices.Sort(j.absent)
	for _, field := range slices.Compact(j.absent) {
		if _, err := parts.hasField(ctx)(field); err != nil {
			return err
		}
	}
	return nil
}

// search sets p.entry to the selected bytes of the partition's records.
func (p *part) search(ctx context.Context) error {
	p.entry = erasure.Entry{Time: p.time, Reason: p.Reason}
	return p.read(p.Path, func(log *reader.Log) (err error) {
		p.trimmed.start, _, err = log.Bounds(ctx)
		if err != nil {
			return err
		}
		if len(p.ranges) > 0 {
			return p.searchOffsets(ctx, log)
		}
		return p.scan(ctx, log)
	})
}

// searchOffsets finds the records of p.ranges. It reads each of them, because someone may have put an old segment back,
// so that the list alone cannot tell that they are erased already.
func (p *part) searchOffsets(ctx context.Context, log *reader.Log) error {
	if err := p.checkZones(ctx, log); err != nil {
		return err
	}
	source := query.FromLog(log)
	var wanted erasure.Entry
	for _, r := range p.ranges {
		r.Partition = nil
		span, err := r.Resolve(ctx, log.View(ctx, reader.ViewOptions{Notify: p.logUnlessOrder}), p.Times)
		if err != nil {
			return err
		}
		times := timesearch.Range{Since: r.From.Time, Until: r.To.Time, Field: p.Times.Field, Format: p.Times.Format}
		if r.Single && r.From.Kind == query.AtTime {
			span, err = p.recordAt(ctx, log, times, span.From)
			if err != nil {
				return err
			}
		} else if r.Single {
			// Resolve has clamped the offset, and so may have chosen another record.
			if _, err := source.Get(ctx, &query.Query{Range: r, Times: p.Times}, nil); err != nil && !errors.Is(err, reader.ErrErased) {
				return fmt.Errorf("%s: %w", p.Path, err)
			}
			span.To = min(span.To, span.From+1)
		}
		p.trimmed.add(r, span, times)
		var late []erasure.Range
		if r.To.Kind == query.AtTime && !times.Until.IsZero() && !r.Single { // To times, a zero end would mean no end.
			if late, err = p.lateRecords(ctx, log, times, span.To); err != nil {
				return err
			}
			wanted.Records = append(wanted.Records, late...)
		}
		if span.From == span.To {
			continue
		}
		if r.From.Kind == query.AtTime || r.To.Kind == query.AtTime {
			if err := p.checkTimes(ctx, log, times, span, erasure.Count(late)); err != nil {
				return err
			}
		}
		wanted.Records = append(wanted.Records, erasure.Range{From: span.From, To: span.To})
	}
	list, err := erasure.Load(p.location())
	if err != nil {
		return err
	}
	return eachRecord(ctx, log, wanted.Changed(), func(rec reader.Record) error {
		if list.Explains(rec.Offset, rec.Data) {
			p.Already++
			p.already.Add(rec.Offset)
			return nil
		}
		return p.add(&p.entry, rec.Offset)
	})
}

// logUnlessOrder logs a notice of the search for the ends of a range. That the log is out of order needs none, because
// each record that this could affect is then judged by its own time.
func (p *part) logUnlessOrder(n *notice.Notice) {
	if n.Code != notice.TimeUnordered && p.Logger != nil {
		notice.Log(p.Logger, n)
	}
}

// eachRecord calls use for the records in ranges.
func eachRecord(ctx context.Context, log *reader.Log, ranges []erasure.Range, use func(reader.Record) error) error {
	for _, r := range ranges {
		for rec, err := range log.Range(r.From, r.To) {
			if err != nil {
				return err
			}
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err := use(rec); err != nil {
				return err
			}
		}
	}
	return nil
}

// scan tests every record against the filter or the text. It does not use the search index, which would hide damage
// and lines that are not JSON.
func (p *part) scan(ctx context.Context, log *reader.Log) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var untested, unmasked erasure.Entry
	q := query.Query{Filter: p.Where, NoSearchIndex: true}
	q.Notify = func(e query.Event) {
		switch e.Kind {
		case query.Scanned:
			p.searched += e.Bytes
			if p.Progress != nil {
				p.Progress(min(p.searched, p.size), p.size)
			}
		case query.Invalid, query.TooLarge:
			if guess, ok := errors.AsType[*filter.GuessError](e.Err); ok {
				cancel(fmt.Errorf("%s: nothing was erased: at offset %d, %w", p.Path, e.ID.Offset, guess))
				return
			}
			// This runs beside the search for matches, so it has a limit of its own.
			if len(untested.Records) >= erasure.MaxItems {
				cancel(errTooMany)
				return
			}
			for i := range e.Records {
				untested.Add(e.ID.Offset + i)
			}
		case query.Warning:
			if absent, ok := errors.AsType[*filter.AbsentError](e.Err); ok && p.paths.Partition < 0 {
				p.absent = append(p.absent, absent.Fields...)
			} else if ctx.Err() == nil { // A refusal has its own advice.
				p.warn(e.Notice())
			}
		}
	}
	text := []byte(p.Text)
	_, err := query.FromLog(log).Run(ctx, &q, func(rec *query.Record) error {
		if p.Where != nil {
			return p.add(&p.entry, rec.ID.Offset)
		}
		masks, outside := findText(rec.Data, text)
		for _, m := range masks {
			m.Offset = rec.ID.Offset
			p.entry.Masks = append(p.entry.Masks, m)
		}
		if err := p.spend(len(masks)); err != nil || !outside {
			return err
		}
		return p.add(&unmasked, rec.ID.Offset)
	})
	if ctx.Err() != nil { // The query may have ended before it noticed.
		return context.Cause(ctx)
	}
	if err != nil && !errors.Is(err, query.ErrSkipped) {
		return err
	}
	p.Untested, p.Unmasked = offsetsOf(untested.Changed()), offsetsOf(unmasked.Records)
	p.incomplete = p.incomplete || err != nil || len(p.Unmasked) > 0
	return p.spend(len(p.Untested))
}

// add adds offset to e.
func (j *job) add(e *erasure.Entry, offset uint64) error {
	before := len(e.Records)
	e.Add(offset)
	return j.spend(len(e.Records) - before)
}

// spend accounts for the memory of n more ranges or masks.
func (j *job) spend(n int) error {
	j.room -= n
	if j.room < 0 {
		return errTooMany
	}
	return nil
}
