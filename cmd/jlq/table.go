package main

import (
	"context"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/query"
)

// minReadTwice is the size in bytes from which logs are read twice for a table, so that its rows need no temporary file.
const minReadTwice = 32 << 20

// withAllColumns calls print, which runs q and passes the results to p. If p prints a table of keys, the table gets
// the keys of all results, unless q follows its log.
func (s *source) withAllColumns(ctx context.Context, q *query.Query, p *render.Printer, print func() (query.Stats, error)) (query.Stats, error) {
	switch {
	case !p.Layout.ColumnsAreKeys() || q.Follow:
		stats, err := print()
		return stats, explainKey(err)
	case printsEveryRecord(q) && !s.isSet && s.size() >= minReadTwice:
		if err := p.SurveyColumns(ctx, s.Source, *q); err != nil {
			return query.Stats{}, err
		}
		stats, err := print()
		return stats, explainKey(err)
	}

	p.HoldRows()
	if q.Cursor != nil { // The cursor must not pass rows that are only held, so it is saved at the end.
		private.Of(q).SetCheckpoint(func(query.Cursor) error { return nil })
	}
	stats, err := print()
	if s.hasPipe() { // Ctrl-C may be how the user ends the input, which cannot be read again.
		ctx = context.WithoutCancel(ctx)
	}
	if releaseErr := p.ReleaseRows(ctx); releaseErr != nil {
		stats.Cursor = query.Cursor{}
		return stats, releaseErr
	}
	return stats, explainKey(err)
}

// printsEveryRecord reports whether the results of q are simply the records of its logs. Any other query may select
// quite different records when it runs again, or has few results for the time that it takes.
func printsEveryRecord(q *query.Query) bool {
	ranged := q.Range.From.Kind != query.AtStart || q.Range.To.Kind != query.AtEnd || q.Cursor != nil
	timed := !q.Times.Since.IsZero() || !q.Times.Until.IsZero()
	selects := q.Filter != nil || q.Grep != nil || q.Latest != "" || q.Take != (query.Take{})
	return !ranged && !timed && !selects && q.Sort == nil && q.JQ == nil
}

// explainKey gives an exit code and a hint to the error about a key that has no column. It returns other errors unchanged.
func explainKey(err error) error {
	if !hasType[*recordfmt.KeyError](err) {
		return err
	}
	return &codeError{exitInvalid, &usageError{err, "name the columns with --fields, or use -F json"}}
}
